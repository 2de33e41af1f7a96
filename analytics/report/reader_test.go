package report_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func reader(t testing.TB, events ...*event.Event) *report.Reader {
	t.Helper()
	s := openStore(t, 0)
	if len(events) > 0 {
		writeEvents(t, s, 1, events)
	}
	return report.New(s)
}

var noon = time.Date(2026, 11, 10, 12, 0, 0, 0, time.UTC)

// served returns a countable event with a new source. change may be nil.
func served(kind string, change func(*event.Event)) *event.Event {
	e := &event.Event{
		ID: event.NewID(noon), Time: noon, Type: kind, Owner: "acme", PackageID: "p1", Package: "rocket",
		Countable: true, Status: 200, SourceID: event.NewID(noon), EndpointID: [16]byte{1},
	}
	if change != nil {
		change(e)
	}
	return e
}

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
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := reader(t, test.event)
			q := report.Query{Owner: "acme", From: noon.Add(-24 * time.Hour), To: noon.Add(24 * time.Hour)}
			got, err := r.Totals(t.Context(), q)
			if err != nil || got != test.want {
				t.Errorf("got %+v, %v, want %+v", got, err, test.want)
			}
			q.Bots = true
			if got, err := r.Totals(t.Context(), q); err != nil || test.event.Bot && got.Downloads != 1 {
				t.Errorf("with bots: %+v, %v", got, err)
			}
		})
	}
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
		want  string
	}{
		"by version":              {report.ByVersion, report.Query{PackageID: "p1"}, 10, "[{1.0 1.0 2 1} {  1 1} {2.0 2.0 1 1}]"},
		"limit of one":            {report.ByVersion, report.Query{PackageID: "p1"}, 1, "[{1.0 1.0 2 1}]"},
		"by package, latest name": {report.ByPackage, report.Query{}, 10, "[{p1 rocket 4 1} {p2 new name 2 2}]"},
		"by a variable":           {"variable:plan", report.Query{PackageID: "p1"}, 10, "[{paid paid 2 1} {  1 1} {free free 1 1}]"},
		"views":                   {report.ByType, report.Query{Measure: report.Views}, 10, "[{pixel-fetch pixel-fetch 1 1}]"},
		"by unique sources":       {report.ByPackage, report.Query{Measure: report.UniqueSources}, 10, "[{p2 new name 2 2} {  1 1} {p1 rocket 1 1}]"},
		"one value":               {report.ByPlatform, report.Query{Filters: []report.Filter{{Dimension: report.ByVersion, Values: []string{"1.0"}}}}, 10, "[{linux linux 2 1}]"},
		"several values":          {report.ByPlatform, report.Query{Filters: []report.Filter{{Dimension: report.ByVersion, Values: []string{"1.0", "2.0"}}}}, 10, "[{linux linux 2 1} {macos macos 1 1}]"},
		"unknown":                 {report.ByPlatform, report.Query{Filters: []report.Filter{{Dimension: report.ByVersion, Values: []string{""}}}}, 10, "[{windows windows 1 1}]"},
		"all but one":             {report.ByPlatform, report.Query{PackageID: "p1", Filters: []report.Filter{{Dimension: report.ByVersion, Values: []string{"1.0"}, Exclude: true}}}, 10, "[{macos macos 1 1} {windows windows 1 1}]"},
		"all but unknown":         {report.ByPlatform, report.Query{PackageID: "p1", Filters: []report.Filter{{Dimension: report.ByVersion, Values: []string{""}, Exclude: true}}}, 10, "[{linux linux 2 1} {macos macos 1 1}]"},
		"upper and lower case":    {report.ByVersion, report.Query{Filters: []report.Filter{{Dimension: report.ByPlatform, Values: []string{"macOS", "Windows"}}}}, 10, "[{  1 1} {2.0 2.0 1 1}]"},
		"excluded, in capitals":   {report.ByVersion, report.Query{PackageID: "p1", Filters: []report.Filter{{Dimension: report.ByPlatform, Values: []string{"LINUX"}, Exclude: true}}}, 10, "[{  1 1} {2.0 2.0 1 1}]"},
		"capitals in a variable":  {report.ByVersion, report.Query{Filters: []report.Filter{{Dimension: "variable:plan", Values: []string{"Free"}}}}, 10, "[]"},
		"a variable's value":      {report.ByVersion, report.Query{Filters: []report.Filter{{Dimension: "variable:plan", Values: []string{"free"}}}}, 10, "[{1.0 1.0 1 1}]"},
		"nothing to keep":         {report.ByVersion, report.Query{PackageID: "p1", Filters: []report.Filter{{Dimension: report.ByVersion}}}, 1, "[{1.0 1.0 2 1}]"},
		"SQL injection":           {report.ByVersion, report.Query{Filters: []report.Filter{{Dimension: report.ByVersion, Values: []string{"' OR true --"}}}}, 10, "[]"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			got, err := r.Top(t.Context(), test.query, test.by, test.limit)
			if err != nil || fmt.Sprint(got) != test.want {
				t.Errorf("got %v, %v, want %s", got, err, test.want)
			}
		})
	}
}

func TestInvalidQueriesAreErrors(t *testing.T) {
	r := reader(t)
	year := report.Query{From: noon.AddDate(-10, 0, 0), To: noon}
	for name, f := range map[string]func() error{
		"dimension":       func() error { _, err := r.Top(t.Context(), year, "nope", 1); return err },
		"variable's name": func() error { _, err := r.Top(t.Context(), year, "variable:", 1); return err },
		"measure": func() error {
			_, err := r.Top(t.Context(), report.Query{Measure: "nope"}, report.ByType, 1)
			return err
		},
		"measure of time":  func() error { _, err := r.Series(t.Context(), report.Query{Measure: "nope"}, report.Day); return err },
		"bucket":           func() error { _, err := r.Series(t.Context(), year, "minute"); return err },
		"too many buckets": func() error { _, err := r.Series(t.Context(), year, report.Hour); return err },
		"filter": func() error {
			_, err := r.Totals(t.Context(), report.Query{Filters: []report.Filter{{Dimension: "nope", Values: []string{"x"}}}})
			return err
		},
	} {
		if err := f(); !errors.Is(err, report.ErrQuery) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got, err := r.Series(t.Context(), report.Query{}, report.Day); err != nil || len(got) != 0 {
		t.Errorf("series without events: %v, %v", got, err)
	}
	if _, err := report.New(nil).Latest(t.Context(), report.Query{}, 1); !errors.Is(err, report.ErrDisabled) {
		t.Error(err)
	}
}

// DuckDB computes the buckets. They must match the calendar of the time zone in Go's time package.
func TestSeriesUseTheCalendarOfTheTimeZone(t *testing.T) {
	from := time.Date(2026, 2, 27, 22, 15, 0, 0, time.UTC)
	to := time.Date(2026, 12, 3, 9, 45, 0, 0, time.UTC)
	random := rand.New(rand.NewPCG(1, 2))
	var events []*event.Event
	for range 3000 {
		at := from.Add(time.Duration(random.Int64N(int64(to.Sub(from))))).Truncate(time.Microsecond)
		events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Time = at }))
	}
	// Both ends of the period, and the hours around the changes to and from daylight saving time.
	for _, at := range []time.Time{from, to.Add(-time.Microsecond), time.Date(2026, 10, 25, 0, 30, 0, 0, time.UTC), time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC), time.Date(2026, 3, 29, 1, 0, 0, 0, time.UTC)} {
		events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Time = at }))
	}
	r := reader(t, events...)
	for _, name := range []string{"UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe", "Pacific/Apia", "America/Santiago", "Atlantic/Azores"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Skipf("no time zone data: %v", err)
		}
		for _, step := range []report.Bucket{report.Hour, report.Day, report.Week, report.Month} {
			t.Run(name+" by "+string(step), func(t *testing.T) {
				q := report.Query{From: from, To: to, Zone: zone}
				points, err := r.Series(t.Context(), q, step)
				if err != nil {
					t.Fatal(err)
				}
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
					var want int64
					for _, e := range events {
						if !e.Time.Before(p.Time) && e.Time.Before(end) {
							want++
						}
					}
					if p.Count != want {
						t.Errorf("%v: %d events, want %d", p.Time, p.Count, want)
					}
					local := p.Time.In(zone)
					if local.Minute() != 0 && step == report.Hour && name != "Asia/Kolkata" && name != "Australia/Lord_Howe" || step != report.Hour && (local.Hour() > 1) ||
						step == report.Week && local.Weekday() != time.Monday || step == report.Month && local.Day() != 1 {
						t.Errorf("a bucket begins at %v", local)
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
	if err != nil || len(got) < 3 || len(got) > 5 || got[0].Count != 1 || got[1].Count != 0 {
		t.Errorf("got %v, %v", got, err)
	}
	got, err = r.Series(t.Context(), report.Query{Measure: report.UniqueSources}, report.Month)
	var sum int64
	for _, p := range got {
		sum += p.Count
	}
	if err != nil || sum != 2 {
		t.Errorf("unique sources: %v, %v", got, err)
	}
}

func TestLatestReturnsNewestFirst(t *testing.T) {
	var events []*event.Event
	for i, age := range []time.Duration{100 * 24 * time.Hour, time.Minute, 25 * time.Hour, 2 * time.Minute, 0} {
		events = append(events, served(event.BinaryDownload, func(e *event.Event) {
			e.Time, e.Path, e.Countable, e.Pixel = time.Now().Add(-age), fmt.Sprint(i), i != 1, "readme"
		}))
	}
	r := reader(t, events...)
	for limit, want := range map[int]string{0: "", 1: "4", 3: "413", 4: "4132", 10: "41320"} {
		got, err := r.Latest(t.Context(), report.Query{}, limit)
		paths := ""
		for _, l := range got {
			paths += l.Path
		}
		if err != nil || paths != want {
			t.Errorf("limit %d: %s, %v, want %s", limit, paths, err, want)
		}
	}
	got, err := r.Latest(t.Context(), report.Query{}, 2)
	if err != nil || got[1].Counted || !got[0].Counted || got[0].ID == "" || got[0].Owner != "acme" || got[0].Status != 200 || got[0].Pixel != "readme" {
		t.Errorf("%+v, %v", got, err)
	}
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
	if err != nil || !reflect.DeepEqual(parts, want) {
		t.Errorf("got %+v, %v\nwant %+v", parts, err, want)
	}
	coverage, err := r.Coverage(t.Context(), q)
	if want := (report.Coverage{Company: 3, Hosting: 1, ISP: 1, Unknown: 2}); err != nil || coverage != want {
		t.Errorf("got %+v, %v, want %+v", coverage, err, want)
	}
	q.Measure = report.UniqueSources
	if _, err := r.Breakdown(t.Context(), q, report.ByCompany, 2); !errors.Is(err, report.ErrQuery) {
		t.Errorf("by unique sources: %v", err)
	}
}
