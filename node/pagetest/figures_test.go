package pagetest

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui/figures"
)

func TestOverviewWithChart(t *testing.T) {
	d := open(t, nil).as(fake.Operator).page("/?view=chart", http.StatusOK)

	if got, want := d.texts(".card-label"), []string{"Downloads", "By people", "By automation", "Unique sources", "Views", "Events"}; !slices.Equal(got, want) {
		t.Errorf("cards %q, want %q", got, want)
	}
	if got := d.text(".card-figure"); got != "2.05M" {
		t.Errorf("downloads %q, want \"2.05M\"", got)
	}
	for i, estimate := range []bool{false, false, false, true, false, false} {
		if got := attr(d.all(".card-figure")[i], "title"); strings.HasPrefix(got, "About ") != estimate {
			t.Errorf("title of card %d: %q", i, got)
		}
	}
	if got := d.text(".card-change"); got != "▲up 16% from 1.76M" {
		t.Errorf("change %q", got)
	}
	if got := len(d.all(".spark")); got != 6 {
		t.Errorf("%d sparklines, want 6", got)
	}
	if got, want := d.texts("h2")[2:10], []string{"Downloads per day", "Countries", "Packages", "Versions", "Clients", "Platforms", "Companies", "Domains"}; !slices.Equal(got, want) {
		t.Errorf("panels %q, want %q", got, want)
	}
	if got := len(d.within("#latest").within("tbody").all("tr")); got != 25 {
		t.Errorf("%d latest events, want 25", got)
	}
	for text, want := range map[string]string{
		"Germany":        "/?country=DE&view=chart",
		"linux":          "/?platform=linux&view=chart",
		"acme/server":    "/packages/acme/docker/server",
		"Unique sources": "/?show=unique_origins&view=chart",
		"Last 7 days":    "/?period=7d&view=chart",
	} {
		if got := d.link(text); got != want {
			t.Errorf("link of %s is %q, want %q", text, got, want)
		}
	}
	// The chart has a label, data for the script, and a table.
	chart := d.within("#series")
	if label := attr(chart.all(".chart-svg")[0], "aria-label"); !strings.HasPrefix(label, "Downloads per day, 27 Oct – 23 Nov 2026: People 493,089; Automation") {
		t.Errorf("label of the chart: %q", label)
	}
	if got := len(chart.within("tbody").all("tr")); got != 28 {
		t.Errorf("%d rows in the table, want 28", got)
	}
	var data struct {
		Lines []struct{ Values []int64 }
	}
	if err := json.Unmarshal([]byte(attr(chart.all(".chart")[0], "data-chart")), &data); err != nil {
		t.Fatal(err)
	}
	if len(data.Lines) != 3 || len(data.Lines[0].Values) != 28 || attr(chart.all(".chart")[0], "data-zoom") != "/?view=chart" {
		t.Errorf("data %+v", data)
	}
}

func TestNewVersionIsNoCause(t *testing.T) {
	d := open(t, func(o *fake.World) {
		reports := fake.SampleReports()
		top := reports.OnTop
		reports.OnTop = func(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
			rows, err := top(ctx, q, by, limit)
			if by == report.ByVersion && q.To.After(fake.Now.AddDate(0, 0, -1)) {
				rows = append([]report.Row{{Key: "5.0", Label: "5.0", Count: 900_000, Unique: 1}}, rows...)
			}
			return rows, err
		}
		o.Figures.Reports = reports
	}).as(fake.Operator).page("/?view=chart", http.StatusOK)
	if got, want := d.text("#summary"), "Downloads rose by 16%. No single cause. Downloads by people rose by 16%."; got != want {
		t.Errorf("summary %q, want %q", got, want)
	}
	for list, want := range map[string]string{"#top-version": "▲up new", "#top-country": "▲up 16%"} {
		if got := d.within(list).text(".bar-change"); got != want {
			t.Errorf("%s: change %q, want %q", list, got, want)
		}
	}
}

func TestNavigationKeepsPeriodAndFilters(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	const period, filters = "period=7d&tz=Asia%2FTokyo&compare=year", "client=docker&country=DE"
	d := s.page("/?"+period+"&"+filters, http.StatusOK)
	for label, want := range map[string]string{
		"Events": "/events?" + period + "&" + filters, "Companies": "/companies?" + period + "&" + filters, "Domains": "/domains?" + period + "&filters=" + url.QueryEscape(filters),
	} {
		if got := d.within(".nav").link(label); got != want {
			t.Errorf("link of %s is %q, want %q", label, got, want)
		}
	}
	if got, want := d.within(".board").link("server"), "/packages/acme/docker/server?"+period+"&"+filters; got != want {
		t.Errorf("link of a package is %q, want %q", got, want)
	}
}

func TestComparisonCanBeChosen(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, want := range map[string]string{
		"/?view=chart": "previous 28 days", "/?compare=year&view=chart": "same weekdays a year before", "/?period=today&view=chart": "same time a week before", "/?period=last-month&view=chart": "previous month",
	} {
		d := s.page(path+"&by=total", http.StatusOK)
		if got := attr(d.within(".card-change").all(".quiet")[0], "title"); !strings.Contains(got, want) || !slices.Equal(d.texts(".end-name"), []string{"Total", "Before"}) {
			t.Errorf("%s: lines %q, compared with %q, want %q", path, d.texts(".end-name"), got, want)
		}
	}
	for _, path := range []string{"/?compare=none&view=chart", "/?period=all&view=chart"} {
		d := s.page(path+"&by=total", http.StatusOK)
		if len(d.all(".change")) > 0 || len(d.all(".bar-change")) > 0 || len(d.all(".end-name")) != 1 || d.text("#summary") != "" {
			t.Errorf("%s shows a comparison", path)
		}
	}
	// The sample has events of 300 days, so the chart begins with them.
	if got := s.page("/?period=all&view=chart", http.StatusOK).text(".toolbar-range"); got != "1 Jan – 24 Nov 2026 UTC" {
		t.Errorf("range of all time: %q, want \"1 Jan – 24 Nov 2026 UTC\"", got)
	}
}

func TestPagesNameDaysWithoutTotals(t *testing.T) {
	first := time.Date(2025, 3, 1, 0, 0, 0, 0, time.UTC)
	for days, want := range map[int]string{2: "", 40: "Totals for 40 days from 1 Mar 2025 to 9 Apr 2025 aren’t ready yet"} {
		s := open(t, func(o *fake.World) {
			reports := fake.SampleReports()
			reports.Waiting = report.Backlog{Days: days, First: first, Last: first.AddDate(0, 0, days-1)}
			o.Figures.Reports = reports
		}).as(fake.Operator)
		for _, path := range []string{"/", "/panel/backlog"} {
			d := s.page(path, http.StatusOK)
			got, _, _ := strings.Cut(d.text("#backlog"), ".")
			if polls := attr(d.all("#backlog")[0], "hx-get") != ""; got != want || polls != (want != "") {
				t.Errorf("%s with %d days: %q, polls: %v, want %q", path, days, got, polls, want)
			}
		}
	}
}

func TestEmptyCardsAreOmitted(t *testing.T) {
	s := open(t, func(o *fake.World) {
		reports := fake.SampleReports()
		reports.OnTotals = func(context.Context, report.Query) (report.Totals, error) {
			return report.Totals{Downloads: 3, UniqueSources: 2}, nil
		}
		reports.OnTop = nil
		o.Figures.Reports = reports
	})
	if got, want := s.page("/shared/"+fake.PackageLink, http.StatusOK).texts(".card-label"), []string{"Downloads", "Unique sources"}; !slices.Equal(got, want) {
		t.Errorf("shared page: %q, want %q", got, want)
	}
	if got := s.as(fake.Operator).page("/?show=views", http.StatusOK).texts(".card-label"); len(got) != 3 {
		t.Errorf("overview: %q, want the selected one too", got)
	}
}

func TestNoComparisonWithAPartlyRecordedPeriod(t *testing.T) {
	d := open(t, func(o *fake.World) {
		reports := fake.SampleReports()
		series := reports.OnSeries
		reports.OnSeries = func(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
			if q.From.IsZero() {
				return nil, nil
			}
			return series(ctx, q, step)
		}
		o.Figures.Reports = reports
	}).as(fake.Operator).page("/?view=chart", http.StatusOK)
	if got := d.text(".card-change"); got != "No comparison yet" || len(d.all(".change")) > 0 || d.text("#summary") != "" {
		t.Errorf("change %q", got)
	}
	if why := attr(d.within(".card-change").all(".quiet")[0], "title"); !strings.Contains(why, "recording started") {
		t.Errorf("reason: %q", why)
	}
}

func TestLinksAndPanelsKeepFilters(t *testing.T) {
	d := open(t, nil).as(fake.Operator).page("/?period=7d&country=DE&client=docker&client=podman&owner=acme&version!=latest", http.StatusOK)
	if got, want := d.texts(".chip"), []string{"Version is not latest", "Client docker", "Client podman", "Country Germany"}; !slices.Equal(got, want) {
		t.Errorf("chips %q, want %q", got, want)
	}
	chips := d.within(".chips").all(".chip-remove")
	if got, want := attr(chips[1], "href"), "/?owner=acme&period=7d&version!=latest&client=podman&country=DE"; got != want {
		t.Errorf("link to remove docker is %q, want %q", got, want)
	}
	if got, want := d.link("Clear"), "/?owner=acme&period=7d"; got != want {
		t.Errorf("link of Clear is %q, want %q", got, want)
	}
	if got, want := d.within(".board").link("server"), "/packages/acme/docker/server?period=7d&version!=latest&client=docker&client=podman&country=DE"; got != want {
		t.Errorf("link of a package is %q, want %q", got, want)
	}
	for n := range d.root.Descendants() {
		for _, name := range []string{"hx-get", "data-live"} {
			if v := attr(n, name); v != "" && !strings.Contains(v, "owner=acme&period=7d&version!=latest&client=docker&client=podman&country=DE") {
				t.Errorf("%s=%q lacks the filters", name, v)
			}
		}
	}
	keep := map[string]bool{}
	for _, input := range d.within(".custom-form").all("input") {
		keep[attr(input, "name")+"="+attr(input, "value")] = true
	}
	for _, want := range []string{"owner=acme", "country=DE", "client=docker", "client=podman", "version!=latest", "from=2026-11-17", "to=2026-11-23", "tz=UTC"} {
		if !keep[want] {
			t.Errorf("the form for a custom period lacks %s", want)
		}
	}
}

func TestQueriesMatchTheURL(t *testing.T) {
	var mu sync.Mutex
	queries := map[report.Measure]report.Query{}
	s := open(t, func(o *fake.World) {
		reports := fake.SampleReports()
		series := reports.OnSeries
		reports.OnSeries = func(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
			mu.Lock()
			defer mu.Unlock()
			if step == report.Day && q.Zone != time.UTC {
				queries[q.Measure] = q
			}
			return series(ctx, q, step)
		}
		o.Figures.Reports = reports
	}).as(fake.Operator)
	s.page("/packages/acme/docker/server?period=7d&tz=Asia/Tokyo&bots=1&country!=&show=views&by=total&compare=none", http.StatusOK)
	q := queries[report.Views]
	if q.Owner != "acme" || q.PackageID != "p-server" || !q.Bots || q.Zone.String() != "Asia/Tokyo" || q.From.Format("2006-01-02T15:04Z07:00") != "2026-11-18T00:00+09:00" {
		t.Errorf("query %+v", q)
	}
	if len(q.Filters) != 1 || !q.Filters[0].Exclude || q.Filters[0].Dimension != report.ByCountry || !slices.Equal(q.Filters[0].Values, []string{""}) {
		t.Errorf("filters %+v", q.Filters)
	}
}

func TestEmptyOverviewShowsCommands(t *testing.T) {
	d := open(t, silent).as(fake.Operator).page("/", http.StatusOK)
	for _, want := range []string{"docker pull registry.acme.example/server", "curl -fLO", "curl -d"} {
		if !d.says(want) {
			t.Errorf("missing text %q", want)
		}
	}
	if d := open(t, bare).as(fake.Operator).page("/", http.StatusOK); !d.says("tallygate apply -f catalog.yaml") {
		t.Error("no command to fill the empty catalog")
	}
	// If a filter matches nothing, instructions would be wrong.
	if d := open(t, silent).as(fake.Operator).page("/?country=DE", http.StatusOK); d.says("docker pull") || !d.says("No data in this period") {
		t.Error("instructions are shown although a filter is set")
	}
}

func TestFailedPanelsDoNotAffectOthers(t *testing.T) {
	s := open(t, func(o *fake.World) {
		reports := fake.SampleReports()
		top := reports.OnTop
		reports.OnTop = func(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
			if by == report.ByCountry {
				return nil, errDisk
			}
			return top(ctx, q, by, limit)
		}
		o.Figures.Reports = reports
	}).as(fake.Operator)
	d := s.page("/?view=chart", http.StatusOK)
	if got := d.text("#top-country"); !strings.Contains(got, "could not be loaded") || strings.Contains(got, errDisk.Error()) {
		t.Errorf("countries: %q", got)
	}
	if got := d.text("#top-client"); !strings.Contains(got, "docker") {
		t.Errorf("clients: %q", got)
	}
}

func TestDisabledAnalyticsAreReportedOnce(t *testing.T) {
	s := open(t, failing(report.ErrDisabled)).as(fake.Operator)
	for path, text := range map[string]string{"/": "", "/packages/acme/docker/server": "docker pull"} {
		d := s.page(path, http.StatusOK)
		if n := strings.Count(textOf(d.root), "doesn’t store analytics"); n != 1 || !d.says(text) {
			t.Errorf("%s: message shown %d times, want once", path, n)
		}
	}
}

func TestMissingAnalyticsNodesAreReportedOnce(t *testing.T) {
	s := open(t, failing(fmt.Errorf("peers: %w", report.ErrUnreachable))).as(fake.Operator)
	for path, text := range map[string]string{"/": "", "/packages/acme/docker/server": "docker pull", "/companies": "", "/events": ""} {
		d := s.page(path, http.StatusOK)
		if n := strings.Count(textOf(d.root), "no analytics node responds"); n != 1 || !d.says(text) {
			t.Errorf("%s: message shown %d times, want once", path, n)
		}
	}
	if answer := s.do(s.request(http.MethodGet, "/download/series?format=csv", "")); answer.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("download: %s", answer.Status)
	}
}

func TestExpiredPeriodsAreReported(t *testing.T) {
	gone := fmt.Errorf("%w: start on 2026-11-20", report.ErrExpired)
	s := open(t, failing(gone)).as(fake.Operator)
	for _, path := range []string{"/?view=chart", "/companies", "/events", "/top/version"} {
		if d := s.page(path, http.StatusOK); !d.says("start on 2026-11-20.") || d.says("log says why") {
			t.Errorf("%s: %s", path, textOf(d.root))
		}
	}
	if answer := s.get("/download/series?format=csv"); answer.StatusCode != http.StatusUnprocessableEntity || !parsed(t, answer).says("start on 2026-11-20.") {
		t.Errorf("download: %s", answer.Status)
	}

	// Only the previous period and the current unique sources have expired.
	sample := fake.SampleReports()
	begins := fake.Now.AddDate(0, 0, -29)
	s = open(t, func(o *fake.World) {
		o.Figures.Reports = &fake.Reports{
			OnTop: sample.OnTop, OnLatest: sample.OnLatest,
			OnTotals: func(ctx context.Context, q report.Query) (report.Totals, error) {
				if q.From.Before(begins) {
					return report.Totals{}, gone
				}
				return report.Totals{Downloads: 12, UniqueSources: report.Unknown}, nil
			},
			OnSeries: func(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
				if q.From.Before(begins) {
					return nil, gone
				}
				return sample.OnSeries(ctx, q, step)
			},
		}
	}).as(fake.Operator)
	d := s.page("/?by=total", http.StatusOK)
	if cards := d.within("#cards").texts(".card"); !strings.Contains(cards[0], "12") || !strings.Contains(cards[0], "No comparison") || !strings.Contains(cards[3], "–") || strings.Contains(cards[3], "-1") {
		t.Errorf("cards %q", cards)
	}
	if got := d.within("#series").text(".note"); got != "The events of the previous 28 days have expired." {
		t.Errorf("note %q", got)
	}
}

func TestSlowPanelsAreLoadedLater(t *testing.T) {
	d := open(t, slow).as(fake.Operator).page("/?country=DE&view=chart", http.StatusOK)
	for _, id := range []string{"#cards", "#series", "#top-country"} {
		section := d.within(id).root
		if got := attr(section, "hx-trigger"); got != "load, refresh" {
			t.Errorf("%s has the trigger %q", id, got)
		}
		if got := attr(section, "hx-get"); !strings.HasSuffix(got, "?country=DE&view=chart") {
			t.Errorf("%s is loaded from %q", id, got)
		}
	}
	if got := attr(d.within("#latest").root, "hx-trigger"); got != "load, refresh" {
		t.Errorf("the latest events have the trigger %q, want \"load, refresh\"", got)
	}
}

func TestOnlyCurrentPeriodsRefresh(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, refreshes := range map[string]bool{"/?view=chart": false, "/?period=today&view=chart": true} { // the latest events always include today
		if d := s.page(path, http.StatusOK); has(d.within("#cards").root, "data-refresh") != refreshes || !strings.Contains(attr(d.within("#latest").within("tbody").root, "data-live"), "seen=") {
			t.Errorf("%s: the totals must refresh only today, and events must be live", path)
		}
	}
	if d := s.page("/?from=2026-10-01&to=2026-10-31&view=chart", http.StatusOK); has(d.within("#cards").root, "data-refresh") || has(d.within("#latest").within("tbody").root, "data-live") {
		t.Error("a past period refreshes")
	}
	if d := s.page("/?region=eu&view=chart", http.StatusOK); !d.says("Live updates don’t support this filter") {
		t.Error("live updates are offered for an unsupported filter")
	}
}

func TestPanelsCanBeFetchedSeparately(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, id := range map[string]string{
		"/panel/cards?country=DE":         "cards",
		"/panel/series?in=p-server":       "series",
		"/panel/top/client?limit=3":       "top-client",
		"/panel/latest?period=24h&in=p-x": "",
	} {
		if id == "" {
			s.page(path, http.StatusNotFound)
			continue
		}
		d := s.page(path, http.StatusOK)
		if got := attr(d.all("section")[0], "id"); got != id {
			t.Errorf("%s returned section %q, want %q", path, got, id)
		}
		if len(d.all("main")) > 0 {
			t.Errorf("%s returned a full page", path)
		}
	}
	if got := s.page("/panel/top/client?view=chart", http.StatusOK).link("curl"); got != "/?client=curl&view=chart" {
		t.Errorf("a late panel leaves the chart: %s", got)
	}
	d := s.page("/panel/top/client?limit=3", http.StatusOK)
	if got := len(d.all("li")); got != 3 {
		t.Errorf("%d rows, want 3", got)
	}
	more := d.within(".more").all("a")[0]
	if attr(more, "href") != "/top/client" || attr(more, "hx-get") != "/panel/top/client?limit=40" {
		t.Errorf("attributes of the link More: %v", more.Attr)
	}
}

func TestListPageKeepsFilters(t *testing.T) {
	d := open(t, nil).as(fake.Operator).page("/top/country?in=p-server&client=docker", http.StatusOK)
	for text, want := range map[string]string{
		"Germany":       "/packages/acme/docker/server?client=docker&country=DE",
		"Last 13 weeks": "/top/country?in=p-server&period=90d&client=docker",
		"acme/server":   "/packages/acme/docker/server?client=docker",
		"Clear":         "/top/country?in=p-server",
	} {
		if got := d.link(text); got != want {
			t.Errorf("link of %s is %q, want %q", text, got, want)
		}
	}
}

func TestListsWithOnlyUnknownValues(t *testing.T) {
	d := open(t, func(o *fake.World) {
		o.Figures.Reports = &fake.Reports{OnTop: func(_ context.Context, _ report.Query, by report.Dimension, _ int) ([]report.Row, error) {
			if by == report.ByPage {
				return []report.Row{{Count: 7, Unique: 3}}, nil
			}
			return []report.Row{{Key: "x", Count: 4, Unique: 2}, {Count: 3, Unique: 1}}, nil
		}}
	}).as(fake.Operator).page("/?client=curl&view=chart", http.StatusOK)
	if got := d.within("#top-page").text(".state"); got != "The page of these downloads is unknown." {
		t.Errorf("text of the list of pages: %q, want \"The page of these downloads is unknown.\"", got)
	}
	if got := d.within("#top-version").texts(".bar-label"); !slices.Equal(got, []string{"x", "Unknown"}) {
		t.Errorf("versions: %q", got)
	}
}

func TestNewPackagesShowInstructionsFirst(t *testing.T) {
	s := open(t, func(o *fake.World) { o.Figures.Reports = &fake.Reports{} }).as(fake.Operator)
	for path, want := range map[string]string{
		"/packages/acme/docker/server": "Run the command below",
		"/packages/acme/npm/@acme/sdk": "add the script below",
	} {
		d := s.page(path, http.StatusOK)
		if got := slices.DeleteFunc(d.texts("h2"), func(h string) bool { return h == "Needs attention" })[0]; got != "Install" {
			t.Errorf("first heading of %s: %q", path, got)
		}
		if got := d.text(".teach-line"); !strings.Contains(got, want) {
			t.Errorf("%s: instructions %q, want %q", path, got, want)
		}
	}
}

func TestPackagePageShowsCommandsAndOrigins(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, wants := range map[string][]string{
		"/packages/acme/docker/server":       {"docker pull registry.acme.example/server", "ghcr.io/acme/server", "registry-1.docker.io", "registry.acme.example Verified", "images.acme.example Not verified"},
		"/packages/acme/file/agent":          {"/agent/{version}/agent-{platform}.tar.gz", "https://mirror.acme.example/agent/{version}", "301 https://acme.example/install.sh", "Returns 200 and counts the request", "Regular expression", "acme.gateway.tallygate.example"},
		"/packages/acme/python/acme-cli":     {"pip install --extra-index-url https://acme.gateway.tallygate.example/simple/ acme-cli", "https://pypi.org/simple/"},
		"/packages/acme/python/acme-plugins": {"1 file added individually"},
		"/packages/acme/event/telemetry":     {"curl -d", "Authorization: Bearer TOKEN"},
		"/packages/acme/npm/@acme/sdk":       {`"postinstall": "node -e`, "https://tallygate.example/package-event/install/"},
		"/packages/orbit/file/site":          {"get.orbit.example Added by operator", "Everything below"},
		"/packages/orbit/docker/worker":      {"proxied", "plain HTTP"},
	} {
		d := s.page(path+"?tab=settings", http.StatusOK)
		for _, want := range wants {
			if !d.says(want) {
				t.Errorf("%s: missing text %q", path, want)
			}
		}
		if got := d.texts("h2"); slices.Contains(got, "Packages") {
			t.Errorf("%s has a list of packages", path)
		}
	}
	s.page("/packages/acme/docker/none", http.StatusNotFound)
}

func TestTheMenuCountsProblemsOnEveryPage(t *testing.T) {
	s := open(t, many).as(fake.Operator)
	s.page("/cluster", http.StatusOK).mustSay("Recording stopped on gw-fra-1 Disk full.")
	want := s.page("/cluster", http.StatusOK).text("h1")
	for _, path := range []string{"/", "/cluster", "/explain", "/nothing"} {
		if got := parsed(t, s.get(path)).text(".count"); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	if d := open(t, many).page("/sign-in", http.StatusOK); len(d.all(".count")) > 0 {
		t.Error("problems are shown without signing in")
	}
}

func TestExplain(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	target := "https://acme.example/{file}"
	s.opts.Store.Must(catalog.Op{Package: &catalog.Package{ID: "p-all", Owner: fake.Member, Name: "everything", Type: catalog.File, Routes: []catalog.Route{
		{ID: "r", IncomingPath: "/{project}/{version}/{file}", OutgoingURL: &target},
	}}})
	d := s.page("/explain?url="+url.QueryEscape("acme.gateway.tallygate.example/agent/1.18.0/agent-linux.tar.gz"), http.StatusOK)
	for _, want := range []string{"Redirected", "/agent/{version}/agent-{platform}.tar.gz", "acme/agent", "1.18.0", "Other routes", "It also matches, but "} {
		if !d.says(want) {
			t.Errorf("missing text %q", want)
		}
	}
	if got := d.link("acme/agent"); got != "/packages/acme/file/agent" {
		t.Errorf("link of the package: %q, want \"/packages/acme/file/agent\"", got)
	}
	if d := s.page("/explain?url=nowhere.example", http.StatusOK); !d.says("No route matches") {
		t.Error("missing explanation for an unknown host")
	}
	if d := s.page("/explain?url=%25zz", http.StatusOK); !d.says("not a URL") {
		t.Error("missing error for an invalid URL")
	}
}

// TestPagesWorkWithoutScript uses only links and forms.
func TestPagesWorkWithoutScript(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	d := s.page("/?view=chart", http.StatusOK)
	for n := range d.root.Descendants() {
		if n.Type != html.ElementNode {
			continue
		}
		// Elements that need JavaScript are in one with the class with-script, which is hidden
		// without it.
		if n.Data == "button" && attr(n, "type") == "button" && !under(n, "with-script") {
			t.Errorf("button %q does nothing without JavaScript", textOf(n))
		}
		if n.Data == "a" && attr(n, "href") == "" {
			t.Errorf("link %q has no address", textOf(n))
		}
	}
	form := d.within(".custom-form")
	v := url.Values{}
	for _, input := range form.all("input") {
		if attr(input, "type") != "checkbox" {
			v.Add(attr(input, "name"), attr(input, "value"))
		}
	}
	v.Set("from", "2026-11-01")
	if got := s.page(attr(form.root, "action")+"?"+v.Encode(), http.StatusOK).text(".toolbar-range"); got != "1 Nov – 23 Nov 2026 UTC" {
		t.Errorf("range after using the form: %q", got)
	}
}

func under(n *html.Node, class string) bool {
	for ; n != nil; n = n.Parent {
		if strings.Contains(" "+attr(n, "class")+" ", " "+class+" ") {
			return true
		}
	}
	return false
}

// TestOverviewSize limits what a browser with an empty cache loads.
func TestOverviewSize(t *testing.T) {
	const limit = 120 << 10
	s := open(t, nil).as(fake.Operator)
	gzipped := func(path string) (size int, plain []byte) {
		r := s.request(http.MethodGet, path, "")
		r.Header.Set("Accept-Encoding", "gzip")
		answer := s.do(r)
		if answer.StatusCode != http.StatusOK || answer.Header.Get("Content-Encoding") != "gzip" {
			t.Fatalf("%s: %s, encoded %q", path, answer.Status, answer.Header.Get("Content-Encoding"))
		}
		body, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		reader, err := gzip.NewReader(bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if plain, err = io.ReadAll(reader); err != nil {
			t.Fatal(err)
		}
		return len(body), plain
	}
	total, page := gzipped("/")
	t.Logf("%7d B page", total)
	root, err := html.Parse(bytes.NewReader(page))
	if err != nil {
		t.Fatal(err)
	}
	d := &doc{t, root}
	for _, n := range append(d.all("script"), d.all("link")...) {
		if path := attr(n, "src") + attr(n, "href"); path != "" {
			size, _ := gzipped(path)
			t.Logf("%7d B %s", size, path)
			total += size
		}
	}
	t.Logf("%7d B in total", total)
	if total > limit {
		t.Errorf("%d bytes, want at most %d", total, limit)
	}
}

func TestAssets(t *testing.T) {
	s := open(t, nil)
	path := attr(s.page("/sign-in", http.StatusOK).within("head").all("script")[0], "src")
	for encoding, want := range map[string]string{"gzip, br": "gzip", "identity": "", "gzip;q=0": "", "br;q=1.0, gzip;q=0.8": "gzip"} {
		r := s.request(http.MethodGet, path, "")
		r.Header.Set("Accept-Encoding", encoding)
		answer := s.do(r)
		if got := answer.Header.Get("Content-Encoding"); got != want {
			t.Errorf("Accept-Encoding %q returns %q, want %q", encoding, got, want)
		}
		if got := answer.Header.Get("Cache-Control"); got != "public, max-age=31536000, immutable" {
			t.Errorf("Cache-Control %q, want \"public, max-age=31536000, immutable\"", got)
		}
		if got := answer.Header.Get("Content-Type"); got != "text/javascript; charset=utf-8" {
			t.Errorf("Content-Type %q, want \"text/javascript; charset=utf-8\"", got)
		}
	}
	for _, path := range []string{"/assets/nothing.js", "/assets/app.js", path + ".gz", "/assets/..%2fhandler.go"} {
		if answer := s.get(path); answer.StatusCode != http.StatusNotFound {
			t.Errorf("%s: %s", path, answer.Status)
		}
	}
}

func TestEventPackagesShowEvents(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, want := range map[string]string{
		"/packages/acme/event/telemetry": "Events", "/packages/acme/event/telemetry?show=downloads": "Downloads", "/packages/acme/docker/server": "Downloads",
	} {
		for _, card := range s.page(path, http.StatusOK).all(".card") {
			if got := textOf(card); has(card, "aria-current") != strings.HasPrefix(got, want) {
				t.Errorf("%s: want %s selected, got %q", path, want, got)
			}
		}
	}
}

func TestCompaniesCanBeSorted(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Figures.Reports = &fake.Reports{OnTop: func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
			return []report.Row{{Key: "A", Label: "A", Count: 5}, {Key: "B", Label: "B", Count: 4}, {Key: "C", Label: "C", Count: 3}, {Key: "D", Label: "D", Count: 2}, {Key: "E", Label: "E", Count: 1}}, nil
		}}
	}).as(fake.Operator)
	d := s.page("/companies", http.StatusOK)
	for _, tt := range []struct{ link, want string }{{"First seen", "B C D A E"}, {"Last seen", "E C D B A"}, {"Downloads", "A B C D E"}} {
		d = s.page(d.link(tt.link), http.StatusOK)
		if got := strings.Join(d.within("tbody").texts("a"), " "); got != tt.want {
			t.Errorf("by %s: %s, want %s", tt.link, got, tt.want)
		}
		if kept := strings.Contains(d.link("90 d"), "sort="); kept == (tt.link == "Downloads") {
			t.Errorf("by %s, link to another period: %s", tt.link, d.link("90 d"))
		}
	}
}

func TestOverviewKeepsPeriodAndFiltersAfterOtherPages(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	const view = "owner=acme&period=7d&tz=Europe%2FBerlin&country=DE"
	// follow returns the URL of the link with the given text.
	follow := func(path, text string) string {
		t.Helper()
		for _, a := range s.page(path, http.StatusOK).all("a") {
			if label := textOf(a); label == text || strings.HasPrefix(label, text+" ") && strings.HasSuffix(label, " problems") {
				return attr(a, "href")
			}
		}
		t.Fatalf("%s has no link %q", path, text)
		return ""
	}
	for _, links := range [][]string{
		{"Events", "Companies", "Overview"},
		{"Domains", "People", "SQL", "Cluster", "Overview"},
		{"server", "Overview"},
	} {
		at := "/?" + view
		for _, text := range links {
			at = follow(at, text)
		}
		if at != "/?"+view {
			t.Errorf("after %q, the overview is at %s", links, at)
		}
	}
}

// countedReports counts queries.
type countedReports struct {
	figures.Reports
	mu      sync.Mutex
	queries map[string]int
}

func (r *countedReports) count(query ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queries[fmt.Sprint(query...)]++
}

func (r *countedReports) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	r.count("totals", q)
	return r.Reports.Totals(ctx, q)
}

func (r *countedReports) Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	r.count("series", q, step)
	return r.Reports.Series(ctx, q, step)
}

func (r *countedReports) Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	r.count("top", q, by)
	return r.Reports.Top(ctx, q, by, limit)
}

func (r *countedReports) Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	r.count("changes", q, from, to) // for several dimensions, it reads the same rows
	return r.Reports.Changes(ctx, q, from, to, by, limit)
}

func (r *countedReports) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	r.count("stack", q, step, by)
	return r.Reports.Stack(ctx, q, step, by, limit)
}

func (r *countedReports) Coverage(ctx context.Context, q report.Query) (report.Coverage, error) {
	r.count("coverage", q)
	return r.Reports.Coverage(ctx, q)
}

func TestPagesRunEachQueryOnce(t *testing.T) {
	counted := &countedReports{}
	s := open(t, func(o *fake.World) {
		counted.Reports = o.Figures.Reports
		o.Figures.Reports = counted
	}).as(fake.Operator)
	for _, path := range []string{"/", "/?view=chart", "/?measure=views", "/?measure=unique_origins", "/packages/acme/docker/server"} {
		counted.queries = map[string]int{}
		s.page(path, http.StatusOK)
		if len(counted.queries) < 8 {
			t.Errorf("%s: only %d queries", path, len(counted.queries))
		}
		for query, n := range counted.queries {
			if n > 1 {
				t.Errorf("%s: query runs %d times: %s", path, n, query)
			}
		}
	}
}

// The lists of a page are read with one query. If it fails because of one list, the others must
// still be loaded.
func TestFailedListsDoNotAffectOthers(t *testing.T) {
	d := open(t, func(o *fake.World) {
		top := o.Reports.OnTop
		o.Reports.OnTop = func(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
			if by == report.ByCountry {
				return nil, report.ErrExpired
			}
			return top(ctx, q, by, limit)
		}
	}).as(fake.Operator).page("/?view=chart", http.StatusOK)
	if d.within("#top-country").says("Germany") || !d.within("#top-version").says("4.2.1") || !d.within("#top-client").says("docker") {
		t.Errorf("page: %q", textOf(d.root))
	}
}
