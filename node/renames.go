package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// renamingCatalog is the catalog of the pages, the API and catalog files. When a command renames a company, it updates the
// segments, links and exclusions that name the company in the same command.
type renamingCatalog struct {
	*cluster.Cluster
	lookups report.Lookups
}

// Propose is [cluster.Cluster.Propose] with the operations of [corrections.FollowRenames] and [corrections.FollowInExclusions].
func (c renamingCatalog) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	view := c.View()
	ofLinks, err := corrections.FollowRenames(ctx, c.lookups, view, cmd.Ops)
	if err != nil {
		return catalog.Result{}, fmt.Errorf("find the segments and links of renamed companies: %w", err)
	}
	ofExclusions, err := corrections.FollowInExclusions(ctx, c.lookups, view, cmd.Ops)
	if err != nil {
		return catalog.Result{}, fmt.Errorf("find the exclusions of renamed companies: %w", err)
	}

	updates := slices.Concat(ofLinks, ofExclusions)
	if len(updates) == 0 {
		return c.Cluster.Propose(ctx, cmd)
	}

	complete := *cmd
	complete.Ops = slices.Concat(cmd.Ops, updates)
	complete.Format = max(cmd.Format, catalog.FormatOf(updates))
	return c.Cluster.Propose(ctx, &complete)
}
