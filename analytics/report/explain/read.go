package explain

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Reader explains changes with the counts of a store.
type Reader struct {
	Reports *report.Client

	// By is the subset of [Dimensions] in which a cause may be named.
	By []report.Dimension

	// Step is as in [Input].
	Step report.Bucket

	// Name returns the name of a value for the text.
	Name func(d report.Dimension, key string) string

	// Listed returns the releases of a package that its host has dates for.
	Listed func(ctx context.Context, packageID string) []Release
}

// Lead is the number of days that are read before the earlier period, to know what is usual.
const Lead = 4 * week

// Explain explains the change of a query's measure, which must be additive. The parameter "than" is the name of the earlier
// period. The result is zero if there is nothing to say, as when the events of a period have expired.
func (r Reader) Explain(ctx context.Context, q report.Query, c trend.Comparison, than PeriodName) (Result, error) {
	if c.Verdict == trend.NotAsked {
		return Result{}, nil
	}

	comparesWholeDays := c.OK() && !c.Running && q.Period().Days() > 0
	if comparesWholeDays {
		result, err := r.byDays(ctx, q, c, than)
		if len(result.Headline) > 0 || report.UnlessExpired(err) != nil {
			return result, err
		}
	}

	before, err := r.Reports.Totals(ctx, c.Before(q))
	if err != nil {
		return Result{}, report.UnlessExpired(err)
	}
	if !c.OK() {
		return Incomplete(than.Name, before.Of(q.Measure)), nil
	}

	now, err := r.Reports.Totals(ctx, q)
	if err != nil {
		return Result{}, report.UnlessExpired(err)
	}
	return Total(string(q.Measure), than, now.Of(q.Measure), before.Of(q.Measure), c.Scale), nil
}

// byDays explains the change between periods of whole days. It runs one report, and a second one if a package's downloads made a
// step and its releases have no dates. The result is zero if the days can't be counted: see [report.Client.Days].
func (r Reader) byDays(ctx context.Context, q report.Query, c trend.Comparison, than PeriodName) (Result, error) {
	before := c.Earlier
	in := Input{
		First: report.DaysAfter(before.From, -Lead), Before: before, Period: q.Period(), Scale: c.Scale,
		Noun: string(q.Measure), Than: than, Step: r.Step,
	}

	q.From = in.First
	by := slices.DeleteFunc(slices.Clone(r.By), func(d report.Dimension) bool { return d == Package && q.PackageID != "" })
	list, err := r.Reports.Days(ctx, q, before, in.Period, append(by, Sender))
	if err != nil {
		return Result{}, err
	}

	for _, s := range list {
		in.Series = append(in.Series, Series{s.Dimension, s.Key, r.Name(s.Dimension, s.Key), s.Sender, s.Counts})
	}
	result := Explain(in)

	// Releases are read only if one of them could be named.
	packages := newData(in).values(Package, anySender)
	if len(packages) == 1 {
		q.PackageID = packages[0].key
	} else if result.releasesOf != "" {
		q.PackageID = result.releasesOf
	}
	if q.PackageID == "" || !result.stepped {
		return result, nil
	}

	in.Releases, err = r.Releases(ctx, q)
	if err != nil {
		return Result{}, err
	}
	return Explain(in), nil
}

// Releases returns the releases of the query's package, the highest or most downloaded first. If the package's host provides no
// release dates, as for images, releases are inferred from downloads. A version then counts as a release if it first appears at
// least a week after the period's first download, and is higher than all versions seen before.
func (r Reader) Releases(ctx context.Context, q report.Query) ([]Release, error) {
	listed := r.Listed(ctx, q.PackageID)
	if len(listed) > 0 {
		return listed, nil
	}

	// Read UTC days, so that the daily totals can be used. Drop the filters, because a release date doesn't depend on them.
	zone := q.From.Location()
	q.From = utcDay(q.From)
	q.To = utcDay(q.To.Add(-1)).AddDate(0, 0, 1)
	q.Zone = time.UTC
	q.Filters = nil
	versions, err := r.Reports.Stack(ctx, q, report.Day, report.ByResolvedVersion, maxVersions)

	firstDays := make([]int, len(versions))
	began := math.MaxInt
	for i, v := range versions {
		firstDays[i] = slices.IndexFunc(v.Counts, func(n int64) bool { return n > 0 })
		began = min(began, firstDays[i])
	}

	isHighestSoFar := func(i int) bool {
		for j, other := range versions {
			cameEarlier := firstDays[j] < firstDays[i] && isNumbered(other.Key)
			if cameEarlier && versioning.Compare(other.Key, versions[i].Key) >= 0 {
				return false
			}
		}
		return true
	}

	var found []Release
	for i, v := range versions {
		afterFirstWeek := firstDays[i]-began >= week
		if isNumbered(v.Key) && afterFirstWeek && isHighestSoFar(i) {
			day := report.StartOfDay(q.From.Year(), q.From.Month(), q.From.Day()+firstDays[i], zone)
			found = append(found, Release{Package: q.PackageID, Version: v.Key, Time: day})
		}
	}
	return found, err
}

// utcDay returns the start of the day in UTC that has the date of t.
func utcDay(t time.Time) time.Time { return report.StartOfDay(t.Year(), t.Month(), t.Day(), time.UTC) }

// maxVersions is the number of most downloaded versions among which releases are looked for.
const maxVersions = 40

// isNumbered reports whether a recorded version is a version, and not a tag such as latest.
func isNumbered(version string) bool { return versioning.Minor(version) != "" }
