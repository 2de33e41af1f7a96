package explain

import (
	"context"
	"math"
	"regexp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/releases"
)

// Reports returns counts. See [report.Reader].
type Reports interface {
	Days(ctx context.Context, q report.Query, before, period report.Span, by []report.Dimension) ([]report.Daily, error)
	Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error)
}

// Reader explains changes with the counts of a store.
type Reader struct {
	Reports Reports

	// By has those of [Dimensions] that may be named.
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

// Explain explains the change of a query's measure since an earlier period, which is called than. Both periods
// must be whole days. It takes one report, and another if a package made a step and its releases have no dates.
// The result is zero if the days can't be counted: see [report.Reader.Days].
func (r Reader) Explain(ctx context.Context, q report.Query, before report.Span, than string) (Result, error) {
	in := Input{First: report.DaysAfter(before.From, -Lead), Before: before, Period: report.Span{From: q.From, To: q.To}, Noun: string(q.Measure), Than: than, Step: r.Step}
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
	if packages := newData(in).values(Package, anySender); len(packages) == 1 {
		q.PackageID = packages[0].key
	} else if result.releasesOf != "" {
		q.PackageID = result.releasesOf
	}
	if q.PackageID == "" || !result.stepped {
		return result, nil
	}
	if in.Releases, err = r.Releases(ctx, q); err != nil {
		return Result{}, err
	}
	return Explain(in), nil
}

// Releases returns the releases of the query's package, the highest or most downloaded first. If its host
// has no dates, as for images, they are the versions that were first downloaded in the query's period after its
// first week, and are higher than all before them.
func (r Reader) Releases(ctx context.Context, q report.Query) ([]Release, error) {
	if listed := r.Listed(ctx, q.PackageID); len(listed) > 0 {
		return listed, nil
	}
	q.Filters = nil // a version comes out for everyone
	zone := q.From.Location()
	q.From, q.To, q.Zone = utcDay(q.From), utcDay(q.To.Add(-1)).AddDate(0, 0, 1), time.UTC // as in daily totals
	versions, err := r.Reports.Stack(ctx, q, report.Day, report.ByVersion, maxVersions)
	firsts, began := make([]int, len(versions)), math.MaxInt
	for i, v := range versions {
		firsts[i] = slices.IndexFunc(v.Counts, func(n int64) bool { return n > 0 })
		began = min(began, firsts[i])
	}
	var found []Release
	for i, v := range versions {
		isNew := numbered.MatchString(v.Key) && firsts[i]-began >= week
		for j, other := range versions {
			isNew = isNew && (firsts[j] >= firsts[i] || !numbered.MatchString(other.Key) || releases.Compare(other.Key, v.Key) < 0)
		}
		if isNew {
			found = append(found, Release{q.PackageID, v.Key, report.StartOfDay(q.From.Year(), q.From.Month(), q.From.Day()+firsts[i], zone)})
		}
	}
	return found, err
}

// utcDay returns the start of the day in UTC that has the date of t.
func utcDay(t time.Time) time.Time { return report.StartOfDay(t.Year(), t.Month(), t.Day(), time.UTC) }

// maxVersions is the number of most downloaded versions among which releases are looked for.
const maxVersions = 40

// numbered matches versions, but no tags such as latest.
var numbered = regexp.MustCompile(`^[vV]?[0-9]+\.[0-9]`)
