package fake

import (
	"context"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/personal"
)

// Variables implements figures.Reports: a word, a number and an ID.
func (r *Reports) Variables(ctx context.Context, q report.Query) (report.Variables, error) {
	t, err := r.Totals(ctx, q)
	n := min(t.Events, 20_000)
	if n == 0 {
		return report.Variables{}, err
	}

	return report.Variables{Examined: n, Partial: n < t.Events, Results: []report.SentVariable{
		{Name: "instance", Events: n, LooksLike: personal.ID},
		{Name: "nodes", Events: n},
		{Name: "status", Events: n},
	}}, err
}

// Values implements figures.Reports. All variables have the values of clients, and nodes also has numbers.
func (r *Reports) Values(ctx context.Context, q report.Query, by report.Dimension, _ report.Unit, limit int) (found report.Values, err error) {
	found.Results, err = r.Top(ctx, q, report.ByClient, limit)
	for _, row := range found.Results {
		found.Count += row.Count
	}
	found.Distinct = int64(len(found.Results)) * 3

	if by == "variable:nodes" && found.Count > 0 {
		found.Numbers = &report.Numbers{
			Count: found.Count, Sum: 3 * float64(found.Count), Mean: 3, Min: 0, Median: 2, P95: 4.5, Max: 1200, Whole: true,
			Distribution: []report.Range{{From: 0, To: new(5.0), Count: found.Count - found.Count/20}, {From: 5, Count: found.Count / 20}},
		}
	}
	return found, err
}

// ValuesOfEach implements figures.Reports.
func (r *Reports) ValuesOfEach(ctx context.Context, q report.Query, by []report.Dimension, per report.Unit, limit int) (map[report.Dimension]report.Values, error) {
	found := map[report.Dimension]report.Values{}
	for _, d := range by {
		values, err := r.Values(ctx, q, d, per, limit)
		if err != nil {
			return nil, err
		}
		found[d] = values
	}
	return found, nil
}
