// Package ranking compares packages by their downloads, for the overview. It needs seven queries on daily totals, however many
// packages there are. The caller decides which packages a user may see.
package ranking

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Row is a package with its counts.
type Row struct {
	Package       *catalog.Package
	Count, Before int64
	Change        trend.Change
	Gain          int64 // Count minus Before, with Before scaled to the same length; zero: not compared

	// Set by [Reader.Describe].
	People   int64
	Unknown  int64     // part of Count whose sender is unknown
	Counts   []int64   // one per whole day, week or month; nil: no counts, or they can't be read quickly
	Version  string    // the latest; may be empty
	Released time.Time // when Version was released, or else first downloaded; zero: unknown
}

// Reader reads the counts of packages.
type Reader struct {
	Reports *report.Client
	Lists   *releases.Lists // may be nil
	Query   report.Query    // its measure must be additive
	Now     time.Time
	Step    report.Bucket // bucket size of [Row.Counts]

	// Compare decides how the period of a query is compared.
	Compare func(context.Context, report.Query) (trend.Comparison, error)
}

// recentDays is how many days back the latest version is looked for.
const recentDays = 13 * 7

// Measure returns what is counted for a package. Event packages have no downloads.
func (r Reader) Measure(p *catalog.Package) report.Measure {
	if r.Query.Measure == report.Downloads && p.Type == catalog.Event {
		return report.Events
	}
	return r.Query.Measure
}

// group is a set of packages that a single query can count.
type group struct {
	report.Query
	packages []*catalog.Package
}

// groups divides packages by the query that counts them. There is one group per measure. If the query is limited to an owner,
// packages that other owners have shared get separate groups for each of those owners.
func (r Reader) groups(packages iter.Seq[*catalog.Package]) (list []group) {
	for p := range packages {
		q := r.Query
		q.Measure = r.Measure(p)
		if !q.HasSeveralOwners() {
			q.Owner = p.Owner
		}

		i := slices.IndexFunc(list, func(g group) bool { return g.Owner == q.Owner && g.Measure == q.Measure })
		if i < 0 {
			i = len(list)
			list = append(list, group{Query: q})
		}
		list[i].packages = append(list[i].packages, p)
	}
	return list
}

// Count returns rows, keyed by package ID, for the packages that have a count in the current or the earlier period. It also
// reports whether the earlier period could be counted.
func (r Reader) Count(ctx context.Context, packages iter.Seq[*catalog.Package]) (rows map[string]*Row, compared bool, err error) {
	rows = map[string]*Row{}
	for _, g := range r.groups(packages) {
		c, err := r.Compare(ctx, g.Query)
		if err != nil {
			return nil, false, err
		}

		var now, before map[string]int64
		var changes trend.Packages
		all, ctx := errgroup.WithContext(ctx)
		all.Go(func() (err error) {
			now, err = trend.ByPackage(ctx, r.Reports, g.Query)
			return err
		})
		if c.OK() {
			all.Go(func() (err error) {
				before, err = trend.ByPackage(ctx, r.Reports, c.Before(g.Query))
				if err != nil {
					before = nil
					return report.UnlessExpired(err)
				}

				changes, err = c.Packages(ctx, r.Reports, g.Query)
				return err
			})
		}
		if err := all.Wait(); err != nil {
			return nil, false, err
		}

		compared = compared || before != nil
		for _, p := range g.packages {
			row := &Row{Package: p, Count: now[p.ID], Before: before[p.ID]}
			if row.Count+row.Before == 0 {
				continue
			}
			rows[p.ID] = row

			row.Change = changes.Change(p.ID, row.Count, row.Before)
			if row.Change.Kind != trend.None {
				row.Gain = row.Count - int64(math.Round(float64(row.Before)*c.Scale))
			}
		}
	}
	return rows, compared, nil
}

// Describe completes the rows of one page.
func (r Reader) Describe(ctx context.Context, page []*Row) error {
	rows := map[string]*Row{}
	var packages []*catalog.Package
	for _, row := range page {
		rows[row.Package.ID] = row
		packages = append(packages, row.Package)
	}

	for _, g := range r.groups(slices.Values(packages)) {
		if err := r.describeGroup(ctx, g, rows); err != nil {
			return err
		}
	}
	return nil
}

// describeGroup completes the rows of a group's packages. The map is keyed by package ID.
func (r Reader) describeGroup(ctx context.Context, g group, rows map[string]*Row) error {
	only := report.Filter{Dimension: report.ByPackage}
	for _, p := range g.packages {
		only.Values = append(only.Values, p.ID)
	}
	sentBy := func(sender string) report.Query {
		return g.Where(only).Where(report.Filter{Dimension: report.BySender, Values: []string{sender}})
	}

	var people, automation map[string]int64
	var series []report.ValueSeries
	var versions []report.Pair

	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() (err error) {
		people, err = trend.ByPackage(ctx, r.Reports, sentBy(report.Person))
		return err
	})
	all.Go(func() (err error) {
		automation, err = trend.ByPackage(ctx, r.Reports, sentBy(report.Automation))
		return err
	})
	all.Go(func() (err error) {
		whole := r.wholeBuckets()
		if r.Step == report.Hour || !whole.From.Before(whole.To) {
			return nil
		}

		q := g.Where(only).During(whole)
		q.Zone = time.UTC
		series, err = r.Reports.Stack(ctx, q, r.Step, report.ByPackage, len(only.Values))
		return report.UnlessExpired(err)
	})
	all.Go(func() error {
		q := g.OfOwners()
		q.From, q.To, q.Measure = report.DaysAfter(r.Now.UTC(), -recentDays), r.Now, g.Measure
		versions, _ = r.Reports.Pairs(ctx, q.Where(only), [2]report.Dimension{report.ByPackage, report.ByResolvedVersion}, trend.MaxPackages) // the list is useful without versions
		return ctx.Err()
	})
	if err := all.Wait(); err != nil {
		return err
	}

	for _, v := range series {
		if slices.Contains(only.Values, v.Key) {
			rows[v.Key].Counts = v.Counts
		}
	}

	for _, p := range g.packages {
		row := rows[p.ID]
		row.People = min(people[p.ID], row.Count)
		row.Unknown = max(row.Count-row.People-automation[p.ID], 0)
		row.Version, row.Released = r.latest(p, versions)
	}
	return nil
}

// wholeBuckets returns the period without the buckets that it covers only in part or that haven't ended, because those would look
// like a drop in downloads. Buckets are in UTC, like daily totals.
func (r Reader) wholeBuckets() report.Span {
	days := report.UTCDays(r.Query.Period(), r.Now)
	return report.Span{
		From: r.Step.Next(r.Step.Start(days.From.Add(-1))), // rounds up
		To:   r.Step.Start(timex.Earliest(days.To, r.Now.UTC())),
	}
}

// latest returns the latest release of a package, and its day if that is known. Without a stored list of releases,
// it is the highest version that was downloaded, because a page can't ask the origins of fifty packages.
func (r Reader) latest(p *catalog.Package, downloads []report.Pair) (version string, day time.Time) {
	release := r.Lists.Of(p)[0].Latest(nil)
	if release != nil {
		return release.Version(), release.Published
	}

	began := r.Now
	for _, d := range downloads {
		packageID, candidate := d.Keys[0], d.Keys[1]
		if packageID != p.ID {
			continue
		}
		began = timex.Earliest(began, d.First)

		// A single download may be a typing error.
		isRelease := d.Count > 1 && versioning.IsPlainRelease(candidate) && versioning.Withdrawal(p, candidate) == nil
		if !isRelease {
			continue
		}
		if version == "" || versioning.Compare(candidate, version) > 0 {
			version, day = candidate, d.First
		}
	}

	if day.Sub(began) < 7*24*time.Hour { // the version may predate the downloads that were read
		day = time.Time{}
	}
	return version, day
}

// Sort sorts rows by "name", by "change" or else by count. A leading "-" reverses the order. Changes are sorted by the difference
// in counts, because tiny packages would lead if they were sorted by percentage.
func Sort(rows []*Row, by string) {
	by, reversed := strings.CutPrefix(by, "-")
	slices.SortStableFunc(rows, func(a, b *Row) int {
		switch by {
		case "name":
			return cmp.Compare(strings.ToLower(a.Package.Name), strings.ToLower(b.Package.Name))
		case "change":
			return cmp.Compare(b.Gain, a.Gain)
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
		for _, word := range words {
			if !matchesWord(p, word) {
				return false
			}
		}
		return true
	}
}

// matchesWord is [Matcher] for one word in lower case.
func matchesWord(p *catalog.Package, word string) bool {
	switch {
	case strings.Contains(strings.ToLower(p.Name), word), strings.Contains(p.Owner, word):
		return true
	case word == string(p.Type), strings.EqualFold(word, display.TypeName(p.Type)):
		return true
	}
	return strings.Contains(word, "/") && strings.Contains(strings.ToLower(display.PackageName(p)), word)
}

// Busiest returns the owner with the most downloads in the last four weeks. If there are no downloads or no statistics, it
// returns the first owner that has packages, or else owners[0].
func Busiest(ctx context.Context, reports *report.Client, cat *catalog.View, owners []string, now time.Time) string {
	best := owners[0]
	most := int64(-1)
	for _, owner := range owners {
		if !hasPackages(cat, owner) {
			continue
		}

		q := report.Query{Owner: owner, From: report.DaysAfter(now.UTC(), -28), To: now, Zone: time.UTC, Measure: report.Downloads}
		points, _ := reports.Series(ctx, q, report.Month) // the overview shows errors

		var downloads int64
		for _, p := range points {
			downloads += p.Count
		}
		if downloads > most {
			best, most = owner, downloads
		}
	}
	return best
}

func hasPackages(cat *catalog.View, owner string) bool {
	for range cat.PackagesOf(owner) {
		return true
	}
	return false
}
