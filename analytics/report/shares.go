package report

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// AllFilters stands for the dimensions of all filters in [TopWithShares].
const AllFilters Dimension = "all"

// ErrShare is returned for a query without the filter whose share is asked for.
var ErrShare = errors.New("needs a filter on another dimension than that of the list, such as variable:status=failed with by=version")

// TopReader has the method [Reader.Top].
type TopReader interface {
	Top(ctx context.Context, q Query, by Dimension, limit int) ([]Row, error)
}

// TopWithShares is [Reader.Top] with rows that say which part of a value's events passes the filters on the dimension of. With
// "variable:status=failed" by version, that is each version's rate of failures. Filters on other dimensions apply to both counts.
// If of is empty, the rows have no shares.
//
// The list has the values with the most events that pass, then others, so that a value with one event doesn't displace those
// that matter. It is sorted by share, the highest first.
func TopWithShares(ctx context.Context, r TopReader, q Query, by, of Dimension, limit int) ([]Row, error) {
	if of != "" && !q.HasShare(by, of) {
		return nil, ErrShare
	}

	rows, err := r.Top(ctx, q, by, limit)
	if err != nil || of == "" {
		return rows, err
	}
	return addShares(rows, func(q Query, limit int) ([]Row, error) { return r.Top(ctx, q, by, limit) }, q, by, of, limit)
}

// ValueReader has the method [Reader.Values].
type ValueReader interface {
	Values(ctx context.Context, q Query, by Dimension, per Unit, limit int) (Values, error)
}

// ValuesWithShares is [Reader.Values] with the list of [TopWithShares]. If of is empty, the list has no shares.
func ValuesWithShares(ctx context.Context, r ValueReader, q Query, by Dimension, per Unit, of Dimension, limit int) (Values, error) {
	if of != "" && !q.HasShare(by, of) {
		return Values{}, ErrShare
	}

	found, err := r.Values(ctx, q, by, per, limit)
	if err != nil || of == "" {
		return found, err
	}

	found.Results, err = addShares(found.Results, func(q Query, limit int) ([]Row, error) {
		whole, err := r.Values(ctx, q, by, per, limit)
		return whole.Results, err
	}, q, by, of, limit)
	return found, err
}

// lister returns at most limit values of a dimension with the highest counts.
type lister func(q Query, limit int) ([]Row, error)

// addShares completes the rows that a list has returned for q.
func addShares(rows []Row, list lister, q Query, by, of Dimension, limit int) ([]Row, error) {
	totals, err := totalsOf(list, q.withoutShare(by, of), by, rows, limit)
	if err != nil {
		return nil, err
	}

	at := make(map[string]int, len(rows))
	for i, row := range rows {
		at[row.Key] = i
	}
	for _, total := range totals {
		if i, passes := at[total.Key]; passes {
			rows[i].Total = total.Count
		} else if len(rows) < limit {
			rows = append(rows, Row{Key: total.Key, Label: total.Label, Total: total.Count})
		}
	}

	for i := range rows {
		row := &rows[i]
		row.Total = max(row.Total, row.Count, 1) // events may have changed between the two lists
		row.Share = new(float64(row.Count) / float64(row.Total))
	}
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(*b.Share, *a.Share) })
	return rows, nil
}

// totalsOf returns the counts of the values in rows, and maybe those of others.
func totalsOf(list lister, whole Query, by Dimension, rows []Row, limit int) ([]Row, error) {
	if len(rows) < limit {
		// Most dimensions have few values, so this is usually all.
		totals, err := list(whole, maxRows)
		if err != nil || len(totals) < maxRows || len(rows) == 0 {
			return totals, err
		}
	}

	keys := slicesx.Map(rows, func(row Row) string { return row.Key })
	return list(whole.Where(Filter{Dimension: by, Values: keys}), maxRows)
}

// HasShare reports whether a list by a dimension can show the share of the filters on another.
func (q Query) HasShare(by, of Dimension) bool {
	return by.Known() && len(q.withoutShare(by, of).Filters) < len(q.Filters)
}

// withoutShare returns the query without the filters on of. Those on the list's own dimension select its rows, and stay.
func (q Query) withoutShare(by, of Dimension) Query {
	q.Filters = slices.DeleteFunc(slices.Clone(q.Filters), func(f Filter) bool {
		return f.Dimension != by && (f.Dimension == of || of == AllFilters)
	})
	return q
}
