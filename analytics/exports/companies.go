package exports

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	query "github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// companyColumns are the columns of the hosted service's roll-up, in its order.
var companyColumns = []string{
	"company_name", "company_domain", "funnel_stage", "total_events", "total_downloads", "total_unique_downloads",
	"total_views", "total_unique_views", "unique_sources", "first_seen", "last_seen", "company_linkedin_url",
	"company_industry", "company_size", "company_country", "company_state", "interest_start_date",
	"investigation_start_date", "experimentation_start_date", "ongoing_usage_start_date", "inactive_start_date",
	"scarf_url", "package_totals", "tracking_pixel_totals",
}

// emptyColumns are the columns in companyColumns for which we have no data. NDJSON leaves them out.
var emptyColumns = []string{
	"funnel_stage", "company_linkedin_url", "company_state", "interest_start_date",
	"investigation_start_date", "experimentation_start_date", "ongoing_usage_start_date", "inactive_start_date", "scarf_url",
}

// companies writes the companies of counted events, ordered by number of events.
func (x *export) companies(ctx context.Context) error {
	x.q.CountedOnly, x.q.NoBots = true, true
	if err := x.findExpired(ctx); err != nil {
		return err
	}
	if err := x.findDomains(ctx); err != nil {
		return err
	}

	packages, err := x.totals(ctx, "package", "package_id", "pixel_id IS NULL")
	if err != nil {
		return err
	}
	pixels, err := x.totals(ctx, "pixel", "pixel_id", "true")
	if err != nil {
		return err
	}
	enc, err := query.NewEncoder(x.q.Format, x.w)
	if err != nil {
		return err
	}
	var columns []query.Column
	for _, name := range companyColumns {
		if x.q.Format == CSV || !slices.Contains(emptyColumns, name) {
			columns = append(columns, query.Column{Name: name})
		}
	}
	if err := enc.Begin(columns); err != nil {
		return err
	}
	var s statement
	s.Add("SELECT k, coalesce(arg_max(shown, seen), ''), coalesce(arg_max(domain, seen), ''), sum(n)::BIGINT AS total" +
		", sum(downloads)::BIGINT, count(DISTINCT origin_id) FILTER (downloads > 0), sum(views)::BIGINT, count(DISTINCT origin_id) FILTER (views > 0)" +
		", count(DISTINCT origin_id), min(seen), max(seen), bool_or(old), coalesce(arg_max(own_domain, seen), '') FROM ")
	x.ofCompanies(&s)
	s.Add(" GROUP BY k ORDER BY total DESC, k")
	err = x.each(ctx, &s, func(rows *sql.Rows) error {
		var key, name, domain, ownDomain string
		var events, downloads, uniqueDownloads, views, uniqueViews, sources int64
		var first, last time.Time
		var old bool
		if err := rows.Scan(&key, &name, &domain, &events, &downloads, &uniqueDownloads, &views, &uniqueViews, &sources, &first, &last, &old, &ownDomain); err != nil {
			return fmt.Errorf("export: %w", err)
		}
		unique := func(n int64) any {
			switch {
			case !old:
				return n
			case x.q.Format == CSV:
				return nil
			}
			return int64(unknown)
		}
		moment := func(t time.Time) any {
			if x.q.Format == CSV {
				return t.UTC().Format("2006-01-02 15:04:05.000000")
			}
			return t
		}

		// The estimated profile is looked up after grouping, so that an estimate never merges two companies. The recorded domain
		// takes precedence over a group's domain, because an unrelated company may have the same name as the group.
		profile := company.Describe(name, cmp.Or(ownDomain, domain))
		values := map[string]any{
			"company_name": x.text(name), "company_domain": x.text(cmp.Or(domain, profile.Domain)),
			"total_events": events, "total_downloads": downloads,
			"total_unique_downloads": unique(uniqueDownloads), "total_views": views, "total_unique_views": unique(uniqueViews),
			"unique_sources": unique(sources), "first_seen": moment(first), "last_seen": moment(last),
			"company_industry": x.text(profile.Industry), "company_size": x.text(profile.Size), "company_country": x.text(profile.Country),
			"package_totals": x.text(packages[key]), "tracking_pixel_totals": x.text(pixels[key]),
		}
		x.rows++
		return enc.Row(slicesx.Map(columns, func(c query.Column) any { return values[c.Name] }))
	})
	if err != nil {
		return err
	}
	return enc.End()
}

// companyKey returns the expression that identifies a line of the roll-up.
func companyKey(name, domain string) string { return "lower(coalesce(" + domain + ", " + name + "))" }

// ofCompanies adds a table with the events of companies, and the daily totals of expired days.
func (x *export) ofCompanies(s *statement) {
	s.Add("(SELECT " + companyKey(companyName, filledDomain) + " AS k, " + companyName + " AS shown, " + filledDomain + " AS domain" +
		", package_id, package, pixel_id, pixel, time AS seen, 1 AS n, " +
		aggregated + "::INTEGER AS downloads, " + report.IsView() + "::INTEGER AS views, origin_id, false AS old" +
		", coalesce(company_domain, known_domain) AS own_domain FROM events_recorded")
	x.joinDomains(s, "company")
	s.where(x.q)
	s.Add(" AND company IS NOT NULL")
	if x.expired {
		s.Add(" UNION ALL SELECT " + companyKey(rolledName, filledRolledDomain) + ", " + rolledName + ", " + filledRolledDomain + ", package_id" +
			", (SELECT arg_max(p.label, p.labelled) FROM rollup_package p WHERE p.package_id = c.package_id)" +
			", pixel_id, NULL, day::TIMESTAMP, downloads + views + events, downloads + events, views, NULL, true" +
			", coalesce(label, known_domain) FROM rollup_company c" + summarized)
		x.joinDomains(s, "key")
		s.whereDays(x.q)
		s.Add(" AND key IS NOT NULL")
	}
	s.Add(")")
}

// totals returns, for each company, its counts by package or pixel as name=count pairs of a
// query string. Packages and pixels without a name are listed by ID.
func (x *export) totals(ctx context.Context, name, id, rows string) (map[string]string, error) {
	out := map[string]string{}
	var s statement
	s.Add("SELECT k, " + id + " AS i, coalesce(arg_max(" + name + ", seen), i), sum(n)::BIGINT AS total FROM ")
	x.ofCompanies(&s)
	s.Add(" WHERE " + id + " IS NOT NULL AND " + rows + " GROUP BY k, i ORDER BY k, total DESC, i")
	err := x.each(ctx, &s, func(rows *sql.Rows) error {
		var key, artifact, label string
		var n int64
		if err := rows.Scan(&key, &artifact, &label, &n); err != nil {
			return fmt.Errorf("export: %w", err)
		}
		if id == "package_id" {
			label = x.q.names.Package(artifact, label)
		} else {
			label = x.q.names.Pixel(artifact, label)
		}
		pair := url.QueryEscape(label) + "=" + strconv.FormatInt(n, 10)
		if out[key] != "" {
			pair = out[key] + "&" + pair
		}
		out[key] = pair
		return nil
	})
	return out, err
}
