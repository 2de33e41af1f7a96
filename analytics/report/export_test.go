package report

import "context"

// Spans returns the number of periods whose rows a query for totals reads.
func Spans(ctx context.Context, db Querier, q Query) (n int, err error) {
	r := &reader{db: db}
	err = r.planned(ctx, q, q.summed(), func(p *plan) error {
		n = len(p.rest)
		return nil
	})
	return n, err
}
