package report

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// Installations are the active installations of a package: the different clients that checked for
// updates, or sent events with an installation ID.
//
// Pseudonyms change with the month (UTC), so an installation would count twice in a week of two
// months. Each figure is therefore that of the month in which most installations were seen.
type Installations struct {
	Count    int64              `json:"count"`
	Points   []Point            `json:"points" nullable:"false" doc:"One point per hour, day, week or month, at its start. They can't be added up, because most installations are in several"`
	Versions []InstalledVersion `json:"versions" nullable:"false" doc:"Most installations first. An installation that was updated counts for its last version"`
}

// InstalledVersion is one version of the installations.
type InstalledVersion struct {
	Version string  `json:"version" doc:"Empty: unknown"`
	Count   int64   `json:"count"`
	Counts  []int64 `json:"counts" nullable:"false" doc:"One number for each of points"`
}

const (
	// isCheck selects update checks. Those by HEAD, for example, have other reasons.
	isCheck = "uncounted = '" + event.Update + "'"

	// isTelemetry selects what running programs report.
	isTelemetry = "(" + isCheck + " OR " + isCollected + ")"

	// isInstallation selects update checks, and the events that had an installation ID: see [event.Source.Installation].
	isInstallation = "origin_id IS NOT NULL AND (" + isCheck + " OR " + isCollected + " AND origin_id = endpoint_id)"

	// pseudonymMonth numbers the months, within each of which a source has one pseudonym.
	pseudonymMonth = "datediff('month', TIMESTAMP '1970-01-01', time)"
)

// maxVersions is the maximum number of versions in a report. Clients can make them up.
const maxVersions = 1000

// Installations returns the active installations of the query: of its whole period, and for each
// bucket. It needs a period with a beginning and an end. An empty step means no buckets. Filters by
// version apply to the last version of an installation.
func (r *Reader) Installations(ctx context.Context, q Query, step Bucket) (found Installations, err error) {
	q.names = r.names(ctx)
	last := q.takeVersionFilters()
	found = Installations{Points: []Point{}, Versions: []InstalledVersion{}}
	var b *buckets
	if step != "" {
		if b, err = newBuckets(q, step); err != nil {
			return found, err
		}
		found.Points = b.fill(nil)
	}
	err = r.planned(ctx, q, noSummaries, func(p *plan) error {
		whole, err := p.installed(ctx, last, func(s *Statement) { s.Add("0") })
		if err != nil {
			return err
		}
		for version, n := range whole[0] {
			found.Count += n
			found.Versions = append(found.Versions, InstalledVersion{Version: version, Count: n, Counts: make([]int64, len(found.Points))})
		}
		slices.SortFunc(found.Versions, func(a, b InstalledVersion) int {
			return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(a.Version, b.Version))
		})
		found.Versions = found.Versions[:min(len(found.Versions), maxVersions)]
		if b == nil {
			return nil
		}
		versions := map[string]int{}
		for i, v := range found.Versions {
			versions[v.Version] = i
		}
		buckets, err := p.installed(ctx, last, func(s *Statement) { b.expression(s, "time") })
		at := map[time.Time]int{}
		for i, point := range found.Points {
			at[point.Time.UTC()] = i
		}
		for bucket, counts := range buckets {
			i, ok := at[b.start(bucket).UTC()]
			for version, n := range counts {
				if v, known := versions[version]; ok && known {
					found.Versions[v].Counts[i] = n
				}
				if ok {
					found.Points[i].Count += n
				}
			}
		}
		return err
	})
	return found, err
}

// takeVersionFilters removes the filters by version, and returns them. Of installations, they select the last version.
func (q *Query) takeVersionFilters() (taken []Filter) {
	q.Filters = slices.DeleteFunc(slices.Clone(q.Filters), func(f Filter) bool {
		if f.Dimension == ByVersion {
			taken = append(taken, f)
		}
		return f.Dimension == ByVersion
	})
	return taken
}

// installed counts installations by bucket and by their last version in it, which filters can select.
func (p *plan) installed(ctx context.Context, last []Filter, bucket func(*Statement)) (map[int64]map[string]int64, error) {
	var s Statement
	s.Add("WITH counts AS (SELECT bucket, month, version, count(*) AS n FROM (SELECT ")
	bucket(&s)
	s.Add(" AS bucket, " + pseudonymMonth + " AS month, coalesce(arg_max(version, time), '') AS version")
	s.from(p, p.filter)
	s.Add(" AND " + isInstallation + ` GROUP BY bucket, month, origin_id) GROUP BY bucket, month, version),
		months AS (SELECT bucket, arg_max(month, (total, month)) AS month FROM (SELECT bucket, month, sum(n) AS total FROM counts GROUP BY bucket, month) GROUP BY bucket)
		SELECT bucket, version, n FROM counts SEMI JOIN months USING (bucket, month)`)
	counts := map[int64]map[string]int64{}
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var bucket, n int64
		var version string
		err := rows.Scan(&bucket, &version, &n)
		if counts[bucket] == nil {
			counts[bucket] = map[string]int64{}
		}
		if !slices.ContainsFunc(last, func(f Filter) bool { return slices.Contains(f.Values, version) == f.Exclude }) {
			counts[bucket][version] = n
		}
		return err
	})
	return counts, err
}
