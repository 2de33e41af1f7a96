package exports

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// For days that are older than the retention, only the daily rollups are left: see package report.
// They have totals by one dimension, and unique sources only by package.

// unknown is exported as the number of unique sources if the daily totals can't provide that number.
const unknown = report.Unknown

// summarized is a join that selects the expired days, for which only rollups remain.
const summarized = " SEMI JOIN (SELECT day FROM rolled_days WHERE expired) USING (day)"

// findExpired checks whether the query includes expired events.
func (x *export) findExpired(ctx context.Context) error {
	var s statement
	s.Add("SELECT EXISTS (SELECT 1 FROM rollup_type" + summarized)
	s.whereDays(x.q)
	s.Add("), (SELECT max(day) + 1 FROM rolled_days WHERE expired)::TIMESTAMP")
	var kept sql.NullTime
	if err := x.conn.QueryRowContext(ctx, s.Text, s.Args...).Scan(&x.expired, &kept); err != nil {
		return fmt.Errorf("export: %w", err)
	}
	x.kept = kept.Time
	return nil
}

// whereDays adds the conditions of a query on a rollup, without bots.
func (s *statement) whereDays(q *Query) {
	s.Add(" WHERE NOT bot")
	s.ownedBy(q, report.RowSubject)
	if !q.From.IsZero() {
		s.Add(" AND day >= make_timestamp(?::BIGINT)::DATE", report.CeilMicro(q.From))
	}
	if !q.To.IsZero() {
		s.Add(" AND day < make_timestamp(?::BIGINT)", report.CeilMicro(q.To))
	}
}

// needsEvents reports whether the daily totals can't provide the counts of a set.
func (set breakdownSet) needsEvents() bool {
	dividing := set.dividing()
	return len(dividing) > 1 || breakdowns[dividing[0]].summary == ""
}

// withoutExpired returns an error for sets that need expired events. With [Query.Kept], it leaves them out instead.
func (x *export) withoutExpired(sets []breakdownSet) ([]breakdownSet, error) {
	if !x.expired {
		return sets, nil
	}

	day := x.kept.Format(time.DateOnly)
	if x.q.Company != "" {
		return nil, fmt.Errorf("%w: events before %s were deleted, and their daily totals can't be limited to a company; start on %s", ErrQuery, day, day)
	}

	var kept []breakdownSet
	var lost []string
	for _, set := range sets {
		if set.needsEvents() {
			lost = append(lost, slicesx.Join(set, " crossed with ", func(b Breakdown) string { return string(b) }))
		} else {
			kept = append(kept, set)
		}
	}
	if lost == nil || x.q.Kept {
		return kept, nil
	}

	others := slices.DeleteFunc(Breakdowns(), func(b Breakdown) bool { return breakdownSet{b}.needsEvents() })
	return nil, fmt.Errorf("%w: events before %s were deleted, and their daily totals don't include %s; start on %s, or use only these breakdowns: %s",
		ErrQuery, day, strings.Join(lost, ", "), day, strings.Join(slicesx.Strings(others), ", "))
}

// bucket is a package in the period of a rollup. For merged packages, the ID is empty.
type bucket struct {
	start     time.Time
	packageID string
}

// uniques counts the unique sources or endpoints of each bucket that includes expired days. The parameter "column" is origin_id or
// endpoint_id.
func (x *export) uniques(ctx context.Context, r Rollup, column string) (map[bucket]int64, error) {
	merged := map[bucket]*report.Uniques{}
	scan := func(take func(u *report.Uniques, ids []byte) error, create bool) func(*sql.Rows) error {
		return func(rows *sql.Rows) error {
			var at bucket
			var ids []byte
			if err := rows.Scan(&at.start, &at.packageID, &ids); err != nil {
				return fmt.Errorf("export: %w", err)
			}
			if merged[at] == nil && create {
				merged[at] = report.NewMerged()
			}
			if u := merged[at]; u != nil {
				return take(u, ids)
			}
			return nil
		}
	}

	var s statement
	s.Add("SELECT " + x.startOf(r, "day") + ", " + x.artifact() + ", " + column + "s" +
		" FROM (SELECT *, NULL AS pixel_id, false AS bot FROM rollup_uniques WHERE scope = 'package' AND package_id <> '')" + summarized)
	s.whereDays(x.q)
	if err := x.each(ctx, &s, scan((*report.Uniques).Merge, true)); err != nil {
		return nil, err
	}

	s = statement{}
	s.Add("SELECT DISTINCT " + x.startOf(r, "time") + ", " + x.artifact() + ", " + column + " FROM events_recorded")
	s.where(x.q)
	s.Add(" AND " + aggregated + " AND " + column + " IS NOT NULL")
	err := x.each(ctx, &s, scan(func(u *report.Uniques, id []byte) error { u.Add([16]byte(id)); return nil }, false))

	counts := map[bucket]int64{}
	for at, u := range merged {
		counts[at], _ = u.Count()
	}
	return counts, err
}
