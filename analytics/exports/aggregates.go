package exports

import (
	"bufio"
	"context"
	"encoding/json"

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
	Total   Rollup = "total" // the whole period, dated by its first day; only for [Insights]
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
	ByOrigin        Breakdown = "by-origin"                   // only for [Insights]
)

// units are the units of date_trunc for rollups.
var units = map[Rollup]string{Daily: "day", Weekly: "week", Monthly: "month", Yearly: "year"}

// Rollups returns the rollups of [Aggregates], in the order in which an export lists them.
func Rollups() []Rollup { return []Rollup{Daily, Weekly, Monthly, Yearly} }

// Breakdowns returns the breakdowns of [Aggregates], in the order in which an export lists them.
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
	OriginID      string `json:"origin_id,omitempty"`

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
	ByTotal:      {"NULL", "NULL", "true", func(*Aggregate, string, string) {}, "type"},
	ByDoNotTrack: {"NULL", "NULL", "true", func(*Aggregate, string, string) {}, "type"},
	ByCountry:    {"country", "NULL", "true", func(a *Aggregate, v, _ string) { a.Country = v }, "country"},
	ByPlatform:   {"platform", "NULL", "true", func(a *Aggregate, v, _ string) { a.Platform = v }, "platform"},
	ByVersion:    {"version", "NULL", "true", func(a *Aggregate, v, _ string) { a.Version = v }, "version"},
	ByClient:     {"client", "NULL", "true", func(a *Aggregate, v, _ string) { a.Client = v }, "client"},
	ByDomain:     {"domain", "NULL", "true", func(a *Aggregate, v, _ string) { a.Domain = v }, "domain"},
	ByReferer:    {"referer", "NULL", "true", func(a *Aggregate, v, _ string) { a.Referer = v }, ""},
	ByOrigin:     {"origin_id::VARCHAR", "NULL", "true", func(a *Aggregate, v, _ string) { a.OriginID = v }, ""},
	ByCompany:    {companyName, filledDomain, "network_type = 'business' AND company IS NOT NULL", setCompany, "company"},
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

// aggregates writes the counts of each package.
func (x *export) aggregates(ctx context.Context) error {
	out := bufio.NewWriterSize(x.w, 64<<10)
	enc := json.NewEncoder(out)

	if err := x.count(ctx, func(c *count) error { return enc.Encode(c.Aggregate) }); err != nil {
		return err
	}
	return out.Flush()
}
