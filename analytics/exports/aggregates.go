package exports

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// Rollup is the period of one line in an export of aggregates.
type Rollup string

// The rollups.
const (
	Daily   Rollup = "daily"
	Weekly  Rollup = "weekly" // beginning on Monday
	Monthly Rollup = "monthly"
	Yearly  Rollup = "yearly"
)

// Breakdown is the dimension by which counts are divided.
type Breakdown string

// The breakdowns.
const (
	ByCountry       Breakdown = "by-country"
	ByCloudProvider Breakdown = "by-cloudprovider"
	ByCompany       Breakdown = "by-company"
	ByVariable      Breakdown = "by-variable"
	ByPlatform      Breakdown = "by-platform"
	ByVersion       Breakdown = "by-version"
	ByTotal         Breakdown = "by-total"
	ByDoNotTrack    Breakdown = "by-total-do-not-track"
	ByClient        Breakdown = "by-client"
	ByDomain        Breakdown = "by-domain"
	ByReferer       Breakdown = "by-referer"
	ByEducation     Breakdown = "by-educational-organization"
	ByGovernment    Breakdown = "by-govermental-organization" //nolint:misspell // the hosted service's spelling
)

// units are the units of date_trunc for rollups.
var units = map[Rollup]string{Daily: "day", Weekly: "week", Monthly: "month", Yearly: "year"}

// Rollups returns all rollups, in the order in which an export lists them.
func Rollups() []Rollup { return []Rollup{Daily, Weekly, Monthly, Yearly} }

// Breakdowns returns all breakdowns, in the order in which an export lists them.
func Breakdowns() []Breakdown {
	return []Breakdown{
		ByTotal, ByDoNotTrack, ByCountry, ByCloudProvider, ByCompany, ByEducation, ByGovernment,
		ByPlatform, ByVersion, ByClient, ByDomain, ByReferer, ByVariable,
	}
}

// Aggregate is one line of an export of aggregates.
type Aggregate struct {
	Date      string    `json:"date"`
	Artifact  string    `json:"artifact"`
	Rollup    Rollup    `json:"rollup"`
	Breakdown Breakdown `json:"breakdown"`

	CompanyName   string `json:"company_name,omitempty"`
	CompanyDomain string `json:"company_domain,omitempty"`
	CloudName     string `json:"cloud_provider_name,omitempty"`
	CloudDomain   string `json:"cloud_provider_domain,omitempty"`
	Country       string `json:"country,omitempty"`
	Platform      string `json:"platform,omitempty"`
	Version       string `json:"version,omitempty"`
	Client        string `json:"client,omitempty"`
	Variable      string `json:"variable,omitempty"`
	Value         string `json:"value,omitempty"`
	Domain        string `json:"domain,omitempty"`
	Referer       string `json:"referer,omitempty"`

	// Unique is the number of unique sources. Pseudonyms change each month, so a source counts
	// once for each month in the period. -1 means unknown, because some events have expired.
	Unique int64 `json:"total_unique"`
	Total  int64 `json:"total"`
}

// breakdowns describes how each breakdown is computed. The fields "first" and "second" are the expressions to group by, "rows" is
// the condition that selects the events, and "set" copies the two grouped values into an output line. "summary" names the rollup
// table for expired days, or is empty if no table has this dimension.
var breakdowns = map[Breakdown]struct {
	first, second string
	rows          string
	set           func(a *Aggregate, first, second string)
	summary       string
}{
	ByTotal:    {"NULL", "NULL", "true", func(*Aggregate, string, string) {}, "type"},
	ByCountry:  {"country", "NULL", "true", func(a *Aggregate, v, _ string) { a.Country = v }, "country"},
	ByPlatform: {"platform", "NULL", "true", func(a *Aggregate, v, _ string) { a.Platform = v }, "platform"},
	ByVersion:  {"version", "NULL", "true", func(a *Aggregate, v, _ string) { a.Version = v }, "version"},
	ByClient:   {"client", "NULL", "true", func(a *Aggregate, v, _ string) { a.Client = v }, "client"},
	ByDomain:   {"domain", "NULL", "true", func(a *Aggregate, v, _ string) { a.Domain = v }, "domain"},
	ByReferer:  {"referer", "NULL", "true", func(a *Aggregate, v, _ string) { a.Referer = v }, ""},
	ByCompany:  {companyName, filledDomain, "network_type = 'business' AND company IS NOT NULL", setCompany, "company"},
	ByEducation: {
		companyName, filledDomain, "network_type = 'education' AND company IS NOT NULL", setCompany, "",
	},
	ByGovernment: {
		companyName, filledDomain, "network_type = 'government' AND company IS NOT NULL", setCompany, "",
	},
	// Networks of hosting providers usually have no company, so they are listed by their AS number.
	ByCloudProvider: {
		"coalesce(company, 'AS' || asn)", "company_domain", "network_type = 'hosting'",
		func(a *Aggregate, name, domain string) { a.CloudName, a.CloudDomain = name, domain }, "",
	},
	ByVariable: {
		"v.key", "v.value", "true",
		func(a *Aggregate, name, value string) { a.Variable, a.Value = name, value }, "",
	},
}

// listsCompanies reports whether the lines of a breakdown have a company's name and domain.
func (b Breakdown) listsCompanies() bool { return breakdowns[b].second == filledDomain }

func setCompany(a *Aggregate, name, domain string) { a.CompanyName, a.CompanyDomain = name, domain }

// aggregated is the condition for rows in aggregates: downloads and collected events, as in
// reports.
var aggregated = "(" + report.IsDownload() + " OR " + report.IsCollected() + ")"

// aggregates writes counts. They exclude bots and uncounted rows.
func (x *export) aggregates(ctx context.Context) error {
	for _, r := range x.q.Rollups {
		if units[r] == "" {
			return fmt.Errorf("%w: rollup %q", ErrQuery, r)
		}
	}
	for _, b := range x.q.Breakdowns {
		if breakdowns[b].rows == "" && b != ByDoNotTrack {
			return fmt.Errorf("%w: breakdown %q", ErrQuery, b)
		}
	}
	x.q.CountedOnly, x.q.NoBots = true, true
	if err := x.findExpired(ctx); err != nil {
		return err
	}
	if err := x.checkExpired(); err != nil {
		return err
	}
	if slices.ContainsFunc(x.q.Breakdowns, Breakdown.listsCompanies) {
		if err := x.findDomains(ctx); err != nil {
			return err
		}
	}

	out := bufio.NewWriterSize(x.w, 64<<10)
	enc := json.NewEncoder(out)
	for _, r := range Rollups() {
		for _, b := range Breakdowns() {
			if !slices.Contains(x.q.Rollups, r) || !slices.Contains(x.q.Breakdowns, b) {
				continue
			}
			if err := x.aggregate(ctx, enc, r, b); err != nil {
				return err
			}
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
	return out.Flush()
}

func (x *export) aggregate(ctx context.Context, enc *json.Encoder, r Rollup, b Breakdown) error {
	how, zero := breakdowns[b], b == ByDoNotTrack
	if zero {
		how = breakdowns[ByTotal] // the same lines with zero counts, because requests with Do Not Track are not recorded
	}
	unit := units[r]
	var s statement
	s.Add("SELECT d, package_id, a, b, sum(n)::BIGINT AS total, if(bool_or(old), ?, count(DISTINCT origin_id)) FROM (SELECT date_trunc('"+unit+"', time)::DATE AS d, package_id, "+
		how.first+" AS a, "+how.second+" AS b, 1 AS n, origin_id, false AS old FROM ", unknown)
	if b == ByVariable {
		s.Add("(SELECT *, unnest(map_entries(variables)) AS v FROM events_recorded")
		s.where(x.q)
		s.Add(" AND " + aggregated + ") WHERE true")
	} else {
		s.Add("events_recorded")
		if b.listsCompanies() {
			x.joinDomains(&s, "company")
		}
		s.where(x.q)
		s.Add(" AND " + aggregated)
	}
	s.Add(" AND " + how.rows)
	var uniques map[bucket]int64
	if x.expired {
		key, label := "key", "label"
		if b == ByCompany {
			key, label = rolledName, filledRolledDomain
		}
		if how.first == "NULL" {
			key = "NULL"
			var err error
			if uniques, err = x.uniques(ctx, unit); err != nil {
				return err
			}
		}
		s.Add(" UNION ALL SELECT date_trunc('" + unit + "', day)::DATE, package_id, " + key + ", " + label + ", downloads + events, NULL, true FROM rollup_" + how.summary + summarized)
		if b == ByCompany {
			x.joinDomains(&s, "key")
		}
		s.whereDays(x.q)
		s.Add(" AND downloads + events > 0")
		if b == ByCompany { // totals don't keep the network type, so schools and authorities are included
			s.Add(" AND key IS NOT NULL")
		}
	}
	s.Add(") GROUP BY d, package_id, a, b ORDER BY d, package_id, total DESC, a, b")
	return x.each(ctx, &s, func(rows *sql.Rows) error {
		line := Aggregate{Rollup: r, Breakdown: b}
		var day time.Time
		var artifact, first, second sql.NullString
		if err := rows.Scan(&day, &artifact, &first, &second, &line.Total, &line.Unique); err != nil {
			return fmt.Errorf("export: %w", err)
		}
		if n, ok := uniques[bucket{day, artifact.String}]; ok {
			line.Unique = n
		}
		line.Date, line.Artifact = day.Format(time.DateOnly), artifact.String
		how.set(&line, first.String, second.String)
		if zero {
			line.Total, line.Unique = 0, 0
		}
		x.rows++
		return enc.Encode(line)
	})
}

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

// checkExpired returns an error for breakdowns that need expired events.
func (x *export) checkExpired() error {
	if !x.expired {
		return nil
	}
	var needEvents, others []string
	for _, b := range Breakdowns() {
		if how := breakdowns[b]; b != ByDoNotTrack && how.summary == "" {
			if slices.Contains(x.q.Breakdowns, b) {
				needEvents = append(needEvents, string(b))
			}
		} else {
			others = append(others, string(b))
		}
	}
	if needEvents == nil {
		return nil
	}
	if x.q.Kept {
		x.q.Breakdowns = slices.DeleteFunc(slices.Clone(x.q.Breakdowns), func(b Breakdown) bool { return slices.Contains(needEvents, string(b)) })
		return nil
	}
	day := x.kept.Format(time.DateOnly)
	return fmt.Errorf("%w: events before %s were deleted, and their daily totals don't include %s; start on %s, or use only these breakdowns: %s",
		ErrQuery, day, strings.Join(needEvents, ", "), day, strings.Join(others, ", "))
}

// bucket is a package in a day, week, month or year.
type bucket struct {
	start     time.Time
	packageID string
}

// uniques counts the unique sources of each bucket that includes expired days. unit is day, week, month or year.
func (x *export) uniques(ctx context.Context, unit string) (map[bucket]int64, error) {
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
	s.Add("SELECT date_trunc('" + unit + "', day)::DATE, package_id, origin_ids FROM (SELECT *, NULL AS pixel_id, false AS bot FROM rollup_uniques WHERE scope = 'package')" + summarized)
	s.whereDays(x.q)
	if err := x.each(ctx, &s, scan((*report.Uniques).Merge, true)); err != nil {
		return nil, err
	}
	s = statement{}
	s.Add("SELECT DISTINCT date_trunc('" + unit + "', time)::DATE, package_id, origin_id FROM events_recorded")
	s.where(x.q)
	s.Add(" AND " + aggregated + " AND origin_id IS NOT NULL")
	err := x.each(ctx, &s, scan(func(u *report.Uniques, id []byte) error { u.Add([16]byte(id)); return nil }, false))
	counts := map[bucket]int64{}
	for at, u := range merged {
		counts[at], _ = u.Count()
	}
	return counts, err
}
