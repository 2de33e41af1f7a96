package analytics

import (
	"context"
	"errors"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
)

var errNoArchiveToErase = errors.New("this node has no archive; run the command on each node that writes one")

// EraseSealed applies the erasures of a catalog to the files that only this node's archive has. A dry run only counts.
func (a *Analytics) EraseSealed(ctx context.Context, view *catalog.View, dryRun bool) (status.SealedErasure, error) {
	running := a.archiver.current()
	if running == nil {
		return status.SealedErasure{}, errNoArchiveToErase
	}

	rules := corrections.New(view)
	if len(rules.ErasureScopes()) == 0 {
		return status.SealedErasure{}, nil
	}

	// A change of the archive setting has to wait for the erasure, so cancel the erasure when the setting changes.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(running.wanted, cancel)()
	return running.EraseSealed(ctx, store.FileEraser{Store: a.store, Rules: rules}, dryRun)
}
