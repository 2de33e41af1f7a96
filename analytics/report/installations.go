package report

import (
	"cmp"
	"context"
	"database/sql"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/event"
)

// Installations are the active installations of a package: the distinct clients that checked for updates, or sent events with an
// installation ID.
//
// Pseudonyms change with the month (UTC), so an installation would count twice in a week that spans two months. Each figure is
// therefore counted within a single month.
type Installations struct {
	Count    int64              `json:"count" doc:"Different installations in that month of the period which has the most"`
	Points   []Point            `json:"points" nullable:"false" doc:"One point per hour, day, week or month, at its start. They can't be added up, because most installations are in several"`
	Versions []InstalledVersion `json:"versions" nullable:"false" doc:"Most installations first. An installation that was updated counts for its last version"`

	End   PeriodEnd `json:"end,omitzero" doc:"The days that the counts of versions cover. Absent: the period has no installations"`
	Began time.Time `json:"began,omitzero" doc:"Day (UTC) of the first installation, if the 31 days before the period have none"`
}

// AtEnd returns the number of installations at the end of the period.
func (i Installations) AtEnd() (total int64) {
	for _, v := range i.Versions {
		total += v.Count
	}
	return total
}

// InstalledVersion counts the installations of one version.
type InstalledVersion struct {
	Version string  `json:"version" doc:"Empty: unknown"`
	Count   int64   `json:"count" doc:"Installations at the end of the period"`
	Counts  []int64 `json:"counts" nullable:"false" doc:"One number for each of points"`
}

// PeriodEnd is the part of a period that is in its last month (UTC) with installations. Within that month, each installation has
// one pseudonym.
type PeriodEnd struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to" doc:"Exclusive"`
	Days int       `json:"days" doc:"Early in a month, these are few, and installations that report rarely may be missing"`
}

const (
	// isCheck selects update checks, by the reason in the column "uncounted". It leaves out checks that were given another
	// reason, such as HEAD requests.
	isCheck = "uncounted = '" + event.Update + "'"

	// isInstallation selects update checks, and the events that had an installation ID: see [event.Source.Installation].
	isInstallation = "origin_id IS NOT NULL AND (" + isCheck + " OR " + isCollected + " AND origin_id = endpoint_id)"

	// pseudonymMonth is the start of the month, within which a source has one pseudonym.
	pseudonymMonth = "date_trunc('month', time)::TIMESTAMP"
)

const (
	// maxVersions is the maximum number of versions in a report. The limit is needed because clients can report any version.
	maxVersions = 1000

	// leadDays is the number of days searched before a period, to find out whether counting began during the period.
	leadDays = 31
)

// Installations returns the active installations of the query, for its whole period and for each bucket. It needs a period with a
// beginning and an end. An empty step means no buckets. Filters apply to the values that each installation reported last.
func (c *Client) Installations(ctx context.Context, q Query, step Bucket) (Installations, error) {
	return c.run(ctx, InstallationsKind, q, StepArgs{Step: step})
}

// InstallationsKind declares [Client.Installations].
var InstallationsKind = define("installations", (*reader).installations).withPoints(func(i Installations) []Point { return i.Points })

func (r *reader) installations(ctx context.Context, q Query, args StepArgs) (found Installations, err error) {
	found = Installations{Points: []Point{}, Versions: []InstalledVersion{}}

	var b *buckets
	if args.Step != "" {
		b, err = newBuckets(q, args.Step)
		if err != nil {
			return found, err
		}
		found.Points = b.fill(nil)
	}

	err = r.planned(ctx, q, noSummaries, func(p *plan) (err error) {
		days := q.inUTCDays(time.Now())
		found.Began, err = p.installationsBegan(ctx, days)
		if err != nil {
			return err
		}
		found.End, err = p.periodEnd(ctx, days, isInstallation)
		if err != nil {
			return err
		}

		whole, err := p.installed(ctx, q, nil)
		if err != nil {
			return err
		}
		found.Count = whole[0].largest().passing()

		// The versions at the end of the period are counted over UTC days.
		if !days.From.Equal(q.From) || !days.To.Equal(q.To) {
			whole, err = p.installed(ctx, days, nil)
			if err != nil {
				return err
			}
		}

		lastMonth := whole[0][Month.Start(found.End.From)]
		versions := map[string]*InstalledVersion{}
		for name, n := range lastMonth.versions {
			versions[name] = &InstalledVersion{Version: name, Count: n, Counts: make([]int64, len(found.Points))}
		}

		if b != nil {
			err = p.addBuckets(ctx, b, found.Points, versions)
		}
		found.Versions = sortVersions(versions)
		return err
	})
	return found, err
}

// addBuckets sets each point's count, and each version's count per point. Versions that occur in a bucket but not at the end of
// the period are added to the map.
func (p *plan) addBuckets(ctx context.Context, b *buckets, points []Point, versions map[string]*InstalledVersion) error {
	indexes := indexesByTime(points)

	counts, err := p.installed(ctx, p.query, b)
	for _, bucket := range slices.Sorted(maps.Keys(counts)) {
		i, ok := indexes[b.start(bucket).UTC()]
		if !ok {
			continue
		}

		for name, n := range counts[bucket].largest().versions {
			if versions[name] == nil {
				versions[name] = &InstalledVersion{Version: name, Counts: make([]int64, len(points))}
			}
			versions[name].Counts[i] = n
			points[i].Count += n
		}
	}
	return err
}

// sortVersions returns at most maxVersions versions, sorted by their installations at the end of the period, highest first. Ties
// are broken by each version's peak count.
func sortVersions(versions map[string]*InstalledVersion) []InstalledVersion {
	list := []InstalledVersion{}
	peaks := map[string]int64{}
	for name, v := range versions {
		list = append(list, *v)
		for _, n := range v.Counts {
			peaks[name] = max(peaks[name], n)
		}
	}

	slices.SortFunc(list, func(a, b InstalledVersion) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(peaks[b.Version], peaks[a.Version]), strings.Compare(a.Version, b.Version))
	})
	return list[:min(len(list), maxVersions)]
}

// installedInMonth counts the installations of one month.
type installedInMonth struct {
	all      int64            // regardless of filters
	versions map[string]int64 // installations that pass the filters, by version
}

// passing returns the number of installations that pass the filters.
func (m installedInMonth) passing() (total int64) {
	for _, n := range m.versions {
		total += n
	}
	return total
}

// installedByMonth holds a bucket's installations for each month that the bucket overlaps. The key is the start of the month.
type installedByMonth map[time.Time]installedInMonth

// largest returns the month with the most installations, or the latest of them in a tie.
func (months installedByMonth) largest() (most installedInMonth) {
	for _, month := range slices.SortedFunc(maps.Keys(months), time.Time.Compare) {
		if months[month].all >= most.all {
			most = months[month]
		}
	}
	return most
}

// installed counts installations by bucket and by the version that they last reported in that bucket. If b is nil, all
// installations are in bucket 0.
func (p *plan) installed(ctx context.Context, q Query, b *buckets) (map[int64]installedByMonth, error) {
	var s Statement
	s.Add("SELECT bucket, month, coalesce(key0, '') AS version, count(*), count(*) FILTER (passes) FROM (")
	p.lastValues(&s, q, []Dimension{ByVersion}, isInstallation, b)
	s.Add(") GROUP BY bucket, month, version")

	counts := map[int64]installedByMonth{}
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var bucket, all, passing int64
		var month time.Time
		var version string
		if err := rows.Scan(&bucket, &month, &version, &all, &passing); err != nil {
			return err
		}

		if counts[bucket] == nil {
			counts[bucket] = installedByMonth{}
		}
		installed := counts[bucket][month.UTC()]
		if installed.versions == nil {
			installed.versions = map[string]int64{}
		}

		installed.all += all
		if passing > 0 {
			installed.versions[version] = passing
		}
		counts[bucket][month.UTC()] = installed
		return nil
	})
	return counts, err
}

// lastValues adds a table with a row for each installation or source in each month and bucket. The condition "who" selects their
// events, and b may be nil. The columns key0, key1 and so on hold the last values of the dimensions, and the column "passes" is true
// if the last values pass the query's filters.
func (p *plan) lastValues(s *Statement, q Query, by []Dimension, who string, b *buckets) {
	scope, filters := q.splitFilters()

	s.Add("SELECT *, coalesce(true")
	for _, f := range filters {
		if !slices.Contains(by, f.compared()) {
			by = append(slices.Clip(by), f.compared())
		}

		column := func() { s.Add(keyColumn(slices.Index(by, f.compared()))) }
		if _, isList := f.compared().list(); isList {
			s.Add(" AND ")
			s.itemsPass(f, column)
		} else {
			s.filterOn(f, p.spellings, column)
		}
	}
	s.Add(", false) AS passes FROM (SELECT ")

	if b == nil {
		s.Add("0")
	} else {
		b.expression(s, "time")
	}
	s.Add(" AS bucket, " + pseudonymMonth + " AS month, " + eachKey(by, "arg_max(key%[1]d, time) AS key%[1]d") + " FROM (")
	p.keyedEvents(s, scope, by, who)
	s.Add(") GROUP BY bucket, month, origin_id)")
}

// splitFilters returns a copy of the query that keeps only the package filters, and a list of the remaining filters.
func (q Query) splitFilters() (scope Query, others []Filter) {
	scope = q
	scope.Filters = nil
	for _, f := range q.Filters {
		switch {
		case f.isEmpty():
			continue
		case f.Dimension == ByPackage:
			scope.Filters = append(scope.Filters, f)
		default:
			others = append(others, f)
		}
	}
	return scope, others
}

// seen returns the times of the first and the last event of a query that meets the condition "who". Only package filters apply.
// Both times are zero if there is no such event.
func (p *plan) seen(ctx context.Context, q Query, who string) (first, last time.Time, err error) {
	scope, _ := q.splitFilters()

	var s Statement
	s.Add("SELECT min(time), max(time)")
	s.from(p, scope)
	s.Add(" AND " + who + " HAVING count(*) > 0")

	err = p.scanRow(ctx, &s, &first, &last)
	return first.UTC(), last.UTC(), err
}

// installationsBegan returns [Installations.Began].
func (p *plan) installationsBegan(ctx context.Context, q Query) (time.Time, error) {
	longer := q
	longer.From = q.From.AddDate(0, 0, -leadDays)

	first, _, err := p.seen(ctx, longer, isInstallation)
	if err != nil || first.IsZero() || first.Before(q.From) {
		return time.Time{}, err
	}
	return Day.Start(first), nil
}

// periodEnd returns the days that describe the end of a query's period. Only package filters affect the result, so that a
// filtered count and its unfiltered total cover the same days.
func (p *plan) periodEnd(ctx context.Context, q Query, who string) (PeriodEnd, error) {
	_, last, err := p.seen(ctx, q, who)
	if err != nil || last.IsZero() {
		return PeriodEnd{}, err
	}

	now := timex.Latest(time.Now().UTC(), last) // a client's clock may be ahead
	knownUntil := now
	if !q.To.IsZero() {
		knownUntil = timex.Earliest(q.To, now)
	}

	// In the first hours of a month, only some installations have reported, so the count would be too low. Use the previous month
	// instead, if it has any installations.
	month := Month.Start(last)
	inMonth := knownUntil.Sub(month)
	beforeMonth := month.Sub(q.From)
	if inMonth < 24*time.Hour && inMonth < beforeMonth {
		earlier := q
		earlier.To = month
		end, err := p.periodEnd(ctx, earlier, who)
		if err != nil || end.Days > 0 {
			return end, err
		}
	}

	end := PeriodEnd{From: timex.Latest(q.From, month).UTC(), To: timex.Earliest(Month.Next(month), DaysAfter(now, 1))}
	if !q.To.IsZero() {
		end.To = timex.Earliest(end.To, q.To).UTC()
	}
	end.Days = WholeDays(Day.Start(end.From), DaysAfter(end.To.Add(-1), 1))
	return end, nil
}
