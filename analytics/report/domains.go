package report

import (
	"context"
	"database/sql"
)

// RecordedDomains maps each recorded spelling of a company's name to the company's most recently recorded domain, if there is one. It
// reads the counted events of the query's owner and packages, regardless of the period. conn must be in a transaction of [ReadOnly].
func RecordedDomains(ctx context.Context, conn *sql.Conn, names *Names, q Query) (map[string]string, error) {
	q.names = names
	p := newPlan(conn, q)
	if err := p.readCalendar(ctx); err != nil {
		return nil, err
	}

	var s Statement
	s.Add("SELECT recorded_name, latest_domain FROM company_names JOIN (")
	if err := p.latestDomains(ctx, &s, q); err != nil {
		return nil, err
	}
	s.Add(") ON name = shown_name")

	domains := map[string]string{}
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var name, domain string
		err := rows.Scan(&name, &domain)
		domains[name] = domain
		return err
	})
	return domains, err
}

// latestDomains adds the table (name, latest_domain) for [RecordedDomains].
func (p *plan) latestDomains(ctx context.Context, s *Statement, q Query) error {
	packages, _ := q.splitFilters()
	allTime := q.OfSubject()
	allTime.PixelID, allTime.Bots = q.PixelID, true
	part, err := p.sibling(ctx, allTime, daySummaries)
	if err != nil {
		return err
	}

	filterAndGroup := func() {
		for _, f := range packages.Filters {
			s.filter(f, p.spellings)
		}
		s.Add(" GROUP BY 1, 2")
	}

	s.Add("SELECT DISTINCT ON (name) name, latest_domain FROM (SELECT " + CompanyName("key") + " AS name, label AS latest_domain, seen FROM (")
	part.parts(s,
		func() {
			s.Add("SELECT key, label, max(labelled) AS seen")
			part.rolledRows(s, packages.recordedCompanies())
			s.Add(" AND label IS NOT NULL")
			filterAndGroup()
		},
		func(q Query) {
			s.Add("SELECT company AS key, company_domain AS label, max(time) AS seen")
			s.from(part, q)
			s.Add(" AND counted AND company_domain IS NOT NULL")
			filterAndGroup()
		})
	s.Add(")) ORDER BY seen DESC, latest_domain")
	return nil
}
