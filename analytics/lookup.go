package analytics

import (
	"context"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/store/lookup"
)

// Lookup returns the store in which imports look up their lines. It is the same store that answers reports. It returns nil if no
// member has a store.
func (a *Analytics) Lookup() lookup.Store {
	mayHaveStore := func(p peers.Peer) bool { return (p.Analytics || p.Unheard) && !p.Left && !p.Removed }
	elsewhere := a.peers != nil && slices.ContainsFunc(a.peers.Nodes(), mayHaveStore)
	if a.store == nil && !elsewhere {
		return nil
	}
	return a.lookup
}

// AwaitLookup waits until the store of [Analytics.Lookup] contains all events that the reachable nodes have recorded by now. It
// doesn't wait for the files of [Analytics.MissingMonths].
func (a *Analytics) AwaitLookup(ctx context.Context) error {
	recorded := a.manager.Recorded(ctx)
	lack, err := peers.Await(ctx, peers.StallTime, func() (peers.Lack, error) {
		has, err := a.reportedCoverage(ctx)
		return recorded.Lack(has).WithoutFiles(), err
	})
	if err == nil && lack.Any() {
		return fmt.Errorf("the analytics node lacks %s", lack)
	}
	return err
}

// MissingMonths returns the months for which a running analytics node lacks a month file. If lines in that file were imported
// again, the node would count them twice once the file is restored.
func (a *Analytics) MissingMonths(ctx context.Context) (months []lookup.Period) {
	if a.store != nil {
		months = a.store.MissingMonths()
	}
	if a.peers != nil {
		months = append(months, peers.MissingMonths(ctx, a.caller, a.peers.Nodes(), a.self)...)
	}
	return months
}
