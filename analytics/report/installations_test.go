package report_test

import (
	"encoding/binary"
	"reflect"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func TestInstallationsCountOnceADay(t *testing.T) {
	// From Saturday to Friday. The month ends in between, and pseudonyms change with it.
	first := time.Date(2026, 11, 28, 9, 0, 0, 0, time.UTC)
	var events []*event.Event
	for day := range 7 {
		for n := range 100 {
			if day < 3 && n >= 90 {
				continue // so the month with more installations counts
			}
			events = append(events, served(event.UpdateCheck, func(e *event.Event) {
				e.Time = first.AddDate(0, 0, day).Add(time.Duration(n) * time.Minute)
				e.Countable, e.Uncounted, e.Version = false, event.Update, "1.1"
				e.Country = []string{"DE", "FR"}[n%2]
				if n < 30 && day >= 5 {
					e.Version = "1.2"
				}
				e.SourceID = [16]byte{}
				binary.BigEndian.PutUint64(e.SourceID[:], uint64(n+1000*int(e.Time.Month())))
			}))
		}
	}
	events = append(
		events,
		served(event.BinaryDownload, func(e *event.Event) { e.Time = first }),
		served(event.UpdateCheck, func(e *event.Event) { e.Time, e.Countable, e.Uncounted = first, false, event.Head }),
		served(event.UpdateCheck, func(e *event.Event) { e.Time, e.Countable, e.Uncounted, e.Bot = first, false, event.Update, true }),
	)
	r := reader(t, events...)
	q := report.Query{Owner: "acme", PackageID: "p1", From: first.Add(-9 * time.Hour), To: first.Add(-9*time.Hour).AddDate(0, 0, 7)}
	got, err := r.Installations(t.Context(), q, report.Day)
	want := []report.InstalledVersion{
		{Version: "1.1", Count: 70, Counts: []int64{90, 90, 90, 100, 100, 70, 70}},
		{Version: "1.2", Count: 30, Counts: []int64{0, 0, 0, 0, 0, 30, 30}},
	}
	if err != nil || got.Count != 100 || !reflect.DeepEqual(got.Versions, want) || len(got.Points) != 7 || got.Points[6].Count != 100 {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if weeks, err := r.Installations(t.Context(), q, report.Week); err != nil || len(weeks.Points) != 2 || weeks.Points[1].Count != 100 {
		t.Errorf("by week: %+v, %v", weeks, err)
	}
	old := q
	old.Filters = only(report.ByVersion, "1.1")
	if left, err := r.Installations(t.Context(), old, report.Day); err != nil || left.Count != 70 || left.Points[3].Count != 100 {
		t.Errorf("with the old version: %+v, %v", left, err)
	}
	old.Filters = except(report.ByVersion, "1.1")
	if updated, err := r.Installations(t.Context(), old, ""); err != nil || updated.Count != 30 || len(updated.Points) != 0 {
		t.Errorf("without the old version: %+v, %v", updated, err)
	}
	old.Filters = only(report.ByCountry, "DE")
	if german, err := r.Installations(t.Context(), old, ""); err != nil || german.Count != 50 {
		t.Errorf("in one country: %+v, %v", german, err)
	}
	if totals, err := r.Totals(t.Context(), q); err != nil || totals.Downloads != 1 || totals.UniqueSources != 1 || totals.Companies != 0 {
		t.Errorf("update checks change the totals: %+v, %v", totals, err)
	}
}
