package analytics

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/peers"
)

// Incomplete returns which of the events recorded so far this node's store lacks. Without a store or a cluster, it returns the
// zero value.
func (a *Analytics) Incomplete() peers.Lack {
	if a.catchUp == nil {
		return peers.Lack{}
	}
	return a.catchUp.Incomplete()
}

// ReportsLack returns which events are missing from the results of [Analytics.Reports]. Nothing is missing if another running node has a
// complete store, because that node answers while this node's store is incomplete. ReportsLack sends no requests to other nodes.
func (a *Analytics) ReportsLack() peers.Lack {
	if a.peers == nil || a.copyElsewhere() {
		return peers.Lack{}
	}

	others := peers.Nearest(a.peers.Nodes(), a.self)
	if a.store != nil || len(others) == 0 {
		return a.Incomplete()
	}
	return others[0].Announced()
}

// ExplainReportsLack is like [Analytics.ReportsLack], but a node without a store asks the answering node for details.
func (a *Analytics) ExplainReportsLack(ctx context.Context) peers.Lack {
	lack := a.ReportsLack()
	if !lack.Any() || a.store != nil {
		return lack
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	has, err := a.reportedCoverage(ctx)
	if err != nil || !has.Lack.Any() {
		return lack
	}
	return has.Lack
}

// AwaitRecorded waits until exports include every event that was acknowledged by now. The returned exports fail rather than omit
// such an event. AwaitRecorded returns an error if the store stops making progress. If the store is complete except for nodes that
// can't be reached, it returns both the exports and an [archive.ErrAway].
func (a *Analytics) AwaitRecorded(ctx context.Context) (archive.Exports, error) {
	remote, shared := a.exports.(peers.RemoteExports)
	if !shared && a.store == nil {
		return nil, exports.ErrDisabled
	}

	recorded := a.manager.Recorded(ctx)
	lack, err := peers.Await(ctx, peers.SettleTime, func() (peers.Lack, error) {
		has, err := a.reportedCoverage(ctx)
		recorded.Gaps = has.Gaps
		return recorded.Lack(has), err
	})
	if err != nil {
		return nil, fmt.Errorf("find out which events are stored: %w", err)
	}
	if lack.Any() {
		return nil, fmt.Errorf("events are missing: %s", lack)
	}

	from := archive.Exports(a.exports)
	if shared {
		from = remote.With(recorded)
	}
	if len(recorded.Away) > 0 {
		return from, fmt.Errorf("%w: %s", archive.ErrAway, strings.Join(recorded.Away, ", "))
	}
	return from, nil
}

// reportedCoverage returns the coverage of the store that answers reports. It also makes that store write pending events at once,
// because the caller is waiting for them.
func (a *Analytics) reportedCoverage(ctx context.Context) (c peers.Coverage, err error) {
	a.manager.Hurry()
	if remote, ok := a.exports.(peers.RemoteExports); ok {
		return remote.Stored(ctx)
	}

	c.Positions, err = a.store.Positions(ctx)
	return c, err
}
