package report_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// TestChangesMatchTheListsOfBothPeriods compares Changes, with and without rollups, with the result
// of Top for each period.
func TestChangesMatchTheListsOfBothPeriods(t *testing.T) {
	s, _ := rolledStore(t, rand.New(rand.NewPCG(3, 9)), 2000)
	rollUp(t, s, rollNow)
	day := func(n int) time.Time { return time.Date(2026, 11, n, 0, 0, 0, 0, time.UTC) }
	german := []report.Filter{{Dimension: report.ByCountry, Values: []string{"DE"}}}
	rolled, exact := report.New(s), report.New(withoutRollups{s})
	for name, c := range map[string]struct {
		q        report.Query
		from, to time.Time
		by       report.Dimension
	}{
		"whole days":                    {report.Query{Owner: "acme", From: day(11), To: day(13)}, day(9), day(11), report.ByVersion},
		"a day that isn't over":         {report.Query{From: day(13), To: day(15)}, day(11), day(12).Add(11 * time.Hour), report.ByPackage},
		"hours":                         {report.Query{Owner: "acme", From: day(13).Add(3 * time.Hour), To: day(13).Add(9 * time.Hour)}, day(12), day(12).Add(5 * time.Hour), report.ByClient},
		"a filter on another dimension": {report.Query{PackageID: "p1", Filters: german, From: day(11), To: day(13)}, day(9), day(11), report.ByCompany},
		"only new values":               {report.Query{Measure: report.Views, From: day(11), To: day(13)}, day(1), day(3), report.ByCountry},
		"no values left":                {report.Query{Owner: "acme", From: day(20), To: day(22)}, day(9), day(12), report.ByVersion},
	} {
		t.Run(name, func(t *testing.T) {
			by := []report.Dimension{report.ByCountry, c.by, report.ByPackage}
			lists, err := rolled.Changes(t.Context(), c.q, c.from, c.to, by, 2)
			lists2, err2 := exact.Changes(t.Context(), c.q, c.from, c.to, by, 2)
			compareResults(t, "changes", lists, lists2, err, err2)
			got := lists[c.by]
			top, err := exact.Top(t.Context(), c.q, c.by, 2)
			now, err2 := exact.Top(t.Context(), c.q, c.by, 100)
			c.q.From, c.q.To = c.from, c.to
			before, err3 := exact.Top(t.Context(), c.q, c.by, 100)
			rows := []report.Row{}
			for _, row := range got.Rows {
				rows = append(rows, row.Row)
			}
			compareResults(t, "rows", rows, top, err, err2, err3)
			count := func(list []report.Row, key string) int64 {
				if i := slices.IndexFunc(list, func(r report.Row) bool { return r.Key == key }); i >= 0 {
					return list[i].Count
				}
				return 0
			}
			moved := map[string]bool{}
			for _, row := range slices.Concat(now, before) {
				if count(now, row.Key) != count(before, row.Key) {
					moved[row.Key] = true
				}
			}
			if !got.Compared || len(moved) == 0 || len(got.Moved) != len(moved) {
				t.Errorf("%d values moved, want %d: %+v", len(got.Moved), len(moved), got)
			}
			for _, row := range slices.Concat(got.Rows, got.Moved) {
				if row.Count != count(now, row.Key) || row.Before != count(before, row.Key) {
					t.Errorf("%+v, want %d and %d", row, count(now, row.Key), count(before, row.Key))
				}
			}
		})
	}
	if _, err := rolled.Changes(t.Context(), report.Query{Measure: report.UniqueSources}, day(1), day(2), []report.Dimension{report.ByVersion}, 2); !errors.Is(err, report.ErrQuery) {
		t.Errorf("changes of unique sources: %v", err)
	}
}
