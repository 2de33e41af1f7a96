package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

// The spellings are on an expired day, in totals and in rows. Filters may have been saved with any of them.
func TestSpellingsOfACompanyAreOneRow(t *testing.T) {
	s, c := open(t, Options{Retention: 30 * 24 * time.Hour}), newCatalog(t)
	now := time.Now().UTC()
	from := func(company string, daysAgo int) *event.Event {
		e := downloadOf("1.0", now.AddDate(0, 0, -daysAgo))
		e.Company = company
		return e
	}
	mustWrite(t, s, message(1, from("ORBIT-AS-AP - ORBIT WORKS LTD", 60), from("Valley Bank", 3), from("", 3)))
	mustWrite(t, s, message(2, from("Orbit Works, Inc.", 3), from("ORBIT WORKS GmbH", 0)))
	repeat(t, s.Roll, now)
	days, err := s.Expire(t.Context(), now.Add(2*expireGrace))
	require.NoError(t, err)
	require.Equal(t, 1, days, "expired days")

	top := func(filters ...report.Filter) (text string) {
		t.Helper()
		rows, err := report.New(s).Top(t.Context(), report.Query{Owner: "acme", Filters: filters}, report.ByCompany, 10)
		require.NoError(t, err)
		for _, r := range rows {
			text += fmt.Sprintf("%s=%d;", r.Key, r.Count)
		}
		return text
	}
	filter := func(exclude bool, values ...string) report.Filter {
		return report.Filter{Dimension: report.ByCompany, Values: values, Exclude: exclude}
	}
	for range 2 {
		for want, got := range map[string]string{
			"Orbit Works=3;=1;Valley Bank=1;": top(),
			"Orbit Works=3;":                  top(filter(false, "ORBIT WORKS GmbH")),
			"Orbit Works=3;=1;":               top(filter(false, "orbit works", "")),
			"=1;Valley Bank=1;":               top(filter(true, "Orbit Works")),
		} {
			if got != want {
				t.Errorf("top companies (name=downloads): got %s, want %s", got, want)
			}
		}
		expectRows(t, s, `SELECT company, sum(downloads) FROM companies GROUP BY ALL ORDER BY ALL`, "Orbit Works,3; Valley Bank,1")

		mustExec(t, s, `DELETE FROM company_names`) // as in a database of an earlier release
		s = restart(t, s)
	}

	c.must(excluding("company=Orbit Works"))
	c.tell(s)
	rejudge(t, s)
	mustWrite(t, s, message(3, from("Orbit Works LLC", 0)))
	expectRows(t, s, `SELECT company FROM events WHERE counted ORDER BY ALL`, "Valley Bank; NULL")
}
