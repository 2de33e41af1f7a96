package report_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// The views return the same with and without rollups, and match the rows.
func TestSQLViewsMatchTheRows(t *testing.T) {
	s, write := rolledStore(t, rand.New(rand.NewPCG(3, 5)), 600)
	lines := func(query string) []string {
		t.Helper()
		rows, err := s.QueryContext(t.Context(), "SELECT t::VARCHAR FROM ("+query+") t")
		require.NoError(t, err)
		defer rows.Close()
		var list []string
		for rows.Next() {
			var line string
			require.NoError(t, rows.Scan(&line))
			list = append(list, line)
		}
		slices.Sort(list)
		return list
	}
	const view = `(type = 'pixel-fetch' OR pixel_id IS NOT NULL)`
	const collected = `(NOT ` + view + ` AND (type = 'event' OR coalesce(package_type, '') = 'event'))`
	const download = `(NOT ` + view + ` AND NOT ` + collected + `)`
	figures := fmt.Sprintf("count(*) FILTER (%s) AS downloads, count(*) FILTER (%s) AS views, count(*) FILTER (%s) AS events FROM events WHERE counted AND NOT bot", download, view, collected)
	want := map[string]string{
		"downloads": "SELECT * EXCLUDE (bot, counted, uncounted) FROM events WHERE counted AND NOT bot AND " + download,
		"daily":     "SELECT time::DATE AS day, owner, package_id, pixel_id, " + figures + " GROUP BY ALL",
		"companies": "SELECT time::DATE AS day, owner, package_id, pixel_id, company, " + figures + " AND company IS NOT NULL GROUP BY ALL",
		"digests":   "SELECT DISTINCT package_id, digest, reference AS tag, [reference] AS tags FROM events WHERE type = 'manifest-fetch' AND reference = '2.0.1'",
		"packages":  "SELECT owner, package_id, arg_max(package, time) AS package, min(time)::DATE AS first_day, max(time)::DATE AS last_day, " + figures + " AND package_id IS NOT NULL GROUP BY owner, package_id",
	}
	for _, name := range []string{"daily", "companies"} {
		want[name] = "SELECT *, (SELECT max(package) FROM events e WHERE e.package_id = v.package_id) AS package_name FROM (" + want[name] + ") v"
	}
	check := func(when string) {
		t.Helper()
		for _, v := range s.Names(t.Context()).SQLViews() {
			got, expected := lines("FROM "+v.Name), lines(want[v.Name])
			assert.NotEmpty(t, got, "rows of the view %s, %s", v.Name, when)
			assert.Equal(t, expected, got, "rows of the view %s, %s", v.Name, when)
		}
	}
	check("without rollups")
	rollUp(t, s, rollNow.AddDate(0, 0, -3))
	check("with rollups of some days")
	write(20)
	rollUp(t, s, rollNow)
	check("with rollups of all days")
	moveToFiles(t, s)
	check("with month files")

	// Rollups don't include companies by country.
	german := report.Query{
		From: rollNow.AddDate(0, 0, -5).Truncate(24 * time.Hour), To: rollNow.AddDate(0, 0, 2).Truncate(24 * time.Hour),
		Filters: only(report.ByCountry, "DE"),
	}
	totals, err := report.New(s).Totals(t.Context(), german)
	exact, err2 := report.New(withoutRollups{s}).Totals(t.Context(), german)
	compareResults(t, "totals of a country", totals, exact, err, err2)
	updateCatalog(t, s, catalog.Op{Organization: &catalog.Organization{ID: "1", Name: "apex"}})
	check("after changes of owners and packages")

	// The views and reports determine the owner of a row in different ways.
	for _, owner := range []string{"acme", "apex", "other"} {
		totals, err := report.New(s).Totals(t.Context(), report.Query{Owner: owner})
		require.NoError(t, err)
		got := lines("SELECT count(*) FROM downloads WHERE owner = '" + owner + "'")
		want := fmt.Sprintf("{'count_star()': %d}", totals.Downloads)
		assert.Equal(t, want, got[0], "downloads of %s: SQL must agree with reports", owner)
		assert.Equal(t, owner == "acme", totals.Downloads == 0, "only acme should have no downloads; %s has %d", owner, totals.Downloads)
	}
	if got := lines("SELECT DISTINCT owner, package_id, package, pixel FROM events"); !slices.Equal(got, []string{
		"{'owner': apex, 'package_id': NULL, 'package': NULL, 'pixel': manual}",
		"{'owner': apex, 'package_id': p2, 'package': p2-today, 'pixel': NULL}",
		"{'owner': apex, 'package_id': p3, 'package': p3-last, 'pixel': NULL}",
		"{'owner': other, 'package_id': p1, 'package': p1-new, 'pixel': NULL}",
	}) {
		t.Errorf("owners and packages of events: %s", strings.Join(got, "\n"))
	}
}
