package report

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/axiomhq/hyperloglog"
)

// exactUniques is the highest exact number of unique sources. Higher numbers are estimates with a
// standard error of 0.41 % (HyperLogLog with 2^16 registers, 1.04/√m).
const exactUniques = 10_000

// listedIDs is the maximum number of IDs that are stored as a plain list for one day and scope. Up to this size, a list is
// smaller than a sketch. So packages with few sources each day have exact numbers for any period, without reading rows.
const listedIDs = 8192

// denseIDs is a number of IDs at which a sparse sketch has certainly turned into a dense one, as it does at about 34,000. Starting
// with a dense sketch gives the same bytes. It saves the time of the sparse form, which rewrites its list after every 655 IDs.
const denseIDs = 40_000

// The formats of stored uniques, by their first byte. Of each ID, which is a keyed hash, the first
// 5 bytes are stored. Among 10,000 IDs, two have the same 5 bytes with a probability of 1 in
// 20,000.
const (
	formLongIDs = 0 // followed by 8 bytes per ID, as 0.1.0 wrote
	formSketch  = 1 // followed by a HyperLogLog sketch
	formIDs     = 2 // followed by 5 bytes per ID, ascending
)

// idBytes is the number of stored bytes of an ID.
const idBytes = 5

var errUniques = errors.New("cannot read stored unique counts")

// DayUniques counts the different IDs of one day exactly. The zero value is empty.
type DayUniques struct{ ids []uint64 } // shortened by shortID; may have duplicates

// Add adds an ID.
func (d *DayUniques) Add(id [16]byte) { d.ids = append(d.ids, shortID(id)) }

// UnionOf returns a collection with the IDs of all parts.
func UnionOf(parts []*DayUniques) *DayUniques {
	lists := make([][]uint64, len(parts))
	for i, part := range parts {
		lists[i] = part.sorted()
	}
	return &DayUniques{ids: slices.Concat(lists...)}
}

// sorted returns each ID once, in ascending order.
func (d *DayUniques) sorted() []uint64 {
	slices.Sort(d.ids)
	d.ids = slices.Compact(d.ids)
	return d.ids
}

// Count returns the number of different IDs, which is always exact.
func (d *DayUniques) Count() (n int64, exact bool) { return int64(len(d.sorted())), true }

// Encode returns the stored form: a list for few IDs, a sketch for many.
func (d *DayUniques) Encode() ([]byte, error) {
	if len(d.sorted()) <= listedIDs {
		return encodeIDs(d.ids), nil
	}

	sketch := hyperloglog.New16() // smaller while few registers are used
	if len(d.ids) >= denseIDs {
		sketch = hyperloglog.New16NoSparse()
	}
	for _, id := range d.ids {
		sketch.InsertHash(id)
	}
	return encodeSketch(sketch)
}

// shortID returns the bits of an ID that are stored. It takes them from the ID's second half if the first half is zero, because
// short pseudonyms fill only one half.
func shortID(id [16]byte) uint64 {
	const droppedBits = 1<<(64-8*idBytes) - 1

	half := cmp.Or(binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:]))
	return half &^ droppedBits
}

func encodeIDs(sorted []uint64) []byte {
	b := make([]byte, 1, 1+idBytes*len(sorted)+8)
	b[0] = formIDs
	for _, id := range sorted {
		b = binary.BigEndian.AppendUint64(b, id)
		b = b[:len(b)-8+idBytes] // keep its first bytes
	}
	return b
}

func encodeSketch(sketch *hyperloglog.Sketch) ([]byte, error) {
	b, err := sketch.AppendBinary([]byte{formSketch})
	if err != nil {
		return nil, fmt.Errorf("write sketch: %w", err)
	}
	return b, nil
}

// Uniques counts the different IDs of several days, from their stored form and from rows.
type Uniques struct {
	ids    map[uint64]struct{} // shortened by shortID; nil if there is only a sketch
	sketch *hyperloglog.Sketch // nil while there are few IDs
}

// NewMerged returns a collection for several days, which is exact up to exactUniques.
func NewMerged() *Uniques { return &Uniques{ids: map[uint64]struct{}{}} }

// Add adds an ID.
func (u *Uniques) Add(id [16]byte) { u.add(shortID(id)) }

func (u *Uniques) add(id uint64) {
	if u.ids == nil {
		u.sketch.InsertHash(id)
		return
	}

	u.ids[id] = struct{}{}
	if len(u.ids) > exactUniques {
		u.toSketch()
	}
}

// toSketch converts the IDs to a dense sketch. A single day's sketch may be sparse, but merging into a sparse sketch takes five
// times as long.
func (u *Uniques) toSketch() {
	u.sketch = hyperloglog.New16NoSparse()
	for id := range u.ids {
		u.sketch.InsertHash(id)
	}
	u.ids = nil
}

// Count returns the number of different IDs, and whether it is exact.
func (u *Uniques) Count() (n int64, exact bool) {
	if u.ids != nil {
		return int64(len(u.ids)), true
	}
	return int64(u.sketch.Estimate()), false
}

// Encode returns the stored form: a list of IDs while the count is exact, and otherwise a sketch.
func (u *Uniques) Encode() ([]byte, error) {
	if u.ids != nil {
		return encodeIDs(slices.Sorted(maps.Keys(u.ids))), nil
	}
	return encodeSketch(u.sketch)
}

// Merge adds the IDs of a collection in its stored form.
func (u *Uniques) Merge(stored []byte) error {
	if len(stored) == 0 {
		return errUniques
	}

	form, data := stored[0], stored[1:]
	switch form {
	case formIDs:
		return u.mergeList(data, idBytes)
	case formLongIDs:
		return u.mergeList(data, 8)
	case formSketch:
		return u.mergeSketch(data)
	default:
		return errUniques
	}
}

// mergeList adds a list of IDs that have size bytes each.
func (u *Uniques) mergeList(data []byte, size int) error {
	if len(data)%size != 0 {
		return errUniques
	}

	for ; len(data) > 0; data = data[size:] {
		var id [8]byte
		copy(id[:], data[:idBytes])
		u.add(binary.BigEndian.Uint64(id[:]))
	}
	return nil
}

// mergeSketch adds an encoded sketch. From then on, the count is an estimate.
func (u *Uniques) mergeSketch(data []byte) error {
	other := new(hyperloglog.Sketch)
	if err := other.UnmarshalBinary(data); err != nil {
		return fmt.Errorf("%w: %w", errUniques, err)
	}

	if u.ids != nil {
		u.toSketch()
	}
	if err := u.sketch.Merge(other); err != nil {
		return fmt.Errorf("%w: %w", errUniques, err)
	}
	return nil
}

// maxUncertain is [exactUniques] plus a margin of 5% for a sketch's error. If an estimate is below it, the true number may be
// small enough to require an exact count, so the rows are counted instead.
const maxUncertain = exactUniques * 21 / 20

// isNearExactLimit reports whether a result of [Uniques.Count] is an estimate whose true number may be
// at most [exactUniques].
func isNearExactLimit(count int64, exact bool) bool { return !exact && count < maxUncertain }

// uniquesByRows counts the unique sources and endpoints of the whole period from its rows.
func (p *plan) uniquesByRows(ctx context.Context, t *Totals) error {
	var s Statement
	s.Add("SELECT " + uniqueSources + ", " + uniqueEndpoints)
	s.from(p, p.query)
	s.Add(" AND counted")
	return p.scanRow(ctx, &s, &t.UniqueSources, &t.UniqueEndpoints)
}

// hasStoredUniques reports whether stored uniques can answer the query. Uniques are stored per owner and per package, but not per
// pixel: all pixels of an owner share one set.
func (q *Query) hasStoredUniques() bool {
	if len(q.Filters) > 0 || q.Bots || q.PixelID != "" {
		return false
	}
	return q.PackageID != "" || !q.anyOwner(q.names.hasPixelTransfers)
}

// uniquesScope adds the condition that selects the stored uniques of an owner or package.
func (p *plan) uniquesScope(s *Statement) {
	switch {
	case p.query.PackageID != "":
		s.Add(" AND scope = 'package' AND package_id = ?", p.query.PackageID)
		p.query.owned(s, "package_id")
	case p.query.splitsOwners():
		s.Add(" AND scope = 'package'")
		p.query.owned(s, "package_id")
	case p.query.Owner != "":
		s.Add(" AND scope = 'owner'")
		p.query.owned(s, RowSubject) // without transfers, the condition uses neither column
	default:
		s.Add(" AND scope = 'all'")
	}
}

// storedUniques adds a selection of stored unique counts by day, and by month for full months. The callback writes the SELECT
// clause of each part, and receives the name of the date column.
func (p *plan) storedUniques(s *Statement, columns func(date string)) {
	columns("day")
	s.Add(" FROM rollup_uniques WHERE ")
	s.within("day", p.remainingDays())
	p.uniquesScope(s)
	if len(p.months) == 0 {
		return
	}

	s.Add(" UNION ALL ")
	columns("month")
	s.Add(" FROM rollup_month_uniques WHERE ")
	s.within("month", p.months)
	p.uniquesScope(s)
}

// DownloadSourceIDs is the expression for the stored IDs of the sources of downloads. They aren't stored a second time
// if all sources have downloaded something.
const DownloadSourceIDs = "coalesce(download_origin_ids, origin_ids)"

// storedSources holds the expressions for the number and the IDs of sources in the tables of uniques.
var storedSources = map[Measure]struct{ count, ids string }{
	UniqueSources:   {"origins", "origin_ids"},
	DownloadSources: {"download_origins", DownloadSourceIDs},
}

// withKnownSources returns a plan that can count the query's sources. Totals from before version 13 of the schema may lack
// download sources. The plan then reads rows, and the error is [ErrExpired] if the rows have expired.
func (p *plan) withKnownSources(ctx context.Context) (*plan, error) {
	if p.query.Measure != DownloadSources || len(p.days) == 0 {
		return p, nil
	}

	var s Statement
	s.Add("SELECT EXISTS (FROM rollup_uniques WHERE download_origins IS NULL AND ")
	s.within("day", p.days)
	p.uniquesScope(&s)
	s.Add(")")

	var lacksSources bool
	if err := p.scanRow(ctx, &s, &lacksSources); err != nil || !lacksSources {
		return p, err
	}
	if p.expired {
		return nil, fmt.Errorf("%w, and the totals of some days don't say which sources downloaded; use the measure %s, or a later period", ErrExpired, UniqueSources)
	}
	return p.withoutRollups(p.query), nil
}
