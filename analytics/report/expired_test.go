package report_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

// TestReportsAreUnchangedAfterRowsExpire compares reports before and after rows expire. The second
// result must be the same, unknown, or [report.ErrExpired].
func TestReportsAreUnchangedAfterRowsExpire(t *testing.T) {
	t.Run("from the table", func(t *testing.T) { compareExpired(t, false, 1) })
	t.Run("from files, in two steps", func(t *testing.T) { compareExpired(t, true, 2) })
}

// compareExpired lets four days expire in some steps.
func compareExpired(t *testing.T, inFiles bool, steps int) {
	now := time.Now().Add(25 * time.Hour)                 // days can expire one day after their rollup
	kept := time.Date(2026, 11, 12, 0, 0, 0, 0, time.UTC) // the first day that doesn't expire
	s := openStore(t, now.AddDate(0, 0, 4-4/steps).Sub(kept))
	dice := rand.New(rand.NewPCG(5, 17))
	events := make([]*event.Event, 1500)
	for i := range events {
		events[i] = randomEvent(dice)
	}
	writeEvents(t, s, 1, events)
	rollUp(t, s, now)
	if inFiles {
		moveToFiles(t, s)
	}
	r := report.New(s)
	type request struct {
		name string
		get  func() (any, error)
	}
	var requests []request
	zones := []*time.Location{time.UTC, time.UTC, time.FixedZone("two hours ahead", 7200), time.FixedZone("half an hour ahead", 1800)}
	dimensions := []report.Dimension{report.ByPackage, report.ByVersion, report.ByCountry, report.ByCompany, report.ByCity}
	for i := range draws(60) {
		zone := zones[dice.IntN(len(zones))]
		q := report.Query{
			Owner: []string{"", "acme", "nobody"}[dice.IntN(3)], PackageID: []string{"", "", "p1"}[dice.IntN(3)],
			From: time.Date(2026, 11, 7+dice.IntN(5), 0, 0, 0, 0, zone), To: time.Date(2026, 11, 12+dice.IntN(3), 0, 0, 0, 0, zone), Zone: zone,
			Measure: []report.Measure{report.Downloads, report.Views, report.UniqueSources, report.DownloadSources}[dice.IntN(4)],
		}
		if dice.IntN(4) == 0 {
			q.From = time.Time{}
		}
		if dice.IntN(4) == 0 {
			q.From = time.Date(2026, 11, 9, 3, 20, 0, 0, time.UTC)
		}
		for _, d := range dimensions[:dice.IntN(3)] {
			q.Filters = append(q.Filters, report.Filter{Dimension: d, Values: []string{"p1", "1.0", "DE", "ACME"}, Exclude: dice.IntN(3) == 0})
		}
		by, step := dimensions[dice.IntN(len(dimensions))], []report.Bucket{report.Hour, report.Day, report.Week, report.Month}[dice.IntN(4)]
		add := func(name string, get func() (any, error)) {
			requests = append(requests, request{fmt.Sprintf("request %d: %s of %+v by %s per %s", i, name, q, by, step), get})
		}
		add("totals", func() (any, error) { return r.Totals(t.Context(), q) })
		add("series", func() (any, error) { return r.Series(t.Context(), q, step) })
		add("top", func() (any, error) { return r.Top(t.Context(), q, by, 100) })
		if q.Measure.CountsSources() {
			continue
		}
		add("breakdown", func() (any, error) { return r.Breakdown(t.Context(), q, by, 100) })
		add("pairs", func() (any, error) { return r.Pairs(t.Context(), q, [2]report.Dimension{report.ByPackage, by}, 100) })
		add("coverage", func() (any, error) { return r.Coverage(t.Context(), q) })
		if !q.From.IsZero() {
			add("stack", func() (any, error) { return r.Stack(t.Context(), q, step, by, 100) })
		}
	}
	var before []any
	for _, req := range requests {
		result, err := req.get()
		if err != nil {
			t.Fatalf("%s: %v", req.name, err)
		}
		before = append(before, result)
	}
	for step := range steps {
		// The days from the 8th to the 11th expire, in equal steps.
		days, err := s.Expire(t.Context(), now.AddDate(0, 0, step*4/steps))
		require.NoError(t, err)
		require.Equal(t, 4/steps, days, "days expired in step %d", step)

		unexpired := 0
		for i, req := range requests {
			after, err := req.get()
			switch {
			case errors.Is(err, report.ErrExpired):
				continue
			case err != nil:
				t.Fatalf("step %d, %s: %v", step, req.name, err)
			case !reflect.DeepEqual(after, withUnknown(before[i], after)):
				t.Errorf("step %d, %s:\n before %+v\n after  %+v", step, req.name, before[i], after)
			}
			unexpired++
		}
		if unexpired < len(requests)/5 {
			t.Errorf("only %d of %d requests returned a result", unexpired, len(requests))
		}
	}
}

// withUnknown returns before, with those numbers set to [report.Unknown] that are unknown in after.
func withUnknown(before, after any) any {
	unknown := func(b *int64, a int64) {
		if a == report.Unknown {
			*b = a
		}
	}
	switch b := before.(type) {
	case report.Totals:
		a := after.(report.Totals)
		unknown(&b.UniqueSources, a.UniqueSources)
		unknown(&b.UniqueEndpoints, a.UniqueEndpoints)
		unknown(&b.Companies, a.Companies)
		return b
	case []report.Row:
		b = slices.Clone(b)
		for i, a := range after.([]report.Row)[:min(len(b), len(after.([]report.Row)))] {
			unknown(&b[i].Unique, a.Unique)
		}
		return b
	case []report.Part:
		b = slices.Clone(b)
		for i, a := range after.([]report.Part)[:min(len(b), len(after.([]report.Part)))] {
			unknown(&b[i].Unique, a.Unique)
		}
		return b
	}
	return before
}

func TestWhatDailyTotalsCanAnswer(t *testing.T) {
	now := time.Now().Add(25 * time.Hour)
	s := openStore(t, now.Sub(november(11)))
	at := func(hour time.Duration) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.Time, e.SourceID, e.Country, e.Company, e.City = november(10).Add(hour*time.Hour+time.Minute), [16]byte{byte(hour)}, "DE", "ACME", "Ulm"
		})
	}
	writeEvents(t, s, 1, []*event.Event{at(6), at(12), at(30)})
	rollUp(t, s, now)
	days, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	require.Equal(t, 1, days, "expired days")

	r, german := report.New(s), only(report.ByCountry, "DE")
	from := func(d time.Duration) time.Time { return november(10).Add(d) }
	const unknown = report.Unknown
	for name, c := range map[string]struct {
		q                             report.Query
		downloads, sources, companies int64
		expired                       bool
	}{
		"whole days":                   {q: report.Query{}, downloads: 3, sources: 3, companies: 1},
		"with one dimension":           {q: report.Query{Filters: german}, downloads: 3, sources: unknown, companies: unknown},
		"with a company":               {q: report.Query{Filters: only(report.ByCompany, "acme")}, downloads: 3, sources: unknown, companies: 1},
		"with two dimensions":          {q: report.Query{Filters: append(only(report.ByCompany, "ACME"), german...)}, expired: true},
		"with one that has no rollups": {q: report.Query{Filters: only(report.ByCity, "Ulm")}, expired: true},
		"of an owner without events":   {q: report.Query{Owner: "nobody", Filters: only(report.ByCity, "Ulm")}},
		"from before the day's events": {q: report.Query{From: from(5 * time.Hour), Filters: german}, downloads: 3, sources: unknown, companies: unknown},
		"from after the day's events":  {q: report.Query{From: from(13 * time.Hour), Filters: only(report.ByCity, "Ulm")}, downloads: 1, sources: 1, companies: 1},
		"with a sender":                {q: report.Query{Filters: only(report.BySender, "")}, downloads: 3, sources: unknown, companies: 1},
		"until whole hours":            {q: report.Query{To: from(12 * time.Hour)}, downloads: 1, sources: unknown, companies: unknown},
		"until before the day":         {q: report.Query{To: from(0), Filters: only(report.ByCity, "Ulm")}},
		"whole hours":                  {q: report.Query{From: from(12 * time.Hour)}, downloads: 2, sources: unknown, companies: unknown},
		"whole hours with a dimension": {q: report.Query{From: from(12 * time.Hour), Filters: german}, expired: true},
		"part of an hour":              {q: report.Query{From: from(12*time.Hour + time.Second)}, expired: true},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := r.Totals(t.Context(), c.q)
			if c.expired {
				assert.ErrorIs(t, err, report.ErrExpired)
				assert.ErrorContains(t, err, "start the period on 2026-11-11")
				return
			}

			require.NoError(t, err)
			assert.Equal(t, c.downloads, got.Downloads, "downloads")
			assert.Equal(t, c.sources, got.UniqueSources, "unique sources")
			assert.Equal(t, c.companies, got.Companies, "companies")
		})
	}

	for step, want := range map[report.Bucket]string{report.Day: "[1]", report.Hour: "[0 1 0]"} {
		points, err := r.Series(t.Context(), report.Query{From: from(11 * time.Hour), To: from(14 * time.Hour)}, step)
		var counts []int64
		for _, p := range points {
			counts = append(counts, p.Count)
		}
		compareResults(t, "expired hours by "+string(step), fmt.Sprint(counts), want, err)
	}

	gone := report.Query{From: november(10), To: november(11)}
	_, err = r.Latest(t.Context(), gone, 5)
	assert.ErrorIs(t, err, report.ErrExpired, "Latest of an expired day")
	_, err = r.Events(t.Context(), gone, nil, report.Cursor{}, 5)
	assert.ErrorIs(t, err, report.ErrExpired, "Events of an expired day")

	lists, err := r.Changes(t.Context(), report.Query{From: november(11)}, gone.From, gone.To, []report.Dimension{report.ByCountry, report.ByCity}, 5)
	require.NoError(t, err)

	country, city := lists[report.ByCountry], lists[report.ByCity]
	assert.True(t, country.Compared, "countries have daily totals, so they must be compared")
	assert.EqualValues(t, 2, country.Rows[0].Before, "earlier count of the country")
	assert.False(t, city.Compared, "cities have no daily totals, so they can't be compared")
	assert.EqualValues(t, report.Unknown, city.Rows[0].Before, "earlier count of the city")
	assert.Empty(t, city.Moved, "moved cities")
}
