package report

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ValuesOfEach is [Client.Values] for several dimensions, and reads the events once. It may need as much memory as the separate
// calls would need in total.
func (c *Client) ValuesOfEach(ctx context.Context, q Query, by []Dimension, per Unit, limit int) (map[Dimension]Values, error) {
	return c.run(ctx, ValuesOfEachKind, q, ValuesOfEachArgs{By: by, Per: per, Limit: limit})
}

// ValuesOfEachKind declares [Client.ValuesOfEach].
var ValuesOfEachKind = define("values-of-each", (*reader).valuesOfEach)

// ValuesOfEachArgs are the arguments of [Client.ValuesOfEach].
type ValuesOfEachArgs struct {
	By    []Dimension `json:"lists"`
	Per   Unit        `json:"per"`
	Limit int         `json:"limit"`
}

func (r *reader) valuesOfEach(ctx context.Context, q Query, args ValuesOfEachArgs) (map[Dimension]Values, error) {
	by := slices.Compact(slices.Sorted(slices.Values(args.By)))
	if err := check(nil, by...); err != nil {
		return nil, err
	}
	if slices.Contains(by, ByOwner) {
		return nil, fmt.Errorf("%w: an owner isn't a value that events send; use the top list by %q", ErrQuery, ByOwner)
	}

	who := r.withVariables(q)
	switch args.Per {
	case PerInstallation:
		q, who = q.inUTCDays(time.Now()), isInstallation
	case PerSource:
		q, who = q.inUTCDays(time.Now()), "origin_id IS NOT NULL AND "+who
	}

	found := make(map[Dimension]Values, len(by))
	err := r.planned(ctx, q, noSummaries, func(p *plan) (err error) {
		var end PeriodEnd
		if args.Per.countsLastValues() {
			end, err = p.periodEnd(ctx, q, who)
			if err != nil {
				return err
			}
			p.query.From, p.query.To = cmp.Or(end.From, q.From), cmp.Or(end.To, q.To)
		}

		counts, err := p.countValues(ctx, by, args.Per, who)
		if err != nil {
			return err
		}

		for i, d := range by {
			values, err := p.describe(ctx, counts[i], d, args.Limit)
			if err != nil {
				return err
			}
			values.End = end
			found[d] = values
		}
		return nil
	})
	return found, err
}

// countValues returns, for each dimension, a WITH clause that defines the table sent (key, n). The condition "who" selects the events.
func (p *plan) countValues(ctx context.Context, by []Dimension, per Unit, who string) ([]Statement, error) {
	counts := make([]Statement, len(by))

	transaction, inTransaction := p.db.(*sql.Conn)
	if len(by) < 2 || !inTransaction {
		for i := range by {
			counts[i].Add("WITH sent AS MATERIALIZED (SELECT nullif(key0, " + emptyList + ") AS key, count(*) AS n FROM (")
			p.units(&counts[i], by[i:i+1], per, who)
			counts[i].Add(") GROUP BY key)")
		}
		return counts, nil
	}

	// Count all dimensions in one pass into a temporary table, which disappears when the transaction ends. In each grouping set,
	// the keys of the other dimensions are NULL, so coalesce picks the right key.
	keys := eachKey(by, "key%d")
	var s Statement
	s.Add("CREATE TEMP TABLE value_counts AS SELECT list_position([" + eachKey(by, "grouping(key%d)") + "], 0) - 1 AS dimension,")
	s.Add(" coalesce(" + keys + ") AS key, count(*) AS n FROM (")
	p.units(&s, by, per, who)
	s.Add(") GROUP BY GROUPING SETS (" + keys + ")")
	if _, err := transaction.ExecContext(ctx, s.Text, s.Args...); err != nil {
		return nil, fmt.Errorf("report: %w", err)
	}

	for i := range by {
		counts[i].Add("WITH sent AS NOT MATERIALIZED (SELECT nullif(key, "+emptyList+") AS key, n FROM temp.value_counts WHERE dimension = ?)", i)
	}
	return counts, nil
}

// units adds a table with a row for each event, installation or source. Its columns key0, key1 and so on have the values of the
// dimensions, with the items of a list joined.
func (p *plan) units(s *Statement, by []Dimension, per Unit, who string) {
	if !per.countsLastValues() {
		p.keyedEvents(s, p.query, by, who)
		return
	}

	s.Add("FROM (")
	p.lastValues(s, p.query, by, who, nil)
	s.Add(") WHERE passes")
}

// keyedEvents adds a table of the events that meet a condition, with the keys of [plan.units].
func (p *plan) keyedEvents(s *Statement, q Query, by []Dimension, condition string) {
	// nullif evaluates its argument twice, so the variables are looked up in an inner query.
	s.Add("SELECT time, origin_id, " + eachKey(by, "nullif(sent%[1]d, '') AS key%[1]d") + " FROM (SELECT time, origin_id")

	var lists []string
	for i, d := range by {
		s.Add(", ")
		name, isVariable := d.variable()
		_, isList := d.list()
		switch {
		case isList:
			s.joinedItems("item_names", name)
			lists = append(lists, name)
		case isVariable:
			s.Add("variables[?]", name)
		default:
			s.dimension(d)
		}
		s.Add(fmt.Sprintf(" AS sent%d", i))
	}

	// Look for the items of all variables at once.
	s.Add(" FROM (SELECT *, ")
	s.possibleItems(storedNames, lists...)
	s.Add(" AS item_names")
	s.from(p, q)
	s.Add(" AND " + condition + "))")
}

func keyColumn(i int) string { return "key" + strconv.Itoa(i) }

// eachKey formats the index of each dimension, and joins the results with commas.
func eachKey(by []Dimension, format string) string {
	list := make([]string, len(by))
	for i := range by {
		list[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(list, ", ")
}
