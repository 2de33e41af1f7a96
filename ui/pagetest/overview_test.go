package pagetest

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// withCounts has the downloads of packages in the previous 28 days and in these. A third are by people, and a third by automation.
func withCounts(of map[string][2]int64) func(*fake.World) {
	return havingAll(func() []event.Event {
		events := fake.Times(5, fake.Request("p-cli", 0))
		for _, id := range slices.Sorted(maps.Keys(of)) {
			events = append(events, longAgo(id)...)
			for period, lastDay := range []int{29, 1} {
				for i, like := range fake.Traffic()[:of[id][period]] {
					e := fake.Request(id, lastDay+i%28)
					e.Sender = []string{report.Person, report.Automation, ""}[i%3]
					e.Version, e.Platform, e.Client, e.Country = like.Version, like.Platform, like.Client, like.Country
					e.NetworkOwner, e.NetworkType, e.Company = like.NetworkOwner, like.NetworkType, like.Company
					events = append(events, e)
				}
			}
		}
		return events
	})
}

// crowdedCounts has the downloads of [crowded].
var crowdedCounts = havingAll(func() (events []event.Event) {
	for i := range 470 {
		days := []int{3, 4, 56, 56, 110, 110, 250}
		if i == 400 {
			days = []int{3, 250}
		}
		for _, daysAgo := range days {
			events = append(events, fake.Request(fmt.Sprint("c", i), daysAgo))
		}
	}
	return events
})

// crowded has 500 more packages, some with long, Japanese and Arabic names. The last ones have no downloads, and
// lib-400 grew most.
func crowded(o *fake.World) {
	var ops []catalog.Op
	for i := range 500 {
		p := &catalog.Package{ID: fmt.Sprint("c", i), Owner: fake.Member, Type: catalog.File, Name: fmt.Sprintf("lib-%03d", i)}
		if names := []string{strings.Repeat("long", 30), "データフレーム高速処理ライブラリ", "مكتبة معالجة البيانات 2"}; i < len(names) {
			p.Name, p.ShortDescription = names[i], names[i]
		}
		ops = append(ops, catalog.Op{Package: p})
	}
	o.Store.Must(ops...)
	with(crowdedCounts, magnified(1e6))(o)
}

// firstDay has 14 downloads, all of today.
var firstDay = having(fake.Times(14, fake.Request("p-server", 0), func(e *event.Event) {
	e.Version, e.Platform, e.Client, e.Country = "4.2.1", "linux", "docker", "DE"
}))

func TestTodayIsIncludedIfTheFirstDayIsNotFoundInTime(t *testing.T) {
	late := beforeReport(report.SeriesKind.Name, func(ctx context.Context, q report.Query) error {
		if q.From.IsZero() {
			return ctx.Err()
		}
		return nil
	})
	s := open(t, with(firstDay, late, func(o *fake.World) { o.Figures.Budget = time.Nanosecond })).as(fake.Member)
	if got := s.page("/panel/cards", http.StatusOK).texts(".card-figure")[0]; got != "14" {
		t.Errorf("got %s downloads, want 14", got)
	}
}

func TestFirstPageIsShownIfItsQueryExceedsTheBudget(t *testing.T) {
	const budget = time.Hour
	s := open(t, func(o *fake.World) {
		bare(o)
		o.Figures.Budget = budget
		beforeReport(report.SeriesKind.Name, func(ctx context.Context, _ report.Query) error {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) < 2*budget {
				return context.DeadlineExceeded
			}
			return nil
		})(o)
	}).as(fake.Operator)
	late := open(t, func(o *fake.World) {
		bare(o)
		o.Figures.Budget = 1 // one nanosecond
		beforeReport(report.LatestKind.Name, func(ctx context.Context, _ report.Query) error {
			<-ctx.Done()
			return ctx.Err()
		})(o)
	}).as(fake.Operator)
	for query, d := range map[string]*doc{"earlier events": s.page("/", http.StatusOK), "latest events": late.page("/", http.StatusOK)} {
		if len(d.all("#paste")) != 1 {
			t.Errorf("slow query for %s: the page has no field for the first URL", query)
		}
	}
}

// listed returns the names in the table of packages.
func listed(d *doc) []string {
	if len(d.all(".board")) == 0 {
		return nil
	}
	return d.within(".board").within("tbody").linkTexts()
}

func TestPackagesCanBeSorted(t *testing.T) {
	s := open(t, counted).as(fake.Member)
	d := s.see("/")
	for _, tt := range [][2]string{
		{"Change", "acme-cli agent telemetry server @acme/sdk"}, // by difference: agent grew tenfold
		{"Change", "@acme/sdk server telemetry agent acme-cli"},
		{"Package", "@acme/sdk acme-cli agent server telemetry"},
		{"Downloads", "server acme-cli telemetry agent @acme/sdk"},
	} {
		d = s.see(d.within(".board").link(tt[0]))
		if got := strings.Join(listed(d), " "); got != tt[1] {
			t.Errorf("by %s: %s, want %s", tt[0], got, tt[1])
		}
	}
}

func TestOverviewOfManyPackages(t *testing.T) {
	s := open(t, crowded).as(fake.Member)
	d := s.see(s.see("/").link("This quarter"))
	if got := listed(s.see(d.within(".board").link("Change")))[0]; got != "lib-400" {
		t.Errorf("%s grew most, want lib-400, which isn't on the first page by downloads", got)
	}
	seen := map[string]int{}
	for more := true; more; {
		for _, name := range d.within("#results").linkTexts() {
			seen[name]++
		}
		if more = strings.Contains(d.text(".pages"), "Next"); more {
			d = s.see(d.within(".pages").link("Next"))
		}
	}
	equal(t, "link from the last page", d.within(".pages").link("Previous"), "/?period=this-quarter&offset=450")
	for i := 3; i < 500; i++ {
		if name := fmt.Sprintf("lib-%03d", i); seen[name] != 1 {
			t.Fatalf("%s is on %d pages", name, seen[name])
		}
	}
	for search, want := range map[string]string{"LIB-499": "lib-499", "高速": "データフレーム高速処理ライブラリ", "acme/ser": "server", "acme npm": "@acme/sdk", "worker": ""} {
		if got := strings.Join(listed(s.see("/?q="+url.QueryEscape(search))), " "); got != want {
			t.Errorf("%q finds %q, want %q", search, got, want)
		}
	}
	s.see("/packages?owner=acme&q=ser&type=docker&filters=country%3DDE").want("Country Germany").within("#results").want("server").lacks("agent")
}

func TestOverviewOnTheFirstDay(t *testing.T) {
	s := open(t, firstDay).as(fake.Member)
	d := s.see("/")
	d.want("14 downloads today")
	s.see("/?country=DE").lacks("14 downloads today")
	if got := s.see(d.link("Show the chart")).text(".card-figure"); got != "14" {
		t.Errorf("%s downloads above the chart, want 14", got)
	}
}

func TestOverviewShowsNamesWhileCounting(t *testing.T) {
	d := open(t, slow).as(fake.Member).see("/?sort=change").within("#packages")
	assert.Len(t, listed(d), 6, "listed packages")
	assert.NotEmpty(t, d.all(".wait"), "placeholders for the counts")
	assert.Regexp(t, `^/panel/packages\?sort=change`, attr(d.root, "hx-get"), "URL from which the list is loaded")
}

func TestOverviewShowsProblems(t *testing.T) {
	onlyCLI := withCounts(map[string][2]int64{"p-cli": {1, 1}})
	change := func(o *fake.World) {
		onlyCLI(o)
		o.Problems = func(context.Context, problems.Scope) (problems.List, bool) {
			return problems.List{{Check: problems.Origins, Severity: problems.Critical, Title: "Pulls of server fail", Packages: []string{"p-server"}}}, true
		}
	}
	folded := open(t, nil).as(fake.Operator).see("/").within("#attention")
	assert.Len(t, folded.texts("li"), 6, "problems")
	assert.Len(t, folded.within(".todo-more").texts("li"), 3, "folded problems")
	for user, entry := range map[string]string{fake.Member: "Overview 1 problem", fake.Operator: "Settings 1 problem"} {
		d := open(t, change).as(user).see("/")
		assert.Contains(t, d.text("#attention"), "Pulls of server fail", "problems shown to %s", user)
		assert.Contains(t, d.text(".board"), "server Image failing", "packages shown to %s", user)
		assert.Contains(t, d.text(".nav"), entry, "menu shown to %s", user)
	}
}
