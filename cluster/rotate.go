package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/waitlock"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// The key is rotated by a state machine in the catalog ([catalog.KeyRotation]), which every
// node follows and a duty of the leader advances:
//
//	trust   every node accepts the new key in addition to the old one, and trusts both
//	        authorities
//	use     every node sends with the new key and gets a certificate of the new
//	        authority; data keys are encrypted again
//	(none)  the old key and authority are deleted
//
// A stage ends when every member has reported it in its metadata, so that any two members can
// communicate at all times.

const (
	pathRotate        = "/v1/key/rotate"
	pathNextAuthority = "/v1/key/authority"
	pathAuthorities   = "/v1/key/authorities"

	rotateEvery = 200 * time.Millisecond // interval between checks of the members' reports
)

// codeUnresponsive is returned if members don't respond and would keep the old key.
const codeUnresponsive = "members_away"

// rotation is the request to rotate the key.
type rotation struct {
	Force bool `json:"force"`
}

type rotationAnswer struct {
	Generation int `json:"generation"` // the target generation of the cluster
}

// rotations is the leader's state for rotating the key. The stage itself is in the catalog.
type rotations struct {
	// starting is held from the decision to rotate until the catalog has the rotation. In between, the
	// leader sends the new authority to the voters; see shareRotation.
	starting waitlock.Mutex

	// wrapping is held while the data keys are encrypted again, which the duties "data-keys" and
	// "key-rotation" both do.
	wrapping waitlock.Mutex

	forced atomic.Int64 // generation of a rotation that ignores absent members
}

// RotateKey replaces the cluster key and the certificate authority without interruption, and
// returns when that is done. It continues a rotation that was started before. Without force, it
// fails with a *[member.Refusal] if members don't respond.
func (c *Cluster) RotateKey(ctx context.Context, force bool) error {
	var begun rotationAnswer
	err := c.callLeader(ctx, pathRotate, rotation{Force: force}, &begun, func() error {
		var err error
		begun, err = c.beginRotation(ctx, force)
		return err
	})
	if err != nil {
		return err
	}

	for {
		cl := c.View().Cluster()
		if cl != nil && cl.KeyGeneration >= begun.Generation && cl.Rotation == nil {
			return nil
		}
		if loop.Sleep(ctx, rotateEvery) != nil {
			return fmt.Errorf("the rotation continues in the background (%w); it is waiting for: %s", ctx.Err(), strings.Join(c.laggingMembers(), ", "))
		}
	}
}

func (c *Cluster) handleRotation(ctx context.Context, in rotation) (rotationAnswer, error) {
	if !c.leads() {
		return rotationAnswer{}, errNotLeader
	}
	return c.beginRotation(ctx, in.Force)
}

// beginRotation creates the next key, on the leader.
func (c *Cluster) beginRotation(ctx context.Context, force bool) (rotationAnswer, error) {
	c.rotations.starting.Lock()
	defer c.rotations.starting.Unlock()

	cl := c.View().Cluster()
	if cl == nil {
		return rotationAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "the cluster is not fully started yet; try again")
	}
	away := c.unresponsive(anyNode)
	if len(away) > 0 && !force {
		return rotationAnswer{}, rpc.Errorf(codeUnresponsive,
			"these members are not responding and would keep the old key: %s. Start them again, or remove them with `tallygate remove`. With --force, they need a copy of the new cluster.key to return",
			strings.Join(away, ", "))
	}

	if force {
		generation := cl.KeyGeneration + 1
		if cl.Rotation != nil {
			generation = cl.Rotation.Generation
		}
		c.rotations.forced.Store(int64(generation))
	}
	if cl.Rotation != nil {
		return rotationAnswer{Generation: cl.Rotation.Generation}, nil
	}

	next, authority, err := c.ring.Key().Rotate()
	if err != nil {
		return rotationAnswer{}, err
	}
	// Any later leader must be able to continue, so send the authority to the voters first.
	if err := c.sendAuthority(ctx, authority); err != nil {
		return rotationAnswer{}, err
	}

	to := *cl
	to.Rotation = &catalog.KeyRotation{
		Generation: next.Newest(),
		Stage:      catalog.RotationTrust,
		Sealed:     c.ring.Key().SealNext(next),
	}
	to.Authorities = append(slices.Clone(cl.Authorities), authority.Certificate())

	result, err := c.commit(ctx, c.command(catalog.Op{Cluster: &to, IfVersion: &cl.Version}))
	if err == nil {
		err = result.Err()
	}
	if err != nil {
		return rotationAnswer{}, rpc.Errorf(codeNotLeader, "%v", err)
	}

	c.log.Info("cluster key rotation started", "generation", next.Newest())
	return rotationAnswer{Generation: next.Newest()}, nil
}

// driveRotation is a duty of the leader: it starts the next stage when every member has
// reported the current one.
func (c *Cluster) driveRotation(ctx context.Context, term uint64) error {
	var cl *catalog.Cluster
	rotating := func() bool {
		cl = c.View().Cluster()
		return cl != nil && cl.Rotation != nil
	}

	for c.await(ctx, rotating) {
		if err := c.advanceRotation(ctx, term, cl); err != nil && ctx.Err() == nil {
			c.log.Warn("cluster key rotation waiting", "stage", string(cl.Rotation.Stage), "err", err)
		}
		_ = loop.Sleep(ctx, rotateEvery)
	}
	return ctx.Err()
}

// advanceRotation ends the current stage if no member lags behind.
func (c *Cluster) advanceRotation(ctx context.Context, term uint64, cl *catalog.Cluster) error {
	r := *cl.Rotation
	if !c.ring.Key().Holds(r.Generation) {
		return nil // wait until followRotation has added the new generation to this node's key
	}
	if c.ring.AuthorityOf(r.Generation) == nil {
		// The new authority was sent to the voters before the rotation began. A voter that was offline then lacks the authority,
		// and must not lead the rotation.
		missing := fmt.Errorf("this leader doesn't have the certificate authority of generation %d, so another voter must lead", r.Generation)
		return errors.Join(missing, c.TransferLeadership(ctx))
	}
	if len(c.laggingMembers()) > 0 {
		return nil
	}

	next := *cl
	switch r.Stage {
	case catalog.RotationTrust:
		r.Stage = catalog.RotationUse
		next.Rotation = &r
	case catalog.RotationUse:
		if err := c.rewrap(ctx, term); err != nil {
			return err
		}
		next.Rotation = nil
		next.KeyGeneration = r.Generation
		next.Authorities = [][]byte{c.ring.AuthorityOf(r.Generation).Certificate()}
	}

	result, err := c.ProposeAs(ctx, term, c.command(catalog.Op{Cluster: &next, IfVersion: &cl.Version}))
	if err = errors.Join(err, result.Err()); err != nil {
		return err
	}

	if next.Rotation == nil {
		c.log.Info("cluster key rotation finished", "generation", next.KeyGeneration)
	} else {
		c.log.Info("cluster key rotation in progress", "stage", string(next.Rotation.Stage), "generation", r.Generation)
	}
	return nil
}

// laggingMembers returns the names of the members that have not completed the current stage. A forced
// rotation ignores members that don't respond.
func (c *Cluster) laggingMembers() []string {
	cl := c.View().Cluster()
	if cl == nil || cl.Rotation == nil {
		return nil
	}
	r := cl.Rotation
	forced := c.rotations.forced.Load() == int64(r.Generation)

	var names []string
	for n := range c.View().Nodes() {
		if n.State != catalog.NodeMember {
			continue
		}

		m, known := c.gossip.Member(n.ID)
		away := !known || !m.State.Present()
		done := m.KeyGeneration >= r.Generation
		if r.Stage == catalog.RotationUse {
			done = m.KeyInUse >= r.Generation
		}

		lags := !done
		if away {
			lags = !forced
		}
		if lags {
			names = append(names, n.Name)
		}
	}
	return names
}
