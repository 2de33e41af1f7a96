package report

import (
	"context"
	"database/sql"
	"slices"

	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// A filter may name a company in any spelling. It compares the stored column with all spellings of that company,
// because looking up the shown name of each row would take longer than the rest of a report.

// selectSpellings returns a statement that selects all recorded and shown names of the given companies, possibly with duplicates.
// It also selects the given names, which may be "" or missing from company_names. At least one name must be given.
func selectSpellings(names []string) (s Statement) {
	list := placeholders("?", len(names))
	s.Add("SELECT unnest([recorded_name, shown_name]) FROM company_names")
	s.Add(" WHERE name_key IN ("+list+")", toAny(slicesx.Map(names, company.Key))...)
	s.Add(" OR shown_name IN ("+list+")", toAny(names)...)
	s.Add(" UNION ALL SELECT unnest(["+list+"]::VARCHAR[])", toAny(names)...)
	return s
}

// foundSpellings is the result of [selectSpellings] for the values of a filter.
type foundSpellings struct{ values, spellings []string }

// knownSpellings holds what filters need to match other spellings of their values. The zero value is ready for use.
type knownSpellings struct {
	companies []foundSpellings // those that the transaction has looked up
	types     PackageTypes     // decide the spellings of releases
}

// listOf returns the content of "IN (…)" for some companies. If their spellings have been looked up, the result is a list of
// constants, which DuckDB can apply while it scans. Otherwise, it is a subquery, which stays correct when new spellings arrive.
func (known knownSpellings) listOf(names []string) Statement {
	for _, found := range known.companies {
		if slices.Equal(found.values, names) {
			return Statement{Text: placeholders("?", len(found.spellings)), Args: toAny(found.spellings)}
		}
	}
	return selectSpellings(names)
}

// findSpellings looks up all spellings of the companies in the query's filters, and stores them in p.spellings.
func (p *plan) findSpellings(ctx context.Context) error {
	for _, f := range p.query.Filters {
		if !f.namesCompanies() {
			continue
		}

		var spellings []string
		s := selectSpellings(f.Values)
		err := p.each(ctx, &s, func(rows *sql.Rows) error {
			var name string
			err := rows.Scan(&name)
			spellings = append(spellings, name)
			return err
		})
		if err != nil {
			return err
		}

		slices.Sort(spellings)
		p.spellings.companies = append(p.spellings.companies, foundSpellings{f.Values, slices.Compact(spellings)})
	}
	return nil
}

// namesCompanies reports whether the filter's values are company names. It is false for a search with [Filter.Contains], which is
// matched against the names that reports show.
func (f Filter) namesCompanies() bool {
	return f.Dimension == ByCompany && f.Contains == "" && len(f.Values) > 0
}
