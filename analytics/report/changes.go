package report

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"
)

// Change holds the counts for one value of a dimension in two periods.
type Change struct {
	Row
	Before int64 `json:"before"` // count in the earlier period; Unknown if Changes.Compared is false
}

// Changes compares the values of a dimension between two periods.
type Changes struct {
	Rows  []Change `json:"rows"`  // as from [Client.Top]
	Moved []Change `json:"moved"` // values whose count changed most, largest difference first

	// Total is the count of all values, including those beyond the limit. It is zero for a variable, whose items
	// may add up to more than its events.
	Total int64 `json:"total,omitempty"`

	// Compared is false if the earlier period can't be counted: its events have expired, or there
	// are too many to read without daily totals.
	Compared bool `json:"compared"`
}

// maxMoved is the number of values in [Changes.Moved].
const maxMoved = 10

// Changes returns for each dimension the rows of [Client.Top] without the counts of unique sources, compared with the earlier
// period [from, to). Several dimensions take hardly longer than one. Changes returns ErrQuery if the measure counts sources, or
// if a dimension is unknown.
func (c *Client) Changes(ctx context.Context, q Query, from, to time.Time, by []Dimension, limit int) (map[Dimension]Changes, error) {
	return c.run(ctx, ChangesKind, q, ChangesArgs{From: from, To: to, By: by, Limit: limit})
}

// ChangesKind declares [Client.Changes].
var ChangesKind = define("changes", (*reader).changes)

// ChangesArgs are the arguments of [Client.Changes].
type ChangesArgs struct {
	From  time.Time   `json:"from"`
	To    time.Time   `json:"to"`
	By    []Dimension `json:"lists"`
	Limit int         `json:"limit"`
}

func (r *reader) changes(ctx context.Context, q Query, args ChangesArgs) (map[Dimension]Changes, error) {
	if _, err := q.additive(args.By...); err != nil {
		return nil, err
	}

	// With filters, rollups may answer for only some of the dimensions. Each variable is read alone, because it may be a list.
	type pass struct {
		kind     summaries
		variable Dimension
	}
	passes := map[pass][]Dimension{}
	for _, d := range args.By {
		in := pass{kind: q.rolledBy(d)}
		if _, isList := d.list(); isList {
			in.variable = d
		}
		if !slices.Contains(passes[in], d) {
			passes[in] = append(passes[in], d)
		}
	}

	out := make(map[Dimension]Changes, len(args.By))
	for in, dimensions := range passes {
		err := r.planned(ctx, q, in.kind, func(p *plan) error {
			before, err := p.earlier(ctx, args.From, args.To, in.kind)
			if err != nil {
				return err
			}
			return p.changes(ctx, before, dimensions, args.Limit, false, out)
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// earlier returns the plan for another period of the same query in the same transaction, or nil if that period can't be counted.
func (p *plan) earlier(ctx context.Context, from, to time.Time, kind summaries) (*plan, error) {
	tooMany, err := p.tooManyRows(ctx, from, to, kind)
	if err != nil || tooMany {
		return nil, err
	}

	before, err := p.sibling(ctx, p.query.During(Span{From: from, To: to}), kind)
	if errors.Is(err, ErrExpired) {
		return nil, nil
	}
	return before, err
}

// tooManyRows reports whether an optional figure would have to read too many rows of a period.
func (p *plan) tooManyRows(ctx context.Context, from, to time.Time, kind summaries) (bool, error) {
	if !p.inTransaction() || kind != noSummaries {
		return false, nil
	}

	var s Statement
	s.Add("SELECT coalesce(sum(downloads + views + events), 0)::BIGINT FROM rollup_type WHERE day >= ?::DATE AND day < ?::DATE", from.UTC(), to.UTC())

	var scanned int64
	err := p.scanRow(ctx, &s, &scanned)
	return scanned > maxScannedRows, err
}

// changes stores the [Changes] of each given dimension in the map "out". The parameter "before" is the plan for the earlier
// period, and may be nil. If withSources is true, the unique sources of each row are counted too.
func (p *plan) changes(ctx context.Context, before *plan, by []Dimension, limit int, withSources bool, out map[Dimension]Changes) error {
	limit = rowLimit(limit)

	// Rollups don't record the sources of each value, so a plan that reads rollups counts the sources in a second statement.
	sourcesInLists := withSources && !p.rolled()
	sourcesAfterwards := withSources && p.rolled()

	var s Statement
	s.Add("SELECT *, (sum(n) OVER (PARTITION BY dimension))::BIGINT FROM (SELECT dimension, coalesce(key, '') AS k, coalesce(arg_max(label, labelled), ''),"+
		" sum(n)::BIGINT AS n, sum(was)::BIGINT AS was, coalesce(sum(origins), ?)::BIGINT FROM (SELECT *, 0 AS was FROM (", Unknown)
	p.lists(&s, by, sourcesInLists)
	s.Add(")")
	if before != nil {
		s.Add(" UNION ALL SELECT * REPLACE (0 AS n), n AS was FROM (")
		before.lists(&s, by, false)
		s.Add(")")
	}
	s.Add(") GROUP BY dimension, k) QUALIFY row_number() OVER (PARTITION BY dimension ORDER BY n DESC, k) <= ?"+
		" OR row_number() OVER (PARTITION BY dimension ORDER BY abs(n - was) DESC, k) <= ? ORDER BY n DESC, k", limit, maxMoved)

	for _, d := range by {
		out[d] = Changes{Rows: []Change{}, Moved: []Change{}, Compared: before != nil}
	}

	var counted int64
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var d Dimension
		var c Change
		err := rows.Scan(&d, &c.Key, &c.Label, &c.Count, &c.Before, &c.Unique, &counted)
		c.Row = c.named(d, p.query.names)

		list := out[d]
		if _, isList := d.list(); !isList {
			list.Total = counted
		}
		if before == nil {
			c.Before = Unknown
		} else if c.Count != c.Before {
			list.Moved = append(list.Moved, c)
		}
		if len(list.Rows) < limit && c.Count > 0 {
			list.Rows = append(list.Rows, c)
		}
		out[d] = list
		return err
	})
	if err != nil {
		return err
	}

	for _, d := range by {
		list := out[d]
		slices.SortStableFunc(list.Moved, func(a, b Change) int { return cmp.Compare(b.difference(), a.difference()) })
		list.Moved = list.Moved[:min(len(list.Moved), maxMoved)]
		out[d] = list
	}
	if !sourcesAfterwards {
		return nil
	}

	uniques := map[Dimension]map[string]*int64{}
	for _, d := range by {
		rows := out[d].Rows
		uniques[d] = make(map[string]*int64, len(rows))
		for i := range rows {
			uniques[d][rows[i].Key] = &rows[i].Unique
		}
	}
	return p.countUniques(ctx, uniques, counted, measures[p.query.Measure].condition)
}

// difference returns by how much the count has risen or fallen. It is never negative.
func (c Change) difference() int64 { return max(c.Count-c.Before, c.Before-c.Count) }
