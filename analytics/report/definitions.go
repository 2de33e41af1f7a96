package report

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Conditions for counted rows of events_all. Package event decides whether a request may count,
// and the store marks the first request of a pull as counted. This includes pulls of bots,
// which reports exclude by default.
const (
	// Counted and Uncounted are expressions for columns of the "events" view: whether a row counts, and the reason if it doesn't.
	// Rows from before reasons were stored get the usual reason for their type.
	Counted   = `(counted AND uncounted IS NULL AND ` + included + `)`
	Uncounted = `CASE WHEN exclusion IS NOT NULL THEN 'excluded' ELSE ` + UncountedIfIncluded + ` END`

	// UncountedIfIncluded is Uncounted without regard to exclusions.
	UncountedIfIncluded = `CASE WHEN countable AND NOT counted THEN 'same-pull' WHEN countable OR uncounted IS NOT NULL THEN uncounted
		WHEN type = 'blob-fetch' THEN 'blob' WHEN type = 'index-fetch' THEN 'index' ELSE 'head' END`

	// included selects the rows that no exclusion covers. Only lists of single events show excluded rows.
	included = `exclusion IS NULL`

	// isView selects fetches of tracking pixels, including imported ones.
	isView = `(counted AND (type = 'pixel-fetch' OR pixel_id IS NOT NULL))`
	// isCollected selects collected events. In an event package, they can have any type.
	isCollected = `(counted AND pixel_id IS NULL AND type <> 'pixel-fetch' AND (type = 'event' OR package_type IS NOT DISTINCT FROM 'event'))`
	// isDownload selects all other counted rows: pulls, files, Python distributions, installations, and any other event types
	// that were imported.
	isDownload = `(counted AND pixel_id IS NULL AND type NOT IN ('pixel-fetch', 'event') AND package_type IS DISTINCT FROM 'event')`
)

// SQL aggregates that count distinct sources and endpoints. Pseudonyms of sources change each month, so over a longer period, a
// source counts once per month.
const (
	uniqueSources   = `count(DISTINCT origin_id)`
	uniqueEndpoints = `count(DISTINCT endpoint_id)`

	// sourceDays counts distinct pairs of source and day. It hashes each pair, because counting the pairs directly would include
	// rows without a source.
	sourceDays = `count(DISTINCT if(origin_id IS NULL, NULL, hash(origin_id, time::DATE)))`
)

// measure is a [Measure] in SQL.
type measure struct {
	condition string // selects its rows
	aggregate string // counts them
	column    string // the rollup column that holds the count; empty if counts can't be added up
}

// addsUp reports whether the measure's counts can be summed over parts. Counts of sources can't, because a source may be in
// several parts.
func (m measure) addsUp() bool { return m.column != "" }

var measures = map[Measure]measure{
	"":            {isDownload, "count(*)", "downloads"},
	Downloads:     {isDownload, "count(*)", "downloads"},
	Views:         {isView, "count(*)", "views"},
	Events:        {isCollected, "count(*)", "events"},
	UniqueSources: {"counted", uniqueSources, ""},
	SourceDays:    {"counted", sourceDays, ""},

	DownloadSources:    {isDownload, uniqueSources, ""},
	DownloadSourceDays: {isDownload, sourceDays, ""},
}

// ErrQuery is returned for an invalid query, for example with an unknown dimension or measure, or
// without a required end of the period.
var ErrQuery = errors.New("query not understood")

// check returns [ErrQuery] if any of the given dimensions, or the dimension of a filter, is unknown. Statements are built only
// after this check.
func check(filters []Filter, by ...Dimension) error {
	for _, f := range filters {
		if !f.isEmpty() {
			by = append(slices.Clip(by), f.Dimension)
		}
	}

	for _, d := range by {
		if !d.Listable() {
			return fmt.Errorf("%w: dimension %q", ErrQuery, d)
		}
	}
	return nil
}

// additive returns the query's measure for a report by some dimensions. It returns [ErrQuery] if one
// of them is unknown, or if counts of the measure can't be added up.
func (q *Query) additive(by ...Dimension) (measure, error) {
	m := measures[q.Measure]
	if !m.addsUp() {
		return m, fmt.Errorf("%w: measure %q", ErrQuery, q.Measure)
	}
	return m, check(nil, by...)
}

// variablePrefix is the prefix of a dimension that refers to a variable.
const variablePrefix = "variable:"

// OfVariable returns the dimension that groups and filters by the named variable.
func OfVariable(name string) Dimension { return Dimension(variablePrefix + name) }

// variable returns the name of the dimension's variable. ok is false for other dimensions.
func (d Dimension) variable() (name string, ok bool) {
	if name, ok = strings.CutPrefix(string(d), firstPrefix); ok {
		return name, true
	}
	return strings.CutPrefix(string(d), variablePrefix)
}

// Statement is SQL with its parameters. Values of a query are passed as parameters only.
type Statement struct {
	Text string
	Args []any
}

// Add appends text and its parameters.
func (s *Statement) Add(text string, args ...any) {
	s.Text += text
	s.Args = append(s.Args, args...)
}

// dimension adds the expression of a known dimension. NULL means unknown. It ignores the items of lists; see [Statement.listed].
func (s *Statement) dimension(d Dimension) {
	if name, ok := d.variable(); ok {
		s.Add("nullif(variables[?], '')", name)
		return
	}
	if d == ByCompany {
		s.Add(CompanyName(columns[d]))
		return
	}
	s.Add(columns[d])
}

// ofRow is [Statement.dimension] for the dimensions of lists, which include [ByOwner].
func (s *Statement) ofRow(q Query, d Dimension) {
	if d == ByOwner {
		s.Add(q.names.ownerToday())
		return
	}
	s.dimension(d)
}

// owned adds a condition that selects the events that currently belong to q.Owner, if it is set. For the parameter "subject", see
// [Names.Owned].
func (q *Query) owned(s *Statement, subject string) {
	if q.Owner != "" {
		condition, args := q.names.InReach(q.Owner, q.Reach, subject)
		s.Add(condition, args...)
	}
}

// where adds a query's WHERE clause. It leaves out the measure's condition.
func (s *Statement) where(q Query, known knownSpellings) {
	s.Add(" WHERE true")
	q.owned(s, RowSubject)
	s.equal("package_id", q.PackageID)
	s.equal("pixel_id", q.PixelID)
	s.Between(q.From, q.To)

	if !q.WithExcluded {
		s.Add(" AND " + included)
	}
	if !q.Bots {
		s.Add(" AND NOT bot")
	}
	for _, f := range q.Filters {
		if f.Dimension == ByOwner {
			s.filterOn(f, known, func() { s.ofRow(q, ByOwner) })
			continue
		}
		s.filter(f, known)
	}
}

// filter adds a filter for rows.
func (s *Statement) filter(f Filter, known knownSpellings) {
	if f.namesReleases() {
		s.releaseFilter(f, known.types, columns[ByResolvedVersion])
		return
	}

	column := func() { s.dimension(f.Dimension) }
	if f.namesCompanies() {
		column = func() { s.Add(columns[ByCompany]) }
	}
	if _, isList := f.compared().list(); !isList || f.isEmpty() {
		s.filterOn(f, known, column)
		return
	}

	s.Add(" AND ")
	s.ifListPasses(f, func() {
		s.Add("true")
		s.filterOn(f, known, column)
	})
}

// filterOn adds a filter's condition. The callback writes the expression to compare. A company may be given by its recorded name
// or by the name that reports show.
func (s *Statement) filterOn(f Filter, known knownSpellings, column func()) {
	if f.Contains != "" {
		s.Add(" AND contains(lower(")
		column()
		s.Add("), lower(?))", f.Contains)
		return
	}
	if len(f.Values) == 0 {
		return
	}

	var prefix, suffix string // wrap the column
	var list Statement
	switch {
	case f.Dimension == ByCompany:
		list = known.listOf(f.Values)
	case f.Dimension.IgnoresCase():
		prefix, suffix = "lower(", ")"
		list.Add(placeholders("lower(?)", len(f.Values)), toAny(f.Values)...)
	default:
		list.Add(placeholders("?", len(f.Values)), toAny(f.Values)...)
	}

	// NULL is replaced only where it matters, because a bare column lets DuckDB skip parts of the table.
	unknownMatters := f.Exclude || slices.Contains(f.Values, "")
	if unknownMatters {
		prefix, suffix = "coalesce("+prefix, suffix+", '')"
	}

	s.Add(" AND " + prefix)
	column()
	s.Add(suffix)
	if f.Exclude {
		s.Add(" NOT")
	}
	s.Add(" IN ("+list.Text+")", list.Args...)
}

// placeholders returns a placeholder n times, with commas. n must be positive.
func placeholders(placeholder string, n int) string {
	return placeholder + strings.Repeat(", "+placeholder, n-1)
}

func toAny(values []string) []any {
	return slicesx.Map(values, func(v string) any { return v })
}

// CeilMicro rounds t up to a microsecond, the precision of stored times.
func CeilMicro(t time.Time) int64 {
	us := t.UnixMicro()
	if time.UnixMicro(us).Before(t) {
		us++
	}
	return us
}

// Between adds the condition that a row's time is in [from, to). Zero means no limit.
func (s *Statement) Between(from, to time.Time) {
	if !from.IsZero() {
		s.Add(" AND time >= make_timestamp(?::BIGINT)", CeilMicro(from))
	}
	if !to.IsZero() {
		s.Add(" AND time < make_timestamp(?::BIGINT)", CeilMicro(to))
	}
}

// equal adds the condition that a column has a value, or nothing if the value is empty.
func (s *Statement) equal(column, value string) {
	if value != "" {
		s.Add(" AND "+column+" = ?", value)
	}
}
