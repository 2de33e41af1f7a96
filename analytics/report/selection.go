package report

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Selection is the events of an owner that a correction concerns, whether or not they count. [Selection.Rows],
// [Selection.Matches] and [Selection.Has] select the same ones.
type Selection struct {
	Owner     string    `json:"owner"`
	PackageID string    `json:"package_id,omitempty"`
	PixelID   string    `json:"pixel_id,omitempty"`
	ImportID  string    `json:"import_id,omitempty"`
	From      time.Time `json:"from,omitzero"` // zero: no limit
	To        time.Time `json:"to,omitzero"`   // the first time that isn't included; zero: no limit
	Filters   []Filter  `json:"filters,omitempty"`

	// URLPattern, if set, is the parameter of [HasMatchingURL]. It is only for previews: [Selection.Has] ignores it.
	URLPattern string `json:"url_pattern,omitempty"`

	// NamePattern, if set, is a regular expression that the name of one of a row's variables must match. It is only for previews too.
	NamePattern string `json:"name_pattern,omitempty"`
}

// HasMatchingURL is an SQL condition that takes a regular expression as its parameter. It is true if a row's referrer, page or
// any variable matches.
const HasMatchingURL = `regexp_matches(concat_ws(chr(10), referer, page, array_to_string(map_values(variables), chr(10))), ?)`

// OfImport is [event.HasImport] for a row. Its parameter is the ID of the import.
const OfImport = `list_contains(string_split(import_id, ' '), ?)`

// Rows returns the condition for the selected rows. The dimensions of the filters must be known.
func (s Selection) Rows(names *Names) Statement {
	rows := s.unfiltered(names.Owned(s.Owner, RowSubject))
	for _, f := range s.Filters {
		rows.filter(f, knownSpellings{})
	}
	return rows
}

// unfiltered returns the condition without the filters. The arguments are either empty or the results of [Names.Owned].
func (s Selection) unfiltered(owned string, args []any) Statement {
	var rows Statement
	rows.Add("type IS DISTINCT FROM '" + event.FileCheck + "'") // checks of files aren't requests
	rows.Add(owned, args...)
	rows.equal("package_id", s.PackageID)
	rows.equal("pixel_id", s.PixelID)
	if s.ImportID != "" {
		rows.Add(" AND "+OfImport, s.ImportID)
	}
	if s.URLPattern != "" {
		rows.Add(" AND "+HasMatchingURL, s.URLPattern)
	}
	if s.NamePattern != "" {
		rows.Add(" AND list_bool_or(list_transform("+storedNames+", lambda stored: regexp_full_match(stored, ?::VARCHAR)))", s.NamePattern)
	}
	rows.Between(s.From, s.To)
	return rows
}

// Spellings returns the names that stored rows have for a company, which may be given in any spelling.
type Spellings func(company string) []string

// Matches returns the condition for the selected rows, but leaves the owner for the caller to check. It uses no joins, so one
// statement can contain many such conditions. With [Selection.Rows], each company and each long list of values would become a
// join that needs its own memory.
func (s Selection) Matches(spellings Spellings) Statement {
	rows := s.unfiltered("", nil)
	for _, f := range s.Filters {
		rows.Add(" AND ")
		rows.ifListPasses(f, func() {
			if f.Exclude {
				rows.Add("NOT ")
			}
			rows.hasAnyValue(f, spellings)
		})
	}
	return rows
}

// hasAnyValue adds the condition that a row has one of a filter's values.
func (s *Statement) hasAnyValue(f Filter, spellings Spellings) {
	values := slices.DeleteFunc(slices.Clone(f.Values), isNeverStored)

	var column Statement
	var fold string // the function that is applied to both sides, if any
	switch {
	case isNeverStored(string(f.Dimension)):
		column.Add("NULL")
	case f.Dimension == ByCompany:
		column.Add(columns[ByCompany])
		for _, name := range f.Values {
			values = append(values, spellings(name)...)
		}
	case f.Dimension.IgnoresCase():
		column.dimension(f.Dimension)
		fold = "lower"
	default:
		column.dimension(f.Dimension)
	}

	list := slicesx.Join(values, ", ", func(string) string { return fold + "(?::VARCHAR)" })
	s.Add("list_contains(["+list+"], ", toAny(values)...)
	s.Add(fold+"(coalesce("+column.Text+", '')))", column.Args...)
}

// isNeverStored reports whether a text can't occur in any row, because it is invalid UTF-8 or contains a NUL byte. The catalog
// may hold such a text, but the database would reject it.
func isNeverStored(text string) bool {
	return !utf8.ValidString(text) || strings.Contains(text, "\x00")
}

// Has reports whether an event of the owner is selected.
func (s *Selection) Has(e *event.Event) bool {
	at := e.Time.UnixMicro()
	switch {
	case e.Type == event.FileCheck,
		s.PackageID != "" && s.PackageID != e.PackageID,
		s.PixelID != "" && s.PixelID != e.PixelID,
		s.ImportID != "" && !event.HasImport(e.ImportID, s.ImportID),
		!s.From.IsZero() && at < CeilMicro(s.From),
		!s.To.IsZero() && at >= CeilMicro(s.To):
		return false
	}

	return !slices.ContainsFunc(s.Filters, func(f Filter) bool { return !f.passes(e) })
}

// RestoreFiltered undoes any change to e that alters whether it passes one of the filters. The parameter "before" is the
// unchanged event, from which the values are copied back.
func (s *Selection) RestoreFiltered(e, before *event.Event) {
	for _, f := range s.Filters {
		if f.passes(e) == f.passes(before) {
			continue
		}

		_, isVariable := f.Dimension.variable()
		switch {
		case isVariable:
			f.restoreVariables(e, before)
		case f.Dimension.combinesVersions():
			e.Version = before.Version
		default:
			*event.ColumnNamed(columns[f.Dimension]).Text(e) = f.Dimension.Of(before)
		}
	}
}

// restoreVariables copies back the changed variables that the filter compares. A value that the filter doesn't name only has to
// exist, so it becomes a placeholder.
func (f Filter) restoreVariables(e, before *event.Event) {
	for _, v := range f.comparedVariables(before) {
		if e.Variable(v.Name) == v.Value {
			continue
		}
		if !slices.Contains(f.Values, v.Value) {
			v.Value = "{" + v.Name + "}"
		}

		others := slices.DeleteFunc(slices.Clone(e.Variables), func(other event.Variable) bool { return other.Name == v.Name })
		at, _ := slices.BinarySearchFunc(others, v.Name, func(other event.Variable, name string) int { return strings.Compare(other.Name, name) })
		e.Variables = slices.Insert(others, at, v)
	}
}

// passes is [Statement.filter] for one event.
func (f Filter) passes(e *event.Event) bool {
	if f.Dimension == ByCompany {
		return isAnyCompany(e.Company, f.Values) != f.Exclude
	}
	if _, isList := f.compared().list(); isList {
		sent := f.comparedVariables(e)
		hasValue := slices.ContainsFunc(sent, func(v event.Variable) bool { return slices.Contains(f.Values, v.Value) })
		isUnknown := len(sent) == 0 && slices.Contains(f.Values, "")
		return (hasValue || isUnknown) != f.Exclude
	}

	value := f.Dimension.Of(e)
	equal := func(wanted string) bool { return wanted == value }
	if f.Dimension.IgnoresCase() {
		value = strings.ToLower(value)
		equal = func(wanted string) bool { return strings.ToLower(wanted) == value }
	}
	return slices.ContainsFunc(f.Values, equal) != f.Exclude
}

// Of returns the value of a known dimension in an event, or "". It is [Statement.dimension] for one event.
func (d Dimension) Of(e *event.Event) string {
	if name, ok := strings.CutPrefix(string(d), variablePrefix); ok {
		return e.Variable(name)
	}

	switch d {
	case ByMajorVersion:
		return cmp.Or(versioning.Major(e.Version), e.Version)
	case ByMinorVersion:
		return cmp.Or(versioning.Minor(e.Version), e.Version)
	}
	return *event.ColumnNamed(columns[d]).Text(e)
}

// Preview is what an exclusion would take out of the reports.
type Preview struct {
	// Days lists the days (UTC) with selected requests that no exclusion covers yet, the oldest first.
	Days []PreviewDay `json:"days"`

	// KeptFrom is the first day that can be corrected, if earlier days of the period have only totals. Otherwise it is zero.
	KeptFrom time.Time `json:"kept_from,omitzero"`

	// Seen is the period from the first request of Days to just after the last, in whole seconds. It is zero if Days is empty.
	Seen Span `json:"seen,omitzero"`
}

// PreviewDay counts the selected events of one day. Like reports, the figures leave out bots, except for Requests.
type PreviewDay struct {
	Day          time.Time `json:"day"`
	Downloads    int64     `json:"downloads"`
	Views        int64     `json:"views"`
	Events       int64     `json:"events"`
	UpdateChecks int64     `json:"update_checks"`
	Requests     int64     `json:"requests"` // all rows, including those that don't count
}

// Total returns the sums of all days.
func (p Preview) Total() (sum PreviewDay) {
	for _, d := range p.Days {
		sum.Downloads += d.Downloads
		sum.Views += d.Views
		sum.Events += d.Events
		sum.UpdateChecks += d.UpdateChecks
		sum.Requests += d.Requests
	}
	return sum
}

// Preview returns the stored events that an exclusion of the selection would cover.
func (c *Client) Preview(ctx context.Context, s Selection) (Preview, error) {
	return c.run(ctx, PreviewKind, Query{}, SelectionArgs{Selection: s})
}

// PreviewKind declares [Client.Preview].
var PreviewKind = define("preview", (*reader).preview)

func (r *reader) preview(ctx context.Context, q Query, args SelectionArgs) (preview Preview, err error) {
	s := args.Selection
	counting := func(condition string) string { return "count(if(" + condition + " AND NOT bot, 1, NULL)), " }
	rows := s.Rows(q.names)

	var days Statement
	days.Add("SELECT time::DATE AS day, " + counting(isDownload) + counting(isView) + counting(isCollected) + counting(isCheck))
	days.Add("count(*), min(time), max(time) FROM events_all WHERE "+included+" AND "+rows.Text+" GROUP BY day ORDER BY day", rows.Args...)

	q = Query{From: s.From, To: s.To, Filters: s.Filters}
	period := q.span()
	var expired Statement
	expired.Add("SELECT max(day) + 1 FROM rolled_days WHERE expired AND "+dayOverlaps+" HAVING count(*) > 0", period.from, period.to)

	preview.Days = []PreviewDay{}
	err = r.planned(ctx, q, singleEvents, func(p *plan) error {
		if err := p.scanRow(ctx, &expired, &preview.KeptFrom); err != nil {
			return err
		}

		return p.each(ctx, &days, func(rows *sql.Rows) error {
			var d PreviewDay
			var first, last time.Time
			err := rows.Scan(&d.Day, &d.Downloads, &d.Views, &d.Events, &d.UpdateChecks, &d.Requests, &first, &last)

			if len(preview.Days) == 0 {
				preview.Seen.From = first.Truncate(time.Second)
			}
			preview.Seen.To = last.Truncate(time.Second).Add(time.Second)
			preview.Days = append(preview.Days, d)
			return err
		})
	})
	return preview, err
}
