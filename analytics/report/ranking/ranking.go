// Package ranking compares packages by their downloads, for the overview. It needs six queries on daily totals,
// however many packages there are. The caller decides who may see which.
package ranking

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/releases"
)

// Reports returns statistics. See [report.Reader].
type Reports interface {
	Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error)
	Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error)
	Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error)
}

// Row is a package with its counts.
type Row struct {
	Package       *catalog.Package
	Count, Before int64

	// Set by [Reader.Describe].
	People   int64
	Unknown  int64     // part of Count whose sender is unknown
	Weeks    []int64   // whole weeks up to the end of the period; nil: no counts, or expired
	Version  string    // the latest; may be empty
	Released time.Time // its release, or else its first download; zero: unknown
}

// Reader counts packages.
type Reader struct {
	Reports Reports
	Lists   *releases.Lists // may be nil
	Query   report.Query    // its measure must be additive
	Now     time.Time

	// Earlier returns a query for the period to compare with. ok is false if there is none.
	Earlier func(context.Context, report.Query) (earlier report.Query, ok bool, err error)
}

const (
	maxCounted = 10_000 // packages whose counts are read; the others seem to have none

	// MinWeeks is the length of sparklines, unless the period is longer.
	MinWeeks = 13
	maxWeeks = 2 * 52
)

// Measure returns what is counted for a package. Event packages have no downloads.
func (r Reader) Measure(p *catalog.Package) report.Measure {
	if r.Query.Measure == report.Downloads && p.Type == catalog.Event {
		return report.Events
	}
	return r.Query.Measure
}

// group is packages that one query counts.
type group struct {
	report.Query
	packages []*catalog.Package
}

// groups returns a group for each measure, and more for packages that other owners share.
func (r Reader) groups(packages iter.Seq[*catalog.Package]) (list []group) {
	for p := range packages {
		q := r.Query
		if q.Measure = r.Measure(p); q.Owner != "" {
			q.Owner = p.Owner
		}
		i := slices.IndexFunc(list, func(g group) bool { return g.Owner == q.Owner && g.Measure == q.Measure })
		if i < 0 {
			i, list = len(list), append(list, group{Query: q})
		}
		list[i].packages = append(list[i].packages, p)
	}
	return list
}

// sums returns the counts of a query by package.
func (r Reader) sums(ctx context.Context, q report.Query) (map[string]int64, error) {
	q.Zone = time.UTC // only the sum matters, and daily totals are in UTC
	series, err := r.Reports.Stack(ctx, q, report.Month, report.ByPackage, maxCounted)
	sums := make(map[string]int64, len(series))
	for _, v := range series {
		for _, n := range v.Counts {
			sums[v.Key] += n
		}
	}
	return sums, err
}

func unlessExpired(err error) error {
	if errors.Is(err, report.ErrExpired) {
		return nil
	}
	return err
}

// Count returns a row for each package with a count in the period or in the earlier one, by ID, and whether the
// earlier one could be counted.
func (r Reader) Count(ctx context.Context, packages iter.Seq[*catalog.Package]) (rows map[string]*Row, compared bool, err error) {
	rows = map[string]*Row{}
	for _, g := range r.groups(packages) {
		var now, before map[string]int64
		both, ctx := errgroup.WithContext(ctx)
		both.Go(func() (err error) {
			now, err = r.sums(ctx, g.Query)
			return err
		})
		both.Go(func() error {
			q, ok, err := r.Earlier(ctx, g.Query)
			if err == nil && ok {
				before, err = r.sums(ctx, q)
				compared = compared || err == nil
			}
			return unlessExpired(err)
		})
		if err := both.Wait(); err != nil {
			return nil, false, err
		}
		for _, p := range g.packages {
			if now[p.ID]+before[p.ID] > 0 {
				rows[p.ID] = &Row{Package: p, Count: now[p.ID], Before: before[p.ID]}
			}
		}
	}
	return rows, compared, nil
}

// Describe completes the rows of one page.
func (r Reader) Describe(ctx context.Context, page []*Row) error {
	rows, packages := map[string]*Row{}, []*catalog.Package{}
	for _, row := range page {
		rows[row.Package.ID], packages = row, append(packages, row.Package)
	}
	end := report.Week.Start(slices.MinFunc([]time.Time{r.Query.To, r.Now}, time.Time.Compare).UTC())
	weeks := min(max(int(r.Query.To.Sub(r.Query.From).Hours()/24/7), MinWeeks), maxWeeks)
	for _, g := range r.groups(slices.Values(packages)) {
		only := report.Filter{Dimension: report.ByPackage}
		for _, p := range g.packages {
			only.Values = append(only.Values, p.ID)
		}
		var people, automation map[string]int64
		var series []report.ValueSeries
		var versions []report.Pair
		all, ctx := errgroup.WithContext(ctx)
		all.Go(func() (err error) {
			people, err = r.sums(ctx, g.Where(only).Where(report.Filter{Dimension: report.BySender, Values: []string{report.Person}}))
			return err
		})
		all.Go(func() (err error) {
			automation, err = r.sums(ctx, g.Where(only).Where(report.Filter{Dimension: report.BySender, Values: []string{report.Automation}}))
			return err
		})
		all.Go(func() (err error) {
			q := g.Where(only)
			q.From, q.To, q.Zone = end.AddDate(0, 0, -7*weeks), end, time.UTC
			series, err = r.Reports.Stack(ctx, q, report.Week, report.ByPackage, len(only.Values))
			return unlessExpired(err)
		})
		all.Go(func() error {
			q := report.Query{Owner: g.Owner, From: report.DaysAfter(r.Now.UTC(), -7*MinWeeks), To: r.Now, Measure: g.Measure}
			versions, _ = r.Reports.Pairs(ctx, q.Where(only), [2]report.Dimension{report.ByPackage, report.ByVersion}, maxCounted) // older nodes can't answer it
			return ctx.Err()
		})
		if err := all.Wait(); err != nil {
			return err
		}
		for _, v := range series {
			if slices.Contains(only.Values, v.Key) {
				rows[v.Key].Weeks = v.Counts
			}
		}
		for _, p := range g.packages {
			row := rows[p.ID]
			row.People = min(people[p.ID], row.Count)
			row.Unknown = max(row.Count-row.People-automation[p.ID], 0)
			row.Version, row.Released = r.latest(p, versions)
		}
	}
	return nil
}

// numbered matches versions, but not tags such as latest, 1.2-alpine or a commit.
var numbered = regexp.MustCompile(`^v?\d+(\.\d+)+$`)

// latest returns the latest release of a package, and its day if that is known. Without a stored list of releases,
// it is the highest version that was downloaded, because a page can't ask the origins of fifty packages.
func (r Reader) latest(p *catalog.Package, downloads []report.Pair) (version string, day time.Time) {
	if release := r.Lists.Of(p)[0].Latest(nil); release != nil {
		return release.Version(), release.Published
	}
	began := r.Now
	for _, d := range downloads {
		if d.Keys[0] != p.ID {
			continue
		}
		began = timex.Earliest(began, d.First)
		// A single download may be a typing error.
		if v := d.Keys[1]; d.Count > 1 && numbered.MatchString(v) && p.Withdrawal(v) == nil && (version == "" || releases.Compare(v, version) > 0) {
			version, day = v, d.First
		}
	}
	if day.Sub(began) < 7*24*time.Hour { // it may be older than the downloads that were read
		day = time.Time{}
	}
	return version, day
}

// Sort sorts rows by "name", by "change" or else by count, and in the opposite order after "-". Changes are sorted by
// their difference, or tiny packages would lead.
func Sort(rows []*Row, by string) {
	by, reversed := strings.CutPrefix(by, "-")
	slices.SortStableFunc(rows, func(a, b *Row) int {
		switch by {
		case "name":
			return cmp.Compare(strings.ToLower(a.Package.Name), strings.ToLower(b.Package.Name))
		case "change":
			return cmp.Compare(b.Count-b.Before, a.Count-a.Before)
		}
		return cmp.Compare(b.Count, a.Count)
	})
	if reversed {
		slices.Reverse(rows)
	}
}

// Matcher returns a function that reports whether each word of a search is in a package's owner/name, or is its type.
func Matcher(search string) func(*catalog.Package) bool {
	words := strings.Fields(strings.ToLower(search))
	return func(p *catalog.Package) bool {
		return !slices.ContainsFunc(words, func(word string) bool {
			return !strings.Contains(strings.ToLower(p.Name), word) && !strings.Contains(p.Owner, word) &&
				word != string(p.Type) && !strings.EqualFold(word, display.TypeName(p.Type)) &&
				(!strings.Contains(word, "/") || !strings.Contains(strings.ToLower(display.PackageName(p)), word))
		})
	}
}

// Busiest returns the owner with the most downloads in the last four weeks. Without any, or without
// statistics, it is the first one with packages, or else the first.
func Busiest(ctx context.Context, reports Reports, cat *catalog.View, owners []string, now time.Time) string {
	best, most := owners[0], int64(-1)
	for _, owner := range owners {
		for range cat.PackagesOf(owner) {
			q := report.Query{Owner: owner, From: report.DaysAfter(now.UTC(), -28), To: now, Zone: time.UTC, Measure: report.Downloads}
			points, _ := reports.Series(ctx, q, report.Month) // the overview shows errors
			var n int64
			for _, p := range points {
				n += p.Count
			}
			if n > most {
				best, most = owner, n
			}
			break
		}
	}
	return best
}
