package fake

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
)

// Companies implements figures.Reports. The stages follow each other, and the list isn't sorted again.
func (r *Reports) Companies(ctx context.Context, q report.Query, list report.CompanyList) (report.Companies, error) {
	parts, err := r.Breakdown(ctx, q, report.ByCompany, 1000)
	found := report.Companies{Compared: !list.Earlier.To.IsZero(), HasPast: true}

	for i, part := range slices.DeleteFunc(parts, func(p report.Part) bool { return p.Key == "" }) {
		c := report.Company{
			Name: part.Key, Domain: part.Domain, Count: part.Downloads, Previous: part.Downloads, Downloads: part.Downloads, Views: part.Views,
			Packages: part.Packages, Unique: part.Unique, SourcesPerDay: float64(part.Unique) / 20, First: part.First, Last: part.Last,
			MeasureSources: &report.CompanySources{Unique: part.Unique, PerDay: float64(part.Unique) / 20},
		}
		switch {
		case !strings.Contains(strings.ToLower(c.Name+" "+c.Domain), strings.ToLower(list.Search)):
			continue
		case i%5 == 1:
			c.Stage, c.Previous = report.NewStage, 0
			found.Counts.New++
		case i%5 == 2 && found.Compared:
			c = report.Company{Name: c.Name, Domain: c.Domain, Stage: report.Quiet, Previous: c.Count, First: c.First, Last: c.Last}
			found.Counts.Quiet++
		case i%5 == 3 && found.Compared:
			c.Stage, c.Previous = report.Growing, c.Count/2
			found.Counts.Growing++
		}

		if found.Counts.All++; !found.Compared {
			c.Previous = report.Unknown
		}
		if list.Stage == "" || list.Stage == c.Stage {
			found.Results = append(found.Results, c)
		}
	}

	rest := found.Results[min(list.Offset, len(found.Results)):]
	found.Results = rest[:min(list.Limit, len(rest))]
	return found, err
}

// Versions implements figures.Reports.
func (r *Reports) Versions(context.Context, report.Query) ([]string, error) { return nil, nil }
