package report

import (
	"cmp"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/company"
)

// Estimates holds the estimated facts about a company from the built-in table of profiles. They are added by the node that shows
// a report, so they don't depend on the version of the analytics node.
type Estimates struct {
	Industry string `json:"industry,omitempty" doc:"Estimated industry, such as Finance"`
	Size     string `json:"size,omitempty" enum:"1-999,1000-9999,10000+" doc:"Estimated number of employees"`
	Country  string `json:"country,omitempty" doc:"Estimated country of its headquarters, such as DE. Its downloads may come from other countries"`

	Estimated []string `json:"estimated,omitempty" nullable:"false" doc:"Which of domain, industry, size and country are estimates from the built-in table, model-labelled in 2027. They can be wrong"`
}

// Estimate returns the domain to show for a company, and its estimates.
func (c Company) Estimate() (domain string, e Estimates) {
	p := company.Describe(c.Name, cmp.Or(c.OwnDomain, c.Domain))
	if c.Domain != "" {
		p.Domain = ""
	}

	e = Estimates{Industry: p.Industry, Size: p.Size, Country: p.Country}
	for _, field := range []struct{ name, value string }{{"domain", p.Domain}, {"industry", p.Industry}, {"size", p.Size}, {"country", p.Country}} {
		if field.value != "" {
			e.Estimated = append(e.Estimated, field.name)
		}
	}
	return cmp.Or(c.Domain, p.Domain), e
}

// orEstimatesMatch extends a condition of [plan.companyTable] to the companies whose estimates match a search. As in
// [company.Describe], a profile applies only if the company has no known domain, or the same domain as the profile.
func (s *Statement) orEstimatesMatch(search string) {
	keys, domains := company.SearchProfiles(search)
	if len(keys) == 0 {
		return
	}

	s.Add(` OR name || ' ' || regexp_replace(lower(coalesce(own_domain, domain)), '^www\.', '') IN (
		SELECT shown_name || ' ' || unnest(['', estimated_domain]) FROM company_names
		JOIN (SELECT unnest(string_split(?, chr(9))) AS name_key, unnest(string_split(?, chr(9))) AS estimated_domain) USING (name_key))`,
		strings.Join(keys, "\t"), strings.Join(domains, "\t"))
}
