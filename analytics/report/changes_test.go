package report_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

// TestChangesMatchTheListsOfBothPeriods compares Changes, with and without rollups, with the result
// of Top for each period.
func TestChangesMatchTheListsOfBothPeriods(t *testing.T) {
	s, _ := rolledStore(t, rand.New(rand.NewPCG(3, 9)), 2000)
	rollUp(t, s, rollNow)
	rolled, exact := report.New(s), report.New(withoutRollups{s})
	for name, c := range map[string]struct {
		q        report.Query
		from, to time.Time
		by       report.Dimension
	}{
		"whole days":                    {report.Query{Owner: "acme", From: november(11), To: november(13)}, november(9), november(11), report.ByVersion},
		"a day that isn't over":         {report.Query{From: november(13), To: november(15)}, november(11), november(12).Add(11 * time.Hour), report.ByPackage},
		"hours":                         {report.Query{Owner: "acme", From: november(13).Add(3 * time.Hour), To: november(13).Add(9 * time.Hour)}, november(12), november(12).Add(5 * time.Hour), report.ByClient},
		"a filter on another dimension": {report.Query{PackageID: "p1", Filters: only(report.ByCountry, "DE"), From: november(11), To: november(13)}, november(9), november(11), report.ByCompany},
		"only new values":               {report.Query{Measure: report.Views, From: november(11), To: november(13)}, november(1), november(3), report.ByCountry},
		"no values left":                {report.Query{Owner: "acme", From: november(20), To: november(22)}, november(9), november(12), report.ByVersion},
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
			for i := range top {
				top[i].Unique = report.Unknown // changes don't count sources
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
			assert.True(t, got.Compared, "the periods must be compared")
			assert.NotEmpty(t, moved, "the test needs values that differ between the periods")
			assert.Len(t, got.Moved, len(moved), "moved values; want %v", moved)

			for _, row := range slices.Concat(got.Rows, got.Moved) {
				assert.Equal(t, count(now, row.Key), row.Count, "count of %q", row.Key)
				assert.Equal(t, count(before, row.Key), row.Before, "earlier count of %q", row.Key)
			}
		})
	}
	if _, err := rolled.Changes(t.Context(), report.Query{Measure: report.UniqueSources}, november(1), november(2), []report.Dimension{report.ByVersion}, 2); !errors.Is(err, report.ErrQuery) {
		t.Errorf("changes of unique sources: %v", err)
	}
}

func TestTheLargestChangesComeFirst(t *testing.T) {
	var events []*event.Event
	add := func(version string, day, n int) {
		for range n {
			events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Version, e.Time = version, november(day) }))
		}
	}
	for i := 1; i <= 11; i++ {
		add(fmt.Sprint(i), 10+i%2, i) // even ones fall, odd ones rise
	}
	add("steady", 10, 20)
	add("steady", 11, 20)
	r, by := reader(t, events...), []report.Dimension{report.ByVersion}
	lists, err := r.Changes(t.Context(), report.Query{From: november(11), To: november(12)}, november(10), november(11), by, 1)
	var keys []string
	for _, c := range slices.Concat(lists[report.ByVersion].Rows, lists[report.ByVersion].Moved) {
		keys = append(keys, c.Key)
	}
	compareResults(t, "the first row, and what has moved", strings.Join(keys, " "), "steady 11 10 9 8 7 6 5 4 3 2", err)

	// The five that changed most, and the five that were largest.
	days, err := r.Days(t.Context(), report.Query{From: november(9), To: november(12)},
		report.Span{From: november(10), To: november(11)}, report.Span{From: november(11), To: november(12)}, by)
	keys = nil
	for _, d := range days {
		keys = append(keys, fmt.Sprint(d.Key, d.Counts))
	}
	compareResults(t, "days", strings.Join(keys, " "), "10[0 10 0] 11[0 0 11] 4[0 4 0] 6[0 6 0] 7[0 0 7] 8[0 8 0] 9[0 0 9] steady[0 20 20]", err)
}
