package pagetest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/page"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// TestChartHasDataForItsScript checks what the outlines of pages leave out.
func TestChartHasDataForItsScript(t *testing.T) {
	d := open(t, withNotes).as(fake.Member).see("/panel/series?in=p-server&from=2026-11-21&to=2026-11-24&step=day&by=client&line2=pip&shares=1")
	var data bytes.Buffer
	require.NoError(t, json.Indent(&data, []byte(d.attr(".chart", "data-chart")), "", ""))
	matchFile(t, "chart data", strings.NewReplacer("\n\"", "\n\"", "\n", " ").Replace(data.String())+"\n")
}

// onlyCurl has four downloads, of which only the client is known.
var onlyCurl = listing(report.ByClient, tally{"curl": 4})

// countriesFail lets only the list of countries fail.
func countriesFail(err error) func(*fake.World) {
	return beforeReports(func(_ context.Context, c report.Request) error {
		if fake.Lists(c, report.ByCountry) {
			return err
		}
		return nil
	})
}

// trafficSince returns the sample's events of today and of some days before.
func trafficSince(days int) []event.Event {
	first := report.Day.Start(fake.Now).AddDate(0, 0, -days)
	return slices.DeleteFunc(slices.Clone(fake.Traffic()), func(e event.Event) bool { return e.Time.Before(first) })
}

// evenGrowth has one more download by people and by automation each day: 1,526 of each in this period, and 742 in the
// previous one. The version changes with the period.
var evenGrowth = havingAll(func() (events []event.Event) {
	for daysAgo := range 69 {
		e := fake.Request("p-server", daysAgo)
		e.Version = "5.0"
		if daysAgo > 28 {
			e.Version = "4.0"
		}
		for _, sender := range []string{report.Person, report.Automation} {
			events = append(events, fake.Times(69-daysAgo, e, valued(report.BySender, sender))...)
		}
	}
	events[len(events)/4].Version = "4.0" // a list needs two values
	return events
})

func TestPanelsWithUnusualData(t *testing.T) {
	lately := having(trafficSince(35))
	wasDown := func(o *fake.World) {
		outage := report.Span{From: fake.Now.AddDate(0, 0, -9), To: fake.Now.AddDate(0, 0, -6)}
		o.Figures.Outages = func() []report.Span { return []report.Span{outage} }
	}
	const chart = "/?view=chart"
	for _, c := range []struct {
		name                    string
		change                  func(*fake.World)
		path, part, want, lacks string
	}{
		{
			name:   "a new version is no cause",
			change: evenGrowth,
			path:   chart,
			part:   "#summary",
			want:   "Downloads rose by 106%. No single cause. Downloads by people rose by 106%.",
			lacks:  "5.0",
		},
		{
			name:   "downtime follows the headline",
			change: with(evenGrowth, wasDown),
			path:   chart,
			part:   "#summary",
			want:   "106%. The gateway was down for 72 hours in this period.",
			lacks:  "No single cause",
		},
		{name: "a new version is new", change: evenGrowth, path: chart, part: "#top-resolved_version", want: "downloads >99% ▲up from 0"},
		{
			name:   "totals aren't compared with a period in which recording began",
			change: lately,
			path:   chart,
			part:   "#cards",
			want:   "No comparison yet",
			lacks:  "▲",
		},
		{name: "nor are lists", change: lately, path: chart, part: "#top-country", want: "Germany", lacks: "▲"},
		{name: "nor is the summary", change: lately, path: chart, part: "#summary", want: "", lacks: "Downloads"},
		{name: "nor are packages", change: lately, path: "/", part: ".board", want: "server", lacks: "▲"},
		{name: "nor are companies", change: lately, path: "/companies", part: "#companies", want: "CERN", lacks: "▲"},
		{
			name:   "nor are the days around a release",
			change: with(fake.Released, lately),
			path:   agentPage + "?release=4.2.1",
			part:   "#release",
			want:   "weren’t recorded",
			lacks:  "All",
		},
		{
			name:   "a release of yesterday can't be compared yet",
			change: fake.Released,
			path:   agentPage + "?release=4.3.0-rc.1",
			part:   "#release",
			want:   "needs seven whole days",
			lacks:  "All",
		},
		{
			name:   "the period includes today if recording began yesterday",
			change: having(trafficSince(1)),
			path:   chart,
			part:   ".toolbar-range",
			want:   "27 Oct – 23 Nov 2026 and today",
		},
		{name: "or if that isn't known in time", change: slow, path: chart, part: ".toolbar-range", want: "27 Oct – 23 Nov 2026 and today"},
		{name: "but not after two days", change: having(trafficSince(2)), path: chart, part: ".toolbar-range", want: "27 Oct – 23 Nov"},
		{name: "one value is a line", change: onlyCurl, path: chart, part: "#top-client", want: "Clients curl 4 downloads", lacks: "Change"},
		{name: "but not after a click on it", change: onlyCurl, path: chart + "&client=curl", part: "#top-client", want: "Change"},
		{
			name:   "only unknown values",
			change: onlyCurl,
			path:   chart,
			part:   "#top-page",
			want:   "The page of these downloads is unknown.",
			lacks:  "geo update",
		},
		{name: "only unknown countries", change: onlyCurl, path: chart, part: "#top-country", want: "tallygate geo update", lacks: "Unknown"},
		{
			name:   "some unknown values",
			change: listing(report.ByVersion, tally{"x": 4, "": 3}),
			path:   chart,
			part:   "#top-resolved_version",
			want:   "Unknown3 downloads",
			lacks:  "is unknown",
		},
		{
			name:   "a filter that matches nothing needs no instructions",
			change: silent,
			path:   "/?country=DE",
			part:   "main",
			want:   "No data in this period",
			lacks:  "docker pull",
		},
		{name: "a list fails", change: countriesFail(errDisk), path: chart, part: "#top-country", want: "could not be loaded", lacks: errDisk.Error()},
		{name: "other lists don't, although they share its query", change: countriesFail(errDisk), path: chart, part: "#top-client", want: "docker"},
		{name: "a list has expired", change: countriesFail(report.ErrExpired), path: chart, part: "main", want: "4.2.1", lacks: "Germany:"},
		{
			name:   "a list needs too much memory",
			change: countriesFail(report.ErrMemory),
			path:   chart,
			part:   "#top-country",
			want:   page.Sentence("", report.ErrMemory.Error()),
			lacks:  "log says why",
		},
		{
			name: "live updates with an unsupported filter",
			path: chart + "&region=eu",
			part: "#latest",
			want: "Live updates don’t support this filter",
		},
		{name: "an unknown dimension", path: "/?by=colour", part: ".toolbar", want: "The chart can’t be split by “colour”"},
		{
			name:  "sources by country",
			path:  "/?by=country&show=unique_origins",
			part:  "#series",
			want:  "Sources can’t be split, so the chart shows downloads",
			lacks: "sources per day",
		},
		{
			name:   "a withdrawn version without downloads",
			change: with(fake.Released, silent),
			path:   "/releases/withdraw?package=p-agent&version=4.2.0",
			part:   "main",
			want:   "We withdrew agent 4.2.0",
			lacks:  "It was downloaded",
		},
		{name: "an unknown host is explained", path: "/explain?url=nowhere.example", part: "main", want: "No route matches"},
		{name: "an invalid URL is explained", path: "/explain?url=%25zz", part: "main", want: "not a URL"},
	} {
		t.Run(c.name, func(t *testing.T) {
			open(t, c.change).as(fake.Operator).see(c.path).within(c.part).want(c.want).lacks(c.lacks)
		})
	}
}

// Pages remember that an owner has older events. That says nothing about other owners, or earlier periods.
func TestBeginOfRecordingIsRememberedByOwner(t *testing.T) {
	s := open(t, having(
		fake.Times(1, fake.Request("p-site", 40)), fake.Times(1, fake.Request("p-site", 3)),
		fake.Times(1, fake.Request("p-server", 100)), fake.Times(1, fake.Request("p-server", 3)),
	)).as(fake.Operator)
	s.see("/panel/cards?owner=acme").lacks("No comparison yet")
	s.see("/panel/cards?owner=orbit").want("No comparison yet")
	s.see("/panel/cards?owner=acme&period=90d").want("No comparison yet")
}

func TestEmptyCardsAreOmitted(t *testing.T) {
	s := open(t, onlyCurl)
	equal(t, "shared page", s.see("/shared/"+fake.PackageLink).texts(".card-label"), []string{"Downloads", "Sources per day"})
	equal(t, "with a selected one", s.as(fake.Operator).see("/?show=views").texts(".card-label"), []string{"Downloads", "All sources per day", "Views"})
}

func TestMissingAnalyticsAreReportedOnce(t *testing.T) {
	for _, c := range []struct {
		err      error
		message  string
		download int
	}{
		{report.ErrDisabled, "doesn’t store analytics", http.StatusInternalServerError},
		{fmt.Errorf("peers: %w", report.ErrUnreachable), "no analytics node is responding", http.StatusServiceUnavailable},
	} {
		s := open(t, failing(c.err)).as(fake.Operator)
		for path, text := range map[string]string{"/": "", "/packages/acme/docker/server": "Install", "/companies": "", "/events": ""} {
			equal(t, path+": "+c.message, strings.Count(textOf(s.see(path).want(text).root), c.message), 1)
		}
		s.page("/download/series?format=csv", c.download)
	}
}

func TestOnlyCurrentPeriodsRefresh(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	// The latest events include today, even if the totals end yesterday.
	for period, want := range map[string][2]bool{"": {false, true}, "period=today": {true, true}, "from=2026-10-01&to=2026-10-31": {false, false}} {
		d := s.see("/?view=chart&" + period)
		equal(t, period+": totals refresh, events are live", [2]bool{has(d.within("#cards").root, "data-refresh"), has(d.within("#latest").within("tbody").root, "data-live")}, want)
	}
}

func TestListsCanBeFetchedSeparately(t *testing.T) {
	s := open(t, many).as(fake.Operator)
	for limit, want := range map[string]int{"3": 3, "": 8, "0": 8, "40": 40, "41": 40} {
		d := s.see("/panel/top/client?limit=" + limit)
		assert.Len(t, d.texts("li"), want, "rows with the limit %s", limit)
		assert.Empty(t, d.texts("main"), "frame of a whole page with the limit %s", limit)
	}
	equal(t, "rows of the whole list", len(s.see("/top/client").within(".bars").all("li")), 500)
	equal(t, "a late panel stays in its view", s.see("/panel/top/client?view=chart").link("value-i"), "/?client=value-i&view=all")
}

func TestPagesRunEachQueryOnce(t *testing.T) {
	reports := new(fake.Recorder)
	s := open(t, record(reports)).as(fake.Operator)
	for _, path := range []string{"/", "/?view=chart", "/?show=views", "/?show=unique_origins", "/packages/acme/docker/server"} {
		s.see(path)
		queries := reports.Take()
		equal(t, path, queries, slices.Compact(slices.Clone(queries)))
	}
}

func TestComparisonCanBeChosen(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, want := range map[string]string{
		"/?view=chart": "previous 28 days", "/?period=today&view=chart": "same time a week earlier", "/?period=last-month&view=chart": "previous month",
	} {
		d := s.see(path + "&by=total")
		got := attr(d.within(".card-change").all(".quiet")[0], "title")
		assert.Contains(t, got, want, "%s: compared period", path)
		assert.Equal(t, []string{"Total", "Before"}, d.texts(".end-name"), "%s: lines of the chart", path)
	}
	s.see("/?compare=year").within("#cards").want("No comparison yet") // the sample is younger
	for _, path := range []string{"/?compare=none&view=chart", "/?period=all&view=chart"} {
		d := s.see(path + "&by=total")
		assert.Empty(t, d.texts(".change"), "%s: changes of totals", path)
		assert.Empty(t, d.texts(".bar-change"), "%s: changes in lists", path)
		assert.Len(t, d.texts(".end-name"), 1, "%s: lines of the chart", path)
		assert.Empty(t, d.text("#summary"), "%s: summary", path)
	}
	// The sample has events of 300 days, so the chart begins with them.
	equal(t, "range of all time", s.see("/?period=all&view=chart").text(".toolbar-range"), "1 Jan – 24 Nov 2026 UTC")
}

func TestPagesNameDaysWithoutTotals(t *testing.T) {
	first := time.Date(2025, 3, 1, 0, 0, 0, 0, time.UTC)
	for days, want := range map[int]string{2: "", 3: "Totals for 3 days from 1 Mar 2025 to 3 Mar 2025 aren’t ready yet"} {
		s := open(t, func(o *fake.World) {
			o.Figures.Reports = delayedTotals(o.Reports, report.Backlog{Days: days, First: first, Last: first.AddDate(0, 0, days-1)})
		}).as(fake.Operator)
		for _, path := range []string{"/", "/panel/backlog"} {
			d := s.see(path)
			got, _, _ := strings.Cut(d.text("#backlog"), ".")
			polls := d.attr("#backlog", "hx-get") != ""
			assert.Equal(t, want, got, "%s with %d days", path, days)
			assert.Equal(t, want != "", polls, "%s with %d days: whether the notice polls", path, days)
		}
	}
}

func TestExpiredPeriodsAreReported(t *testing.T) {
	gone := fmt.Errorf("%w: start on 2026-11-20", report.ErrExpired)
	s := open(t, failing(gone)).as(fake.Operator)
	for _, path := range []string{"/?view=chart", "/companies", "/events", "/top/version"} {
		s.see(path).want("start on 2026-11-20.").lacks("log says why")
	}
	answer := s.get("/download/series?format=csv")
	assert.Equal(t, http.StatusUnprocessableEntity, answer.StatusCode, "download: status")
	parsed(t, answer).want("start on 2026-11-20.")

	// Only the previous period and the current unique sources have expired.
	begins := fake.Now.AddDate(0, 0, -29)
	expired := func(_ context.Context, q report.Query) error {
		if q.From.Before(begins) || q.Measure.CountsSources() {
			return gone
		}
		return nil
	}
	s = open(t, with(listing(report.ByClient, tally{"curl": 12}), sourcesExpired, beforeReport(report.TotalsKind.Name, expired), beforeReport(report.SeriesKind.Name, expired))).as(fake.Operator)
	d := s.see("/?by=total")
	cards := d.within("#cards").texts(".card")
	assert.Contains(t, cards[0], "12", "card of downloads")
	assert.Contains(t, cards[0], "No comparison", "card of downloads")
	assert.Contains(t, cards[1], "–", "card of unique sources")
	assert.NotContains(t, cards[1], "-1", "card of unique sources")

	equal(t, "note", d.within("#series").text(".note"), "The events of the previous 28 days have expired.")
}

func TestSlowPanelsAreLoadedLater(t *testing.T) {
	d := open(t, slow).as(fake.Operator).see("/?country=DE&view=chart")
	for _, id := range []string{"#cards", "#series", "#top-country"} {
		section := d.within(id).root
		if got := attr(section, "hx-trigger"); got != "load, refresh" {
			t.Errorf("%s has the trigger %q", id, got)
		}
		if got := attr(section, "hx-get"); !strings.HasSuffix(got, "?country=DE&view=all") {
			t.Errorf("%s is loaded from %q", id, got)
		}
	}
	equal(t, "trigger of the latest events", d.attr("#latest", "hx-trigger"), "load, refresh")
}

func TestNewPackagesShowInstructionsFirst(t *testing.T) {
	s := open(t, silent).as(fake.Operator)
	for path, want := range map[string]string{
		"/packages/acme/docker/server": "Run the command below",
		"/packages/acme/npm/@acme/sdk": "send telemetry from the running program",
	} {
		d := s.see(path)
		equal(t, "first heading of "+path, slices.DeleteFunc(d.texts("h2"), func(h string) bool { return h == "Needs attention" })[0], "Install")
		if got := d.text(".teach-line"); !strings.Contains(got, want) {
			t.Errorf("%s: instructions %q, want %q", path, got, want)
		}
	}
}

func TestTheMenuCountsProblemsOnEveryPage(t *testing.T) {
	s := open(t, many).as(fake.Operator)
	s.see("/cluster").want("Recording stopped on gw-fra-1 Disk full.")
	want := s.see("/cluster").text("h1")
	for _, path := range []string{"/", "/cluster", "/explain", "/nothing"} {
		if got := parsed(t, s.get(path)).text(".count"); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	if d := open(t, many).see("/sign-in"); len(d.all(".count")) > 0 {
		t.Error("problems are shown without signing in")
	}
}

// TestPagesWorkWithoutScript uses only links and forms.
func TestPagesWorkWithoutScript(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	d := s.see("/?view=chart")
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
	form := d.within("#dates-form")
	v := url.Values{}
	for _, input := range form.all("input") {
		if attr(input, "type") != "checkbox" {
			v.Add(attr(input, "name"), attr(input, "value"))
		}
	}
	v.Set("from", "2026-11-01")
	equal(t, "range after using the form", s.see(attr(form.root, "action")+"?"+v.Encode()).text(".toolbar-range"), "1 Nov – 23 Nov 2026 UTC")
}

func under(n *html.Node, class string) bool {
	for ; n != nil; n = n.Parent {
		if strings.Contains(" "+attr(n, "class")+" ", " "+class+" ") {
			return true
		}
	}
	return false
}

func TestEventPackagesShowEvents(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, want := range map[string]string{
		"/packages/acme/event/telemetry": "Events", "/packages/acme/event/telemetry?show=downloads": "Downloads", "/packages/acme/docker/server": "Downloads",
	} {
		for _, card := range s.see(path).all(".card") {
			if got := textOf(card); has(card, "aria-current") != strings.HasPrefix(got, want) {
				t.Errorf("%s: want %s selected, got %q", path, want, got)
			}
		}
	}
}

func TestCompaniesAreSortedByTheReport(t *testing.T) {
	reports := new(fake.Recorder)
	s := open(t, record(reports)).as(fake.Operator)

	d := s.see("/companies?stage=growing&offset=0")
	for _, tt := range []struct{ link, sort, order string }{{"Change", "-change", "ascending"}, {"Last seen", "last", "ascending"}, {"Last seen", "-last", "descending"}} {
		d = s.see(d.within("thead").link(tt.link))
		equal(t, "link to another period", d.link("Last 7 days"), "/companies?period=7d&stage=growing&sort="+tt.sort)

		sorted := slices.DeleteFunc(d.all("th"), func(n *html.Node) bool { return !has(n, "aria-sort") })
		equal(t, "sorted column", textOf(sorted[0])+" "+attr(sorted[0], "aria-sort"), tt.link+" "+tt.order)
		if calls := strings.Join(reports.Take(), "\n"); !strings.Contains(calls, " "+tt.sort+" ") {
			t.Errorf("no report is sorted by %s:\n%s", tt.sort, calls)
		}
	}
}

func TestTheListOfCompaniesReplacesTheirTopList(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	s.leadsTo(s.get("/top/company?in=p-server&client=pip&period=7d"), "/companies?in=p-server&period=7d&client=pip")
	s.see("/download/top/company?format=csv").want("company,downloads,unique_origins", "CERN")
	s.see(s.export(s.see("/companies?stage=quiet"), "This list")).want("Volvo Group", "down 100%,quiet").lacks("CERN")
}

func TestOverviewKeepsPeriodAndFiltersAfterOtherPages(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	const view = "owner=acme&period=7d&tz=Europe%2FBerlin&country=DE"
	// follow returns the URL of the link with the given text.
	follow := func(path, text string) string {
		t.Helper()
		for _, a := range s.see(path).all("a") {
			if label := textOf(a); label == text || strings.HasPrefix(label, text+" ") && strings.HasSuffix(label, " problems") {
				return attr(a, "href")
			}
		}
		t.Fatalf("%s has no link %q", path, text)
		return ""
	}
	for _, links := range [][]string{
		{"Activity", "Companies", "Overview"},
		{"Packages", "Collections", "Pixels", "Settings", "Domains", "Team", "Cluster", "SQL", "Overview"},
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
