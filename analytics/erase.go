package analytics

import (
	"context"
	"errors"

	"github.com/tallygate/tallygate/analytics/judge"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
)

var errNoArchiveToErase = errors.New("this node has no archive; run the command on each node that has --archive-url")

// EraseSealed applies the erasures of a catalog to the files that only this node's archive has. A dry run only counts.
func (a *Analytics) EraseSealed(ctx context.Context, view *catalog.View, dryRun bool) (status.SealedErasure, error) {
	if a.archive == nil {
		return status.SealedErasure{}, errNoArchiveToErase
	}

	rules := judge.New(view)
	if len(rules.ErasureScopes()) == 0 {
		return status.SealedErasure{}, nil
	}
	return a.archive.EraseSealed(ctx, store.FileEraser{Store: a.store, Rules: rules}, dryRun)
}
