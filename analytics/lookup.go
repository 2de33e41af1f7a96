package analytics

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Lookup returns the store that imports ask, which is the one that answers reports. It returns nil if no member has a store.
func (a *Analytics) Lookup() lookup.Store {
	mayHaveStore := func(p peers.Peer) bool { return (p.Analytics || p.Unheard) && !p.Left && !p.Removed }
	elsewhere := a.peers != nil && slices.ContainsFunc(a.peers.Nodes(), mayHaveStore)
	if a.store == nil && !elsewhere {
		return nil
	}
	return a.lookup
}

// lookupPatience is how long [Analytics.AwaitLookup] waits for a store that gets no closer.
const lookupPatience = 30 * time.Second

// AwaitLookup waits until the store of [Analytics.Lookup] has what the reachable nodes have recorded by now, except
// for [Analytics.MissingMonths].
func (a *Analytics) AwaitLookup(ctx context.Context) error {
	recorded := a.manager.Recorded(ctx)

	var lacked string
	var progressed time.Time
	for {
		has, err := a.reportedCoverage(ctx)
		if err != nil {
			return err
		}

		lacks := recorded.Missing(has.Positions)
		if lacks == "" && a.ReportsLack() != "" && len(a.MissingMonths(ctx)) == 0 {
			lacks = "events that it has yet to get from other nodes"
		}

		switch {
		case lacks == "":
			return nil
		case lacks != lacked:
			lacked, progressed = lacks, time.Now()
		case time.Since(progressed) > lookupPatience:
			return errors.New("the analytics node lacks " + lacks)
		}
		if err := loop.Sleep(ctx, 25*time.Millisecond); err != nil {
			return err
		}
	}
}

// MissingMonths returns the months of which a running analytics node lacks a file. That node would count the lines of
// an import twice when the file is back.
func (a *Analytics) MissingMonths(ctx context.Context) (months []lookup.Period) {
	if a.store != nil {
		months = a.store.MissingMonths()
	}
	if a.peers != nil {
		months = append(months, peers.MissingMonths(ctx, a.caller, a.peers.Nodes(), a.self)...)
	}
	return months
}
