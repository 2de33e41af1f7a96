package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/membership"
)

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
		// The key comes from a rotation that this node has missed, so wait for the current catalog. If that catalog doesn't know
		// the key either, the rotation was lost in a recovery, and the key is deleted then.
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

// settleKey makes this node use the cluster's generation while there is no rotation. It deletes the other generations when
// neither the node's certificate nor a secret needs them.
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
			return nil // keep the old generation until the leader has re-encrypted this data key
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

// useOwnKey returns to the key in the data directory if that key contains the cluster's generation. The operator's file is then
// from a rotation that was lost in a recovery.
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

// trustAuthorities makes this node trust the authorities in the catalog. This also repairs a damaged file of authorities.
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
