package exports

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Imported events include their company's domain, but the free network database provides only names. So that such a company is
// listed once, a row without a domain gets the latest domain that the row's owner has recorded for the company. That domain
// doesn't depend on a query's period or packages, so a domain from one export can be used to filter another export. Users who may
// see only some of the owner's packages are the exception: they get domains only from the packages that they export.

// Expressions for the domain of an event and of a daily total. They need [export.joinDomains].
var (
	filledDomain       = "coalesce(" + companyDomain + ", known_domain)"
	filledRolledDomain = "coalesce(" + rolledDomain + ", known_domain)"
)

// findDomains sets x.domains. It does nothing for an export of several owners, because one owner's domains must not appear in another
// owner's rows.
func (x *export) findDomains(ctx context.Context) (err error) {
	if x.q.Owner == "" || x.q.Owner == catalog.AllMine {
		return nil
	}

	visible := report.Query{Owner: x.q.Owner}
	if !x.q.SeesOwner && len(x.q.PackageIDs) > 0 {
		visible = visible.Where(report.Filter{Dimension: report.ByPackage, Values: x.q.PackageIDs})
	}

	x.domains, err = report.RecordedDomains(ctx, x.conn, x.q.names, visible)
	return err
}

// joinDomains adds a join with x.domains on a column of recorded names. It provides the column known_domain.
func (x *export) joinDomains(s *statement, column string) {
	pairs := make([][2]string, 0, len(x.domains))
	for name, domain := range x.domains {
		pairs = append(pairs, [2]string{name, domain})
	}
	text, _ := json.Marshal(pairs) // never fails for strings

	s.Add(` LEFT JOIN (SELECT pair[1] AS known_name, pair[2] AS known_domain FROM (SELECT unnest(from_json(?, '[["VARCHAR"]]')) AS pair))`+
		" ON known_name = "+column, string(text))
}

// findNamesOfDomain sets the query's namesOfDomain. An estimated domain applies only to a company without a recorded one.
func (x *export) findNamesOfDomain(ctx context.Context) error {
	if err := x.findDomains(ctx); err != nil {
		return err
	}

	estimatedKeys := slicesx.Map(company.NamesWithDomain(x.q.Company), company.Key)

	var s statement
	s.Add("SELECT recorded_name, name_key FROM company_names WHERE group_domain IS NULL")
	return x.each(ctx, &s, func(rows *sql.Rows) error {
		var recorded, key string
		if err := rows.Scan(&recorded, &key); err != nil {
			return fmt.Errorf("export: %w", err)
		}

		domain := x.domains[recorded]
		isEstimated := domain == "" && slices.Contains(estimatedKeys, key)
		isRecorded := domain != "" && company.BareDomain(domain) == company.BareDomain(x.q.Company)
		if isEstimated || isRecorded {
			x.q.namesOfDomain = append(x.q.namesOfDomain, recorded)
		}
		return nil
	})
}

// ofCompany adds the condition for the events of the query's company, which is a domain or a name.
func (s *statement) ofCompany(q *Query) {
	bare := company.BareDomain(q.Company)
	s.Add(" AND (lower(company_domain) IN (?, ?) OR lower("+companyDomain+") = ?", bare, "www."+bare, bare)

	s.Add(" OR (company_domain IS NULL")
	s.in("company", q.namesOfDomain)
	s.Add(")")

	byName, args, _ := report.Where([]report.Filter{{Dimension: report.ByCompany, Values: []string{q.Company}}}, nil) // can't fail for a known dimension
	s.Add(" OR (true"+byName+"))", args...)
}
