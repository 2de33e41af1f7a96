package exports

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// breakdownSet lists the breakdowns that divide the counts of a line together. It is never empty.
type breakdownSet []Breakdown

// dividing returns the breakdowns of a set that have values, or [ByTotal] if there are none.
func (set breakdownSet) dividing() breakdownSet {
	list := slices.DeleteFunc(slices.Clone(set), func(b Breakdown) bool { return b == ByTotal || b == ByDoNotTrack })
	if len(list) == 0 {
		return breakdownSet{ByTotal}
	}
	return list
}

func (set breakdownSet) listsCompanies() bool {
	return slices.ContainsFunc(set, Breakdown.listsCompanies)
}

// sets returns the breakdowns of a query without repetitions, in the order of the export.
func (q *Query) sets() (sets []breakdownSet) {
	for _, b := range InsightBreakdowns() {
		if slices.Contains(q.Breakdowns, b) {
			sets = append(sets, breakdownSet{b})
		}
	}

	for _, set := range q.Crossed {
		isListed := slices.ContainsFunc(sets, func(other breakdownSet) bool { return slices.Equal(other, set) })
		if len(set) > 0 && !isListed {
			sets = append(sets, set)
		}
	}
	return sets
}

// checkDivisions returns an error for unknown rollups and breakdowns.
func (q *Query) checkDivisions() error {
	for _, r := range q.Rollups {
		if !slices.Contains(InsightRollups(), r) {
			return fmt.Errorf("%w: rollup %q", ErrQuery, r)
		}
	}
	for _, b := range append(slices.Concat(q.Crossed...), q.Breakdowns...) {
		if !slices.Contains(InsightBreakdowns(), b) {
			return fmt.Errorf("%w: breakdown %q", ErrQuery, b)
		}
	}
	return nil
}

// count is a line of aggregates, with the further values that insights have.
type count struct {
	Aggregate

	set          breakdownSet
	isPixel      bool
	recordedName string // of the package or pixel; empty if all events of the line have expired
	endpoints    int64
}

// count calls emit for each line of aggregates or insights. The counts exclude bots and uncounted rows.
func (x *export) count(ctx context.Context, emit func(*count) error) error {
	if err := x.q.checkDivisions(); err != nil {
		return err
	}
	x.q.CountedOnly, x.q.NoBots = true, true

	// Expired days are checked for all parts first, so that a refused export writes nothing.
	for _, part := range x.parts() {
		if err := part.findExpired(ctx); err != nil {
			return err
		}
		x.expired, x.kept = x.expired || part.expired, part.kept
	}
	sets, err := x.withoutExpired(x.q.sets())
	if err != nil {
		return err
	}

	if slices.ContainsFunc(sets, breakdownSet.listsCompanies) {
		if err := x.findDomains(ctx); err != nil {
			return err
		}
	}

	for _, r := range InsightRollups() {
		if !slices.Contains(x.q.Rollups, r) {
			continue
		}
		for _, set := range sets {
			for _, part := range x.parts() {
				if err := part.countBy(ctx, r, set, func(c *count) error { x.rows++; return emit(c) }); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// parts returns an export for each kind of artifact that is counted: packages and, for insights, pixels.
func (x *export) parts() []*export {
	if x.q.Kind != Insights {
		return []*export{x}
	}

	packages, pixels := *x.q, *x.q
	packages.Scope, packages.Pixels = Packages, false
	pixels.Scope, pixels.Packages, pixels.PackageIDs = Pixels, false, nil

	ofPackages, ofPixels := *x, *x
	ofPackages.q, ofPixels.q = &packages, &pixels
	return []*export{&ofPackages, &ofPixels}
}

// countBy calls emit for each line of one rollup and one set of breakdowns.
func (x *export) countBy(ctx context.Context, r Rollup, set breakdownSet, emit func(*count) error) (err error) {
	dividing := set.dividing()

	var sources, endpoints map[bucket]int64
	hasStoredUniques := x.expired && dividing[0] == ByTotal && x.q.Scope != Pixels
	if hasStoredUniques {
		if sources, err = x.uniques(ctx, r, "origin_id"); err != nil {
			return err
		}
	}
	if hasStoredUniques && x.q.Kind == Insights {
		if endpoints, err = x.uniques(ctx, r, "endpoint_id"); err != nil {
			return err
		}
	}

	return x.each(ctx, x.countStatement(r, dividing), func(rows *sql.Rows) error {
		c := count{Rollup: r, Breakdown: set[0], set: set, isPixel: x.q.Scope == Pixels}

		var day time.Time
		var artifact, name sql.NullString
		values := make([]sql.NullString, 2*len(dividing))
		targets := []any{&day, &artifact, &name, &c.Total, &c.Unique, &c.endpoints}
		for i := range values {
			targets = append(targets, &values[i])
		}
		if err := rows.Scan(targets...); err != nil {
			return fmt.Errorf("export: %w", err)
		}

		c.Date, c.Artifact, c.recordedName = day.Format(time.DateOnly), artifact.String, name.String
		for i, b := range dividing {
			breakdowns[b].set(&c.Aggregate, values[2*i].String, values[2*i+1].String)
		}

		if n, ok := sources[bucket{day, c.Artifact}]; ok {
			c.Unique = n
		}
		if n, ok := endpoints[bucket{day, c.Artifact}]; ok {
			c.endpoints = n
		}
		if slices.Contains(set, ByDoNotTrack) { // requests with Do Not Track are not recorded
			c.Total, c.Unique, c.endpoints = 0, 0, 0
		}
		return emit(&c)
	})
}

// countStatement returns the statement for [export.countBy]. Its last columns are two values for each breakdown.
func (x *export) countStatement(r Rollup, dividing breakdownSet) *statement {
	var names, values, conditions []string
	for i, b := range dividing {
		how := breakdowns[b]
		first, second := fmt.Sprint("a", i), fmt.Sprint("b", i)
		names = append(names, first, second)
		values = append(values, how.first+" AS "+first, how.second+" AS "+second)
		conditions = append(conditions, how.rows)
	}
	keys := strings.Join(names, ", ")

	name, counted := "package", aggregated
	if x.q.Scope == Pixels {
		name, counted = "pixel", report.IsView()
	}
	extras := name + " AS name, endpoint_id"
	if x.q.Kind != Insights { // aggregates have neither, and counting endpoints takes memory
		extras = "NULL::VARCHAR AS name, NULL::UUID AS endpoint_id"
	}

	var s statement
	s.Add("SELECT d, artifact, max(name), sum(n)::BIGINT AS total, if(bool_or(old), ?, count(DISTINCT origin_id)),"+
		" if(bool_or(old), ?, count(DISTINCT endpoint_id)), "+keys, unknown, unknown)
	s.Add(" FROM (SELECT " + x.startOf(r, "time") + " AS d, " + x.artifact() + " AS artifact, " + strings.Join(values, ", ") +
		", 1 AS n, false AS old, origin_id, " + extras + " FROM (SELECT *")
	if slices.Contains(dividing, ByVariable) {
		s.Add(", unnest(map_entries(variables)) AS v")
	}
	s.Add(" FROM events_recorded")
	s.where(x.q)
	s.Add(" AND " + counted + ")")
	if dividing.listsCompanies() {
		x.joinDomains(&s, "company")
	}
	s.Add(" WHERE " + strings.Join(conditions, " AND "))

	if x.expired {
		x.addDailyTotals(&s, r, dividing[0])
	}
	s.Add(") GROUP BY d, artifact, " + keys + " ORDER BY d, artifact, total DESC, " + keys)
	return &s
}

// addDailyTotals adds the totals of expired days to the events in [export.countStatement].
func (x *export) addDailyTotals(s *statement, r Rollup, b Breakdown) {
	values := "key, label"
	switch b {
	case ByTotal:
		values = "NULL, NULL"
	case ByCompany:
		values = rolledName + ", " + filledRolledDomain
	}

	amount := "downloads + events"
	if x.q.Scope == Pixels {
		amount = "views"
	}

	s.Add(" UNION ALL SELECT " + x.startOf(r, "day") + ", " + x.artifact() + ", " + values + ", " + amount + ", true, NULL, NULL, NULL" +
		" FROM rollup_" + breakdowns[b].summary + summarized)
	if b == ByCompany {
		x.joinDomains(s, "key")
	}
	s.whereDays(x.q)
	s.Add(" AND " + amount + " > 0")
	if b == ByCompany { // totals don't keep the network type, so schools and authorities are included
		s.Add(" AND key IS NOT NULL")
	}
}

// startOf returns an expression for the first day of the rollup's period that contains the time in a column.
func (x *export) startOf(r Rollup, column string) string {
	if r == Total {
		return "DATE '" + x.q.From.Format(time.DateOnly) + "'"
	}
	return "date_trunc('" + units[r] + "', " + column + ")::DATE"
}

// artifact returns an expression for the ID of the package or pixel that a row counts for.
func (x *export) artifact() string {
	switch {
	case x.q.Merged:
		return "''"
	case x.q.Scope == Pixels:
		return "pixel_id"
	}
	return "package_id"
}
