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

// ErrShare is returned if shares are requested, but the query has no filter to compute them from. See [Query.HasShare].
var ErrShare = errors.New("needs a filter on a dimension other than the list's, such as variable:status=failed with by=version")

// TopWithShares is [Client.Top], but each row also has a share: the fraction of the value's events that pass the filters on the
// dimension "of". For example, "variable:status=failed" by version gives each version's failure rate. Filters on other dimensions
// apply to both counts. If "of" is empty, the rows have no shares.
//
// Values are chosen by their number of passing events, so that a value with one event doesn't displace important ones. Values
// without passing events fill the remaining places. The list is sorted by share, highest first.
func TopWithShares(ctx context.Context, c *Client, q Query, by, of Dimension, limit int) ([]Row, error) {
	if of != "" && !q.HasShare(by, of) {
		return nil, ErrShare
	}

	rows, err := c.Top(ctx, q, by, limit)
	if err != nil || of == "" {
		return rows, err
	}

	list := func(q Query) ([]Row, error) { return c.Top(ctx, q, by, maxRows) }
	totals, err := totalsOf(list, q.withoutShare(by, of), by, rows, len(rows) < limit)
	if err != nil {
		return nil, err
	}
	return addShares(rows, totals, limit), nil
}

// ValuesWithShares is like [Client.Values], but adds shares to the rows as [TopWithShares] does. If the parameter "of" is empty,
// the rows have no shares.
func ValuesWithShares(ctx context.Context, c *Client, q Query, by Dimension, per Unit, of Dimension, limit int) (Values, error) {
	if of != "" && !q.HasShare(by, of) {
		return Values{}, ErrShare
	}

	found, err := c.Values(ctx, q, by, per, limit)
	if err != nil || of == "" {
		return found, err
	}

	totals, err := totalsOf(valueLister(ctx, c, by, per), q.withoutShare(by, of), by, found.Results, len(found.Results) < limit)
	if err != nil {
		return Values{}, err
	}

	found.Results = addShares(found.Results, totals, limit)
	return found, nil
}

// ValuesOfEachWithShares is [ValuesWithShares] for several dimensions. A dimension for which [Query.HasShare] is false gets a list
// without shares.
func ValuesOfEachWithShares(ctx context.Context, c *Client, q Query, by []Dimension, per Unit, of Dimension, limit int) (map[Dimension]Values, error) {
	found, err := c.ValuesOfEach(ctx, q, by, per, limit)
	if err != nil || of == "" {
		return found, err
	}

	// Read the unfiltered totals of as many dimensions as possible in one call. A dimension is read separately if it needs
	// different filters, or is known to have at least maxRows values.
	common := q.withoutShare("", of)
	withShares := slices.DeleteFunc(slices.Clone(by), func(d Dimension) bool { return !q.HasShare(d, of) })
	together := slices.DeleteFunc(slices.Clone(withShares), func(d Dimension) bool {
		keepsOwnFilter := len(q.withoutShare(d, of).Filters) > len(common.Filters)
		return keepsOwnFilter || found[d].Distinct >= maxRows
	})
	wholes, err := c.ValuesOfEach(ctx, common, together, per, maxRows)
	if err != nil {
		return nil, err
	}

	for _, d := range withShares {
		values := found[d]
		list := valueLister(ctx, c, d, per)

		var totals []Row
		if whole, ok := wholes[d]; ok {
			totals, err = completeTotals(list, common, d, values.Results, whole.Results)
		} else {
			totals, err = totalsOf(list, q.withoutShare(d, of), d, values.Results, values.Distinct < maxRows)
		}
		if err != nil {
			return nil, err
		}

		values.Results = addShares(values.Results, totals, limit)
		found[d] = values
	}
	return found, nil
}

// lister returns at most maxRows values of a dimension with the highest counts.
type lister func(q Query) ([]Row, error)

func valueLister(ctx context.Context, c *Client, by Dimension, per Unit) lister {
	return func(q Query) ([]Row, error) {
		found, err := c.Values(ctx, q, by, per, maxRows)
		return found.Results, err
	}
}

// addShares sets each row's Total and Share from the unfiltered totals, and sorts the rows by share. While there are fewer than
// limit rows, it adds values that occur only in the totals.
func addShares(rows, totals []Row, limit int) []Row {
	indexes := make(map[string]int, len(rows))
	for i, row := range rows {
		indexes[row.Key] = i
	}

	for _, total := range totals {
		if i, ok := indexes[total.Key]; ok {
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
	return rows
}

// totalsOf runs the query "whole", which lacks the filters that define the share, and returns its counts for the values of the
// given rows. If withOthers is true, it returns the counts of all values, provided that there are fewer than maxRows.
func totalsOf(list lister, whole Query, by Dimension, rows []Row, withOthers bool) ([]Row, error) {
	if !withOthers {
		keys := slicesx.Map(rows, func(row Row) string { return row.Key })
		return list(whole.Where(Filter{Dimension: by, Values: keys}))
	}

	totals, err := list(whole)
	if err != nil {
		return nil, err
	}
	return completeTotals(list, whole, by, rows, totals)
}

// completeTotals returns the given totals, which are the result of the query "whole", unless they were cut off at maxRows. In
// that case, it runs the query again for just the values of the given rows.
func completeTotals(list lister, whole Query, by Dimension, rows, totals []Row) ([]Row, error) {
	if len(totals) < maxRows || len(rows) == 0 {
		return totals, nil
	}
	return totalsOf(list, whole, by, rows, false)
}

// HasShare reports whether a list grouped by the dimension "by" can show shares. That requires a filter on the dimension "of",
// which must be a different dimension or [AllFilters].
func (q Query) HasShare(by, of Dimension) bool {
	return by.Known() && len(q.withoutShare(by, of).Filters) < len(q.Filters)
}

// withoutShare returns the query without the filters on the dimension "of". Filters on the list's own dimension stay, because they
// select the list's rows.
func (q Query) withoutShare(by, of Dimension) Query {
	q.Filters = slices.DeleteFunc(slices.Clone(q.Filters), func(f Filter) bool {
		definesShare := f.Dimension == of || of == AllFilters
		return definesShare && f.Dimension != by
	})
	return q
}
