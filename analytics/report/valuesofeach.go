package report

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// ValuesOfEach is [Reader.Values] for several dimensions, and reads the events once. It may need as much memory as all
// of them together.
func (r *Reader) ValuesOfEach(ctx context.Context, q Query, by []Dimension, per Unit, limit int) (map[Dimension]Values, error) {
	by = slices.Compact(slices.Sorted(slices.Values(by)))
	if err := check(nil, by...); err != nil {
		return nil, err
	}

	q.names = r.names(ctx)
	var last []Filter
	if per == PerInstallation {
		last = q.takeVersionFilters()
	}

	found := make(map[Dimension]Values, len(by))
	err := r.planned(ctx, q, noSummaries, func(p *plan) error {
		counts, err := p.countValues(ctx, by, per, last)
		if err != nil {
			return err
		}

		for i, d := range by {
			found[d], err = p.describe(ctx, counts[i], d, limit)
			if err != nil {
				return err
			}
		}
		return nil
	})
	return found, err
}

// countValues returns for each dimension the beginning of a statement, with the table counts (key, n).
func (p *plan) countValues(ctx context.Context, by []Dimension, per Unit, last []Filter) ([]Statement, error) {
	counts := make([]Statement, len(by))

	transaction, inTransaction := p.db.(*sql.Conn)
	if len(by) < 2 || !inTransaction {
		for i := range by {
			counts[i].Add("WITH counts AS MATERIALIZED (SELECT key0 AS key, count(*) AS n FROM (")
			p.units(&counts[i], by[i:i+1], per, last)
			counts[i].Add(") GROUP BY key)")
		}
		return counts, nil
	}

	// The end of the transaction removes the table. A row of one grouping set has NULL for the keys of all others.
	keys := eachKey(by, "key%d")
	var s Statement
	s.Add("CREATE TEMP TABLE value_counts AS SELECT list_position([" + eachKey(by, "grouping(key%d)") + "], 0) - 1 AS dimension,")
	s.Add(" coalesce(" + keys + ") AS key, count(*) AS n FROM (")
	p.units(&s, by, per, last)
	s.Add(") GROUP BY GROUPING SETS (" + keys + ")")
	if _, err := transaction.ExecContext(ctx, s.Text, s.Args...); err != nil {
		return nil, fmt.Errorf("report: %w", err)
	}

	for i := range by {
		counts[i].Add("WITH counts AS NOT MATERIALIZED (SELECT key, n FROM temp.value_counts WHERE dimension = ?)", i)
	}
	return counts, nil
}

// units adds a table with a row for each event or installation. Its columns key0, key1 and so on have the values of the
// dimensions. last filters installations by their last version.
func (p *plan) units(s *Statement, by []Dimension, per Unit, last []Filter) {
	if per != PerInstallation {
		p.keyedEvents(s, by, isTelemetry)
		return
	}

	s.Add("FROM (FROM (SELECT " + pseudonymMonth + " AS month, count(*) OVER (PARTITION BY month) AS total,")
	s.Add(" arg_max(version, time) AS last, " + eachKey(by, "arg_max(key%[1]d, time) AS key%[1]d") + " FROM (")
	p.keyedEvents(s, by, isInstallation)
	s.Add(") GROUP BY month, origin_id) QUALIFY rank() OVER (ORDER BY total DESC, month DESC) = 1) WHERE true")
	for _, f := range last {
		s.filterOn(f, func() { s.Add("last") })
	}
}

// keyedEvents adds a table of the events that meet a condition, with the keys of [plan.units].
func (p *plan) keyedEvents(s *Statement, by []Dimension, condition string) {
	// nullif evaluates its argument twice, so the search for a variable is a step of its own.
	s.Add("SELECT time, version, origin_id, " + eachKey(by, "nullif(sent%[1]d, '') AS key%[1]d") + " FROM (SELECT time, version, origin_id")
	for i, d := range by {
		s.Add(", ")
		if name, ok := strings.CutPrefix(string(d), variablePrefix); ok {
			s.Add("variables[?]", name)
		} else {
			s.dimension(d)
		}
		s.Add(fmt.Sprintf(" AS sent%d", i))
	}
	s.from(p, p.filter)
	s.Add(" AND " + condition + ")")
}

// eachKey formats the index of each dimension, and joins the results with commas.
func eachKey(by []Dimension, format string) string {
	list := make([]string, len(by))
	for i := range by {
		list[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(list, ", ")
}
