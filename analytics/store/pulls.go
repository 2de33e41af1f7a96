package store

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"math"
	"slices"
	"strings"
	"time"
	"unique"

	"github.com/tallygate/tallygate/routing/event"
)

// A pull is one or more GET requests for manifests of one version of an image by one source. The
// first row counts. Further rows within pullWindow of it don't; the next one after that counts
// again, and so on. A row without a version, such as a platform's manifest that is requested by
// digest, doesn't count within pullWindow after any counted row of the image and source. The order
// of arrival has no influence.
//
// The recent rows of each image and source are kept in memory. If an older row arrives, the rows around it are read from the
// database (see pulls_late.go).
const pullWindow = int64(60 * time.Second / time.Microsecond)

// maxPulls limits the number of rows in memory, of about 100 bytes each. If there are more, memory
// covers a shorter time.
const maxPulls = 500_000

// order is the sort key of a row: its time, then its position in the streams. The order is total, because an incarnation belongs
// to a single stream.
type order struct {
	time        int64 // microseconds since 1970
	node        string
	incarnation [16]byte
	sequence    uint64
	position    int32
}

func (o order) compare(p order) int {
	if o.time != p.time {
		return cmp.Compare(o.time, p.time)
	}
	return o.compareInStreams(p)
}

// compareInStreams compares the positions without the time.
func (o order) compareInStreams(p order) int {
	if o.node != p.node {
		return strings.Compare(o.node, p.node)
	}
	return cmp.Or(bytes.Compare(o.incarnation[:], p.incarnation[:]), cmp.Compare(o.sequence, p.sequence), cmp.Compare(o.position, p.position))
}

// pullKey is an image and a source.
type pullKey struct {
	image  unique.Handle[string]
	source [16]byte
}

func newPullKey(image string, source [16]byte) pullKey { return pullKey{asStored(image), source} }

// pull returns the image and source of a pull. ok is false if the row isn't part of a pull.
//
// Excluded rows still belong to their pulls, except for the rows of an undone import. After a wrong log was imported and undone,
// the corrected log contains the same pulls, which must not be mistaken for further requests of the undone pulls.
func (r *Row) pull() (key pullKey, ok bool) {
	e := r.Event
	isCountableFetch := e.Type == event.ManifestFetch && e.Countable
	hasImageAndSource := e.PackageID != "" && e.SourceID != [16]byte{}
	isUndone := e.Exclusion == event.ByImport
	if !isCountableFetch || !hasImageAndSource || isUndone {
		return pullKey{}, false
	}
	return newPullKey(e.PackageID, e.SourceID), true
}

// asStored returns a text as the database stores it. Otherwise, rows of the same image could have
// different keys.
func asStored(s string) unique.Handle[string] { return unique.Make(clean(s)) }

// unversioned stands for the empty version.
var unversioned = unique.Make("")

// pull is one row of a chain.
type pull struct {
	order
	version unique.Handle[string]
	counted bool
	stored  bool // the row is in the database; if not, the field "row" is set
	fixed   bool // the row's day has expired, so counted can't change
	row     *Row
}

func newPull(r *Row) pull { return pull{order: r.order, version: asStored(r.Version), row: r} }

// chain is a sorted list of the rows with one key.
type chain []pull

// recentPulls keeps in memory the rows of all pulls, starting one pullWindow before the time "floor". That is enough to decide
// whether a row at or after the floor counts.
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

// add adds new rows of one key, in any order, and sets their Counted fields. It returns the stored rows whose value of "counted"
// has changed.
func (m *recentPulls) add(key pullKey, rows []*Row) (changed []storedRow) {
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

// merge inserts new rows into a chain, and returns the indexes of the first and the last new row. It sorts the new rows in place.
func merge(c chain, rows []*Row) (merged chain, first, last int) {
	slices.SortFunc(rows, func(a, b *Row) int { return a.order.compare(b.order) })

	// Usually, all new rows are later than the chain.
	if len(c) == 0 || c[len(c)-1].order.compare(rows[0].order) < 0 {
		first = len(c)
		for _, r := range rows {
			c = append(c, newPull(r))
		}
		return c, first, len(c) - 1
	}

	merged = make(chain, 0, len(c)+len(rows))
	for i, r := range rows {
		for len(c) > 0 && c[0].order.compare(r.order) < 0 {
			merged = append(merged, c[0])
			c = c[1:]
		}

		if i == 0 {
			first = len(merged)
		}
		last = len(merged)
		merged = append(merged, newPull(r))
	}
	return append(merged, c...), first, last
}

// recount decides which rows count, beginning at c[first]. The parameter "until" is the time of the last row that was added or
// removed. When nothing has changed for a whole window after that, later decisions are still correct, and recount stops. It
// returns the stored rows that have changed, and whether it stopped before the end.
func recount(c chain, first int, until int64) (changed []storedRow, stoppedEarly bool) {
	if first == len(c) {
		return nil, false
	}

	// A counted row covers later rows with the same version or without a version. Covered rows don't count.
	coveredUntil := map[unique.Handle[string]]int64{}
	cover := func(p *pull) {
		coveredUntil[p.version] = p.time + pullWindow
		coveredUntil[unversioned] = p.time + pullWindow
	}

	// Begin one window before c[first], because those rows may cover it.
	from := first
	for from > 0 && c[from-1].time >= c[first].time-pullWindow {
		from--
	}

	for i := from; i < len(c); i++ {
		p := &c[i]
		isDecided := i < first || p.fixed
		if isDecided {
			if p.counted {
				cover(p)
			}
			continue
		}
		if p.time > until+pullWindow {
			return changed, true
		}

		end, ok := coveredUntil[p.version]
		counts := !ok || p.time > end
		if counts {
			cover(p)
		}

		if p.counted != counts {
			p.counted = counts
			until = max(until, p.time)
			if p.stored {
				changed = append(changed, storedRow{p.order, counts})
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
			c[i].stored = true
			c[i].row = nil
			n--
		}
	}
}

// shrink removes rows before the horizon from memory, or more if there are too many. It has to
// check every chain, so it waits until memory covers an eighth more than the horizon.
func (m *recentPulls) shrink(now time.Time, horizon time.Duration) {
	hasTooMany := m.size > maxPulls
	coversTooLong := m.floor <= now.Add(-horizon-horizon/8).UnixMicro()
	if !hasTooMany && !coversTooLong {
		return
	}

	target := maxPulls
	if hasTooMany {
		target = maxPulls / 2 // so that the next check isn't due after the next write
	}

	for {
		m.raiseFloor(now.Add(-horizon).UnixMicro())
		if m.size <= target || horizon < time.Second {
			return
		}
		horizon /= 2
	}
}

// raiseFloor removes the rows that aren't needed to decide rows at or after floor.
func (m *recentPulls) raiseFloor(floor int64) {
	if floor <= m.floor {
		return
	}

	m.floor = floor
	for key, c := range m.chains {
		m.set(key, c, trim(c, floor))
	}
}

// span is a change of a chain that can't be decided from memory: the new rows, and the time range
// in which rows are added or removed.
type span struct {
	lo, hi int64
	rows   []*Row
}

func (s *span) include(t int64) { s.lo, s.hi = min(s.lo, t), max(s.hi, t) }

// touch notes that a row at a time joins or leaves a chain, which must then be read from the database.
func touch(touched map[pullKey]*span, key pullKey, t int64) {
	if touched[key] == nil {
		touched[key] = &span{lo: t, hi: t}
	}
	touched[key].include(t)
}

// countPulls decides which new rows count and which stored rows change. The map "touched" lists the chains from which this write
// has already removed rows.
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
		memoryIsEnough := touched[key] == nil && first.order.time >= w.store.pulls.floor
		if memoryIsEnough {
			w.changed = append(w.changed, w.store.pulls.add(key, rows)...)
			continue
		}

		for _, r := range rows {
			touch(touched, key, r.order.time)
		}
		touched[key].rows = rows
	}
	if len(touched) == 0 {
		return nil
	}

	w.store.metrics.refolded.Add(float64(len(touched)))
	return w.countFromDatabase(ctx, tx, touched)
}
