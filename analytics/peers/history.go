package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

// A node can't always detect that it has lost its database, or has gone back to an old disk image. Its new backups must not
// replace earlier backups that still contain the lost events. So each backup records which events it contains, and the next backup
// is compared with that record.

// history describes the events of a backup. It is saved in the backup file, so later versions must be able to read its JSON.
type history struct {
	// LastRows are compared instead of stream positions, because a store that was rebuilt from an archive knows only the positions
	// of its rows.
	LastRows []store.LastRow `json:"last_rows"`
	Gaps     []ingest.Gap    `json:"gaps,omitempty"`

	KeptSince time.Time      `json:"kept_since"`
	Expired   []store.Period `json:"expired,omitempty"`
	Retention time.Duration  `json:"retention"` // zero means forever

	// Months has an entry for each month with rows or totals. The value is true if the month has at least one counted event.
	// Unlike LastRows, Months also covers the time beyond the retention.
	Months map[string]bool `json:"months"`
}

// historyOf returns the encoded history of a snapshot of the store. The parameter "before" is the coverage that the store had
// before the snapshot was taken.
func (c *CatchUp) historyOf(ctx context.Context, before Coverage) (json.RawMessage, error) {
	lastRows, err := c.opts.Store.LastRows(ctx, before.KeptSince)
	if err != nil {
		return nil, err
	}

	read := map[string]uint64{}
	for _, p := range before.Positions {
		read[p.Incarnation] = p.Sequence
	}
	for i, p := range lastRows {
		lastRows[i].Sequence = min(p.Sequence, read[p.Incarnation])
	}

	days, err := c.opts.Store.DayTotals(ctx, time.Now())
	if err != nil {
		return nil, err
	}
	months := map[string]bool{}
	for _, d := range days {
		month := d.Day.Format("2006-01")
		months[month] = months[month] || d.Events > 0
	}

	return json.Marshal(history{
		Months:    months,
		LastRows:  lastRows,
		Gaps:      before.Gaps,
		KeptSince: before.KeptSince,
		Expired:   before.Expired,
		Retention: before.Retention,
	})
}

// isMissingFrom reports whether the store with the given coverage lacks events that the backup contains. It ignores events that
// are too old for the store's retention, or for the retention that applied when the backup was made.
func (h history) isMissingFrom(has Coverage, now time.Time) bool {
	limits := []time.Time{h.KeptSince, has.RetainsFrom}
	if h.Retention > 0 {
		limits = append(limits, now.Add(-h.Retention))
	}
	dueSince := slices.MaxFunc(limits, time.Time.Compare)

	due := map[string]store.Position{}
	for _, row := range h.LastRows {
		if !row.Time.Before(dueSince) && row.Sequence > due[row.Incarnation].Sequence {
			due[row.Incarnation] = row.Position
		}
	}
	had := Coverage{Positions: slices.Collect(maps.Values(due)), Gaps: h.Gaps, Expired: h.Expired}
	if has.IsBehind(had) {
		return true
	}

	// A store that was filled from a node with a shorter retention has only the totals of old days.
	return slices.ContainsFunc(has.Expired, func(deleted store.Period) bool {
		return deleted.To.After(dueSince) && !had.hasDeleted(deleted)
	})
}

// hasMonthsMissingFrom reports whether a later backup lacks a whole month of this backup. A retention can't explain that, because
// totals are never deleted.
func (h history) hasMonthsMissingFrom(later json.RawMessage) bool {
	var has history
	if err := json.Unmarshal(later, &has); err != nil {
		return false
	}

	for month, counts := range h.Months {
		if _, ok := has.Months[month]; counts && !ok {
			return true
		}
	}
	return false
}

const (
	lacksEarlierBackup = "events that %s has; " +
		"to bring them back, stop the node and run `tallygate restore --statistics-only` with that file, " +
		"or with --replace if the only node has gone back to an old copy of its disk; " +
		"to give them up, or if it is of another cluster, move the earlier backups to another folder"
	lacksLostDatabase = "events of a lost database; " +
		"bring them back with `tallygate restore --statistics-only` and the last complete backup, " +
		"or give them up: stop the analytics nodes, and delete analytics/" + GapsFile + " in their data directories"
)

// lostHistory describes the events that the copied store has lost, or returns "". If an earlier backup is given, the store is
// also compared with that backup.
func (h copyHead) lostHistory(earlier *status.EarlierBackup) (string, error) {
	if earlier != nil {
		var had history
		if err := json.Unmarshal(earlier.History, &had); err != nil {
			return "", fmt.Errorf("read which events %s has: %w", earlier.Name, err)
		}
		if had.isMissingFrom(h.Coverage, time.Now()) || had.hasMonthsMissingFrom(h.History) {
			return fmt.Sprintf(lacksEarlierBackup, earlier.Name), nil
		}
	}

	lacksBeginningOfStream := slices.ContainsFunc(h.Gaps, func(g ingest.Gap) bool { return g.From <= 1 })
	if lacksBeginningOfStream {
		return lacksLostDatabase, nil
	}
	return "", nil
}
