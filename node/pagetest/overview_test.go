package pagetest

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui/figures"
)

// packageCounts has the downloads of packages in the earlier period and in the one that ends this week.
// A third are by people.
type packageCounts struct {
	figures.Reports
	of map[string][2]int64
}

func (r packageCounts) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) (list []report.ValueSeries, err error) {
	if by != report.ByPackage || step != report.Month {
		return r.Reports.Stack(ctx, q, step, by, limit)
	}
	for id, counts := range r.of {
		n := counts[1]
		if fake.Now.Sub(q.To) > 7*24*time.Hour {
			n = counts[0]
		}
		if slices.ContainsFunc(q.Filters, func(f report.Filter) bool { return f.Dimension == report.BySender }) {
			n /= 3
		}
		if (id == "p-telemetry") == (q.Measure == report.Events) {
			list = append(list, report.ValueSeries{Key: id, Counts: []int64{n}})
		}
	}
	return list, nil
}

func withCounts(of map[string][2]int64) func(*fake.World) {
	return func(o *fake.World) { o.Figures.Reports = packageCounts{o.Figures.Reports, of} }
}

// crowded has 500 more packages, some with long, Japanese and Arabic names. The last ones have no downloads, and
// lib-400 grew most.
func crowded(o *fake.World) {
	counts, ops := map[string][2]int64{}, []catalog.Op{}
	for i := range 500 {
		p := &catalog.Package{ID: fmt.Sprint("c", i), Owner: fake.Member, Type: catalog.File, Name: fmt.Sprintf("lib-%03d", i)}
		if names := []string{strings.Repeat("long", 30), "データフレーム高速処理ライブラリ", "مكتبة معالجة البيانات 2"}; i < len(names) {
			p.Name, p.ShortDescription = names[i], names[i]
		}
		if ops = append(ops, catalog.Op{Package: p}); i < 470 {
			counts[p.ID] = [2]int64{int64(9_000_000 - 900*i), int64(9_000_000 - 1000*i)}
		}
	}
	counts["c400"] = [2]int64{5, 5000}
	o.Store.Must(ops...)
	withCounts(counts)(o)
}

// firstDay has 14 downloads, all of today.
func firstDay(o *fake.World) {
	today := func(q report.Query) bool { return q.To.After(fake.Now) }
	o.Reports.OnTotals = func(_ context.Context, q report.Query) (t report.Totals, _ error) {
		if today(q) {
			t.Downloads, t.UniqueSources = 14, 3
		}
		return t, nil
	}
	o.Reports.OnSeries = func(_ context.Context, q report.Query, step report.Bucket) (points []report.Point, _ error) {
		if today(q) && q.Measure == report.Downloads {
			points = []report.Point{{Time: step.Start(fake.Now), Count: 14}}
		}
		return points, nil
	}
}

// listed returns the names in the table of packages.
func listed(d *doc) []string {
	if len(d.all(".board")) == 0 {
		return nil
	}
	return d.within(".board").within("tbody").texts("a")
}

func TestOverviewListsPackages(t *testing.T) {
	s := open(t, withCounts(map[string][2]int64{
		"p-server": {1000, 900}, "p-cli": {500, 600}, "p-agent": {3, 30}, "p-sdk": {400, 0}, "p-telemetry": {60, 61},
	})).as(fake.Member)
	d := s.page("/", http.StatusOK)
	for i, want := range []string{"900▼down 10% −10033%4.2.1", "600▲up 20% +10033%4.2.0", "61 eventssteady +133%"} {
		if got := d.within(".board").within("tbody").texts("tr")[i]; !strings.Contains(got, want) {
			t.Errorf("row %d is %q, want %q in it", i, got, want)
		}
	}
	if got := d.text(".board-idle"); !strings.HasPrefix(got, "1 package without downloads acme-plugins") || len(d.all("#package-search")) > 0 {
		t.Errorf("folded: %q, or a search field for six packages", got)
	}
	if got, want := d.within("main").texts("h2"), []string{"Needs attention", "6 packages", "Countries", "Companies"}; !slices.Equal(got, want) {
		t.Errorf("panels %q, want %q", got, want)
	}
	for _, tt := range [][2]string{
		{"Change", "acme-cli agent telemetry server @acme/sdk"}, // by difference: agent grew tenfold
		{"Change", "@acme/sdk server telemetry agent acme-cli"},
		{"Package", "@acme/sdk acme-cli agent server telemetry"},
		{"Downloads", "server acme-cli telemetry agent @acme/sdk"},
	} {
		d = s.page(d.within(".board").link(tt[0]), http.StatusOK)
		if got := strings.Join(listed(d), " "); got != tt[1] {
			t.Errorf("by %s: %s, want %s", tt[0], got, tt[1])
		}
	}
}

func TestOverviewOfManyPackages(t *testing.T) {
	s := open(t, crowded).as(fake.Member)
	d := s.page(s.page("/", http.StatusOK).link("This quarter"), http.StatusOK)
	if got := listed(s.page(d.within(".board").link("Change"), http.StatusOK))[0]; got != "lib-400" {
		t.Errorf("%s grew most, want lib-400, which isn't on the first page by downloads", got)
	}
	seen := map[string]int{}
	for more := true; more; {
		for _, name := range d.within("#results").texts("a") {
			seen[name]++
		}
		if more = strings.Contains(d.text(".pages"), "Next"); more {
			d = s.page(d.within(".pages").link("Next"), http.StatusOK)
		}
	}
	for i := 3; i < 500; i++ {
		if name := fmt.Sprintf("lib-%03d", i); seen[name] != 1 {
			t.Fatalf("%s is on %d pages", name, seen[name])
		}
	}
	for search, want := range map[string]string{"LIB-499": "lib-499", "高速": "データフレーム高速処理ライブラリ", "acme/ser": "server", "acme npm": "@acme/sdk", "worker": ""} {
		if got := strings.Join(listed(s.page("/?q="+url.QueryEscape(search), http.StatusOK)), " "); got != want {
			t.Errorf("%q finds %q, want %q", search, got, want)
		}
	}
	if got, want := s.get("/packages?owner=acme&type=docker&q=ser&period=7d&filters=country%3DDE").Header.Get("Location"), "/?period=7d&country=DE&owner=acme&q=ser+docker"; got != want {
		t.Errorf("the former list leads to %q, want %q", got, want)
	}
}

func TestOverviewOnTheFirstDay(t *testing.T) {
	s := open(t, firstDay).as(fake.Member)
	d := s.page("/", http.StatusOK)
	if got := d.text(".first-figure"); got != "14 downloads today" || len(d.all(".card")) > 0 || len(listed(d)) == 0 || !has(d.within("#latest").within("tbody").root, "data-live") {
		t.Errorf("page: %s", d.text("main"))
	}
	if got := s.page(d.link("Chart"), http.StatusOK).text(".card-figure"); got != "14" {
		t.Errorf("%s downloads above the chart, want 14", got)
	}
}

func TestOverviewShowsNamesWhileCounting(t *testing.T) {
	d := open(t, slow).as(fake.Member).page("/?sort=change", http.StatusOK).within("#packages")
	if got := attr(d.root, "hx-get"); len(listed(d)) != 6 || len(d.all(".wait")) == 0 || !strings.HasPrefix(got, "/panel/packages?sort=change") {
		t.Errorf("the list is loaded from %q, and shows %q", got, listed(d))
	}
}

func TestOverviewShowsProblems(t *testing.T) {
	change := func(o *fake.World) {
		withCounts(map[string][2]int64{"p-cli": {1, 1}})(o)
		o.Problems = func(context.Context, problems.Scope) (problems.List, bool) {
			return problems.List{{Check: problems.Origins, Severity: problems.Critical, Title: "Pulls of server fail", Packages: []string{"p-server"}}}, true
		}
	}
	for user, entry := range map[string]string{fake.Member: "Overview 1 problem", fake.Operator: "Cluster 1 problem"} {
		d := open(t, change).as(user).page("/", http.StatusOK)
		if !d.within("#attention").says("Pulls of server fail") || !d.within(".board").says("server Image failing") || !d.within(".nav").says(entry) {
			t.Errorf("page of %s: %s", user, textOf(d.root))
		}
	}
}

// TestOverviewFitsAllData checks the overview at the smallest width that WCAG 1.4.10 requires.
func TestOverviewFitsAllData(t *testing.T) {
	checkAccessibility(t, []look{
		{"500 packages", "/", fake.Operator, crowded, ""},
		{"folded packages", "/?offset=450", fake.Member, crowded, `document.querySelector(".board-idle").open = true`},
		{"nothing found", "/?q=zzz", fake.Member, nil, ""},
		{"first day", "/", fake.Member, firstDay, ""},
		{"no downloads", "/", fake.Member, silent, ""},
		{"organizations", "/?owner=orbit", fake.Member, inOrbit, `document.querySelector(".owners").open = true`},
	})
}
