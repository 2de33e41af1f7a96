package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// nextAuthority is a certificate authority on its way to a voter.
type nextAuthority struct {
	Sealed []byte `json:"sealed"` // encrypted with the current key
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

// shareRotation sends the new certificate authority of a key rotation in progress to a node that is about to become a voter. This
// matters because the node may replace the only voter that holds that authority. A rotation that starts later includes the node
// anyway, because the catalog already lists it as a voter.
func (c *Cluster) shareRotation(ctx context.Context, id string) error {
	// A rotation that is just starting may have skipped the node, so wait until that rotation is in the catalog.
	c.rotations.starting.Lock()
	cl := c.View().Cluster()
	c.rotations.starting.Unlock()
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
		a := c.ring.AuthorityOf(g.Number)
		if a != nil {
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

// completeAuthorities fetches from another voter the authorities' private keys that this voter lacks, because it was off
// during a forced rotation. Without these keys, it could issue no certificates as the leader.
func (c *Cluster) completeAuthorities(ctx context.Context) error {
	for c.await(ctx, c.lacksAuthority) {
		if err := c.fetchAuthorities(ctx); err != nil && ctx.Err() == nil {
			c.log.Warn("cannot get the key of the certificate authority from another voter; retrying", "err", err)
		}
		_ = loop.Sleep(ctx, watchEvery)
	}
	return ctx.Err()
}

// lacksAuthority reports whether this node is a voter that lacks the certificate authority for some generation of the cluster key.
func (c *Cluster) lacksAuthority() bool {
	votes := c.raft.group() != nil && c.votes(c.opts.NodeID)
	return votes && len(c.sealedAuthorities()) < len(c.ring.Key().Generations)
}

// fetchAuthorities asks one running voter after the other until this node has all authorities.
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
