package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"time"
	"unique"

	"github.com/duckdb/duckdb-go/v2"
)

// lookaheads lists how far past a change the stored rows of a chain are read. If the change may still affect rows beyond one
// range, the next longer range is read. Starting small pays off: the first range is enough for most chains, and long ranges can
// be large, because a program can make thousands of pulls per minute.
var lookaheads = []time.Duration{2 * time.Minute, time.Hour, 24 * time.Hour, 30 * 24 * time.Hour, 20_000 * 24 * time.Hour}

// countFromDatabase decides which rows count in the chains of spans, reading their stored rows from the database.
func (w *write) countFromDatabase(ctx context.Context, tx *sql.Tx, spans map[pullKey]*span) error {
	for _, ahead := range lookaheads {
		end := func(sp *span) int64 { return min(sp.hi+ahead.Microseconds(), maxTime) }
		chains, err := w.loadChains(ctx, tx, spans, end)
		if err != nil {
			return err
		}

		undecided := map[pullKey]*span{}
		for key, sp := range spans {
			c := chains[key]
			if len(sp.rows) > 0 {
				c, _, _ = merge(c, sp.rows)
			}

			first := slices.IndexFunc(c, func(p pull) bool { return p.time >= sp.lo })
			if first < 0 {
				first = len(c)
			}
			changed, stoppedEarly := recount(c, first, sp.hi)
			if !stoppedEarly && c.mayAffectRowsAfter(end(sp)) {
				undecided[key] = sp
				continue
			}

			w.changed = append(w.changed, changed...)
			w.store.pulls.splice(key, c, sp.lo-pullWindow, end(sp))
		}

		if len(undecided) == 0 {
			return nil
		}
		spans = undecided
	}
	return fmt.Errorf("%d chains without an end", len(spans)) // not expected: the last lookahead spans decades
}

// mayAffectRowsAfter reports whether rows after the given time may depend on a chain that was read up to that time. They can't if
// the chain's last row is more than pullWindow earlier.
func (c chain) mayAffectRowsAfter(end int64) bool {
	if len(c) == 0 || end == maxTime {
		return false
	}
	return end-c[len(c)-1].time <= pullWindow
}

// loadChains reads the stored rows of chains, beginning one window before the change.
func (w *write) loadChains(ctx context.Context, tx *sql.Tx, spans map[pullKey]*span, end func(*span) int64) (map[pullKey]chain, error) {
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

	err := appendTo(w.store.engine.writer, "temp", "wanted_pulls", len(keys), func(i int, buf []driver.Value) []driver.Value {
		sp := spans[keys[i]]
		return append(buf, keys[i].image.Value(), duckdb.UUID(keys[i].source),
			time.UnixMicro(max(sp.lo-pullWindow, minTime)).UTC(), time.UnixMicro(end(sp)).UTC())
	})
	if err != nil {
		return nil, err
	}

	const joinWanted = `JOIN wanted_pulls w ON e.package_id = w.package_id AND e.origin_id = w.origin_id AND e.time BETWEEN w.lo AND w.hi`
	query := `SELECT ` + pullColumns + ` FROM events_all e ` + joinWanted + `
		WHERE ` + isPull + ` AND e.time BETWEEN ` + timestamp(lo) + ` AND ` + timestamp(hi) + `
		UNION ALL SELECT ` + pullColumns + ` FROM fold_edges e ` + joinWanted
	return readPulls(ctx, tx, query, w.monthFiles.expired)
}

const (
	pullColumns = `e.package_id, e.origin_id, epoch_us(e.time), e.stream, e.incarnation, e.sequence, e.position, e.counted, coalesce(e.version, '')`
	isPull      = `e.type = 'manifest-fetch' AND e.countable AND e.package_id IS NOT NULL AND e.origin_id IS NOT NULL AND e.exclusion IS DISTINCT FROM 'import'`

	// isPullUnlessUndone is like isPull, but also true for the rows of undone imports. It is never NULL.
	isPullUnlessUndone = `type IS NOT DISTINCT FROM 'manifest-fetch' AND countable AND package_id IS NOT NULL AND origin_id IS NOT NULL`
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
		p.incarnation = incarnation
		p.version = unique.Make(version)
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

// splice replaces the part of a chain in memory from lo to hi, inclusive, with c, which was read from the database.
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
	const anyRows = `SELECT EXISTS (SELECT 1 FROM events_raw) OR EXISTS (SELECT 1 FROM archive_files) OR EXISTS (SELECT 1 FROM fold_edges)`
	var hasRows bool
	if err := s.engine.writer.QueryRowContext(ctx, anyRows).Scan(&hasRows); err != nil {
		return nil, fmt.Errorf("read pulls: %w", err)
	}
	if !hasRows {
		return newRecentPulls(beginning), nil
	}

	now := time.Now()
	m := newRecentPulls(now.Add(-s.opts.Horizon).UnixMicro())

	isRecent := `e.time >= ` + timestamp(m.floor-pullWindow)
	query := `SELECT ` + pullColumns + ` FROM events_all e WHERE ` + isPull + ` AND ` + isRecent + `
		UNION ALL SELECT ` + pullColumns + ` FROM fold_edges e WHERE ` + isRecent
	chains, err := readPulls(ctx, s.engine.writer, query, s.folder.monthFiles.Load().expired)
	if err != nil {
		return nil, fmt.Errorf("read pulls: %w", err)
	}

	for key, c := range chains {
		m.set(key, nil, trim(c, m.floor))
	}
	m.shrink(now, s.opts.Horizon)
	return m, nil
}
