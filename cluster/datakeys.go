package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// maintainDataKeys is a duty of the leader. It keeps a data key in the catalog, encrypted with the current
// cluster key.
func (c *Cluster) maintainDataKeys(ctx context.Context, term uint64) error {
	c.ledAt.Store(c.View().Version())
	c.wake()

	for {
		err := c.rewrap(ctx, term)
		if err != nil && ctx.Err() == nil && !errors.Is(err, errOtherGeneration) {
			c.log.Warn("cannot encrypt the data keys with the new cluster key", "err", err)
		}
		if loop.Sleep(ctx, 5*time.Second) != nil {
			return ctx.Err()
		}
	}
}

// errOtherGeneration is returned while this node uses another generation of the key than the catalog prescribes. Other nodes may
// lack this node's generation, or delete it.
var errOtherGeneration = errors.New("the leader doesn't use the cluster's key yet")

// generationInUse returns the generation of the key that all nodes are to send with.
func generationInUse(cl *catalog.Cluster) int {
	r := cl.Rotation
	if r != nil && r.Stage == catalog.RotationUse {
		return r.Generation
	}
	return cl.KeyGeneration
}

// rewrap creates a data key if the cluster has none yet, and encrypts all data keys with the
// current cluster key.
func (c *Cluster) rewrap(ctx context.Context, term uint64) error {
	c.rotations.wrapping.Lock()
	defer c.rotations.wrapping.Unlock()

	view := c.View()
	cl := view.Cluster()
	if cl == nil || generationInUse(cl) != c.ring.Key().Generation() {
		return errOtherGeneration
	}

	ops, err := c.sealer.Rewrap(view)
	if view.Count(catalog.KindDataKey) == 0 {
		ops = append(ops, catalog.Op{DataKey: c.sealer.NewDataKey(), IfVersion: new(uint64)})
	}
	if len(ops) == 0 {
		return err
	}

	result, failed := c.ProposeAs(ctx, term, c.command(ops...))
	return errors.Join(err, failed, result.Err())
}
