package report_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func TestTotalsByEventType(t *testing.T) {
	pixel := func(e *event.Event) { e.PackageID, e.Package, e.PixelID, e.Pixel = "", "", "x1", "readme" }
	tests := map[string]struct {
		event *event.Event
		want  report.Totals
	}{
		"a pull":                         {served(event.ManifestFetch, nil), report.Totals{Downloads: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"a file":                         {served(event.BinaryDownload, nil), report.Totals{Downloads: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"an installation":                {served(event.PackageInstall, nil), report.Totals{Downloads: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"an unknown type":                {served("mirror-sync", nil), report.Totals{Downloads: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"a view":                         {served(event.PixelFetch, pixel), report.Totals{Views: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"an unknown type of a pixel":     {served("page-view", pixel), report.Totals{Views: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"a collected event":              {served(event.Custom, nil), report.Totals{Events: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"an event with a type":           {served("signup", func(e *event.Event) { e.PackageType = "event" }), report.Totals{Events: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"a HEAD request":                 {served(event.BinaryDownload, func(e *event.Event) { e.Countable = false }), report.Totals{}},
		"an unknown source":              {served(event.BinaryDownload, func(e *event.Event) { e.SourceID, e.EndpointID = [16]byte{}, [16]byte{} }), report.Totals{Downloads: 1}},
		"a company":                      {served(event.BinaryDownload, func(e *event.Event) { e.Company = "ACME" }), report.Totals{Downloads: 1, UniqueSources: 1, UniqueEndpoints: 1, Companies: 1}},
		"a crawler":                      {served(event.BinaryDownload, func(e *event.Event) { e.Bot = true }), report.Totals{}},
		"before the period":              {served(event.BinaryDownload, func(e *event.Event) { e.Time = noon.Add(-25 * time.Hour) }), report.Totals{}},
		"at the end of the period":       {served(event.BinaryDownload, func(e *event.Event) { e.Time = noon.Add(24 * time.Hour) }), report.Totals{}},
		"at the beginning of the period": {served(event.BinaryDownload, func(e *event.Event) { e.Time = noon.Add(-24 * time.Hour) }), report.Totals{Downloads: 1, UniqueSources: 1, UniqueEndpoints: 1}},
		"another owner":                  {served(event.BinaryDownload, func(e *event.Event) { e.Owner = "other" }), report.Totals{}},
	}
	var events []*event.Event
	for name, test := range tests {
		test.event.Page = name
		events = append(events, test.event)
	}
	r := reader(t, events...)
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			q := report.Query{Owner: "acme", Filters: only(report.ByPage, name), From: noon.Add(-24 * time.Hour), To: noon.Add(24 * time.Hour)}
			got, err := r.Totals(t.Context(), q)
			require.NoError(t, err)
			assert.Equal(t, test.want, got)
		})
	}

	got, err := r.Totals(t.Context(), report.Query{Bots: true, Filters: only(report.ByPage, "a crawler")})
	require.NoError(t, err, "with bots")
	assert.EqualValues(t, 1, got.Downloads, "with bots: Downloads")
}

func TestTopRanksAndFilters(t *testing.T) {
	version := func(v, platform, plan string) func(*event.Event) {
		return func(e *event.Event) {
			e.Version, e.Platform = v, platform
			e.SourceID = [16]byte{1}
			if plan != "" {
				e.Variables = []event.Variable{{Name: "plan", Value: plan}}
			}
		}
	}
	r := reader(t,
		served(event.BinaryDownload, version("1.0", "linux", "free")),
		served(event.BinaryDownload, version("1.0", "linux", "paid")),
		served(event.BinaryDownload, version("2.0", "macos", "paid")),
		served(event.BinaryDownload, version("", "windows", "")),
		served(event.PixelFetch, func(e *event.Event) { e.PackageID, e.PixelID = "", "x1" }),
		served(event.BinaryDownload, func(e *event.Event) {
			e.PackageID, e.Package, e.Version, e.Time = "p2", "old name", "9", noon.Add(-time.Hour)
		}),
		served(event.BinaryDownload, func(e *event.Event) { e.PackageID, e.Package, e.Version = "p2", "new name", "9" }),
	)
	tests := map[string]struct {
		by    report.Dimension
		query report.Query
		limit int
		want  string // the rows, each as {key label count unique}
	}{
		"by version":              {by: report.ByVersion, query: report.Query{PackageID: "p1"}, limit: 10, want: "[{1.0 1.0 2 1} {  1 1} {2.0 2.0 1 1}]"},
		"limit of one":            {by: report.ByVersion, query: report.Query{PackageID: "p1"}, limit: 1, want: "[{1.0 1.0 2 1}]"},
		"by package, latest name": {by: report.ByPackage, query: report.Query{}, limit: 10, want: "[{p1 rocket 4 1} {p2 new name 2 2}]"},
		"by a variable":           {by: "variable:plan", query: report.Query{PackageID: "p1"}, limit: 10, want: "[{paid paid 2 1} {  1 1} {free free 1 1}]"},
		"views":                   {by: report.ByType, query: report.Query{Measure: report.Views}, limit: 10, want: "[{pixel-fetch pixel-fetch 1 1}]"},
		"by unique sources":       {by: report.ByPackage, query: report.Query{Measure: report.UniqueSources}, limit: 10, want: "[{p2 new name 2 2} {  1 1} {p1 rocket 1 1}]"},
		"one value":               {by: report.ByPlatform, query: report.Query{Filters: only(report.ByVersion, "1.0")}, limit: 10, want: "[{linux linux 2 1}]"},
		"several values": {
			by:    report.ByPlatform,
			query: report.Query{Filters: only(report.ByVersion, "1.0", "2.0")},
			limit: 10,
			want:  "[{linux linux 2 1} {macos macos 1 1}]",
		},
		"unknown": {by: report.ByPlatform, query: report.Query{Filters: only(report.ByVersion, "")}, limit: 10, want: "[{windows windows 1 1}]"},
		"all but one": {
			by:    report.ByPlatform,
			query: report.Query{PackageID: "p1", Filters: except(report.ByVersion, "1.0")},
			limit: 10,
			want:  "[{macos macos 1 1} {windows windows 1 1}]",
		},
		"all but unknown": {
			by:    report.ByPlatform,
			query: report.Query{PackageID: "p1", Filters: except(report.ByVersion, "")},
			limit: 10,
			want:  "[{linux linux 2 1} {macos macos 1 1}]",
		},
		"upper and lower case": {by: report.ByVersion, query: report.Query{Filters: only(report.ByPlatform, "macOS", "Windows")}, limit: 10, want: "[{  1 1} {2.0 2.0 1 1}]"},
		"excluded, in capitals": {
			by:    report.ByVersion,
			query: report.Query{PackageID: "p1", Filters: except(report.ByPlatform, "LINUX")},
			limit: 10,
			want:  "[{  1 1} {2.0 2.0 1 1}]",
		},
		"capitals in a variable": {by: report.ByVersion, query: report.Query{Filters: only("variable:plan", "Free")}, limit: 10, want: "[]"},
		"a variable's value":     {by: report.ByVersion, query: report.Query{Filters: only("variable:plan", "free")}, limit: 10, want: "[{1.0 1.0 1 1}]"},
		"nothing to keep": {
			by:    report.ByVersion,
			query: report.Query{PackageID: "p1", Filters: []report.Filter{{Dimension: report.ByVersion}}},
			limit: 1,
			want:  "[{1.0 1.0 2 1}]",
		},
		"two filters": {
			by:    report.ByVersion,
			query: report.Query{Filters: only(report.ByPlatform, "linux")}.Where(only("variable:plan", "paid")[0]),
			limit: 10,
			want:  "[{1.0 1.0 1 1}]",
		},
		"SQL injection": {by: report.ByVersion, query: report.Query{Filters: only(report.ByVersion, "' OR true --")}, limit: 10, want: "[]"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			rows, err := r.Top(t.Context(), test.query, test.by, test.limit)
			require.NoError(t, err)

			var got []string
			for _, row := range rows {
				got = append(got, fmt.Sprintf("{%s %s %d %d}", row.Key, row.Label, row.Count, row.Unique))
			}
			assert.Equal(t, test.want, fmt.Sprint(got), "rows, each as {key label count unique}")
		})
	}
}

func TestInvalidQueriesAreErrors(t *testing.T) {
	r := reader(t)
	year := report.Query{From: noon.AddDate(-10, 0, 0), To: noon}
	fails := func(_ any, err error) error { return err }
	hours := func(n time.Duration) report.Query { return report.Query{From: noon, To: noon.Add(n * time.Hour)} }
	for name, err := range map[string]error{
		"dimension":        fails(r.Top(t.Context(), year, "nope", 1)),
		"variable's name":  fails(r.Top(t.Context(), year, "variable:", 1)),
		"measure":          fails(r.Top(t.Context(), report.Query{Measure: "nope"}, report.ByType, 1)),
		"measure of time":  fails(r.Series(t.Context(), report.Query{Measure: "nope"}, report.Day)),
		"measure of lists": fails(r.Series(t.Context(), report.Query{Measure: report.SourceDays}, report.Week)),
		"bucket":           fails(r.Series(t.Context(), year, "minute")),
		"too many buckets": fails(r.Series(t.Context(), hours(20_001), report.Hour)),
		"filter":           fails(r.Totals(t.Context(), report.Query{Filters: only("nope", "x")})),
		"search":           fails(r.Totals(t.Context(), year.Where(report.Filter{Dimension: "nope", Contains: "x"}))),
		"pair":             fails(r.Pairs(t.Context(), year, [2]report.Dimension{report.ByPackage, "nope"}, 1)),
		"days":             fails(r.Days(t.Context(), year, report.Span{}, report.Span{}, nil)),
		"days without end": fails(r.Days(t.Context(), report.Query{From: noon}, report.Span{}, report.Span{}, report.Dimensions())),
		"breakdown":        fails(r.Breakdown(t.Context(), year, "nope", 1)),
		"coverage":         fails(r.Coverage(t.Context(), report.Query{Measure: report.UniqueSources})),
	} {
		assert.ErrorIs(t, err, report.ErrQuery, name)
	}
	if _, _, err := report.Where(only("nope", "x"), nil); !errors.Is(err, report.ErrQuery) {
		t.Errorf("filter of an export: %v", err)
	}

	got, err := r.Series(t.Context(), hours(20_000), report.Hour)
	require.NoError(t, err, "the longest series")
	assert.Equal(t, 20_000, len(got), "points of the longest series")

	got, err = r.Series(t.Context(), report.Query{}, report.Day)
	require.NoError(t, err, "series without events")
	assert.Empty(t, got, "series without events")

	_, err = report.New(nil).Latest(t.Context(), report.Query{}, 1)
	assert.ErrorIs(t, err, report.ErrDisabled)
}

// DuckDB computes the buckets. They must match the calendar of the time zone in Go's time package.
func TestSeriesUseTheCalendarOfTheTimeZone(t *testing.T) {
	from := time.Date(2026, 2, 27, 22, 15, 0, 0, time.UTC)
	to := time.Date(2026, 12, 3, 9, 45, 0, 0, time.UTC)
	random := rand.New(rand.NewPCG(1, 2))
	var events []*event.Event
	for range 1000 {
		at := from.Add(time.Duration(random.Int64N(int64(to.Sub(from))))).Truncate(time.Microsecond)
		events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Time = at }))
	}
	// Both ends of the period, and the hours around the changes to and from daylight saving time.
	for _, at := range []time.Time{from, to.Add(-time.Microsecond), time.Date(2026, 10, 25, 0, 30, 0, 0, time.UTC), time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC), time.Date(2026, 3, 29, 1, 0, 0, 0, time.UTC)} {
		events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Time = at }))
	}
	r := reader(t, events...)
	slices.SortFunc(events, func(a, b *event.Event) int { return a.Time.Compare(b.Time) })
	before := func(t time.Time) int64 {
		return int64(sort.Search(len(events), func(i int) bool { return !events[i].Time.Before(t) }))
	}
	for _, name := range []string{"UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe", "Pacific/Apia", "America/Santiago", "Atlantic/Azores"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Skipf("no time zone data: %v", err)
		}
		offsetInWholeHours := name != "Asia/Kolkata" && name != "Australia/Lord_Howe"

		for _, step := range []report.Bucket{report.Hour, report.Day, report.Week, report.Month} {
			t.Run(name+" by "+string(step), func(t *testing.T) {
				q := report.Query{From: from, To: to, Zone: zone}
				points, err := r.Series(t.Context(), q, step)
				require.NoError(t, err)
				var sum int64
				for i, p := range points {
					sum += p.Count
					end := to
					if i+1 < len(points) {
						end = points[i+1].Time
					}
					if !p.Time.Before(end) {
						t.Fatalf("bucket %d begins at %v, the next at %v", i, p.Time, end)
					}
					if want := before(end) - before(p.Time); p.Count != want {
						t.Errorf("%v: %d events, want %d", p.Time, p.Count, want)
					}

					local := p.Time.In(zone)
					if step == report.Hour && offsetInWholeHours {
						assert.Zero(t, local.Minute(), "minute of the bucket that begins at %v", local)
					}
					if step != report.Hour { // daylight saving time can skip midnight
						assert.LessOrEqual(t, local.Hour(), 1, "hour of the bucket that begins at %v", local)
					}
					if step == report.Week {
						assert.Equal(t, time.Monday, local.Weekday(), "weekday of the bucket that begins at %v", local)
					}
					if step == report.Month {
						assert.Equal(t, 1, local.Day(), "day of the bucket that begins at %v", local)
					}
				}
				if sum != int64(len(events)) {
					t.Errorf("%d events in total, want %d", sum, len(events))
				}
			})
		}
	}
}

func TestSeriesWithoutAPeriodBeginWithTheFirstEvent(t *testing.T) {
	old := time.Now().AddDate(0, 0, -3)
	r := reader(t, served(event.BinaryDownload, func(e *event.Event) { e.Time = old }), served(event.BinaryDownload, func(e *event.Event) { e.Time = time.Now().Add(-time.Minute) }))
	got, err := r.Series(t.Context(), report.Query{}, report.Day)
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(got), 3, "days in the series")
	require.LessOrEqual(t, len(got), 5, "days in the series")
	assert.EqualValues(t, 1, got[0].Count, "downloads on the first day")
	assert.Zero(t, got[1].Count, "downloads on the second day")

	got, err = r.Series(t.Context(), report.Query{Measure: report.UniqueSources}, report.Month)
	require.NoError(t, err)
	var sum int64
	for _, p := range got {
		sum += p.Count
	}
	assert.EqualValues(t, 2, sum, "sum of the unique sources in %v", got)
}

func TestLatestReturnsNewestFirst(t *testing.T) {
	var events []*event.Event
	for i, age := range []time.Duration{100 * 24 * time.Hour, time.Minute, 25 * time.Hour, 2 * time.Minute, 0} {
		events = append(events, served(event.BinaryDownload, func(e *event.Event) {
			e.Time, e.Path, e.Countable, e.Pixel = time.Now().Add(-age), fmt.Sprint(i), i != 1, "readme"
			e.Version, e.Platform, e.Client, e.Country, e.Domain = "1.0", "linux", "curl", "DE", "get.test"
		}))
	}
	r := reader(t, events...)
	for limit, want := range map[int]string{0: "", 1: "4", 3: "413", 4: "4132", 10: "41320"} {
		got, err := r.Latest(t.Context(), report.Query{}, limit)
		paths := ""
		for _, l := range got {
			paths += l.Path
		}
		require.NoError(t, err, "limit %d", limit)
		assert.Equal(t, want, paths, "limit %d: paths", limit)
	}
	e := events[1]
	got, err := r.Latest(t.Context(), report.Query{From: e.Time.Add(-time.Second), To: e.Time.Add(time.Second)}, 5)
	compareResults(t, "one event", got, []report.Latest{{
		ID: event.FormatID(e.ID), Time: e.Time.UTC().Truncate(time.Microsecond), Type: e.Type, Owner: "acme", PackageID: "p1", Package: "rocket", Pixel: "readme",
		Version: "1.0", Platform: "linux", Client: "curl", Country: "DE", Domain: "get.test", Path: "1", Status: 200,
	}}, err)

	got, err = r.Latest(t.Context(), report.Query{}, 1)
	require.NoError(t, err)
	assert.True(t, got[0].Counted, "the newest event must be marked as counted: %+v", got[0])
}

func TestBreakdownAndCoverage(t *testing.T) {
	of := func(company, domain, kind string, change func(*event.Event)) func(*event.Event) {
		return func(e *event.Event) {
			e.Company, e.CompanyDomain, e.NetworkType, e.SourceID = company, domain, kind, [16]byte{7}
			if change != nil {
				change(e)
			}
		}
	}
	r := reader(t,
		served(event.BinaryDownload, of("ACME", "old.test", "business", func(e *event.Event) { e.Time = noon.Add(-24 * time.Hour) })),
		served(event.BinaryDownload, of("ACME", "acme.test", "business", func(e *event.Event) { e.PackageID = "p2" })),
		served(event.PixelFetch, of("ACME", "", "business", func(e *event.Event) { e.PackageID, e.PixelID, e.Time = "", "x1", noon.Add(time.Hour) })),
		served(event.BinaryDownload, of("Initech", "", "business", nil)),
		served(event.BinaryDownload, of("", "", "hosting", nil)),
		served(event.BinaryDownload, of("", "", "isp", nil)),
		served(event.BinaryDownload, of("", "", "business", nil)),
		served(event.BinaryDownload, of("", "", "", nil)),
	)
	q := report.Query{Owner: "acme", From: noon.Add(-48 * time.Hour), To: noon.Add(48 * time.Hour)}
	parts, err := r.Breakdown(t.Context(), q, report.ByCompany, 2)
	day := noon.Truncate(24 * time.Hour)
	want := []report.Part{
		{Downloads: 4, Unique: 1, Packages: 1, First: day, Last: day},
		{Key: "ACME", Label: "ACME", Domain: "acme.test", Downloads: 2, Views: 1, Unique: 1, Packages: 2, First: day.AddDate(0, 0, -1), Last: day},
	}
	require.NoError(t, err)
	assert.Equal(t, want, parts, "parts")

	coverage, err := r.Coverage(t.Context(), q)
	require.NoError(t, err)
	assert.Equal(t, report.Coverage{Company: 3, Hosting: 1, ISP: 1, Unknown: 2}, coverage)

	q.Measure = report.UniqueSources
	if _, err := r.Breakdown(t.Context(), q, report.ByCompany, 2); !errors.Is(err, report.ErrQuery) {
		t.Errorf("by unique sources: %v", err)
	}
}

func TestAddFilterJoinsAlternatives(t *testing.T) {
	first := only(report.ByCountry, "DE")
	filters := first
	for _, value := range []string{"FR", "FR", "-US"} {
		value, exclude := strings.CutPrefix(value, "-")
		filters = report.AddFilter(filters, report.ByCountry, value, exclude)
	}
	compareResults(t, "filters", report.AddFilter(filters, report.ByCity, "Ulm", false),
		slices.Concat(only(report.ByCountry, "DE", "FR"), except(report.ByCountry, "US"), only(report.ByCity, "Ulm")))
	compareResults(t, "the given filters", first, only(report.ByCountry, "DE"))
}
