package cluster

import (
	"context"
	"errors"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// endEarlierRights is the leader's duty for the lapsed rights in a restored catalog, or in one of 0.9.0 or older.
func (c *Cluster) endEarlierRights(ctx context.Context, _ uint64) error {
	if err := c.endLapsedRights(ctx); err != nil {
		return err
	}

	<-ctx.Done()
	return ctx.Err()
}

// endLapsedRights ends the [catalog.View.LapsedRights].
func (c *Cluster) endLapsedRights(ctx context.Context) error {
	for {
		view := c.View()
		ops := view.LapsedRights()
		if len(ops) == 0 {
			return nil
		}

		result, err := c.propose(ctx, c.command(ops...))
		isOvertaken := result.Version > view.Version() // another node may have ended some of them
		if err != nil || len(result.Errors) > 0 && !isOvertaken {
			return errors.Join(err, result.Err())
		}
	}
}

// proposeRoles proposes a command that [catalog.ChangesRoles]. It ends lapsed rights before the command, which might bring them back,
// and after it, so that nobody sees them.
func (c *Cluster) proposeRoles(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	err := c.endLapsedRights(ctx)
	if err != nil && !errors.As(err, new(catalog.Refusal)) { // a refusal must not keep everybody from signing in
		return catalog.Result{}, err
	}

	result, err := c.propose(ctx, cmd)
	if err == nil && len(result.Errors) == 0 {
		_ = c.endLapsedRights(ctx) // they don't work, and the next change of roles ends them
	}
	return result, err
}
