package pagetest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

const telemetryPage = "/packages/acme/event/telemetry"

// declaring gives a package an installation ID, declared variables and a public page.
func declaring(id string) func(*fake.World) {
	return editing(id, func(p *catalog.Package) {
		p.Telemetry = &catalog.Telemetry{InstallationID: "instance", Declared: true, Variables: []string{"status", "nodes"}, PublicPage: true}
	})
}

func TestOnlyAdminsAreWarnedOfVariables(t *testing.T) {
	const warning = "instance has values that look like IDs."

	admin := open(t, nil).as(fake.Member)
	page := admin.see(telemetryPage).want(warning, "They are stored exactly as sent.", "To count active installations").lacks("Active installations")
	equal(t, "suggested ID", admin.see(page.link("Use as installation ID…")).attr("#installation-id", "value"), "instance")
	equal(t, "suggested variables", admin.see(page.link("Declare variables…")).fields(".fields")["variable"], []string{"nodes", "status"})
	admin.see(page.link("Erase…")).want("Erase the variable instance")

	open(t, declaring("p-telemetry")).as(fake.Member).see(telemetryPage).
		want(warning, "no longer recorded", "Erase…", "Active installations").lacks("Declare variables…", "Use as installation ID…")

	reader := open(t, shareWith("u3", "p-telemetry")).as("kim")
	reader.see(telemetryPage).want("nodes", "95th percentile").lacks(warning, "To count active installations")
	reader.page("/telemetry?in=p-telemetry", http.StatusForbidden)
}

func TestPageOfManyEventsLeavesVariablesToTheBrowser(t *testing.T) {
	reports := new(fake.Recorder)
	s := open(t, with(declaring("p-telemetry"), record(reports), magnified(13_000))).as(fake.Member)

	page := s.see(telemetryPage).want("status", "nodes").lacks("95th percentile")
	for _, call := range reports.Take() {
		assert.NotRegexp(t, `^(Values|Installations)`, call, "a report that the page waited for")
	}

	s.see(page.attr("#installations", "hx-get")).want("On an average day")
	reports.Take()

	group := page.attr(".variable-group", "hx-get")
	s.see(group).want("status", "nodes", "95th percentile", "30 or more").lacks("Loading")
	reads := slices.DeleteFunc(reports.Take(), func(call string) bool { return !strings.HasPrefix(call, "Values") })
	equal(t, "reads of the variables", len(reads), 1)

	tooMany := "variable:" + strings.Join(strings.Split("abcdefghijk", ""), "&with=variable:")
	for _, more := range []string{"color", "variable", "variable:nodes", tooMany} {
		s.page(group+"&with="+more, http.StatusNotFound)
	}
}

func TestVariablesAreReadAloneIfTheirGroupFails(t *testing.T) {
	for _, err := range []error{report.ErrMemory, context.DeadlineExceeded, errors.New("this node doesn't support values-of-each")} {
		fail := func(context.Context, report.Query) error { return err }
		s := open(t, beforeReport(report.ValuesOfEachKind.Name, fail)).as(fake.Member)
		s.see(telemetryPage).want("95th percentile")

		panels := s.see("/panel/values/variable:status?in=p-telemetry&with=variable:nodes").all(".top")
		s.see(attr(panels[1], "hx-get")).want("nodes", "95th percentile").lacks("status")
	}
}

func TestBrowserLoadsTheVariablesOfTheLastFilter(t *testing.T) {
	hangsWithFilter := func(ctx context.Context, q report.Query) error {
		if len(q.Filters) > 0 {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	s := open(t, with(magnified(13_000), beforeReport(report.ValuesOfEachKind.Name, hangsWithFilter)))
	const loaded = `!document.querySelector(".variable-group") && document.querySelector("#variables .grid > .top .figures") !== null`

	b := show(t, s, telemetryPage, fake.Member)
	b.run(`document.getElementById("variables").scrollIntoView()`)
	b.until(loaded)

	b.run(`document.querySelector("#variables a.bar").click()`)
	b.until(`document.querySelector(".variable-group.htmx-request") !== null`)

	b.run(`history.back()`)
	b.until(loaded)
}

func TestSharedLinksShowNoShares(t *testing.T) {
	s := open(t, nil)
	s.see("/shared/"+fake.SegmentLink+"?share=all").lacks("Shares", "Counts")
	equal(t, "shares in a list", len(s.see("/shared/"+fake.SegmentLink+"/panel/top/client?share=all").all(".bar-share")), 0)
}

func TestPublicPageListsWhatIsCollected(t *testing.T) {
	world := fake.Sample()
	mux := http.NewServeMux()
	ui.NewFront(frontOptions(world.Store.View), quiet).Register(mux)
	get := func(id, accept string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodGet, "/collected-data/"+id, nil), httptest.NewRecorder()
		r.Header.Set("Accept", accept)
		mux.ServeHTTP(w, r)
		return w
	}

	unpublished, missing := get("p-telemetry", "*/*"), get("nothing", "*/*")
	equal(t, "status before it is published", unpublished.Code, http.StatusNotFound)
	equal(t, "response before it is published", unpublished.Body.String(), missing.Body.String())

	declaring("p-telemetry")(world)
	matchFile(t, "collected data", get("p-telemetry", "*/*").Body.String())

	editing("p-telemetry", func(p *catalog.Package) {
		p.Telemetry = &catalog.Telemetry{Declared: true, Variables: []string{"<b>runner"}, PublicPage: true, OptOut: "Run rocket --no-telemetry."}
	})(world)
	parsed(t, get("p-telemetry", "text/html").Result()).within("main").
		want("<b>runner", "Run rocket --no-telemetry.", "For 90 days").lacks("nodes", "DO_NOT_TRACK", "sends an ID")
}

// ownNames has the version in a variable of its own, and a number with few values.
var ownNames = havingAll(func() []event.Event {
	sent := func(n int, more ...event.Variable) []event.Event {
		e := fake.Request("p-telemetry", 3)
		e.Variables = slices.Concat([]event.Variable{{Name: "acme_version", Value: "1.2"}}, more, []event.Variable{{Name: "python_version", Value: "3.13"}})
		return fake.Times(n, e)
	}
	nodes := func(value string) event.Variable { return event.Variable{Name: "nodes", Value: value} }
	return slices.Concat(sent(20_000, nodes("10")), sent(2, nodes("none")), sent(1, nodes("9")), sent(1))
})

func TestVersionsWithOtherNamesAndFewNumbers(t *testing.T) {
	s := open(t, ownNames).as(fake.Member)

	s.see(telemetryPage).want("acme_version: version", "latest 20,000 events")
	panel := s.see("/panel/values/variable:nodes?in=p-telemetry").want("Not a number in 2 events. Missing in 1 event.")
	equal(t, "values", panel.texts(".bar-label"), []string{"9", "10", "none"})
}
