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

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/figures"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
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

func TestTodayIsIncludedIfTheFirstDayIsNotFoundInTime(t *testing.T) {
	s := open(t, func(o *fake.World) {
		firstDay(o)
		quick := o.Reports.OnSeries
		o.Figures.Budget = 1 // one nanosecond
		o.Reports.OnSeries = func(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
			if q.From.IsZero() && ctx.Err() != nil {
				return nil, ctx.Err()
			}
			return quick(ctx, q, step)
		}
	}).as(fake.Member)
	if got := s.page("/panel/cards", http.StatusOK).texts(".card-figure")[0]; got != "14" {
		t.Errorf("got %s downloads, want 14", got)
	}
}

func TestFirstPageIsShownIfItsQueryExceedsTheBudget(t *testing.T) {
	const budget = time.Hour
	s := open(t, func(o *fake.World) {
		bare(o)
		o.Figures.Budget = budget
		o.Figures.Reports = &fake.Reports{OnSeries: func(ctx context.Context, _ report.Query, _ report.Bucket) ([]report.Point, error) {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) < 2*budget {
				return nil, context.DeadlineExceeded
			}
			return nil, nil
		}}
	}).as(fake.Operator)
	late := open(t, func(o *fake.World) {
		bare(o)
		o.Figures.Budget = 1 // one nanosecond
		o.Figures.Reports = &fake.Reports{OnLatest: func(ctx context.Context, _ report.Query, _ int) ([]report.Latest, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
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
	folded := open(t, nil).as(fake.Operator).see("/").within("#attention")
	equal(t, "problems, and those that are folded", [2]int{len(folded.all("li")), len(folded.within(".todo-more").all("li"))}, [2]int{6, 3})
	for user, entry := range map[string]string{fake.Member: "Overview 1 problem", fake.Operator: "Settings 1 problem"} {
		d := open(t, change).as(user).see("/")
		if !d.within("#attention").says("Pulls of server fail") || !d.within(".board").says("server Image failing") || !d.within(".nav").says(entry) {
			t.Errorf("page of %s: %s", user, textOf(d.root))
		}
	}
}
