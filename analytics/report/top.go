package report

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Above these limits, top lists omit the number of unique sources. Counting them reads individual events instead of rollups,
// which can slow down a page.
const (
	maxUniqueRows  = 250_000   // counted rows of the query's period
	maxScannedRows = 2_000_000 // rows of all owners to search
)

// Top returns at most limit values of a dimension with the highest counts, highest first. The value
// "" means unknown.
func (c *Client) Top(ctx context.Context, q Query, by Dimension, limit int) ([]Row, error) {
	return c.run(ctx, TopKind, q, ListArgs{By: by, Limit: limit})
}

// TopKind declares [Client.Top].
var TopKind = define("top", (*reader).top)

func (r *reader) top(ctx context.Context, q Query, args ListArgs) ([]Row, error) {
	measure, ok := measures[q.Measure]
	if !ok {
		return nil, fmt.Errorf("%w: measure %q", ErrQuery, q.Measure)
	}
	if err := check(nil, args.By); err != nil && args.By != ByVariable {
		return nil, err
	}
	args.Limit = rowLimit(args.Limit)

	kind := q.rolledBy(args.By)
	if !measure.addsUp() {
		kind = noSummaries
	}

	list := []Row{}
	err := r.planned(ctx, q, kind, func(p *plan) error {
		if args.By == ByVariable {
			return p.variables(ctx, args.Limit, &list)
		}
		if !measure.addsUp() {
			return p.topSources(ctx, args.By, args.Limit, &list)
		}

		lists := map[Dimension]Changes{}
		err := p.changes(ctx, nil, []Dimension{args.By}, args.Limit, true, lists)
		for _, c := range lists[args.By].Rows {
			if q.WithTotal {
				c.Total = lists[args.By].Total
			}
			list = append(list, c.Row)
		}
		return err
	})
	return list, err
}

// lists adds a table of the query's measure by several dimensions. Its columns are dimension, key, label, labelled, n and origins. If
// withSources is true, origins holds the number of unique sources in the parts that are read from events. Otherwise, it is NULL.
func (p *plan) lists(s *Statement, by []Dimension, withSources bool) {
	measure := measures[p.query.Measure]
	figures := measure.aggregate + " AS n, NULL::BIGINT AS origins"
	if withSources {
		figures = measure.aggregate + " AS n, " + uniqueSources + " AS origins"
	}

	p.parts(s,
		func() { p.rolledLists(s, by, "label, labelled, "+measure.column+" AS n, NULL::BIGINT AS origins") },
		func(q Query) {
			labels := "NULL AS label, NULL::TIMESTAMP AS labelled"
			if slices.Contains(by, ByPackage) {
				labels = label(ByPackage) // the label is meaningless in the rows of other dimensions
			}
			p.groupingSets(s, q, by, labels+", "+figures, measure.condition, false)
		})
}

// groupingSets adds a selection that reads the rows of a query once and groups them by each
// dimension. Its columns are dimension, key and the figures. If withTotal is true, a row without a dimension has the figures of all.
func (p *plan) groupingSets(s *Statement, q Query, by []Dimension, figures, condition string, withTotal bool) {
	names, keys, sets := groupings(by)
	if withTotal {
		sets = "GROUPING SETS ((), " + sets + ")"
	}

	s.Add("SELECT " + names + " AS dimension, coalesce(" + strings.Join(keys, ", ") + ") AS key, " + figures +
		" FROM (SELECT ")
	for i, d := range by {
		s.listed(q, d)
		s.Add(" AS " + keys[i] + ", ")
	}
	s.Add("package, company_domain, time, origin_id")
	s.fromListed(p, q, by...)
	s.Add(" AND " + condition + ") GROUP BY " + sets)
}

// groupings returns the parts of a statement that groups by each dimension: an expression for the name of a row's dimension, the
// names of the dimensions' key columns, and the grouping sets.
func groupings(by []Dimension) (name string, keys []string, sets string) {
	for i, d := range by {
		keys = append(keys, "d"+strconv.Itoa(i))
		name += " WHEN GROUPING(" + keys[i] + ") = 0 THEN " + sqltext.Quote(string(d))
	}
	return "CASE" + name + " END", keys, "GROUPING SETS ((" + strings.Join(keys, "), (") + "))"
}

// named sets a row's label: today's name of a package, or else the key.
func (row Row) named(by Dimension, names *Names) Row {
	if by == ByPackage {
		row.Label = names.Package(row.Key, row.Label)
	}

	hasPackageName := by == ByPackage && row.Key != "" && row.Label != ""
	if !hasPackageName {
		row.Label = row.Key
	}
	return row
}

// label returns the SQL for the columns "label" and "labelled". The label is a package's latest name or a company's latest
// domain, and "labelled" is the time when it was recorded. Both are NULL for other dimensions.
func label(by Dimension) string {
	column := map[Dimension]string{ByPackage: "package", ByCompany: "company_domain"}[by]
	if column == "" {
		return "NULL AS label, NULL AS labelled"
	}
	return "arg_max(" + column + ", time) AS label, max(time) FILTER (" + column + " IS NOT NULL) AS labelled"
}

// topSources ranks the values of a dimension by a measure of sources.
func (p *plan) topSources(ctx context.Context, by Dimension, limit int, list *[]Row) error {
	measure := measures[p.query.Measure]

	var s Statement
	// A source can have several values, so the total isn't the sum of the rows.
	s.Add("SELECT coalesce(key, '') AS k, label, origins, coalesce(max(origins) FILTER (dimension IS NULL) OVER (), 0) FROM (")
	p.groupingSets(&s, p.query, []Dimension{by}, label(by)+", "+measure.aggregate+" AS origins", measure.condition, p.query.WithTotal)
	s.Add(") QUALIFY dimension IS NOT NULL ORDER BY origins DESC, k LIMIT ?", limit)

	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var row Row
		var name sql.NullString
		err := rows.Scan(&row.Key, &name, &row.Count, &row.Total)
		row.Label = name.String
		row.Unique = row.Count
		*list = append(*list, row.named(by, p.query.names))
		return err
	})
}

// countUniques counts the unique sources of some values of dimensions, if there are few enough rows to read them again. It stores
// each result through the pointer in uniques[dimension][value]. The SQL condition selects the rows to read, and the parameter
// "counted" is the number of those rows.
func (p *plan) countUniques(ctx context.Context, uniques map[Dimension]map[string]*int64, counted int64, condition string) error {
	var by []Dimension
	for d, values := range uniques {
		if len(values) > 0 {
			by = append(by, d)
		}
	}

	isSearch := slices.ContainsFunc(p.query.Filters, func(f Filter) bool { return f.Contains != "" })
	if len(by) == 0 || isSearch || p.expired || counted > maxUniqueRows {
		return nil
	}

	scanned, err := p.rowsOfAllOwners(ctx)
	if err != nil || scanned > maxScannedRows {
		return err
	}

	// The count for Others stays unknown, because a rollup doesn't record which values it has combined.
	for _, d := range by {
		for key, n := range uniques[d] {
			if key != Others {
				*n = 0
			}
		}
	}

	q := p.query
	if len(by) == 1 { // read only the rows of these values
		q = q.Where(Filter{Dimension: by[0], Values: slices.Collect(maps.Keys(uniques[by[0]]))})
	}

	var s Statement
	p.groupingSets(&s, q, by, uniqueSources, condition, false)
	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var d Dimension
		var key sql.NullString
		var n int64
		err := rows.Scan(&d, &key, &n)

		unique := uniques[d][key.String]
		if unique != nil && key.String != Others {
			*unique = n
		}
		return err
	})
}

// rowsOfAllOwners returns the number of counted rows that all owners have in p.days.
func (p *plan) rowsOfAllOwners(ctx context.Context) (n int64, err error) {
	var s Statement
	s.Add("SELECT coalesce(sum(downloads + views + events), 0)::BIGINT FROM " + new(Query).rollup(ByType) + " WHERE ")
	s.within("day", p.days)

	err = p.scanRow(ctx, &s, &n)
	return n, err
}

// ByVariable lists the names of variables with the number of rows that have them. A list has one name. It can't be used
// in filters, which apply to the value of one variable, "variable:NAME".
const ByVariable Dimension = "variable"

// variables is [Client.Top] by [ByVariable].
func (p *plan) variables(ctx context.Context, limit int, list *[]Row) error {
	measure := measures[p.query.Measure]

	var s Statement
	s.Add("SELECT key, " + measure.aggregate + " AS figure, " + uniqueSources + " FROM (SELECT origin_id, time,")
	s.Add(" unnest(list_distinct(list_transform(" + storedNames + ", lambda stored: " + items.ListSQL("stored") + "))) AS key")
	s.from(p, p.query)
	s.Add(" AND "+measure.condition+" AND cardinality(variables) > 0) GROUP BY key ORDER BY figure DESC, key LIMIT ?", limit)

	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var row Row
		err := rows.Scan(&row.Key, &row.Count, &row.Unique)
		row.Label = row.Key
		*list = append(*list, row)
		return err
	})
}

// rolledLists adds a UNION ALL over the rollups of several dimensions, limited to rows where the query's measure is above zero.
// It selects dimension, key and the given further columns.
func (p *plan) rolledLists(s *Statement, by []Dimension, columns string) {
	for i, from := range p.query.rollups(by) {
		if i > 0 {
			s.Add(" UNION ALL ")
		}
		s.Add("SELECT " + from.dimension + " AS dimension, key, " + columns)
		p.rolledRows(s, from.table)
		s.Add(" AND " + measures[p.query.Measure].column + " > 0")
	}
}
