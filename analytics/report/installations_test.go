package report_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
	require.NoError(t, err)
	assert.EqualValues(t, 100, got.Count, "installations")
	assert.Equal(t, want, got.Versions, "Versions")
	require.Len(t, got.Points, 7, "days")
	assert.EqualValues(t, 100, got.Points[6].Count, "installations on the last day")

	weeks, err := r.Installations(t.Context(), q, report.Week)
	require.NoError(t, err, "by week")
	require.Len(t, weeks.Points, 2, "weeks")
	assert.EqualValues(t, 100, weeks.Points[1].Count, "installations in the second week")

	old := q
	old.Filters = only(report.ByVersion, "1.1")
	left, err := r.Installations(t.Context(), old, report.Day)
	require.NoError(t, err, "with the old version")
	assert.EqualValues(t, 70, left.Count, "installations with the old version")
	assert.EqualValues(t, 100, left.Points[3].Count, "installations with the old version on the fourth day")

	old.Filters = except(report.ByVersion, "1.1")
	updated, err := r.Installations(t.Context(), old, "")
	require.NoError(t, err, "without the old version")
	assert.EqualValues(t, 30, updated.Count, "installations without the old version")
	assert.Empty(t, updated.Points, "points, although no step was given")

	old.Filters = only(report.ByCountry, "DE")
	german, err := r.Installations(t.Context(), old, "")
	require.NoError(t, err, "in one country")
	assert.EqualValues(t, 50, german.Count, "installations in one country")

	totals, err := r.Totals(t.Context(), q)
	require.NoError(t, err)
	assert.EqualValues(t, 1, totals.Downloads, "downloads must leave out update checks")
	assert.EqualValues(t, 1, totals.UniqueSources, "unique sources must leave out update checks")
	assert.Zero(t, totals.Companies, "companies must leave out update checks")
}
