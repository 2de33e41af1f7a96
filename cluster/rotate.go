package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/membership"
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

type rotation struct {
	Force bool `json:"force"`
}

type rotationAnswer struct {
	Generation int `json:"generation"` // the target generation of the cluster
}

type nextAuthority struct {
	Sealed []byte `json:"sealed"` // encrypted with the current key
}

// RotateKey replaces the cluster key and the certificate authority without interruption, and
// returns when that is done. It continues a rotation that was started before. Without force, it
// fails with a *[Refusal] if members don't respond.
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
		if cl := c.View().Cluster(); cl != nil && cl.KeyGeneration >= begun.Generation && cl.Rotation == nil {
			return nil
		}
		if loop.Sleep(ctx, rotateEvery) != nil {
			return fmt.Errorf("the rotation continues in the background (%w); it is waiting for: %s", ctx.Err(), strings.Join(c.lagging(), ", "))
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
	c.rotating.Lock()
	defer c.rotating.Unlock()
	cl := c.View().Cluster()
	if cl == nil {
		return rotationAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "the cluster is not fully started yet; try again")
	}
	if away := c.unresponsive(func(*catalog.Node) bool { return true }); len(away) > 0 && !force {
		return rotationAnswer{}, rpc.Errorf(codeUnresponsive,
			"these members are not responding and would keep the old key: %s. Start them again, or remove them with `tallygate remove`. With --force, they need a copy of the new cluster.key to return",
			strings.Join(away, ", "))
	}
	if force {
		generation := cl.KeyGeneration + 1
		if cl.Rotation != nil {
			generation = cl.Rotation.Generation
		}
		c.forced.Store(int64(generation))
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
	to.Rotation = &catalog.KeyRotation{Generation: next.Newest(), Stage: catalog.RotationTrust, Sealed: c.ring.Key().SealNext(next)}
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

// sendAuthority sends a new certificate authority to all running voters.
func (c *Cluster) sendAuthority(ctx context.Context, a *keys.Authority) error {
	if err := c.ring.SetAuthority(a); err != nil {
		return err
	}
	sealed := a.Seal(c.ring.Key())
	for _, m := range c.nearest() {
		if !c.votes(m.ID) {
			continue
		}
		if err := c.client.Call(ctx, rpc.Peer{ID: m.ID}, pathNextAuthority, nextAuthority{sealed}, nil); err != nil {
			return fmt.Errorf("send the new certificate authority to voter %s: %w", m.Name, err)
		}
	}
	return nil
}

// shareRotation sends the authority of the current rotation, if any, to a node that is about to get a vote. The
// node may replace the only voter that has it. The catalog already lists the node as a voter, so a later
// rotation includes it from the start.
func (c *Cluster) shareRotation(ctx context.Context, id string) error {
	c.rotating.Lock()
	cl := c.View().Cluster()
	c.rotating.Unlock()
	if cl == nil || cl.Rotation == nil {
		return nil
	}
	generation := cl.Rotation.Generation
	if !c.await(ctx, func() bool { return c.ring.Key().Newest() >= generation }) {
		return ctx.Err()
	}
	a := c.ring.AuthorityOf(generation)
	if a == nil {
		return nil // both nodes fetch it from another voter
	}
	return c.client.Call(ctx, rpc.Peer{ID: id}, pathNextAuthority, nextAuthority{a.Seal(c.ring.Key())}, nil)
}

func (c *Cluster) handleNextAuthority(ctx context.Context, in nextAuthority) (struct{}, error) {
	if err := c.fromVoter(ctx); err != nil {
		return struct{}{}, err
	}
	return struct{}{}, c.addAuthorities([][]byte{in.Sealed})
}

// sealedAuthorities returns the authorities whose private keys this voter has, encrypted with the cluster
// key.
func (c *Cluster) sealedAuthorities() (sealed [][]byte) {
	key := c.ring.Key()
	for _, g := range key.Generations {
		if a := c.ring.AuthorityOf(g.Number); a != nil {
			sealed = append(sealed, a.Seal(key))
		}
	}
	return sealed
}

func (c *Cluster) handleAuthorities(ctx context.Context, _ struct{}) ([][]byte, error) {
	if err := c.fromVoter(ctx); err != nil {
		return nil, err
	}
	return c.sealedAuthorities(), nil
}

// completeAuthorities gets the private keys of authorities that this voter lacks from another one,
// because it was off during a forced rotation. As the leader, it could issue no certificates without them.
func (c *Cluster) completeAuthorities(ctx context.Context) error {
	for c.await(ctx, c.lacksAuthority) {
		if err := c.fetchAuthorities(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("cannot get the key of the certificate authority from another voter; retrying", "err", err)
		}
		_ = loop.Sleep(ctx, watchEvery)
	}
	return ctx.Err()
}

func (c *Cluster) lacksAuthority() bool {
	return c.raft.group() != nil && c.votes(c.opts.NodeID) && len(c.sealedAuthorities()) < len(c.ring.Key().Generations)
}

func (c *Cluster) fetchAuthorities(ctx context.Context) error {
	failed := errors.New("no other voter is running")
	for _, m := range c.nearest() {
		if !c.votes(m.ID) {
			continue
		}
		callCtx, cancel := context.WithTimeout(ctx, reportTimeout)
		var sealed [][]byte
		err := c.client.Call(callCtx, rpc.Peer{ID: m.ID}, pathAuthorities, nil, &sealed)
		cancel()
		if err == nil {
			err = c.addAuthorities(sealed)
		}
		if !c.lacksAuthority() {
			c.log.Info("received the key of the certificate authority", "peer", m.ID)
			return nil
		}
		failed = cmp.Or(err, fmt.Errorf("voter %s doesn't have it either", m.Name))
	}
	return failed
}

// addAuthorities stores authorities from another voter.
func (c *Cluster) addAuthorities(sealed [][]byte) error {
	for _, s := range sealed {
		a, err := keys.OpenAuthority(c.ring.Key(), s)
		if err == nil {
			err = c.ring.SetAuthority(a)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// followRotation carries out the current stage on this node.
func (c *Cluster) followRotation(view *catalog.View) error {
	cl := view.Cluster()
	if cl == nil {
		return nil
	}
	key := c.ring.Key()
	r := cl.Rotation
	newest := cl.KeyGeneration
	if r != nil {
		newest = r.Generation
	}
	switch {
	case key.Newest() > newest && !c.caughtUp(view):
		// The key is from a rotation that this node has missed. If the current catalog doesn't have it
		// either, the rotation was lost in a recovery, and the key is deleted.
		return nil
	case !key.Holds(cl.KeyGeneration) && (r == nil || c.caughtUp(view)):
		return c.useOwnKey(cl.KeyGeneration)
	case r == nil:
		return c.settleKey(view)
	}
	if !key.Holds(r.Generation) {
		next, err := key.OpenNext(r.Sealed)
		if err != nil {
			return err
		}
		if err := c.setKey(next); err != nil {
			return err
		}
		c.log.Info("received the next cluster key", "generation", r.Generation)
	}
	if err := c.trustAuthorities(cl); err != nil {
		return err
	}
	if r.Stage == catalog.RotationUse {
		if err := c.useGeneration(r.Generation); err != nil {
			return err
		}
	}
	c.reportKey()
	return nil
}

// settleKey makes this node use the cluster's generation while there is no rotation. It deletes the others
// when neither its certificate nor a secret needs them.
func (c *Cluster) settleKey(view *catalog.View) error {
	cl := view.Cluster()
	if err := errors.Join(c.useGeneration(cl.KeyGeneration), c.trustAuthorities(cl)); err != nil {
		return err
	}
	key := c.ring.Key()
	if len(key.Generations) == 1 || c.ring.NeedsRenewal(time.Now()) {
		return nil
	}
	for dk := range view.DataKeys() {
		if dk.KeyGeneration != cl.KeyGeneration && key.Holds(dk.KeyGeneration) {
			return nil // the leader will encrypt it again
		}
	}
	only, err := key.Only(cl.KeyGeneration)
	if err != nil {
		return err
	}
	if err := c.setKey(only); err != nil {
		return err
	}
	c.log.Info("old cluster key deleted", "generation", cl.KeyGeneration)
	return nil
}

// useOwnKey returns to the key in the data directory if that has the cluster's generation. The operator's
// file is then from a rotation that was lost in a recovery.
func (c *Cluster) useOwnKey(generation int) error {
	own, err := keys.ReadKey(c.ownKeyPath())
	if err != nil || !own.Holds(generation) {
		return fmt.Errorf("the cluster uses key generation %d, which this node doesn't have; copy a cluster.key with that generation from another member to %s, and restart", generation, c.ownKeyPath())
	}
	c.log.Warn("the cluster doesn't use the key file; using the key in the data directory. Replace the file by a copy of that", "file", c.keyPath(), "used", c.ownKeyPath())
	defer c.wake()
	return c.setKey(own)
}

// useGeneration makes this node send with a generation of its key.
func (c *Cluster) useGeneration(generation int) error {
	key := c.ring.Key()
	if key.Generation() == generation {
		return nil
	}
	using, err := key.Using(generation)
	if err != nil {
		return err
	}
	defer loop.Wake(c.renewNow) // to get a certificate of that generation's authority
	return c.setKey(using)
}

// trustAuthorities makes this node trust the authorities in the catalog, also if its file of them was damaged.
func (c *Cluster) trustAuthorities(cl *catalog.Cluster) error {
	if slices.EqualFunc(c.ring.Authorities(), cl.Authorities, bytes.Equal) {
		return nil
	}
	return c.ring.SetAuthorities(cl.Authorities)
}

// setKey replaces the cluster key on this node.
func (c *Cluster) setKey(key *keys.Key) error {
	if err := c.ring.SetKey(key); err != nil {
		return err
	}
	if c.gossip != nil {
		if err := c.gossip.SetKeys(key.Gossip()); err != nil {
			return err
		}
	}
	if err := c.updateKeyFile(); err != nil {
		c.log.Info("cannot update the key file; replace it by a copy of the current cluster.key", "file", c.keyPath(), "err", err)
	}
	c.reportKey()
	return nil
}

// reportKey announces which keys this node has and uses. A key is in use when the certificate
// is also from its authority.
func (c *Cluster) reportKey() {
	key := c.ring.Key()
	inUse := key.Generation()
	if c.ring.RenewAt().IsZero() {
		inUse = key.Generations[0].Number
	}
	c.announce(func(m *membership.Meta) { m.KeyGeneration, m.KeyInUse = key.Newest(), inUse })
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

func (c *Cluster) advanceRotation(ctx context.Context, term uint64, cl *catalog.Cluster) error {
	r := *cl.Rotation
	if !c.ring.Key().Holds(r.Generation) {
		return nil // the watch will add it
	}
	if c.ring.AuthorityOf(r.Generation) == nil {
		// The authority was sent to the voters before the rotation began. A voter that was off then
		// must not lead it.
		return errors.Join(fmt.Errorf("this leader doesn't have the certificate authority of generation %d, so another voter must lead", r.Generation), c.TransferLeadership(ctx))
	}
	if len(c.lagging()) > 0 {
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

// lagging returns the names of the members that have not completed the current stage. A forced
// rotation ignores members that don't respond.
func (c *Cluster) lagging() []string {
	cl := c.View().Cluster()
	if cl == nil || cl.Rotation == nil {
		return nil
	}
	r := cl.Rotation
	forced := c.forced.Load() == int64(r.Generation)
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
		if away && !forced || !away && !done {
			names = append(names, n.Name)
		}
	}
	return names
}

// unresponsive returns the names of matching members that don't respond.
func (c *Cluster) unresponsive(which func(*catalog.Node) bool) []string {
	var names []string
	for n := range c.View().Nodes() {
		if n.State != catalog.NodeMember || n.ID == c.opts.NodeID || !which(n) {
			continue
		}
		if m, ok := c.gossip.Member(n.ID); !ok || !m.State.Present() {
			names = append(names, n.Name)
		}
	}
	return names
}
