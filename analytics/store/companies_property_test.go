package store

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

// The events are in month files, in rollups and in today's rows.
func TestFiltersOnCompaniesAgreeWithAModel(t *testing.T) {
	shownAs := map[string]string{
		"":                  "",
		"Orbit Works, Inc.": "Orbit Works",
		"ORBIT WORKS GmbH":  "Orbit Works",
		"Valley Bank":       "Valley Bank",
		"Valley Bank AG":    "Valley Bank",
		"Unlisted Mills":    "Unlisted Mills",
	}
	recorded := slices.Sorted(maps.Keys(shownAs))
	maps.Copy(shownAs, map[string]string{"Orbit Works": "Orbit Works", "valley bank": "Valley Bank", "Nobody": "Nobody"})
	asked := slices.Sorted(maps.Keys(shownAs))

	dice, now := rand.New(rand.NewPCG(1, 2)), time.Now().UTC()
	var events []*event.Event
	for _, daysAgo := range []int{240, 3, 0} {
		for range 30 {
			e := downloadOf("1.0", now.AddDate(0, 0, -daysAgo))
			e.Company = recorded[dice.IntN(len(recorded))]
			events = append(events, e)
		}
	}

	s := open(t, Options{})
	mustWrite(t, s, message(1, events...))
	repeat(t, s.Roll, now)
	repeat(t, s.MoveMonth, now.AddDate(0, 0, 2))
	expectRows(t, s, `SELECT (SELECT count(*) FROM events_archived), (SELECT count(*) FROM rolled_days)`, "30,2")
	mustExec(t, s, `DELETE FROM company_names WHERE recorded_name = 'Unlisted Mills'`)

	for range 25 {
		q := report.Query{Owner: "acme"}
		passing := slices.Clone(events)
		for range 1 + dice.IntN(2) {
			f := report.Filter{Dimension: report.ByCompany, Exclude: dice.IntN(2) == 0}
			named := map[string]bool{}
			for range 1 + dice.IntN(3) {
				name := asked[dice.IntN(len(asked))]
				f.Values = append(f.Values, name)
				named[shownAs[name]] = true
			}
			q = q.Where(f)
			passing = slices.DeleteFunc(passing, func(e *event.Event) bool { return named[shownAs[e.Company]] == f.Exclude })
		}

		// No rollup has two dimensions.
		ofRows := q.Where(report.Filter{Dimension: report.ByVersion, Values: []string{"1.0"}})
		for source, q := range map[string]report.Query{"rollups": q, "rows": ofRows} {
			totals, err := report.New(s).Totals(t.Context(), q)
			require.NoError(t, err, "%+v from %s", q.Filters, source)
			assert.Equal(t, int64(len(passing)), totals.Downloads, "downloads with the filters %+v from %s", q.Filters, source)
		}

		condition, args, err := report.Where(q.Filters, nil)
		require.NoError(t, err)
		got := query(t, s, "SELECT count(*) FROM events WHERE true"+condition, args...)
		if got != strconv.Itoa(len(passing)) {
			t.Errorf("%+v in an export: %s events, want %d", q.Filters, got, len(passing))
		}
	}
}
