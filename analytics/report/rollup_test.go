package report_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// TestRollupsGiveTheSameReportsAsRows compares reports with and without rollups, also after late
// rows and changed names.
func TestRollupsGiveTheSameReportsAsRows(t *testing.T) {
	dice := rand.New(rand.NewPCG(7, 11))
	s, write := rolledStore(t, dice, 4000)
	if n := rollUp(t, s, rollNow); n != 3 { // November 8 to 13, in pairs; the 14th isn't over
		t.Fatalf("%d rollups, want 3", n)
	}
	compareReports(t, s, dice, "rolled up")
	write(50) // some on each day
	compareReports(t, s, dice, "after late rows")
	if n := rollUp(t, s, rollNow); n != 3 {
		t.Fatalf("%d rollups again, want 3", n)
	}
	compareReports(t, s, dice, "rolled up again")

	later := rollNow.AddDate(0, 1, 0)
	month := func(want bool) {
		t.Helper()
		rollUp(t, s, later)
		rolled, err := s.RollMonth(t.Context(), later)
		require.NoError(t, err)
		require.Equal(t, want, rolled, "whether a month was rolled up")
	}
	month(true)
	compareReports(t, s, dice, "month merged")
	month(false)
	write(50)
	compareReports(t, s, dice, "after late rows in the merged month")
	month(true)
	updateCatalog(t, s, catalog.Op{Organization: &catalog.Organization{ID: "1", Name: "apex"}})
	compareReports(t, s, dice, "month merged again, new owners and names")
	write(50)
	compareReports(t, s, dice, "after rows with old names")
	updateCatalog(t, s, catalog.Op{Organization: &catalog.Organization{ID: "1", Name: "apex"}},
		catalog.Op{Organization: &catalog.Organization{ID: "2", Name: "acme"}}, catalog.Op{Organization: &catalog.Organization{ID: "1", Name: "other"}})
	compareReports(t, s, dice, "after two organizations swapped names")
}

// Clients may send another version with each request, so only a limited number is kept forever.
func TestRollupsKeepOnlyFrequentValues(t *testing.T) {
	now := time.Now().Add(25 * time.Hour) // days can expire one day after their rollup
	s := openStore(t, now.Sub(november(11)))
	at := time.Date(2026, 11, 10, 6, 0, 0, 0, time.UTC)
	var events []*event.Event
	add := func(version string) {
		events = append(events, &event.Event{
			Time: at, Type: event.BinaryDownload, Owner: "many", PackageID: "m", Version: version, Page: "https://example.test/?" + version, Countable: true,
		})
	}
	for i := range 2500 {
		add(fmt.Sprintf("a%d", i))
	}
	for range 3 {
		add("real")
		add("") // unknown
	}
	writeEvents(t, s, 2, events)
	rollUp(t, s, now)
	for _, packageID := range []string{"", "m"} {
		t.Run("package="+packageID, func(t *testing.T) {
			day := at.Truncate(24 * time.Hour)
			q := report.Query{Owner: "many", PackageID: packageID, From: day, To: day.AddDate(0, 0, 1)}
			rows, err := report.New(s).Top(t.Context(), q, report.ByVersion, 5000)
			require.NoError(t, err)
			require.Equal(t, 2002, len(rows), "number of versions")

			if want := (report.Row{Key: report.Others, Label: report.Others, Count: 501, Unique: -1}); rows[0] != want {
				t.Errorf("first %+v, want %+v", rows[0], want)
			}
			assert.EqualValues(t, 3, rows[1].Count, "count of the second row")
			assert.Equal(t, "real", rows[2].Key, "version of the third row")
			assert.EqualValues(t, 3, rows[2].Count, "count of the third row")

			totals, err := report.New(s).Totals(t.Context(), q)
			require.NoError(t, err)
			assert.EqualValues(t, 2506, totals.Downloads, "Downloads")

			q.Filters = only(report.ByVersion, "a999") // one of the others, so rows are read
			totals, err = report.New(s).Totals(t.Context(), q)
			require.NoError(t, err, "a rare version")
			assert.EqualValues(t, 1, totals.Downloads, "a rare version: Downloads")

			q.Filters = only(report.ByVersion, report.Others)
			totals, err = report.New(s).Totals(t.Context(), q)
			require.NoError(t, err, "all others")
			assert.EqualValues(t, 501, totals.Downloads, "all others: Downloads")
		})
	}

	days, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	require.Equal(t, 1, days, "expired days")

	_, err = report.New(s).Totals(t.Context(), report.Query{Filters: only(report.ByVersion, "a999")})
	assert.ErrorIs(t, err, report.ErrExpired, "a rare version that has expired")
}

// A merged month counts unique sources exactly up to the limit, as merged days do.
func TestUniquesOfMergedMonthsAreExact(t *testing.T) {
	s, _ := rolledStore(t, rand.New(rand.NewPCG(1, 2)), 500)
	sequence := uint64(1000)
	month := func(start time.Time, from, to int) {
		for i := from; i < to; i += 3000 {
			var events []*event.Event
			for j := i; j < min(i+3000, to); j++ {
				at := start.Add(time.Duration(j) * time.Minute)
				events = append(events, &event.Event{
					ID: event.NewID(at), Time: at, Owner: "many", PackageID: "m", Type: event.BinaryDownload, Countable: true,
					SourceID: [16]byte{byte(j * 7), byte(j >> 8), byte(j), 3, byte(start.Month())}, EndpointID: [16]byte{byte(j / 2), byte(j >> 9), 4},
				})
			}
			sequence++
			writeEvents(t, s, sequence, events)
		}
	}
	month(time.Date(2026, 9, 1, 0, 0, 0, 0, time.UTC), 0, 9000)
	month(time.Date(2026, 10, 1, 0, 0, 0, 0, time.UTC), 0, 900)
	rollUp(t, s, rollNow)
	for range 2 {
		rolled, err := s.RollMonth(t.Context(), rollNow)
		require.NoError(t, err)
		require.True(t, rolled, "no month was rolled up")
	}
	for _, from := range []int{8, 9, 10} {
		q := report.Query{Owner: "many", PackageID: "m", From: time.Date(2026, time.Month(from), 1, 0, 0, 0, 0, time.UTC), To: november(3)}
		got, err := report.New(s).Totals(t.Context(), q)
		require.NoError(t, err)
		want, err := report.New(withoutRollups{s}).Totals(t.Context(), q)
		require.NoError(t, err, "from month %d", from)
		assert.Equal(t, want, got, "from month %d", from)
		assert.NotZero(t, got.UniqueSources, "from month %d: UniqueSources", from)

		q.Measure = report.UniqueSources
		points, err := report.New(s).Series(t.Context(), q, report.Month)
		want2, err2 := report.New(withoutRollups{s}).Series(t.Context(), q, report.Month)
		compareResults(t, fmt.Sprintf("months from %d", from), points, want2, err, err2)
	}
}

// Counting the remaining rows after some have expired would give too few uniques.
func TestUniquesIncludeExpiredRows(t *testing.T) {
	s := openStore(t, 7*24*time.Hour)
	now := time.Now().Add(48 * time.Hour) // days can expire one day after their rollup
	day := func(before int) time.Time { return now.UTC().Truncate(24*time.Hour).AddDate(0, 0, -before) }
	// Together a little more than sketches count exactly, so that the report would read rows.
	const expired, kept = 6000, 4050
	dice := rand.New(rand.NewPCG(1, 2))
	write := func(at time.Time, sequence uint64, sources int) {
		t.Helper()
		events := make([]*event.Event, sources)
		for i := range events {
			var id [16]byte
			binary.LittleEndian.PutUint64(id[:], dice.Uint64())
			events[i] = &event.Event{ID: event.NewID(at), Time: at, Owner: "acme", PackageID: "p", Type: event.BinaryDownload, Version: "1.0", Countable: true, SourceID: id, EndpointID: id}
		}
		writeEvents(t, s, sequence, events)
	}
	write(day(20), 1, expired)
	write(day(5), 2, kept)
	rollUp(t, s, now)
	q := report.Query{Owner: "acme", From: day(25), To: day(3)}
	expect := func(when string, unique int64) {
		t.Helper()
		totals, err := report.New(s).Totals(t.Context(), q)
		require.NoError(t, err)
		n := totals.UniqueSources
		assert.GreaterOrEqual(t, n, int64((expired+kept)*95/100), "%s: UniqueSources", when)
		assert.LessOrEqual(t, n, int64((expired+kept)*105/100), "%s: UniqueSources", when)

		rows, err := report.New(s).Top(t.Context(), q, report.ByVersion, 5)
		require.NoError(t, err, when)
		require.Len(t, rows, 1, "%s: versions", when)
		assert.EqualValues(t, expired+kept, rows[0].Count, "%s: downloads of the version", when)
		assert.Equal(t, unique, rows[0].Unique, "%s: unique sources of the version", when)
	}
	expect("with all rows", expired+kept)

	days, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	require.Equal(t, 1, days, "expired days")

	expect("after a day has expired", -1) // unknown
}

func compareReports(t *testing.T, s *store.Store, dice *rand.Rand, when string) {
	t.Helper()
	rolled, exact := report.New(s), report.New(withoutRollups{s})
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	kolkata, err := time.LoadLocation("Asia/Kolkata")
	require.NoError(t, err)
	dimensions := []report.Dimension{
		report.ByPackage, report.ByVersion, report.ByPlatform, report.ByArch, report.ByClient, report.ByCountry,
		report.ByCompany, report.ByRegion, report.ByDomain, report.ByPage, report.ByType, "variable:none",
		report.ByNetworkOwner, report.ByNetworkType, report.ByCity, report.BySender, report.BySender,
		report.ByMajorVersion, report.ByMinorVersion,
	}
	// What each page asks first. It is also what depends most on names and months.
	for _, q := range []report.Query{{Owner: "acme"}, {Owner: "apex"}, {Owner: "other"}, {Owner: "acme", PackageID: "p1"}} {
		q.From, q.To, q.Measure = november(1), november(31), report.UniqueSources
		for _, get := range []func(*report.Client) (any, error){
			func(r *report.Client) (any, error) { return r.Totals(t.Context(), q) },
			func(r *report.Client) (any, error) { return r.Series(t.Context(), q, report.Day) },
		} {
			got, err := get(rolled)
			want, err2 := get(exact)
			compareResults(t, fmt.Sprintf("%s, %+v", when, q), got, want, err, err2)
		}
	}
	for i := range draws(120) {
		q := report.Query{
			Owner: []string{"", "acme", "apex", "other", "nobody"}[dice.IntN(5)], PackageID: []string{"", "", "p1", "p2"}[dice.IntN(4)],
			From: rollNow.Add(-time.Duration(dice.Int64N(int64(8 * 24 * time.Hour)))), To: rollNow.Add(-time.Duration(dice.Int64N(int64(48 * time.Hour)))),
			Zone: []*time.Location{nil, time.UTC, berlin, kolkata}[dice.IntN(4)], Bots: dice.IntN(3) == 0,
			Measure: []report.Measure{"", report.Downloads, report.Views, report.Events, report.UniqueSources, report.DownloadSources}[dice.IntN(6)],
		}
		switch dice.IntN(8) {
		case 0:
			q.From = time.Time{}
		case 1:
			q.To = time.Time{}
		case 2:
			q.PixelID = "x1"
		case 3: // whole days
			q.From, q.To = november(9), november(12)
		}
		if q.Owner == "" && q.Measure.CountsSources() && q.PackageID+q.PixelID != "" {
			q.Owner = "other" // only here do they have two owners without a transfer
		}
		for range dice.IntN(3) {
			q.Filters = append(q.Filters, report.Filter{
				Dimension: dimensions[dice.IntN(len(dimensions))], Values: []string{"1", "1.0", "linux", "DE", "ACME", "p1", event.Person, ""}[dice.IntN(8):], Exclude: dice.IntN(2) == 0,
			})
		}
		by := dimensions[dice.IntN(len(dimensions))]
		step := []report.Bucket{report.Hour, report.Day, report.Week, report.Month}[dice.IntN(4)]
		name := fmt.Sprintf("%s, query %d: %+v by %s per %s", when, i, q, by, step)

		// One report for each query is enough, because all reports split periods into days in the
		// same way.
		reports := []func(*report.Client) (any, error){
			func(r *report.Client) (any, error) { return r.Totals(t.Context(), q) },
			func(r *report.Client) (any, error) { return r.Top(t.Context(), q, by, 3) },
		}
		if !q.To.IsZero() { // without an end, it would depend on the current time
			reports = append(reports, func(r *report.Client) (any, error) { return r.Series(t.Context(), q, step) })
		}
		if !q.Measure.CountsSources() {
			reports = append(reports,
				func(r *report.Client) (any, error) { return r.Breakdown(t.Context(), q, by, 3) },
				func(r *report.Client) (any, error) { return r.Coverage(t.Context(), q) })
			if !q.From.IsZero() && !q.To.IsZero() {
				reports = append(reports, func(r *report.Client) (any, error) { return r.Stack(t.Context(), q, step, by, 3) }, func(r *report.Client) (any, error) {
					middle := report.DaysAfter(q.From, 2)
					return r.Days(t.Context(), q, report.Span{From: q.From, To: middle}, report.Span{From: middle, To: q.To}, []report.Dimension{by})
				})
			}
		}
		get := reports[dice.IntN(len(reports))]
		got, err := get(rolled)
		want, err2 := get(exact)
		compareResults(t, name, got, want, err, err2)
	}
}

// TestManyUniquesAreEstimated uses more sources than are counted exactly.
func TestManyUniquesAreEstimated(t *testing.T) {
	s := openStore(t, 0)
	const perDay, overlap = 9000, 3000
	dice := rand.New(rand.NewPCG(3, 5))
	id := func() (id [16]byte) {
		binary.LittleEndian.PutUint64(id[:], dice.Uint64())
		return id
	}
	shared := make([][16]byte, overlap)
	for i := range shared {
		shared[i] = id()
	}
	var list []*event.Event
	for day := range 3 {
		at := time.Date(2026, 11, 10+day, 6, 0, 0, 0, time.UTC)
		for i := range perDay {
			e := &event.Event{
				ID: event.NewID(at), Time: at.Add(time.Duration(i) * time.Millisecond), Type: event.BinaryDownload,
				Owner: "acme", PackageID: "p1", Package: "rocket", Countable: true, Status: 302, EndpointID: [16]byte{1, byte(i % 200)},
			}
			if e.SourceID = id(); i < overlap {
				e.SourceID = shared[i]
			}
			list = append(list, e)
		}
	}
	writeEvents(t, s, 1, list)
	// The last day is not over, so its ids come from rows.
	rollUp(t, s, time.Date(2026, 11, 12, 12, 0, 0, 0, time.UTC))
	q := report.Query{Owner: "acme", From: november(10), To: november(13)}
	got, err := report.New(s).Totals(t.Context(), q)
	require.NoError(t, err)
	const want = 3*perDay - 2*overlap
	assert.EqualValues(t, 3*perDay, got.Downloads, "Downloads")
	assert.True(t, got.Approximate, "so many sources must be marked as an estimate")
	assert.GreaterOrEqual(t, got.UniqueSources, int64(want*98/100), "UniqueSources")
	assert.LessOrEqual(t, got.UniqueSources, int64(want*102/100), "UniqueSources")

	// A day with a sketch is counted from its rows if it may have few enough sources for an exact count.
	one := report.Query{Owner: "acme", From: november(10), To: november(11), Measure: report.UniqueSources}
	oneDay, err := report.New(s).Totals(t.Context(), one)
	require.NoError(t, err, "one day")
	assert.False(t, oneDay.Approximate, "one day: the count must be exact")
	assert.EqualValues(t, perDay, oneDay.UniqueSources, "one day: UniqueSources")
	assert.EqualValues(t, 200, oneDay.UniqueEndpoints, "one day: UniqueEndpoints")

	points, err := report.New(s).Series(t.Context(), one, report.Week)
	require.NoError(t, err, "one day, by week")
	require.Len(t, points, 1, "one day, by week")
	assert.False(t, points[0].Approximate, "one day, by week: the count must be exact")
	assert.EqualValues(t, perDay, points[0].Count, "one day, by week: Count")

	q.PackageID = "p2"
	unused, err := report.New(s).Totals(t.Context(), q)
	require.NoError(t, err, "a package without events")
	assert.False(t, unused.Approximate, "a package without events: the count must be exact")
	assert.Zero(t, unused.UniqueSources, "a package without events: UniqueSources")

	days, err := report.New(s).Series(t.Context(), report.Query{Owner: "acme", From: q.From, To: q.To, Measure: report.UniqueSources}, report.Day)
	require.NoError(t, err)
	require.Len(t, days, 3, "days")

	for _, p := range days {
		if p.Count != perDay {
			t.Errorf("%v: %d sources, want %d", p.Time, p.Count, perDay)
		}
	}

	weeks, err := report.New(s).Series(t.Context(), report.Query{Owner: "acme", From: q.From, To: q.To, Measure: report.UniqueSources}, report.Week)
	require.NoError(t, err, "by week")
	require.Len(t, weeks, 1, "weeks")
	assert.Equal(t, got.UniqueSources, weeks[0].Count, "unique sources of the week")
	assert.True(t, weeks[0].Approximate, "the week's count must be marked as an estimate")
}

func TestTopFiltersBySubstring(t *testing.T) {
	s, _ := rolledStore(t, rand.New(rand.NewPCG(3, 4)), 500)
	for _, rolled := range []bool{false, true} {
		if rolled {
			rollUp(t, s, rollNow)
		}
		q := report.Query{Owner: "acme", Filters: []report.Filter{{Dimension: report.ByCompany, Contains: "iniT"}}}
		rows, err := report.New(s).Top(t.Context(), q, report.ByCompany, 10)
		require.NoError(t, err, "rolled up %t", rolled)
		require.Len(t, rows, 1, "rolled up %t: matching companies", rolled)
		assert.Equal(t, "Initech", rows[0].Key, "rolled up %t: company", rolled)
		assert.NotZero(t, rows[0].Count, "rolled up %t: downloads", rolled)
	}
}

// A small project has no downloads on most days. Each gap used as a part of its own would make the report of a year
// a hundred times as slow.
func TestDaysWithoutEventsAreNotRead(t *testing.T) {
	s := openStore(t, 0)
	day := func(n int) time.Time { return time.Date(2026, 3, 1+n, 12, 0, 0, 0, time.UTC) }
	var events []*event.Event
	add := func(n int) *event.Event {
		e := &event.Event{ID: event.NewID(day(n)), Time: day(n), Type: event.BinaryDownload, Owner: "acme", PackageID: "p", Countable: true, SourceID: [16]byte{byte(n), 1}}
		events = append(events, e)
		return e
	}
	for n := 0; n < 200; n += 3 {
		add(n)
	}
	writeEvents(t, s, 1, events)
	rollUp(t, s, day(201))
	q := report.Query{Owner: "acme", From: day(0).Truncate(24 * time.Hour), To: day(200).Truncate(24 * time.Hour)}
	expect := func(when string, spans int) {
		t.Helper()
		got, err := report.Spans(t.Context(), s, q)
		require.NoError(t, err, when)
		assert.Equal(t, spans, got, "%s: periods whose rows are read", when)

		totals, err := report.New(s).Totals(t.Context(), q)
		require.NoError(t, err, when)
		assert.Equal(t, int64(len(events)), totals.Downloads, "%s: Downloads", when)
	}
	expect("rolled up", 1) // the end
	writeEvents(t, s, 2, []*event.Event{add(100), add(61)})
	expect("with late events", 3)
	rollUp(t, s, day(201))
	expect("rolled up again", 1)
}

func TestBacklog(t *testing.T) {
	s := openStore(t, 0)
	day := func(n int) time.Time { return time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, n) }
	var events []*event.Event
	for _, n := range []int{-9, -7, -5, -4, 1} {
		events = append(events, &event.Event{Time: day(n), Type: event.BinaryDownload, Owner: "acme", Countable: true})
	}
	writeEvents(t, s, 1, events)
	check := func(q report.Query, want report.Backlog) {
		t.Helper()
		got, err := report.New(s).Backlog(t.Context(), q)
		require.NoError(t, err)

		period := fmt.Sprintf("backlog from %v to %v", q.From, q.To)
		assert.Equal(t, want.Days, got.Days, "%s: days", period)
		assert.WithinDuration(t, want.First, got.First, 0, "%s: first day", period)
		assert.WithinDuration(t, want.Last, got.Last, 0, "%s: last day", period)
	}
	check(report.Query{}, report.Backlog{Days: 4, First: day(-9), Last: day(-4)})
	check(report.Query{From: day(-7).Add(time.Hour), To: day(-4)}, report.Backlog{Days: 2, First: day(-7), Last: day(-5)})
	rollUp(t, s, time.Now())
	check(report.Query{}, report.Backlog{})
}

// Each dimension has its own column, and its own rollups.
func TestEachDimensionHasTheValuesOfItsField(t *testing.T) {
	s := openStore(t, 0)
	writeEvents(t, s, 1, []*event.Event{{
		Time: noon, Countable: true, Owner: "acme", PackageID: "package", Version: "version", Platform: "platform", Arch: "arch", Client: "client",
		Country: "country", Company: "company", Region: "region", Domain: "domain", Page: "page", Path: "path", Type: "type", State: "state", City: "city",
		NetworkOwner: "network_owner", NetworkType: "network_type", Sender: "sender",
	}})
	rollUp(t, s, rollNow)
	for _, packageID := range []string{"", "package"} {
		q := report.Query{PackageID: packageID, From: november(10), To: november(11)}
		lists, err := report.New(s).Changes(t.Context(), q, november(9), november(10), report.Dimensions(), 5)
		require.NoError(t, err, "package %q", packageID)

		for _, by := range report.Dimensions() {
			t.Run(fmt.Sprintf("package=%s,by=%s", packageID, by), func(t *testing.T) {
				want := strings.NewReplacer("major_", "", "minor_", "", "resolved_", "").Replace(string(by))
				rows := lists[by].Rows
				require.Len(t, rows, 1, "rows")
				assert.Equal(t, want, rows[0].Key, "key")
				assert.EqualValues(t, 1, rows[0].Count, "count")
			})
		}
	}
}

// Reading very many rows would slow down a page, so it does without some figures.
func TestOptionalFiguresAreLeftOutIfThereAreTooManyRows(t *testing.T) {
	s := openStore(t, 0)
	writeEvents(t, s, 1, []*event.Event{served(event.BinaryDownload, nil)})
	rollUp(t, s, rollNow)
	r, q := report.New(s), report.Query{From: november(10), To: november(11)}
	for downloads, want := range map[int]string{2_000_000: "1 unique, compared: true, 1 series", 2_000_001: "-1 unique, compared: false, 0 series"} {
		rows, err := s.QueryContext(t.Context(), fmt.Sprintf("UPDATE rollup_type SET downloads = %d; UPDATE rollup_owners SET downloads = %[1]d WHERE dimension = 'type'", downloads))
		require.NoError(t, err)
		rows.Close()
		city := []report.Dimension{report.ByCity} // it has no rollups
		top, err := r.Top(t.Context(), q, report.ByPackage, 1)
		changes, err2 := r.Changes(t.Context(), report.Query{From: november(11), To: november(12)}, q.From, q.To, city, 1)
		days, err3 := r.Days(t.Context(), q, report.Span{From: q.From, To: q.From}, report.Span{From: q.From, To: q.To}, city)
		require.NoError(t, errors.Join(err, err2, err3))
		if got := fmt.Sprintf("%d unique, compared: %v, %d series", top[0].Unique, changes[report.ByCity].Compared, len(days)); got != want {
			t.Errorf("%d downloads: %s, want %s", downloads, got, want)
		}
	}
}
