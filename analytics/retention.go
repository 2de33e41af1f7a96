package analytics

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

// openRetention opens the [retention.Keeper]. Call it before the store is opened, because it recognizes a new store by the
// absence of the database file.
func (a *Analytics) openRetention(o *Options, storeDir string) *retention.Keeper {
	_, err := os.Stat(filepath.Join(storeDir, store.DatabaseFile))
	return retention.Open(retention.Options{
		Settings: o.Retention,
		Dir:      storeDir,
		NewStore: errors.Is(err, fs.ErrNotExist),
		Reported: spool.SavedRetention(filepath.Join(o.Dir, "spool"), o.NodeID),
		Clock:    a.clock.Time,
		Logger:   o.Logger,
	})
}

// Retention returns how long events are kept now; zero means forever. A node without a store returns the longest retention of the
// analytics nodes or, until any of them has reported its retention, its own setting.
func (a *Analytics) Retention() time.Duration {
	if a.retention != nil {
		return a.retention.InForce()
	}

	var longest *time.Duration
	for _, kept := range a.spool.Retentions() {
		if longest == nil || retention.IsLonger(kept, *longest) {
			longest = &kept
		}
	}
	return *cmp.Or(longest, a.retentionSetting, new(retention.Default))
}

// shortenings returns the shorter retentions that are set, but don't apply until --retention-delay has passed.
func (a *Analytics) shortenings(ctx context.Context) (list []status.Shortening) {
	node, archive := a.retention.Pending()

	if node != nil {
		before := node.At.Add(-node.To).UTC().Truncate(24 * time.Hour)
		list = append(list, status.Shortening{Setting: "retention", Change: *node, Before: before, Events: a.eventsBefore(ctx, before)})
	}

	running := a.archiver.current()
	if archive != nil && running != nil {
		year, month, _ := archive.At.Add(-archive.To).UTC().Date()
		before := time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)

		s := status.Shortening{Setting: "archive-retention", Change: *archive, Before: before, Events: a.eventsBefore(ctx, before)}
		if s.Events >= 0 {
			s.Events += running.SealedBefore(before)
		}
		list = append(list, s)
	}
	return list
}

// eventsBefore returns the number of stored rows that are older than t, or -1 if they can't be counted.
func (a *Analytics) eventsBefore(ctx context.Context, t time.Time) int64 {
	n, err := a.store.RowsBefore(ctx, t)
	if err != nil {
		return -1
	}
	return n
}
