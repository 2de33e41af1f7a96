package pagetest

import (
	"net/http"
	"net/url"
	"os"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// Scripts that open <details>.
const (
	openDetails = `document.querySelectorAll("main details").forEach((d) => d.open = true)`
	openMenus   = `document.querySelectorAll("details[data-menu]").forEach((d) => d.open = true)`
	openFields  = `document.querySelectorAll(".more-fields").forEach((d) => d.open = true)`
)

// afterMove returns a script that shows the response to a form of a move.
func afterMove(v url.Values) string {
	return `fetch("/packages/registry", {method: "POST", body: new URLSearchParams("` + v.Encode() + `")}).then((r) => r.text()).then((text) => {
		document.querySelector("main").replaceWith(new DOMParser().parseFromString(text, "text/html").querySelector("main")); ` + openDetails + `})`
}

// afterSearch returns a script that searches for a text, and waits for an element.
func afterSearch(text, selector string) string {
	return `new Promise((done) => {
		const field = document.getElementById("search");
		new MutationObserver(() => field.form.querySelector("` + selector + `") && done()).observe(field.form, { subtree: true, childList: true });
		field.focus();
		field.value = "` + text + `";
		field.dispatchEvent(new Event("input"));
	})`
}

// look is a page to check in a browser.
type look struct {
	name, path, user string
	change           func(*fake.World)
	do               string // script to run first
}

// mainPages have most of the styles and controls. With -short, only they are checked.
var mainPages = []look{
	{"overview with menus open", "/", fake.Operator, nil, openMenus},
	{"package with a release", "/packages/acme/file/agent?period=90d", fake.Operator, brokenCI, ""},
	{"releases", agentReleases, fake.Operator, fake.Released, openDetails},
	{"cluster", "/cluster", fake.Operator, troubled, openDetails},
	{"form of a package", "/packages/edit?package=p-agent", fake.Operator, nil, openDetails},
	{"sign in", "/sign-in", "", nil, ""},
}

var otherPages = []look{
	{"overview", "/", fake.Operator, nil, ""},
	{"overview with filters", "/?country=DE&client!=pip&period=24h&show=views&tz=Mars", fake.Member, nil, ""},
	{"overview with its table open", "/?view=chart", fake.Operator, nil, `document.querySelector(".as-table").open = true`},
	{"overview by country", "/?by=country&show=unique_origins", fake.Operator, nil, `document.querySelector(".as-table").open = true`},
	{"package by minor version", "/packages/acme/docker/server?by=minor_version&shares=1&period=90d", fake.Operator, nil, ""},
	{"exclusions", "/exclusions?done=created", fake.Member, withExclusions, openDetails},
	{"new exclusion", "/exclusions/new?client=curl&during=dates", fake.Member, nil, ""},
	{"exclusion of a network", "/exclusions/network", fake.Member, nil, ""},
	{"erasure", "/erasures/new?in=p-agent&variable=email", fake.Member, nil, ""},
	{"help", "/", fake.Operator, nil, `document.getElementById("help").showModal()`},
	{"overview of nothing", "/", fake.Operator, silent, ""},
	{"overview of an empty catalog", "/", fake.Operator, bare, ""},
	{"overview that fails", "/", fake.Operator, failing(errDisk), ""},
	{"overview with problems", "/", fake.Operator, many, ""},
	{"overview with hostile names", "/", fake.Operator, hostile, ""},
	{"package", "/packages/acme/docker/server", fake.Operator, nil, ""},
	{"package with routes", "/packages/acme/file/agent?tab=settings", fake.Operator, nil, ""},
	{"no releases", agentReleases, fake.Operator, nil, ""},
	{"withdraw", "/releases/withdraw?package=p-agent&version=4.2.1", fake.Operator, fake.Released, ""},
	{"withdrawn", "/releases/withdraw?package=p-agent&version=4.2.0", fake.Operator, fake.Released, ""},
	{"replaced files", confirmPath, fake.Operator, fake.Released, ""},
	{"apt repository", aptPath, fake.Operator, withRepository, ""},
	{"installer", installerPath, fake.Operator, fake.Released, ""},
	{"overview with a segment", "/?owner=acme&version=3.9.21&version=3.9.22", fake.Operator, nil, openMenus},
	{"events", "/events", fake.Operator, nil, `document.querySelector(".columns-menu").open = true`},
	{"failed requests", "/events/failed", fake.Operator, nil, ""},
	{"no events", "/events?client=nothing", fake.Operator, silent, ""},
	{"companies", "/companies?period=90d", fake.Operator, nil, ""},
	{"no companies", "/companies", fake.Operator, silent, ""},
	{"correction of a company", "/networks/correct?company=CERN", fake.Operator, nil, ""},
	{"corrected networks", "/networks/corrected", fake.Operator, labeling(64497, "CERN"), ""},
	{"correction of a network", "/networks/correct?network_owner=Hetzner+Online", fake.Operator, nil, ""},
	{"corrected company", "/companies/CERN?corrected=64497", fake.Operator, labeling(64497, "CERN"), ""},
	{"company", "/companies/CERN", fake.Operator, nil, ""},
	{"segments", "/segments?owner=acme&package=p-server", fake.Operator, nil, ""},
	{"shared package", "/shared/" + fake.PackageLink, "", nil, ""},
	{"embedded package", "/shared/" + fake.PackageLink + "?embed=1", "", nil, ""},
	{"new note", "/notes?in=p-server&date=2026-11-24", fake.Operator, nil, ""},
	{"package with notes", "/packages/acme/docker/server", fake.Operator, withNotes, ""},
	{"shared segment", "/shared/" + fake.SegmentLink, "", nil, ""},
	{"list", "/top/country", fake.Operator, nil, ""},
	{"explain", "/explain?url=" + url.QueryEscape("acme.gateway.tallygate.example/agent/1/agent-linux.tar.gz"), fake.Operator, nil, ""},
	{"packages", "/packages", fake.Operator, recorded, ""},
	{"declining companies", "/companies?stage=declining", fake.Operator, recorded, ""},
	{"range of versions", "/?version=%3C1.6", fake.Operator, recorded, ""},
	{"first steps", "/", fake.Operator, withSteps, ""},
	{"pasted repository", pastedRepository, fake.Operator, withRelease, ""},
	{"lines for a README", "/releases/readme?package=p-agent", fake.Operator, withRepository, ""},
	{"backup", "/backup", fake.Operator, withSteps, ""},
	{"setup of the account", "/setup/account", fake.Operator, withSteps, ""},
	{"setup of the networks", "/setup/networks", fake.Operator, withSteps, ""},
	{"setup of the package", "/setup/package", fake.Operator, withSteps, ""},
	{"setup of a pasted package", pastedInSetup + "&form=0", fake.Operator, withRelease, ""},
	{"setup of the download", "/setup/download", fake.Operator, withSteps, ""},
	{"safeguards", "/safeguards", fake.Operator, fake.Safeguarded, ""},
	{"paused safeguards", "/safeguards", fake.Operator, fake.Restored, ""},
	{"saved archive", "/safeguards/archive", fake.Operator, fake.Safeguarded, ""},
	{"setup of the archive", "/setup/archive", fake.Operator, withSteps, ""},
	{"setup of mail", "/setup/mail", fake.Operator, withSteps, ""},
	{"setup of the heartbeat", "/setup/heartbeat", fake.Operator, withSteps, ""},
	{"setup of the backup", "/setup/backup", fake.Operator, withSteps, ""},
	{"pixels", "/pixels", fake.Operator, nil, ""},
	{"no pixels", "/pixels", fake.Operator, bare, ""},
	{"cluster without problems", "/cluster", fake.Operator, well, ""},
	{"cluster: drain", "/drain?node=gw-iad-1", fake.Operator, troubled, ""},
	{"cluster: new password", "/credentials?id=cr", fake.Operator, troubled, ""},
	{"node", "/cluster/gw-sin-1", fake.Operator, nil, ""},
	{"cluster with hostile names", "/cluster", fake.Operator, hostile, ""},
	{"sql", "/sql", fake.Operator, nil, ""},
	{"sign in by link", "/sign-in/link?secret=x", "", nil, ""},
	{"used link", "/sign-in/link", "", nil, ""},
	{"second step", "/sign-in/code", fake.Pending, nil, ""},
	{"invitation", "/invitation?secret=" + fake.InvitationLink, "", nil, ""},
	{"invitation of somebody signed in", "/invitation?secret=" + fake.InvitationLink, fake.Member, nil, ""},
	{"used invitation", "/invitation", "", nil, ""},
	{"account", "/account", fake.Operator, nil, ""},
	{"account with an app being set up", "/account", fake.Operator, enrolling, ""},
	{"account with two steps", "/account?done=password", fake.Operator, func(o *fake.World) { o.Store.RequireCode(fake.Operator) }, ""},
	{"badge", "/badge?package=p-server&style=social&logo=github", fake.Operator, nil, ""},
	{"badge with mistakes", "/badge?package=p-server&color=reddish&logo=nothing", fake.Operator, nil, ""},
	{"people", "/people", fake.Organizer, nil, openDetails},
	{"organization", "/organizations/comet", fake.Organizer, nil, openDetails},
	{"organization of a member", "/organizations/nova", fake.Organizer, nil, openDetails},
	{"settings of an organization", "/organizations/comet/settings", fake.Organizer, nil, openDetails},
	{"users", "/users", fake.Operator, nil, openDetails},
	{"audit log", "/audit", fake.Operator, nil, openDetails},
	{"500 packages", "/", fake.Operator, crowded, ""},
	{"folded packages", "/?offset=450", fake.Member, crowded, `document.querySelector(".board-idle").open = true`},
	{"nothing found", "/?q=zzz", fake.Member, nil, ""},
	{"first day", "/", fake.Member, firstDay, ""},
	{"no downloads", "/", fake.Member, silent, ""},
	{"organizations", "/?owner=orbit", fake.Member, inOrbit, `document.querySelector(".owners").open = true`},
	{"checked move", "/packages/registry", fake.Member, copied, afterMove(moveForm(""))},
	{"question about a move", "/packages/registry", fake.Member, copied, afterMove(moveForm("ask", "alarm"))},
	{"history", "/history?package=p-site", fake.Organizer, nil, openDetails},
	{"access", "/packages/access?package=p-site", fake.Organizer, nil, ""},
	{"search results", "/search?q=e", fake.Operator, nil, ""},
	{"suggestions", "/account", fake.Operator, nil, afterSearch("server", "[role=option]")},
	{"answer to a command", "/account", fake.Operator, nil, afterSearch("docker pull registry.acme.example/server", ".answer")},
	{"new package", "/packages/new", fake.Operator, nil, openFields},
	{"pasted URL", "/packages/new?paste=" + url.QueryEscape("https://dl.acme.org/v1.2/rocket-linux-amd64.tgz"), fake.Operator, nil, openFields},
	{"pasted nonsense", "/packages/new?paste=nothing+of+use", fake.Operator, nil, openFields},
	{"new event package", "/packages/new?type=event", fake.Operator, nil, openFields},
	{"form of an image", "/packages/edit?package=p-server", fake.Operator, nil, openFields},
	{"move", "/packages/registry?from=ghcr.io", fake.Operator, nil, openFields},
	{"collections", "/collections", fake.Operator, nil, openFields},
	{"collection", "/collections/edit?collection=c-acme", fake.Operator, nil, openFields},
	{"domains", "/domains", fake.Operator, nil, openFields},
	{"pixels of an owner", "/pixels?owner=acme", fake.Operator, nil, openFields},
	{"not found", "/nothing", fake.Operator, nil, ""},
}

// show opens the page, and runs its script.
func (l look) show(t *testing.T, width int64) *tab {
	t.Helper()
	b := showIn(t, open(t, l.change), l.path, l.user, width)
	if l.do != "" {
		b.run(l.do)
		b.run(painted)
		b.settle()
	}
	return b
}

// narrow is the smallest width that WCAG 1.4.10 requires.
const narrow = 320

func TestPagesAreAccessible(t *testing.T) {
	for _, l := range mainPages {
		t.Run(l.name, func(t *testing.T) { l.show(t, narrow).check(narrow, "light", "dark") })
	}
	t.Run("front page", func(t *testing.T) {
		s := openWith(t, nil, func(ui.Options) http.Handler {
			return ui.NewFront(frontOptions(published(t).View), quiet).Of("get.orbit.example", "orbit")
		})
		showIn(t, s, "/", "", narrow).check(narrow, "light", "dark")
	})
}

func TestAllPagesAreAccessible(t *testing.T) {
	if testing.Short() {
		t.Skip("runs in make e2e-full: a hundred pages in two sizes take minutes")
	}
	for i, l := range slices.Concat(mainPages, otherPages) {
		t.Run(l.name, func(t *testing.T) {
			l.show(t, 1280).check(1280, "light", "dark")
			if i >= len(mainPages) {
				l.show(t, narrow).check(narrow, "light")
			}
		})
	}
}

// check runs axe-core on the page: all rules in the first color scheme, and those about colors in the others. It also
// checks that the page isn't wider than its window.
func (b *tab) check(window int64, schemes ...string) {
	b.t.Helper()
	axe, err := os.ReadFile("../node_modules/axe-core/axe.min.js")
	if err != nil {
		b.t.Skip("axe-core is not installed: run npm ci in ui")
	}
	b.run(string(axe))
	rules := browser.AllRules
	for _, scheme := range schemes {
		b.emulate("screen", scheme)
		b.run(painted)
		violations, err := chromedp.Run(b.ctx, browser.Violations(rules))
		require.NoError(b.t, err)
		for _, v := range violations {
			b.t.Errorf("%s, %d pixels: %s", scheme, window, v)
		}
		rules = browser.ColorRules
	}
	if width := eval[int64](b, `document.scrollingElement.scrollWidth`); width > window {
		b.t.Errorf("the page is %d pixels wide, the window %d; elements outside the window: %q", width, window, eval[[]string](b, `[...document.querySelectorAll("body *")].
			filter((e) => !e.closest(".scroll, pre, dialog:not([open])") && e.getBoundingClientRect().right > innerWidth + 1).map((e) => e.outerHTML.slice(0, 100))`))
	}
}
