package exports

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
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

var day = time.Date(2026, 11, 20, 0, 0, 0, 0, time.UTC)

// open returns a store with the given events.
func open(tb testing.TB, events []*event.Event) *store.Store {
	tb.Helper()
	s, err := store.Open(store.Options{Dir: tb.TempDir(), Threads: 1, MemoryLimit: 256 << 20})
	require.NoError(tb, err)
	tb.Cleanup(func() {
		assert.NoError(tb, s.Close(context.Background()))
	})
	sequence := uint64(0)
	for part := range slices.Chunk(events, 10_000) {
		sequence++
		_, err := s.Write(tb.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: sequence, Events: part}})
		require.NoError(tb, err)
	}
	return s
}

func exporter(s *store.Store, rows int64) *Exporter {
	return New(Options{Store: s, Dir: s.ExportDir(), Rows: rows})
}

func write(t *testing.T, e *Exporter, q Query) string {
	t.Helper()
	var b bytes.Buffer
	_, err := e.Write(t.Context(), &b, q)
	require.NoError(t, err)
	return b.String()
}

func download(at time.Time, owner, pkg string) *event.Event {
	return &event.Event{
		ID: event.NewID(at), Time: at, Type: event.BinaryDownload, Owner: owner, PackageID: pkg, Package: "name of " + pkg,
		PackageType: "file", SourceID: [16]byte{1, byte(at.Second())}, EndpointID: [16]byte{2}, Countable: true, Status: 302,
	}
}

// eventHeader is the first line of a CSV export of events.
const eventHeader = "id,type,package,pixel,version,time,referer,user_agent,platform,variables,origin_id,origin_latitude,origin_longitude,origin_country,origin_city,origin_postal,origin_connection_type,origin_company,origin_domain,dnt,confidence,endpoint_id,origin_state,mtc_quota_exceeded"

func TestCompanyHeader(t *testing.T) {
	const companies = "company_name,company_domain,funnel_stage,total_events,total_downloads,total_unique_downloads,total_views,total_unique_views,unique_sources,first_seen,last_seen,company_linkedin_url,company_industry,company_size,company_country,company_state,interest_start_date,investigation_start_date,experimentation_start_date,ongoing_usage_start_date,inactive_start_date,scarf_url,package_totals,tracking_pixel_totals"
	assert.Equal(t, companies, strings.Join(companyColumns, ","))
}

func TestEventColumns(t *testing.T) {
	e := download(day.Add(90*time.Minute+123456*time.Microsecond), "acme", "p1")
	e.Version, e.Referer, e.UserAgent, e.Platform = "1.0", "https://acme.com/?a=1,2", "curl \"8\"\nx", "linux"
	e.Variables = []event.Variable{{Name: "a", Value: "x\"y"}, {Name: "b", Value: ""}}
	e.Country, e.State, e.City, e.Latitude, e.Longitude = "DE", "BY", "München", 48.1, 11.5
	e.NetworkType, e.Company, e.CompanyDomain, e.Confidence = "business", "Widgets", "widgets.com", "high"
	minimal := &event.Event{ID: event.NewID(day), Time: day.Add(2 * time.Hour), Type: event.PixelFetch, Owner: "acme", PixelID: "x1", Countable: true}
	s := open(t, []*event.Event{e, minimal})
	got, err := csv.NewReader(strings.NewReader(write(t, exporter(s, 0), Query{Kind: Events, Format: CSV, Owner: "acme"}))).ReadAll()
	require.NoError(t, err)
	want := [][]string{
		strings.Split(eventHeader, ","),
		{
			event.FormatID(e.ID), "binary-download", "p1", "", "1.0", "2026-11-20 01:30:00.123456", "https://acme.com/?a=1,2", "curl \"8\"\nx", "linux",
			`{"a":"x\"y","b":""}`, event.FormatID(e.SourceID), "48.1", "11.5", "DE", "München", "", "business", "Widgets", "widgets.com",
			"false", "0.9", event.FormatID(e.EndpointID), "BY", "false",
		},
		{event.FormatID(minimal.ID), "pixel-fetch", "", "x1", "", "2026-11-20 02:00:00.000000", "", "", "", "{}", "", "", "", "", "", "", "", "", "", "false", "", "", "", "false"},
	}
	if len(got) != len(want) {
		t.Fatalf("%d rows: %v", len(got), got)
	}
	for i := range want {
		if !slices.Equal(got[i], want[i]) {
			t.Errorf("row %d\ngot  %q\nwant %q", i, got[i], want[i])
		}
	}

	line, _, _ := strings.Cut(write(t, exporter(s, 0), Query{Kind: Events, Format: NDJSON, Owner: "acme", Scope: Packages}), "\n")
	var object map[string]any
	require.NoError(t, json.Unmarshal([]byte(line), &object))
	assert.Equal(t, 48.1, object["origin_latitude"], "origin_latitude")
	assert.Equal(t, false, object["dnt"], "dnt")
	assert.Nil(t, object["pixel"], "pixel")
	assert.Equal(t, `x"y`, object["variables"].(map[string]any)["a"], "variable a")
	assert.Len(t, object, len(eventColumns)+len(ownColumns), "fields of an event in NDJSON")
}

// An export sorts events in windows, and merges those in passes. With any size of windows, it must
// contain each event of the period once, in order.
func TestExportsIncludeEachEventOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var events []*event.Event
	for range 600 {
		at := day.Add(time.Duration(rng.Int64N(int64(5 * 24 * time.Hour)))).Truncate(time.Microsecond)
		switch rng.IntN(4) {
		case 0: // many events in one second
			at = day.Add(26*time.Hour + 3*time.Second + time.Duration(rng.IntN(1000))*time.Microsecond)
		case 1: // at midnight, where periods begin and end
			at = day.Add(time.Duration(rng.IntN(6)) * 24 * time.Hour)
		}
		events = append(events, download(at, []string{"acme", "other"}[rng.IntN(2)], "p"+strconv.Itoa(rng.IntN(3))))
	}
	s := open(t, events)
	from, to := day.Add(24*time.Hour), day.Add(4*24*time.Hour)
	for _, rows := range []int64{1, 7, 1_000_000} {
		for _, period := range []span{{from, to}, {from.Add(time.Hour + time.Millisecond), to.Add(-time.Microsecond)}, {}} {
			q := Query{Kind: Events, Format: CSV, Owner: "acme", From: period.from, To: period.to, PackageIDs: []string{"p0", "p2"}}
			var want []string
			for _, e := range events {
				if e.Owner == "acme" && e.PackageID != "p1" && (period.from.IsZero() || !e.Time.Before(period.from)) && (period.to.IsZero() || e.Time.Before(period.to)) {
					want = append(want, e.Time.Format("2006-01-02 15:04:05.000000")+event.FormatID(e.ID))
				}
			}
			slices.Sort(want)
			var got []string
			for i, row := range parse(t, write(t, exporter(s, rows), q)) {
				if i > 0 {
					got = append(got, row[5]+row[0])
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("windows of %d rows, %v: %d events, want %d", rows, period, len(got), len(want))
			}
		}
	}
}

// Events pass through a CSV file while they are sorted, and clients choose some of their values.
func TestSortingKeepsValues(t *testing.T) {
	values := []string{`"`, `""`, ",", `",`, "\n", "\r", "a\r\nb", "\"\n\"", " a ", `\`, `\"`, "#", "NULL", "ü", "", strings.Repeat("x", 2*windowBuffer), strings.Repeat("\"x\n", windowBuffer)}
	var events []*event.Event
	for i, v := range values {
		e := download(day.Add(time.Duration(i)*time.Second), "acme", "p")
		e.Version, e.Referer = v, v
		events = append(events, e)
	}
	events[1].Time, events[1].ID = events[0].Time, [16]byte{} // sorted after those with an ID
	slices.Reverse(events)
	s := open(t, events)
	dec := json.NewDecoder(strings.NewReader(write(t, exporter(s, 3), Query{Kind: Events, Format: NDJSON, Columns: []string{"version", "referer"}})))
	for _, want := range values {
		var got struct{ Version, Referer string }
		require.NoError(t, dec.Decode(&got), "row with %.40q", want)
		for column, value := range map[string]string{"version": got.Version, "referer": got.Referer} {
			if value != want { // some values are too long to print
				t.Errorf("%s: got %.40q (%d bytes), want %.40q (%d bytes)", column, value, len(value), want, len(want))
			}
		}
	}
	if dec.More() {
		t.Error("too many events")
	}
}

// Each pass may read all stored rows, so their number must not grow with the export.
func TestLargeExportsHaveFewPasses(t *testing.T) {
	var events []*event.Event
	for i := range 4000 {
		events = append(events, download(day.AddDate(0, 0, -i%200), "acme", "p"))
	}
	s := &countingSource{Store: open(t, events)}
	result, err := New(Options{Store: s, Dir: s.ExportDir(), Rows: 1}).Write(t.Context(), io.Discard, Query{Kind: Events, Format: CSV})
	require.NoError(t, err)
	assert.EqualValues(t, 4000, result.Rows, "Rows")
	assert.Equal(t, 1+passShare, s.statements, "statements")
}

type countingSource struct {
	*store.Store
	statements int
}

func (s *countingSource) Heavy(ctx context.Context, statement func() error) error {
	s.statements++
	return s.Store.Heavy(ctx, statement)
}

func parse(t *testing.T, text string) [][]string {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	require.NoError(t, err)
	return rows
}

func TestParquet(t *testing.T) {
	var events []*event.Event
	for i := range 50 {
		events = append(events, download(day.Add(time.Duration(i)*time.Hour), "acme", "p'1"))
	}
	s := open(t, events)
	var b bytes.Buffer
	result, err := exporter(s, 0).Write(t.Context(), &b, Query{Kind: Events, Format: Parquet, Owner: "acme", PackageIDs: []string{"p'1"}, From: day, To: day.Add(24 * time.Hour)})
	require.NoError(t, err)
	require.EqualValues(t, 24, result.Rows, "Rows")

	want := "[" + event.FormatID(events[0].ID) + " binary-download p'1 <nil> <nil> 2026-11-20 00:00:00 +0000 UTC <nil> "
	got := readParquet(t, b.String())
	assert.Contains(t, got, want)
	assert.Equal(t, 24, strings.Count(got, "binary-download"), "occurrences of binary-download")
}

func TestAggregatesCountLikeReports(t *testing.T) {
	at := func(h int) time.Time { return day.Add(time.Duration(h) * time.Hour) }
	events := []*event.Event{download(at(1), "acme", "p1"), download(at(2), "acme", "p1"), download(at(30), "acme", "p1"), download(at(3), "acme", "p2")}
	events[2].SourceID = [16]byte{9} // the others have the same source
	events[0].Country, events[0].Variables = "DE", []event.Variable{{Name: "os", Value: "x"}}
	events[1].NetworkType, events[1].Company, events[1].CompanyDomain = "business", "Widgets", "widgets.com"
	for _, change := range []func(*event.Event){
		func(e *event.Event) { e.Bot = true }, func(e *event.Event) { e.Countable = false }, func(e *event.Event) { e.Owner = "other" },
		func(e *event.Event) { e.PixelID = "x" },
	} {
		e := download(at(4), "acme", "p1")
		change(e)
		events = append(events, e)
	}
	s := open(t, events)
	export := func(r Rollup, b ...Breakdown) []Aggregate {
		text := write(t, exporter(s, 0), Query{Kind: Aggregates, Format: NDJSON, Owner: "acme", Scope: Packages, Rollups: []Rollup{r}, Breakdowns: b})
		var list []Aggregate
		dec := json.NewDecoder(strings.NewReader(text))
		for {
			var a Aggregate
			if err := dec.Decode(&a); errors.Is(err, io.EOF) {
				return list
			} else if err != nil {
				t.Fatal(err)
			}
			list = append(list, a)
		}
	}
	line := func(date, artifact string, r Rollup, b Breakdown, total, unique int64, set ...func(*Aggregate)) Aggregate {
		a := Aggregate{Date: date, Artifact: artifact, Rollup: r, Breakdown: b, Total: total, Unique: unique}
		for _, f := range set {
			f(&a)
		}
		return a
	}
	tests := []struct {
		name string
		got  []Aggregate
		want []Aggregate
	}{
		{"by day", export(Daily, ByTotal), []Aggregate{
			line("2026-11-20", "p1", Daily, ByTotal, 2, 1), line("2026-11-20", "p2", Daily, ByTotal, 1, 1), line("2026-11-21", "p1", Daily, ByTotal, 1, 1),
		}},
		{"by week, beginning on Monday", export(Weekly, ByTotal), []Aggregate{line("2026-11-16", "p1", Weekly, ByTotal, 3, 2), line("2026-11-16", "p2", Weekly, ByTotal, 1, 1)}},
		{"by year", export(Yearly, ByTotal), []Aggregate{line("2026-01-01", "p1", Yearly, ByTotal, 3, 2), line("2026-01-01", "p2", Yearly, ByTotal, 1, 1)}},
		{"no events with do-not-track", export(Monthly, ByDoNotTrack), []Aggregate{line("2026-11-01", "p1", Monthly, ByDoNotTrack, 0, 0), line("2026-11-01", "p2", Monthly, ByDoNotTrack, 0, 0)}},
		{"by company", export(Monthly, ByCompany, ByEducation), []Aggregate{line("2026-11-01", "p1", Monthly, ByCompany, 1, 1, func(a *Aggregate) { a.CompanyName, a.CompanyDomain = "Widgets", "widgets.com" })}},
		{"by variable", export(Monthly, ByVariable), []Aggregate{line("2026-11-01", "p1", Monthly, ByVariable, 1, 1, func(a *Aggregate) { a.Variable, a.Value = "os", "x" })}},
		{"by country, including unknown", export(Yearly, ByCountry), []Aggregate{
			line("2026-01-01", "p1", Yearly, ByCountry, 2, 2), line("2026-01-01", "p1", Yearly, ByCountry, 1, 1, func(a *Aggregate) { a.Country = "DE" }), line("2026-01-01", "p2", Yearly, ByCountry, 1, 1),
		}},
	}
	for _, tt := range tests {
		if !slices.Equal(tt.got, tt.want) {
			t.Errorf("%s:\ngot  %+v\nwant %+v", tt.name, tt.got, tt.want)
		}
	}
}

func TestEachBreakdownHasItsOwnValues(t *testing.T) {
	var events []*event.Event
	for _, network := range []string{"business", "education", "government", "hosting"} {
		e := download(day, "acme", "p1")
		e.NetworkType, e.Company, e.CompanyDomain = network, network, network+".test"
		if e.Platform, e.Version, e.Client, e.Domain, e.Referer = "linux", "1.0", "curl", "get.test", "https://a.test"; network == "hosting" {
			e.Company, e.CompanyDomain, e.ASN = "", "", 64500
		}
		events = append(events, e)
	}
	x := exporter(open(t, events), 0)
	for b, want := range map[Breakdown]string{
		ByCompany:       `"company_name":"business","company_domain":"business.test","total_unique":1,"total":1`,
		ByEducation:     `"company_name":"education","company_domain":"education.test","total_unique":1,"total":1`,
		ByGovernment:    `"company_name":"government","company_domain":"government.test","total_unique":1,"total":1`,
		ByCloudProvider: `"cloud_provider_name":"AS64500","total_unique":1,"total":1`,
		ByPlatform:      `"platform":"linux","total_unique":1,"total":4`,
		ByVersion:       `"version":"1.0","total_unique":1,"total":4`,
		ByClient:        `"client":"curl","total_unique":1,"total":4`,
		ByDomain:        `"domain":"get.test","total_unique":1,"total":4`,
		ByReferer:       `"referer":"https://a.test","total_unique":1,"total":4`,
	} {
		want = `{"date":"2026-11-20","artifact":"p1","rollup":"daily","breakdown":"` + string(b) + `",` + want + "}\n"
		if got := write(t, x, Query{Kind: Aggregates, Format: NDJSON, Rollups: []Rollup{Daily}, Breakdowns: []Breakdown{b}}); got != want {
			t.Errorf("got  %swant %s", got, want)
		}
	}
	for _, q := range []Query{{Rollups: []Rollup{"hourly"}}, {Breakdowns: []Breakdown{"by-color"}}, {Filters: []report.Filter{{Dimension: "color", Values: []string{"red"}}}}} {
		q.Kind, q.Format = Aggregates, NDJSON
		_, err := x.Write(t.Context(), io.Discard, q)
		assert.ErrorIs(t, err, ErrQuery, "%+v", q)
	}
}

func TestQueriesSelectEvents(t *testing.T) {
	var events []*event.Event
	add := func(path string, change func(*event.Event)) {
		e := download(day.Add(time.Duration(len(events))*time.Second), "acme", "p1")
		e.Path, e.Company = path, "Widgets"
		change(e)
		events = append(events, e)
	}
	add("file", func(*event.Event) {})
	add("bot", func(e *event.Event) { e.Bot = true })
	add("head", func(e *event.Event) { e.Countable = false })
	add("view", func(e *event.Event) { e.PixelID, e.Pixel = "x1", "docs" })
	add("moved", func(e *event.Event) { e.Owner, e.PackageID = "other", "p2" })
	add("foreign", func(e *event.Event) { e.Owner, e.PackageID = "other", "p3" })
	s, objects := open(t, events), catalog.NewStore()
	result, _ := objects.Apply(catalog.NewCommand(day, catalog.Actor{Kind: "local", Operator: true},
		catalog.Op{Organization: &catalog.Organization{ID: "1", Name: "acme"}}, catalog.Op{Organization: &catalog.Organization{ID: "2", Name: "other"}},
		catalog.Op{Package: &catalog.Package{ID: "p1", Owner: "acme", Name: "one", Type: catalog.NPM}},
		catalog.Op{Package: &catalog.Package{ID: "p2", Owner: "acme", Name: "two", Type: catalog.NPM}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "x1", Owner: "acme", Name: "manual"}}))
	require.NoError(t, result.Err())
	s.Identify(objects.View(), nil)
	for want, q := range map[string]Query{
		"file bot head view moved": {},
		"file bot head moved":      {Scope: Packages},
		"view":                     {Scope: Pixels},
		"file head view moved":     {NoBots: true},
		"file bot view moved":      {CountedOnly: true},
		"moved":                    {PackageIDs: []string{"p2", "p3"}},
		"":                         {Packages: true},
	} {
		q.Kind, q.Format, q.Owner, q.Columns = Events, CSV, "acme", []string{"path"}
		if got := strings.Join(strings.Fields(write(t, exporter(s, 0), q))[1:], " "); got != want {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
	// Names are today's.
	if got := write(t, exporter(s, 0), Query{Kind: Events, Format: CSV, PixelID: "x1", Columns: []string{"package", "pixel"}}); got != "package,pixel\none,manual\n" {
		t.Errorf("one pixel: %q", got)
	}
	if got := write(t, exporter(s, 0), Query{Kind: Companies, Format: CSV, Owner: "acme"}); !strings.HasSuffix(got, ",one=1&two=1,manual=1\n") {
		t.Errorf("companies: %q", got)
	}
}

func TestResponsesThatFailLaterAreAborted(t *testing.T) {
	failure := errors.New("disk full")
	for name, c := range map[string]struct {
		body   string
		err    error
		begun  int
		result any // the returned error, or the value of the panic
	}{
		"an empty export":           {begun: 1},
		"a complete export":         {body: "rows", begun: 1},
		"a failure before any row":  {err: failure, result: failure},
		"a failure after some rows": {body: "rows", err: failure, begun: 1, result: http.ErrAbortHandler},
	} {
		w, begun := httptest.NewRecorder(), 0
		result := func() (result any) {
			defer func() { result = cmp.Or(recover(), result) }()
			return Respond(w, httptest.NewRequest(http.MethodGet, "/", nil), slog.New(slog.DiscardHandler), func() { begun++ }, func(w io.Writer) error {
				for _, letter := range c.body {
					io.WriteString(w, string(letter))
				}
				return c.err
			})
		}()

		if result != c.result { // net/http recognizes ErrAbortHandler by identity
			t.Errorf("%s: got the error or panic %v, want %v", name, result, c.result)
		}
		assert.Equal(t, c.begun, begun, "%s: times that the response was begun", name)
		assert.Equal(t, c.body, w.Body.String(), "%s: body", name)
	}
}

func TestCompanies(t *testing.T) {
	var events []*event.Event
	add := func(h int, domain, name string, change func(*event.Event)) {
		e := download(day.Add(time.Duration(h)*time.Hour), "acme", "p1")
		e.NetworkType, e.Company, e.CompanyDomain = "business", name, domain
		if change != nil {
			change(e)
		}
		events = append(events, e)
	}
	add(1, "widgets.com", "Widgets", nil)
	add(2, "Widgets.com", "Widgets Inc", nil)
	add(3, "widgets.com", "Widgets", func(e *event.Event) { e.PackageID, e.Package = "p&2", "a&b" })
	add(4, "widgets.com", "Widgets", func(e *event.Event) { e.PixelID, e.Pixel, e.PackageID, e.SourceID = "x1", "docs", "", [16]byte{9} })
	add(4, "widgets.com", "Widgets", func(e *event.Event) { e.Type, e.SourceID = event.Custom, [16]byte{8} })
	add(5, "", "No Domain", nil)
	add(6, "bots.com", "Bots", func(e *event.Event) { e.Bot = true })
	s := open(t, events)
	rows := parse(t, write(t, exporter(s, 0), Query{Kind: Companies, Format: CSV, Owner: "acme"}))
	require.Len(t, rows, 3, "header and two companies")
	get := func(row int, name string) string { return rows[row][slices.Index(companyColumns, name)] }
	for name, want := range map[string]string{
		"company_name": "Widgets", "company_domain": "widgets.com", "total_events": "5", "total_downloads": "4", "total_views": "1",
		"first_seen": "2026-11-20 01:00:00.000000", "last_seen": "2026-11-20 04:00:00.000000", "total_unique_downloads": "2", "total_unique_views": "1", "unique_sources": "3", "funnel_stage": "", "tracking_pixel_totals": "docs=1",
	} {
		if got := get(1, name); got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}

	totals, err := url.ParseQuery(get(1, "package_totals"))
	require.NoError(t, err, "package_totals")
	assert.Equal(t, "3", totals.Get("name of p1"), "downloads of p1 in %v", totals)
	assert.Equal(t, "1", totals.Get("a&b"), "downloads of a&b in %v", totals)

	assert.Equal(t, "No Domain", get(2, "company_name"), "name of the second company")
	assert.Empty(t, get(2, "company_domain"), "domain of the second company")

	events2 := parse(t, write(t, exporter(s, 0), Query{Kind: Events, Format: CSV, Owner: "acme", Company: "WIDGETS.com"}))
	if len(events2) != 6 {
		t.Errorf("%d events of the company", len(events2)-1)
	}
	// A company has its latest name.
	var out strings.Builder
	result, err := exporter(s, 0).Write(t.Context(), &out, Query{Kind: Companies, Format: NDJSON, To: day.Add(3 * time.Hour)})
	require.NoError(t, err, "as NDJSON")
	assert.EqualValues(t, 1, result.Rows, "as NDJSON: Rows")
	assert.Regexp(t, `^\{"company_name":"Widgets","company_domain":"Widgets\.com","total_events":2,`, out.String(), "as NDJSON")
}

func TestExportStopsWhenTheClientDisconnects(t *testing.T) {
	var events []*event.Event
	for i := range 2000 {
		events = append(events, download(day.Add(time.Duration(i)*time.Second), "acme", "p"))
	}
	s := open(t, events)
	e := exporter(s, 10)
	ctx, cancel := context.WithCancel(t.Context())
	_, err := e.Write(ctx, writerFunc(func(b []byte) (int, error) { cancel(); return len(b), nil }), Query{Kind: Events, Format: CSV})
	assert.ErrorIs(t, err, context.Canceled)
	gone := errors.New("gone")
	_, err = e.Write(t.Context(), writerFunc(func([]byte) (int, error) { return 0, gone }), Query{Kind: Events, Format: NDJSON})
	assert.ErrorIs(t, err, gone)

	if got := len(parse(t, write(t, e, Query{Kind: Events, Format: CSV}))); got != 2001 {
		t.Errorf("next export has %d rows, want 2001", got)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func TestConcurrentExportsAreLimited(t *testing.T) {
	s := open(t, []*event.Event{download(day, "acme", "p")})
	e := New(Options{Store: s, Dir: s.ExportDir(), Running: 1, Sending: 2})
	all := Query{Kind: Events, Format: CSV}
	reading, ended := make(chan struct{}), make(chan error)
	go func() {
		_, err := e.Write(t.Context(), writerFunc(func(b []byte) (int, error) {
			reading <- struct{}{}
			<-reading
			return len(b), nil
		}), all)
		ended <- err
	}()
	<-reading

	// A slow reader holds neither the place of other exports nor a transaction.
	e.running <- struct{}{}
	if _, err := e.Write(t.Context(), io.Discard, all); !errors.Is(err, ErrBusy) {
		t.Errorf("while another export reads the database: %v", err)
	}
	scheduled := make(chan error)
	go func() {
		q := all
		q.Scheduled = true
		_, err := e.Write(t.Context(), io.Discard, q)
		scheduled <- err
	}()
	<-e.running
	if err := <-scheduled; err != nil {
		t.Errorf("a scheduled export that waited: %v", err)
	}
	assert.Len(t, parse(t, write(t, e, all)), 2, "rows")
	_, err := e.Write(t.Context(), writerFunc(func(b []byte) (int, error) {
		if _, err := e.Write(t.Context(), io.Discard, all); !errors.Is(err, ErrBusy) {
			t.Errorf("with too many readers: %v", err)
		}
		return len(b), nil
	}), all)
	assert.NoError(t, err)
	close(reading)
	if err := <-ended; err != nil {
		t.Errorf("the slow reader: %v", err)
	}
	left, err := os.ReadDir(s.ExportDir())
	require.NoError(t, err)
	assert.Empty(t, left, "files left")

	if _, err := New(Options{}).Write(t.Context(), io.Discard, Query{}); !errors.Is(err, ErrDisabled) {
		t.Errorf("without a store: %v", err)
	}
	table := &Table{Columns: []TableColumn{{"a", "DATE"}}}
	for kind, format := range map[Kind]Format{Aggregates: CSV, Events: "json", Companies: Parquet, Tables: NDJSON} {
		if _, err := e.Write(t.Context(), io.Discard, Query{Kind: kind, Format: format, Table: table}); !errors.Is(err, ErrQuery) {
			t.Errorf("%s as %s: %v", kind, format, err)
		}
	}

	// Scheduled exports wait, however many others there are.
	e.running <- struct{}{}
	e.sending <- struct{}{}
	e.sending <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := e.Write(ctx, io.Discard, Query{Scheduled: true}); !errors.Is(err, context.Canceled) {
		t.Errorf("a scheduled export: %v", err)
	}
}

// An export holds only one window of rows in memory.
func TestLargeExportsUseLittleMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("runs in make e2e-full: it needs 200,000 events")
	}
	const n = 200_000
	events := make([]*event.Event, 0, 10_000)
	s := open(t, nil)
	sequence := uint64(0)
	for i := range n {
		e := download(day.Add(time.Duration(i)*500*time.Millisecond), "acme", "p"+strconv.Itoa(i%500))
		e.UserAgent = "curl/8.5.0 (a user agent of the usual length, on linux)"
		if events = append(events, e); len(events) == cap(events) {
			sequence++
			_, err := s.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: sequence, Events: events}})
			require.NoError(t, err)
			events = events[:0]
		}
	}
	debug.FreeOSMemory()
	peakMemory(t)
	before := peakMemory(t)
	lines := 0
	result, err := exporter(s, 0).Write(t.Context(), writerFunc(func(b []byte) (int, error) {
		lines += bytes.Count(b, []byte{'\n'})
		return len(b), nil
	}), Query{Kind: Events, Format: CSV, Owner: "acme"})
	require.NoError(t, err)
	assert.Equal(t, n+1, lines, "lines")
	assert.EqualValues(t, n, result.Rows, "Rows")

	grown := (peakMemory(t) - before) >> 20 // about 10 with windows, 130 without
	if grown > 64 {
		t.Errorf("the process grew by %d MiB", grown)
	}
}

func TestColumnsAndFilters(t *testing.T) {
	one, two := download(day, "acme", "p1"), download(day.Add(time.Second), "acme", "p1")
	one.Country, two.Country, one.Version = "DE", "FR", "1,0"
	e := exporter(open(t, []*event.Event{one, two}), 0)
	q := Query{
		Kind: Events, Format: CSV, Owner: "acme", Columns: []string{"version", "country", "status"},
		Filters: []report.Filter{{Dimension: report.ByCountry, Values: []string{"DE"}}},
	}
	if got, want := write(t, e, q), "version,country,status\n\"1,0\",DE,302\n"; got != want {
		t.Errorf("CSV export of three columns, filtered by country: got %q, want %q", got, want)
	}
	q.Format = Parquet
	if got := readParquet(t, write(t, e, q)); got != "[1,0 DE 302]" {
		t.Errorf("as Parquet: %s, want [1,0 DE 302]", got)
	}
	q.Columns = []string{"origin_id"}
	if _, err := e.Write(t.Context(), io.Discard, q); !errors.Is(err, ErrQuery) {
		t.Errorf("unavailable column: %v", err)
	}
}

// Clients choose some of the values, and a spreadsheet would run those that look like formulas.
func TestCSVContainsNoFormulas(t *testing.T) {
	e := download(day, "acme", "p1")
	e.UserAgent, e.Version, e.Page = `=HYPERLINK("https://evil.example","1")`, "@SUM(1)", "-12.5"
	e.Variables = []event.Variable{{Name: "a", Value: "b"}}
	x := exporter(open(t, []*event.Event{e}), 0)
	q := Query{Kind: Events, Format: CSV, Owner: "acme", Columns: []string{"user_agent", "version", "page"}}
	if got, want := write(t, x, q), "user_agent,version,page\n\"'=HYPERLINK(\"\"https://evil.example\"\",\"\"1\"\")\",'@SUM(1),-12.5\n"; got != want {
		t.Errorf("CSV export of values that look like formulas: got %q, want %q", got, want)
	}
	q.Columns = nil // the format for programs
	if got := write(t, x, q); !strings.Contains(got, ",'@SUM(1),") {
		t.Errorf("a formula in the export for programs isn't escaped: %s", got)
	}
	q.Format, q.Columns = NDJSON, []string{"version", "variables"}
	if got, want := write(t, x, q), `{"version":"@SUM(1)","variables":{"a":"b"}}`+"\n"; got != want {
		t.Errorf("NDJSON export of a version that looks like a formula: got %q, want %q", got, want)
	}
}

func TestTablesAsParquet(t *testing.T) {
	e := exporter(open(t, nil), 0)
	table := &Table{
		Columns: []TableColumn{{"day", "DATE"}, {"country", "VARCHAR"}, {"downloads", "BIGINT"}},
		Rows:    [][]string{{"2026-11-20", "it's", "3"}, {"2026-11-21", "", "4"}},
	}
	got := readParquet(t, write(t, e, Query{Kind: Tables, Format: Parquet, Table: table}))
	if want := "[2026-11-20 00:00:00 +0000 UTC it's 3][2026-11-21 00:00:00 +0000 UTC <nil> 4]"; got != want {
		t.Errorf("rows of the Parquet file (day, country, downloads): got %s, want %s", got, want)
	}
	for i, bad := range []*Table{nil, {}, {Columns: table.Columns, Rows: make([][]string, maxTableRows+1)}, {Columns: []TableColumn{{"a b", "DATE"}}}, {Columns: []TableColumn{{"a", "JSON"}}}} {
		_, err := e.Write(t.Context(), io.Discard, Query{Kind: Tables, Format: Parquet, Table: bad})
		assert.ErrorIs(t, err, ErrQuery, "invalid table %d", i)
	}
}

// readParquet returns the rows of a Parquet file as text.
func readParquet(t *testing.T, file string) (text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "x.parquet")
	require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
	db, err := sql.Open("duckdb", "")
	require.NoError(t, err)
	defer db.Close()
	rows, err := db.QueryContext(t.Context(), "SELECT * FROM read_parquet(?)", path)
	require.NoError(t, err)
	defer rows.Close()
	for rows.Next() {
		columns, _ := rows.Columns()
		values := make([]any, len(columns))
		pointers := make([]any, len(columns))
		for i := range values {
			pointers[i] = &values[i]
		}
		require.NoError(t, rows.Scan(pointers...))
		text += fmt.Sprint(values)
	}
	return text
}

func TestWindowsHaveALimitedNumberOfRows(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "rows.csv"))
	require.NoError(t, err)
	defer file.Close()
	file.WriteAt([]byte("e\nd\nc\nb\na\n"), 0)
	sorted, err := sortWindows(t.Context(), file, 2)
	require.NoError(t, err)
	assert.Len(t, sorted, 3, "windows")

	text, _ := os.ReadFile(file.Name())
	assert.Equal(t, "d\ne\nb\nc\na\n", string(text), "file with sorted windows")
}

func TestConfidenceIsANumber(t *testing.T) {
	var events []*event.Event
	for i, confidence := range []string{"medium", "low", "0.75", "other"} {
		events = append(events, download(day.Add(time.Duration(i)*time.Second), "acme", "p"))
		events[i].Confidence = confidence
	}
	var got []string
	for _, row := range parse(t, write(t, exporter(open(t, events), 0), Query{Kind: Events, Format: CSV})) {
		got = append(got, row[20])
	}
	if want := []string{"confidence", "0.6", "0.3", "0.75", ""}; !slices.Equal(got, want) {
		t.Errorf("confidence column of the CSV export: got %q, want %q", got, want)
	}
}
