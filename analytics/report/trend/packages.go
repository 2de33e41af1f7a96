package trend

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// MaxPackages is the number of packages whose counts are read. Any further packages appear to have a count of zero.
const MaxPackages = 10_000

// ByPackage returns the counts of a query by the ID of their package.
func ByPackage(ctx context.Context, reports *report.Client, q report.Query) (map[string]int64, error) {
	q.Zone = time.UTC // only the sum matters, and daily totals are in UTC
	series, err := reports.Stack(ctx, q, report.Month, report.ByPackage, MaxPackages)

	sums := make(map[string]int64, len(series))
	for _, v := range series {
		for _, n := range v.Counts {
			sums[v.Key] += n
		}
	}
	return sums, err
}

// Packages is a comparison for a list of packages. A package shows no change if its counting began during the earlier period. The
// package's own page follows the same rule.
type Packages struct {
	comparison Comparison
	past       map[string]int64 // counts before [Comparison.countingDeadline]
}

// Packages returns the comparison for the packages of a query.
func (c Comparison) Packages(ctx context.Context, reports *report.Client, q report.Query) (p Packages, err error) {
	if !c.OK() {
		return p, nil
	}

	deadline := c.countingDeadline(c.Earlier)
	q = q.During(report.Span{From: deadline.Add(-report.MaxPeriod), To: deadline})
	q.Filters = nil
	p.past, err = ByPackage(ctx, reports, q)
	if err != nil {
		return p, report.UnlessExpired(err)
	}

	p.comparison = c
	return p, nil
}

// Change is [Comparison.Change] for one package.
func (p Packages) Change(id string, now, before int64) Change {
	beganInEarlierPeriod := p.past[id] == 0 && before > 0
	if beganInEarlierPeriod {
		return Change{}
	}
	return p.comparison.Change(now, before)
}
