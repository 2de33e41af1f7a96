package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math"
	"slices"
	"time"
	"unique"

	"github.com/duckdb/duckdb-go/v2"
)

// A pull is one or more GET requests for manifests of one version of an image by one source. The
// first row counts. Further rows within pullWindow of it don't; the next one after that counts
// again, and so on. A row without a version, such as a platform's manifest that is requested by
// digest, doesn't count within pullWindow after any counted row of the image and source. The order
// of arrival has no influence.
//
// The recent rows of each image and source are in memory. For rows that come later than that,
// the others are read from the database (see countFromDatabase).
const pullWindow = int64(60 * time.Second / time.Microsecond)

// maxPulls limits the number of rows in memory, of about 100 bytes each. If there are more, memory
// covers a shorter time.
const maxPulls = 500_000

// pullKey is an image and a source.
type pullKey struct {
	image  unique.Handle[string]
	source [16]byte
}

func newPullKey(image string, source [16]byte) pullKey { return pullKey{asStored(image), source} }

// asStored returns a text as the database stores it. Otherwise, rows of the same image could have
// different keys.
func asStored(s string) unique.Handle[string] { return unique.Make(clean(s)) }

// unversioned is the version of rows without one.
var unversioned = unique.Make("")

// pull is one row of a chain.
type pull struct {
	order
	version unique.Handle[string]
	counted bool
	stored  bool // in the database; else row is set
	fixed   bool // of an expired day, so it can't change
	row     *Row
}

func newPull(r *Row) pull { return pull{order: r.order, version: asStored(r.Version), row: r} }

// chain is a sorted list of the rows with one key.
type chain []pull

// recentPulls has all rows since pullWindow before floor, which is enough to decide rows at or
// after floor.
type recentPulls struct {
	chains map[pullKey]chain
	floor  int64
	size   int
}

// beginning is a floor before all times. It means that all rows are in memory.
const beginning = math.MinInt64 / 2

func newRecentPulls(floor int64) *recentPulls {
	return &recentPulls{chains: map[pullKey]chain{}, floor: floor}
}

// add adds new rows of one key, in any order, and sets their Counted. It returns the stored rows
// whose counted has changed.
func (m *recentPulls) add(key pullKey, rows []*Row) (changed []pull) {
	before := m.chains[key]
	merged, first, last := merge(before, rows)
	changed, _ = recount(merged, first, merged[last].time)
	m.set(key, before, trim(merged, m.floor))
	return changed
}

func (m *recentPulls) set(key pullKey, before, after chain) {
	m.size += len(after) - len(before)
	if len(after) == 0 {
		delete(m.chains, key)
		return
	}
	m.chains[key] = after
}

// merge adds new rows to a chain and returns the positions of the first and last one.
func merge(c chain, rows []*Row) (merged chain, first, last int) {
	slices.SortFunc(rows, func(a, b *Row) int { return a.order.compare(b.order) })
	if n := len(c); n == 0 || c[n-1].order.compare(rows[0].order) < 0 {
		for _, r := range rows {
			c = append(c, newPull(r))
		}
		return c, n, len(c) - 1
	}
	merged = make(chain, 0, len(c)+len(rows))
	first = -1
	for len(rows) > 0 || len(c) > 0 {
		if len(rows) == 0 || len(c) > 0 && c[0].order.compare(rows[0].order) < 0 {
			merged, c = append(merged, c[0]), c[1:]
			continue
		}
		if first < 0 {
			first = len(merged)
		}
		last = len(merged)
		merged, rows = append(merged, newPull(rows[0])), rows[1:]
	}
	return merged, first, last
}

// recount decides which rows count, beginning with the one at first. until is the time of the last
// row that was added or removed. When nothing has changed for a whole window after that, later
// decisions are still correct, and recount stops. It returns the stored rows that have changed, and
// whether it stopped before the end.
func recount(c chain, first int, until int64) (changed []pull, met bool) {
	if first == len(c) {
		return nil, false
	}
	covered := map[unique.Handle[string]]int64{} // by version; unversioned: by any
	cover := func(p *pull) {
		covered[p.version] = p.time + pullWindow
		covered[unversioned] = p.time + pullWindow
	}
	from := first
	for from > 0 && c[from-1].time >= c[first].time-pullWindow {
		from--
	}
	for i := from; i < len(c); i++ {
		p := &c[i]
		if i < first || p.fixed {
			if p.counted {
				cover(p)
			}
			continue
		}
		if p.time > until+pullWindow {
			return changed, true
		}
		end, within := covered[p.version]
		counts := !within || p.time > end
		if counts {
			cover(p)
		}
		if p.counted != counts {
			p.counted, until = counts, max(until, p.time)
			if p.stored {
				changed = append(changed, *p)
			}
		}
		if p.row != nil {
			p.row.Counted = counts
		}
	}
	return changed, false
}

// trim removes rows that aren't needed to decide rows at or after floor.
func trim(c chain, floor int64) chain {
	from := slices.IndexFunc(c, func(p pull) bool { return p.time >= floor-pullWindow })
	switch from {
	case -1:
		return nil
	case 0:
		return c
	}
	return slices.Clone(c[from:])
}

// markStored marks the n new rows of a chain as stored.
func (m *recentPulls) markStored(key pullKey, n int) {
	c := m.chains[key]
	for i := len(c) - 1; i >= 0 && n > 0; i-- {
		if !c[i].stored {
			c[i].stored, c[i].row = true, nil
			n--
		}
	}
}

// shrink removes rows before the horizon from memory, or more if there are too many. It has to
// check every chain, so it waits until memory covers an eighth more than the horizon.
func (m *recentPulls) shrink(now time.Time, horizon time.Duration) {
	if m.size <= maxPulls && now.Add(-horizon-horizon/8).UnixMicro() < m.floor {
		return
	}
	enough := maxPulls
	if m.size > maxPulls {
		enough = maxPulls / 2 // so that the next check isn't due after the next write
	}
	for {
		if floor := now.Add(-horizon).UnixMicro(); floor > m.floor {
			m.floor = floor
			for key, c := range m.chains {
				m.set(key, c, trim(c, floor))
			}
		}
		if m.size <= enough || horizon < time.Second {
			return
		}
		horizon /= 2
	}
}

// span is a change of a chain that can't be decided from memory: the new rows, and the time range
// in which rows are added or removed.
type span struct {
	lo, hi int64
	rows   []*Row
}

func (s *span) include(t int64) { s.lo, s.hi = min(s.lo, t), max(s.hi, t) }

// countPulls decides which new rows count and which stored rows change. Rows have already been
// removed from the chains in touched.
func (w *write) countPulls(ctx context.Context, tx *sql.Tx, touched map[pullKey]*span) error {
	chains := map[pullKey][]*Row{}
	for _, r := range w.rows {
		if key, ok := r.pull(); ok {
			chains[key] = append(chains[key], r)
		} else {
			r.Counted = r.Countable
		}
	}
	w.added = make(map[pullKey]int, len(chains))
	for key, rows := range chains {
		w.added[key] = len(rows)
		first := slices.MinFunc(rows, func(a, b *Row) int { return a.order.compare(b.order) })
		sp := touched[key]
		if sp == nil {
			if first.order.time >= w.pulls.floor {
				w.changed = append(w.changed, w.pulls.add(key, rows)...)
				continue
			}
			sp = &span{first.order.time, first.order.time, nil}
			touched[key] = sp
		}
		sp.rows = rows
		for _, r := range rows {
			sp.include(r.order.time)
		}
	}
	if len(touched) == 0 {
		return nil
	}
	w.metrics.refolded.Add(float64(len(touched)))
	return w.countFromDatabase(ctx, tx, touched)
}

// lookbacks lists how long after a change stored rows are read. If the decisions for a chain still
// differ from the old ones at the end of one range, the next range is read. The first is enough for
// most chains, and a program can make thousands of pulls per minute.
var lookbacks = []time.Duration{2 * time.Minute, time.Hour, 24 * time.Hour, 30 * 24 * time.Hour, 20_000 * 24 * time.Hour}

// countFromDatabase decides chains with rows from the database.
func (w *write) countFromDatabase(ctx context.Context, tx *sql.Tx, spans map[pullKey]*span) error {
	for _, ahead := range lookbacks {
		end := func(sp *span) int64 { return min(sp.hi+ahead.Microseconds(), maxTime) }
		chains, err := w.load(ctx, tx, spans, end)
		if err != nil {
			return err
		}
		further := map[pullKey]*span{}
		for key, sp := range spans {
			c := chains[key]
			if len(sp.rows) > 0 {
				c, _, _ = merge(c, sp.rows)
			}
			first := len(c)
			if i := slices.IndexFunc(c, func(p pull) bool { return p.time >= sp.lo }); i >= 0 {
				first = i
			}
			changed, met := recount(c, first, sp.hi)
			// After a gap longer than the window, nothing changes.
			alone := len(c) == 0 || end(sp)-c[len(c)-1].time > pullWindow || end(sp) == maxTime
			if !met && !alone {
				further[key] = sp
				continue
			}
			w.changed = append(w.changed, changed...)
			w.pulls.splice(key, c, sp.lo-pullWindow, end(sp))
		}
		if len(further) == 0 {
			return nil
		}
		spans = further
	}
	return fmt.Errorf("%d chains without an end", len(spans)) // times end with maxTime
}

// load reads the stored rows of chains, beginning one window before the change.
func (w *write) load(ctx context.Context, tx *sql.Tx, spans map[pullKey]*span, end func(*span) int64) (map[pullKey]chain, error) {
	const create = `CREATE OR REPLACE TEMP TABLE wanted_pulls (package_id VARCHAR, origin_id UUID, lo TIMESTAMP, hi TIMESTAMP)`
	if _, err := tx.ExecContext(ctx, create); err != nil {
		return nil, err
	}
	keys := make([]pullKey, 0, len(spans))
	lo, hi := maxTime, minTime
	for key, sp := range spans {
		keys = append(keys, key)
		lo, hi = min(lo, sp.lo-pullWindow), max(hi, end(sp))
	}
	err := appendTo(w.writer, "temp", "wanted_pulls", len(keys), func(i int, buf []driver.Value) []driver.Value {
		sp := spans[keys[i]]
		return append(buf, keys[i].image.Value(), duckdb.UUID(keys[i].source),
			time.UnixMicro(max(sp.lo-pullWindow, minTime)).UTC(), time.UnixMicro(end(sp)).UTC())
	})
	if err != nil {
		return nil, err
	}
	return readPulls(ctx, tx, `SELECT `+pullColumns+` FROM events_all e
		JOIN wanted_pulls w ON e.package_id = w.package_id AND e.origin_id = w.origin_id AND e.time BETWEEN w.lo AND w.hi
		WHERE `+isPull+` AND e.time BETWEEN `+timestamp(lo)+` AND `+timestamp(hi)+`
		UNION ALL SELECT `+pullColumns+` FROM fold_edges e
		JOIN wanted_pulls w ON e.package_id = w.package_id AND e.origin_id = w.origin_id AND e.time BETWEEN w.lo AND w.hi`, w.archive.expired)
}

const (
	pullColumns = `e.package_id, e.origin_id, epoch_us(e.time), e.stream, e.incarnation, e.sequence, e.position, e.counted, coalesce(e.version, '')`
	isPull      = `e.type = 'manifest-fetch' AND e.countable AND e.package_id IS NOT NULL AND e.origin_id IS NOT NULL`
)

// readPulls reads rows into sorted chains.
func readPulls(ctx context.Context, db database, query string, expired dayRanges) (map[pullKey]chain, error) {
	chains := map[pullKey]chain{}
	err := each(ctx, db, query, func(rows *sql.Rows) error {
		var image, version string
		var source, incarnation duckdb.UUID
		p := pull{stored: true}
		if err := rows.Scan(&image, &source, &p.time, &p.node, &incarnation, &p.sequence, &p.position, &p.counted, &version); err != nil {
			return err
		}
		p.incarnation, p.version = incarnation, unique.Make(version)
		p.fixed = expired.contains(p.time)
		key := newPullKey(image, source)
		chains[key] = append(chains[key], p)
		return nil
	})
	for _, c := range chains {
		slices.SortFunc(c, func(a, b pull) int { return a.order.compare(b.order) })
	}
	return chains, err
}

// splice replaces the rows of a chain between two times, inclusive, with those from the database.
func (m *recentPulls) splice(key pullKey, c chain, lo, hi int64) {
	before := m.chains[key]
	var joined chain
	for _, p := range before {
		if p.time < lo {
			joined = append(joined, p)
		}
	}
	joined = append(joined, c...)
	for _, p := range before {
		if p.time > hi {
			joined = append(joined, p)
		}
	}
	m.set(key, before, trim(joined, m.floor))
}

// loadRecentPulls reads recent rows from the database into memory.
func (s *Store) loadRecentPulls(ctx context.Context) (*recentPulls, error) {
	var any bool
	if err := s.writer.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM events_raw) OR EXISTS (SELECT 1 FROM archive_files) OR EXISTS (SELECT 1 FROM fold_edges)`).Scan(&any); err != nil {
		return nil, fmt.Errorf("read pulls: %w", err)
	}
	if !any {
		return newRecentPulls(beginning), nil
	}
	now := time.Now()
	m := newRecentPulls(now.Add(-s.opts.Horizon).UnixMicro())
	recent := ` AND e.time >= ` + timestamp(m.floor-pullWindow)
	chains, err := readPulls(ctx, s.writer, `SELECT `+pullColumns+` FROM events_all e WHERE `+isPull+recent+`
		UNION ALL SELECT `+pullColumns+` FROM fold_edges e WHERE true`+recent, s.archive.Load().expired)
	if err != nil {
		return nil, fmt.Errorf("read pulls: %w", err)
	}
	for key, c := range chains {
		m.set(key, nil, trim(c, m.floor))
	}
	m.shrink(now, s.opts.Horizon)
	return m, nil
}
