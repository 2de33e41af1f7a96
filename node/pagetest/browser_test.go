package pagetest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/scripts/browser"
)

// tab is a page in Chromium.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// openTab starts a browser, or skips the test if none is installed.
func openTab(t *testing.T) *tab {
	t.Helper()
	// The tab has no time limit, because the time for all its pages depends on the machine's load.
	ctx, stop, err := browser.Start(context.WithoutCancel(t.Context()), t.TempDir())
	if errors.Is(err, browser.ErrMissing) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	b := &tab{t, ctx}
	// Before other scripts run, start recording what the content security policy blocks.
	_, err = chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `
		window.refused = [];
		document.addEventListener("securitypolicyviolation", (e) => refused.push(e.violatedDirective + " " + e.blockedURI));
	`})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// consoleErrors starts collecting errors in the console. The returned function returns those since
// the last call.
func (b *tab) consoleErrors() func() []string {
	b.t.Helper()
	found := make(chan string, 100)
	add := func(s string) {
		select {
		case found <- s:
		default: // 100 are enough
		}
	}
	err := chromedp.Listen(b.ctx, func(ev any) {
		switch ev := ev.(type) {
		case *runtime.EventExceptionThrown:
			text := ev.ExceptionDetails.Text
			if e := ev.ExceptionDetails.Exception; e != nil {
				text += ": " + e.Description
			}
			add(text)
		case *runtime.EventConsoleAPICalled:
			if ev.Type == "error" || ev.Type == "warning" {
				add(fmt.Sprintf("console: %v", ev.Args))
			}
		case *log.EventEntryAdded:
			if ev.Entry.Level == "error" {
				add("log: " + ev.Entry.Text + " " + ev.Entry.URL)
			}
		}
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return func() []string {
		var all []string
		for len(found) > 0 {
			all = append(all, <-found)
		}
		return all
	}
}

// show opens a page with the given window width and color scheme, signed in unless user is empty.
func (b *tab) show(s *site, path, user string, width int64, scheme string) {
	b.t.Helper()
	// The previous page may still be loading panels, and would use the next user's cookie.
	if err := chromedp.Do(b.ctx, chromedp.Navigate("about:blank")); err != nil {
		b.t.Fatal(err)
	}
	name, secret := "tallygate", "nobody"
	if user == fake.Pending {
		name, secret = "tallygate-pending", s.opts.SignInPending()
	} else if user != "" {
		secret = s.opts.SignIn(user)
	}
	if _, err := chromedp.Call(b.ctx, network.SetCookie, network.SetCookieParams{Name: name, Value: secret, URL: s.server.URL}); err != nil {
		b.t.Fatal(err)
	}
	b.prefer(scheme)
	if err := chromedp.Do(b.ctx,
		chromedp.EmulateViewport(width, 900),
		chromedp.Navigate(s.server.URL+path),
	); err != nil {
		b.t.Fatal(err)
	}
	b.until(`document.readyState === "complete" && document.querySelector("html.has-script")`)
}

// prefer sets the color scheme that the user prefers.
func (b *tab) prefer(scheme string) {
	b.t.Helper()
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
		{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: "reduce"},
	}}); err != nil {
		b.t.Fatal(err)
	}
}

// eval runs a script in the page and returns its value. It waits for promises.
func eval[T any](b *tab, script string) T {
	b.t.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", clip(script), err)
	}
	return v
}

// until waits until a script returns true, on this page or the next.
func (b *tab) until(script string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, browser.Patience)
	defer cancel()
	if err := chromedp.Do(ctx, browser.Until(script)); err != nil {
		b.t.Fatalf("at %s: %v", eval[string](b, `location.href + " with " + document.activeElement.outerHTML`), err)
	}
}

func (b *tab) press(keys string) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, chromedp.KeyEvent(keys)); err != nil {
		b.t.Fatal(err)
	}
}

// openDetails is a script that opens all <details>.
const openDetails = `document.querySelectorAll("main details").forEach((d) => d.open = true)`

// look is a page to check in a browser.
type look struct {
	name, path, user string
	change           func(*fake.World)
	do               string // script to run first
}

var accessiblePages = []look{
	{"overview", "/", fake.Operator, nil, ""},
	{"overview with filters", "/?country=DE&client!=pip&period=24h&show=views&tz=Mars", fake.Member, nil, ""},
	{"overview with its table open", "/?view=chart", fake.Operator, nil, `document.querySelector(".as-table").open = true`},
	{"overview with menus open", "/", fake.Operator, nil, `document.querySelectorAll("details[data-menu]").forEach((d) => d.open = true)`},
	{"overview by country", "/?by=country&show=unique_origins", fake.Operator, nil, `document.querySelector(".as-table").open = true`},
	{"package by minor version", "/packages/acme/docker/server?by=minor_version&shares=1&period=90d", fake.Operator, nil, ""},
	{"help", "/", fake.Operator, nil, `document.getElementById("help").showModal()`},
	{"overview of nothing", "/", fake.Operator, silent, ""},
	{"overview of an empty catalog", "/", fake.Operator, bare, ""},
	{"overview that fails", "/", fake.Operator, failing(errDisk), ""},
	{"overview with problems", "/", fake.Operator, many, ""},
	{"overview with hostile names", "/", fake.Operator, hostile, ""},
	{"package", "/packages/acme/docker/server", fake.Operator, nil, ""},
	{"package with a release", "/packages/acme/file/agent?period=90d", fake.Operator, brokenCI, ""},
	{"package with routes", "/packages/acme/file/agent?tab=settings", fake.Operator, nil, ""},
	{"releases", agentReleases, fake.Operator, fake.Released, openDetails},
	{"no releases", agentReleases, fake.Operator, nil, ""},
	{"withdraw", "/releases/withdraw?package=p-agent&version=4.2.1", fake.Operator, fake.Released, ""},
	{"withdrawn", "/releases/withdraw?package=p-agent&version=4.2.0", fake.Operator, fake.Released, ""},
	{"replaced files", confirmPath, fake.Operator, fake.Released, ""},
	{"apt repository", aptPath, fake.Operator, withRepository, ""},
	{"installer", installerPath, fake.Operator, fake.Released, ""},
	{"overview with a segment", "/?owner=acme&version=3.9.21&version=3.9.22", fake.Operator, nil, `document.querySelectorAll("details[data-menu]").forEach((d) => d.open = true)`},
	{"events", "/events", fake.Operator, nil, `document.querySelector(".columns-menu").open = true`},
	{"no events", "/events?client=nothing", fake.Operator, silent, ""},
	{"companies", "/companies?period=90d", fake.Operator, nil, `document.querySelector(".rules").open = true`},
	{"no companies", "/companies", fake.Operator, silent, ""},
	{"company", "/companies/CERN", fake.Operator, nil, ""},
	{"segments", "/segments?owner=acme&package=p-server", fake.Operator, nil, ""},
	{"shared package", "/shared/" + fake.PackageLink, "", nil, ""},
	{"embedded package", "/shared/" + fake.PackageLink + "?embed=1", "", nil, ""},
	{"new note", "/notes?in=p-server&date=2026-11-24", fake.Operator, nil, ""},
	{"package with notes", "/packages/acme/docker/server", fake.Operator, withNotes, ""},
	{"shared segment", "/shared/" + fake.SegmentLink, "", nil, ""},
	{"list", "/top/country", fake.Operator, nil, ""},
	{"explain", "/explain?url=" + url.QueryEscape("acme.gateway.tallygate.example/agent/1/agent-linux.tar.gz"), fake.Operator, nil, ""},
	{"pixels", "/pixels", fake.Operator, nil, ""},
	{"no pixels", "/pixels", fake.Operator, bare, ""},
	{"cluster", "/cluster", fake.Operator, troubled, openDetails},
	{"cluster without problems", "/cluster", fake.Operator, well, ""},
	{"cluster: drain", "/drain?node=gw-iad-1", fake.Operator, troubled, ""},
	{"cluster: new password", "/credentials?id=cr", fake.Operator, troubled, ""},
	{"node", "/cluster/gw-sin-1", fake.Operator, nil, ""},
	{"cluster with hostile names", "/cluster", fake.Operator, hostile, ""},
	{"sql", "/sql", fake.Operator, nil, ""},
	{"sign in", "/sign-in", "", nil, ""},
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
	{"not found", "/nothing", fake.Operator, nil, ""},
}

func TestPagesAreAccessible(t *testing.T) { checkAccessibility(t, accessiblePages) }

// checkAccessibility runs axe-core on pages with light and dark colors and in a narrow window. It
// also fails if a page is wider than its window, if the content security policy blocks something,
// or if there are errors in the console.
func checkAccessibility(t *testing.T, pages []look) {
	t.Helper()
	axe, err := os.ReadFile("../../ui/node_modules/axe-core/axe.min.js")
	if err != nil {
		t.Skip("axe-core is not installed: run npm ci in ui")
	}
	b := openTab(t)
	consoleErrors := b.consoleErrors()
	for _, l := range pages {
		s := open(t, l.change)
		step := func(name string, check func(b *tab)) {
			t.Run(l.name+" "+name, func(t *testing.T) {
				b := &tab{t, b.ctx}
				check(b)
				for _, refused := range eval[[]string](b, `refused`) {
					t.Errorf("the policy blocked %s", refused)
				}
				for _, c := range consoleErrors() {
					// The console reports the status of the page that doesn't exist.
					if l.name != "not found" || !strings.Contains(c, "404") {
						t.Error(c)
					}
				}
			})
		}
		load := func(name string, width int64) {
			step(name, func(b *tab) {
				b.show(s, l.path, l.user, width, "light")
				if l.do != "" {
					eval[chromedp.Void](b, l.do)
				}
				b.check(axe, width)
			})
		}
		load("light", 1280)
		step("dark", func(b *tab) {
			b.prefer("dark")
			b.violations(browser.ColorRules)
		})
		load("narrow", 320) // WCAG 1.4.10
	}
}

// check runs axe-core on the page, and checks that the page isn't wider than its window.
func (b *tab) check(axe []byte, window int64) {
	b.t.Helper()
	eval[chromedp.Void](b, string(axe))
	b.violations(browser.AllRules)
	if width := eval[int64](b, `document.scrollingElement.scrollWidth`); width > window {
		b.t.Errorf("the page is %d pixels wide, the window %d; elements outside the window: %q", width, window, eval[[]string](b, `[...document.querySelectorAll("body *")].
			filter((e) => !e.closest(".scroll, pre, dialog:not([open])") && e.getBoundingClientRect().right > innerWidth + 1).map((e) => e.outerHTML.slice(0, 100))`))
	}
}

// violations reports the rules of axe-core that the page violates.
func (b *tab) violations(rules string) {
	b.t.Helper()
	violations, err := chromedp.Run(b.ctx, browser.Violations(rules))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, v := range violations {
		b.t.Error(v)
	}
}

func TestScripts(t *testing.T) {
	b := openTab(t)
	consoleErrors := b.consoleErrors()
	live := &fake.Live{}
	parent := t // pages are used by several subtests
	s := open(parent, func(o *fake.World) { o.Figures.Live = live })
	b.show(s, "/?period=24h&view=chart", fake.Operator, 1280, "light")

	t.Run("the script draws the chart", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.until(`document.querySelector("[data-chart].drawn canvas") !== null`)
		if label := eval[string](b, `document.querySelector(".chart-svg").getAttribute("aria-label")`); !strings.HasPrefix(label, "Downloads per hour") {
			t.Errorf("label of the chart: %q", label)
		}
	})
	t.Run("live events can be paused", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.until(`document.getElementById("live-state").textContent === "Live"`)
		send := func(id string) {
			e := fake.SampleEvent(0)
			e.ID = id
			live.Send(e)
		}
		send("first")
		b.until(`document.querySelector("tbody[data-live] tr").id === "event-first"`)
		if n := eval[int](b, `document.querySelectorAll("tbody[data-live] tr").length`); n != 25 {
			t.Errorf("the list has %d rows, want 25", n)
		}
		eval[chromedp.Void](b, `document.getElementById("live-pause").click()`)
		send("second")
		b.until(`document.getElementById("live-state").textContent === "Paused, 1 new"`)
		if id := eval[string](b, `document.querySelector("tbody[data-live] tr").id`); id != "event-first" {
			t.Errorf("%s was added during the pause", id)
		}
		eval[chromedp.Void](b, `document.getElementById("live-pause").click()`)
		b.until(`document.querySelector("tbody[data-live] tr").id === "event-second"`)
	})
	t.Run("panels refresh after events", func(t *testing.T) {
		b := &tab{t, b.ctx}
		eval[chromedp.Void](b, `document.getElementById("cards").dataset.old = "yes"`)
		// The refresh after the previous events may already be over.
		e := fake.SampleEvent(0)
		e.ID = "third"
		live.Send(e)
		b.until(`document.getElementById("cards").dataset.old === undefined`)
		b.until(`document.querySelector("[data-chart].drawn canvas") !== null`)
	})
	t.Run("keyboard shortcuts", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.press("/")
		b.until(`document.activeElement.id === "search"`)
		eval[chromedp.Void](b, `document.activeElement.blur()`)
		b.press("?")
		b.until(`document.getElementById("help").open`)
		eval[chromedp.Void](b, `document.getElementById("single-keys").click(); document.getElementById("help").close(); document.activeElement.blur()`)
		b.press("?")
		if eval[bool](b, `document.getElementById("help").open`) {
			t.Error("a disabled shortcut works")
		}
		eval[chromedp.Void](b, `document.getElementById("single-keys").click()`)
		eval[chromedp.Void](b, `document.querySelector(".toolbar-period a[title='Last 28 days']").focus()`)
		b.press(kb.ArrowLeft)
		b.until(`document.activeElement.title === "Last 7 days"`)
	})
	t.Run("the theme changes immediately and is kept", func(t *testing.T) {
		b := &tab{t, b.ctx}
		eval[chromedp.Void](b, `document.querySelector("[data-theme-switch] button").click()`)
		b.until(`document.documentElement.dataset.theme === "dark"`)
		b.show(s, "/", fake.Operator, 1280, "light")
		b.until(`document.documentElement.dataset.theme === "dark"`)
	})
	t.Run("the list of packages follows the search", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.show(open(parent, crowded), "/", fake.Operator, 1280, "light")
		eval[chromedp.Void](b, `document.getElementById("package-search").focus()`)
		b.press("worker")
		b.until(`document.querySelectorAll("#results tbody tr").length === 1 && location.search === "?q=worker"`)
	})
	t.Run("the filter suggests values", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.show(s, "/?country=DE&view=chart", fake.Operator, 1280, "light")
		eval[chromedp.Void](b, `document.querySelector(".toolbar-filter details").open = true`)
		b.until(`document.querySelector("#filter-values option[value='4.2.1']") !== null`)
		eval[chromedp.Void](b, `(() => {
			const what = document.getElementById("filter-what");
			what.value = "country";
			what.dispatchEvent(new Event("change", { bubbles: true }));
		})()`)
		b.until(`document.querySelector("#filter-values option[value='Japan']") !== null`)
	})
	t.Run("dragging in the chart selects a period", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.show(s, "/packages/acme/docker/server?country=DE", fake.Operator, 1280, "light")
		b.until(`document.querySelector(".u-over") !== null`)
		mouse := func(action input.DispatchMouseEventType, share float64) {
			box := eval[[]float64](b, `(() => {
				const over = document.querySelector(".u-over").getBoundingClientRect();
				return [over.left, over.top, over.width];
			})()`)
			if err := chromedp.Do(b.ctx, chromedp.MouseEvent(action, box[0]+box[2]*share, box[1]+50, chromedp.ButtonLeft, chromedp.ClickCount(1))); err != nil {
				t.Fatal(err)
			}
		}
		mouse(chromedp.MouseMoved, 0.55)
		mouse(chromedp.MousePressed, 0.55)
		mouse(chromedp.MouseMoved, 0.6)
		mouse(chromedp.MouseMoved, 0.7)
		mouse(chromedp.MouseReleased, 0.7)
		b.until(`location.search.includes("from=2026-11-1") && location.search.includes("country=DE")`)
		b.until(`document.querySelector(".custom > summary.chosen") !== null`)

		b.show(s, "/packages/acme/docker/server?country=DE", fake.Operator, 1280, "light") // a click opens one day
		b.until(`document.querySelector(".u-over.opens") !== null`)
		mouse(chromedp.MouseMoved, 0.55)
		mouse(chromedp.MousePressed, 0.55)
		mouse(chromedp.MouseReleased, 0.55)
		b.until(`location.search.includes("country=DE") && /from=(2026-11-1.)&to=\1/.test(location.search)`)
	})
	t.Run("the chart is saved as a slide", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.show(s, "/packages/acme/docker/server?period=this-month&compare=year", fake.Operator, 1280, "dark")
		b.until(`document.querySelector("[data-chart].drawn") !== null`)
		eval[chromedp.Void](b, `(() => {
			URL.createObjectURL = (blob) => (createImageBitmap(blob).then((image) => (window.saved = image)), "#");
			HTMLAnchorElement.prototype.click = function () { window.savedAs = this.download; };
			document.querySelector("[data-picture=save]").click();
		})()`)
		b.until(`window.saved?.width === 1600 && saved.height === 900 && window.savedAs === "acme-server-downloads-2026-11-01-to-2026-11-23.png"`)
	})
	t.Run("print shows the whole chart", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.show(s, "/?view=chart", fake.Operator, 1280, "light")
		b.until(`document.querySelector(".uplot") !== null`)
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"}); err != nil {
			t.Fatal(err)
		}
		if err := chromedp.Do(b.ctx, chromedp.EmulateViewport(700, 900)); err != nil {
			t.Fatal(err)
		}
		b.until(`(() => {
			const picture = document.querySelector(".chart-svg").getBoundingClientRect();
			return picture.width > 0 && picture.right <= innerWidth && !document.querySelector(".uplot").checkVisibility() && document.querySelector(".whole").checkVisibility({ visibilityProperty: true });
		})()`)
		if left := eval[string](b, `[...document.querySelectorAll("main :is(button, .button, .text-button, .latest, .toolbar-filter, .series .tabs)")].filter((e) => e.checkVisibility()).map((e) => e.innerText).join("; ")`); left != "" {
			t.Errorf("controls are printed: %s", left)
		}
	})
	t.Run("more rows are loaded into the list", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.show(s, "/?view=chart", fake.Operator, 1280, "light")
		eval[chromedp.Void](b, `document.querySelector("#top-country .more a").click()`)
		b.until(`document.querySelectorAll("#top-country li").length === 13`)
		if path := eval[string](b, `location.pathname`); path != "/" {
			t.Errorf("the browser opened %s", path)
		}
	})
	t.Run("slow panels are loaded later", func(t *testing.T) {
		b := &tab{t, b.ctx}
		// The page can't wait for panels, but each one has 30 s when it is loaded separately.
		s := open(parent, func(o *fake.World) {
			o.Figures.Budget = 1
		})
		b.show(s, "/?country=DE&view=chart", fake.Operator, 1280, "light")
		b.until(`document.querySelector("#top-client .bars") !== null`)
		b.until(`document.querySelector("#latest tbody tr") !== null`)
	})
	t.Run("an empty overview updates with the first event", func(t *testing.T) {
		b := &tab{t, b.ctx}
		live := &fake.Live{}
		var begun atomic.Bool
		s := open(parent, func(o *fake.World) { o.Figures.Live, o.Figures.Reports = live, begins(&begun) })
		b.show(s, "/?view=chart", fake.Operator, 1280, "light")
		b.until(`document.getElementById("live-state").textContent === "Live"`)
		begun.Store(true)
		live.Send(fake.SampleEvent(0))
		b.until(`document.querySelector("#cards") !== null`)
	})
	if refused := eval[[]string](b, `refused`); len(refused) > 0 {
		t.Errorf("the policy blocked %v", refused)
	}
	for _, c := range consoleErrors() {
		t.Error(c)
	}
}

// begins returns reports that are empty until begun is set.
func begins(begun *atomic.Bool) *fake.Reports {
	then := fake.SampleReports()
	now := func() *fake.Reports {
		if begun.Load() {
			return then
		}
		return &fake.Reports{}
	}
	return &fake.Reports{
		OnTotals: func(ctx context.Context, q report.Query) (report.Totals, error) { return now().Totals(ctx, q) },
		OnSeries: func(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
			return now().Series(ctx, q, step)
		},
		OnTop: func(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
			return now().Top(ctx, q, by, limit)
		},
		OnLatest: func(ctx context.Context, q report.Query, limit int) ([]report.Latest, error) {
			return now().Latest(ctx, q, limit)
		},
	}
}
