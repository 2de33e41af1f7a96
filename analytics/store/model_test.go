package store

import (
	"cmp"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/event"
)

// model is a simple implementation of the store, to compare results with.
type model struct {
	rows    []*modelRow
	expired map[int64]bool
}

type modelRow struct {
	*Row
	counted bool
	frozen  bool // its day has expired, so its counts don't change
}

func (m *model) write(messages ...Message) {
	for _, msg := range messages {
		for i, e := range msg.Events {
			m.rows = append(m.rows, &modelRow{Row: &Row{Event: e, order: order{micros(e.Time), msg.Node, msg.Incarnation, msg.Sequence, int32(i)}}})
		}
	}
	winners := map[uniqueKey]*modelRow{}
	for _, r := range m.rows {
		if r.UniqueID == "" || r.frozen {
			continue
		}
		if w := winners[r.unique()]; w == nil || r.isLater(w.Row) {
			winners[r.unique()] = r
		}
	}
	m.rows = slices.DeleteFunc(m.rows, func(r *modelRow) bool {
		return !r.frozen && (r.UniqueID != "" && winners[r.unique()] != r || m.expired[dayOf(r.order.time)])
	})
	m.decide()
}

func (m *model) expire(day int64) {
	m.expired[day] = true
	for _, r := range m.rows {
		r.frozen = r.frozen || dayOf(r.order.time) == day
	}
}

func (m *model) decide() {
	slices.SortFunc(m.rows, func(a, b *modelRow) int { return a.order.compare(b.order) })
	type versionKey struct {
		pullKey
		version string
	}
	covered := map[versionKey]int64{} // the key without a version covers all versions
	for _, r := range m.rows {
		key, ofPull := newPullKey(r.PackageID, r.SourceID), r.Type == event.ManifestFetch && r.PackageID != "" && r.SourceID != [16]byte{}
		ofPull = ofPull && r.Exclusion != event.ByImport
		until, seen := covered[versionKey{key, r.Version}]
		if !r.frozen {
			r.counted = r.Countable && !(ofPull && seen && r.order.time <= until)
		}
		if ofPull && r.counted {
			covered[versionKey{key, r.Version}] = r.order.time + time.Minute.Microseconds()
			covered[versionKey{key, ""}] = r.order.time + time.Minute.Microseconds()
		}
	}
}

// check compares the rows and rollups of a store with the model.
func (m *model) check(t *testing.T, s *Store) error {
	t.Helper()
	surplus, downloads := map[string]int{}, map[int64]int{}
	for _, r := range m.rows {
		if o := r.order; !r.frozen {
			surplus[fmt.Sprintf("%d,%s,%s,%d,%d,%v,%s", o.time, o.node, event.FormatID(o.incarnation), o.sequence, o.position, r.counted, cmp.Or(r.Owner, "NULL"))]--
		}
		if r.counted {
			downloads[dayOf(r.order.time)]++
		}
	}
	for row := range strings.SplitSeq(query(t, s, `SELECT epoch_us(time), stream, incarnation::VARCHAR, sequence, position, counted, owner FROM events_all`), "; ") {
		surplus[row]++
	}
	maps.DeleteFunc(surplus, func(row string, n int) bool { return n == 0 || row == "" })
	if len(surplus) > 0 {
		return fmt.Errorf("missing (-1) and extra (1) rows: %v", surplus)
	}
	return each(t.Context(), s.engine.instance(), `SELECT (d.day - DATE '1970-01-01')::BIGINT, d.expired,
		coalesce((SELECT sum(downloads) FROM rollup_hours h WHERE h.day = d.day), 0)::BIGINT FROM rolled_days d`, func(rows *sql.Rows) error {
		var day int64
		var n int
		var expired bool
		if err := rows.Scan(&day, &expired, &n); err != nil || n != downloads[day] || expired != m.expired[day] {
			return fmt.Errorf("day %d: %d downloads, expired %v; want %d, %v: %w", day, n, expired, downloads[day], m.expired[day], err)
		}
		return nil
	})
}

// compare checks a store to which messages were written.
func compare(t *testing.T, s *Store, messages ...Message) {
	t.Helper()
	var m model
	m.write(messages...)
	assert.NoError(t, m.check(t, s))
}
