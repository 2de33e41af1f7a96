package figures

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

var sizeLabels = map[string]string{"1-999": "under 1,000 employees", "1000-9999": "1,000–9,999 employees", "10000+": "10,000+ employees"}

// estimatesLine returns the estimates of a company as one line, or "". A known domain is no estimate, and is left out.
func estimatesLine(c report.Company) string {
	domain, e := c.Estimate()

	parts := []string{domain, e.Industry, sizeLabels[e.Size]}
	if e.Country != "" {
		parts = append(parts, "HQ: "+display.Name("country", e.Country))
	}
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" || part == c.Domain })
	return strings.Join(parts, " · ")
}

// describe returns the recorded domain and the [estimatesLine] of a company, which q selects. After an error, it has no estimates.
func (s *handler) describe(ctx context.Context, st state, q report.Query, known report.Part) (domain, estimates string) {
	estimates = estimatesLine(report.Company{Name: known.Key, Domain: known.Domain})

	// Query the company list in the two cases where known.Domain may not be enough. The domain may have been recorded only for
	// another package. Or known.Domain may belong to the company's group, while the company's own domain would show that the
	// estimates are about a different company with the same name.
	mayBeElsewhere := known.Domain == "" && q.PackageID != ""
	mayBeNamesake := known.Domain != "" && estimates != ""
	if !mayBeElsewhere && !mayBeNamesake {
		return known.Domain, estimates
	}

	found, _ := s.opts.Reports.Companies(ctx, q, report.CompanyList{Limit: 1, SeesOwner: s.seesOwner(st)})
	if len(found.Results) == 0 {
		return known.Domain, ""
	}
	return found.Results[0].Domain, estimatesLine(found.Results[0])
}
