package pagetest

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// openWithFault opens a site that passes the requests of htmx to fault first. If fault returns true, it has answered.
func openWithFault(t *testing.T, change func(*fake.World), fault func(http.ResponseWriter, *http.Request) bool) *site {
	t.Helper()
	return openWith(t, change, func(o ui.Options) http.Handler {
		pages := ui.New(o)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("HX-Request") == "" || !fault(w, r) {
				pages.ServeHTTP(w, r)
			}
		})
	})
}

// fill sets the value of a field, as typing does.
func (b *tab) fill(id, value string) {
	b.t.Helper()
	b.run(`{
		const field = document.getElementById(` + quoteJS(id) + `);
		field.value = ` + quoteJS(value) + `;
		field.dispatchEvent(new Event("input", { bubbles: true }));
	}`)
}

// expectProblem removes the only error of the page, which must contain a text.
func (b *tab) expectProblem(text string) {
	b.t.Helper()
	problems := eval[[]string](b, `problems.splice(0)`)
	require.Len(b.t, problems, 1, "errors of the page")
	require.Contains(b.t, problems[0], text)
}

func TestFailedRequestsLeaveThePageAsItIs(t *testing.T) {
	for name, c := range map[string]struct {
		fail    func(http.ResponseWriter)
		problem string
	}{
		"an error":  {func(w http.ResponseWriter) { http.Error(w, "broken", http.StatusInternalServerError) }, "status 500"},
		"no answer": {func(http.ResponseWriter) { panic(http.ErrAbortHandler) }, "Failed to fetch"},
	} {
		t.Run(name, func(t *testing.T) {
			var broken atomic.Bool
			s := openWithFault(t, fake.Unguarded, func(w http.ResponseWriter, _ *http.Request) bool {
				if !broken.Load() {
					return false
				}
				c.fail(w)
				return true
			})

			b := show(t, s, "/?view=chart", fake.Operator)
			broken.Store(true)
			b.run(`htmx.trigger("#cards", "refresh")`)
			b.until(`document.querySelector("#cards.stale:not(.htmx-request) .card-figure")`)
			b.expectProblem(c.problem)

			b = show(t, s, "/explain", fake.Operator)
			b.fill("explain-url", "https://get.example/a")
			b.run(`document.querySelector(".explain-form").requestSubmit()`)
			b.until(`document.querySelector(".explain-form.stale:not(.htmx-request)") && document.getElementById("result")`)
			equal(t, "query", eval[string](b, `location.search`), "")
			b.expectProblem(c.problem)

			b = show(t, s, "/setup/heartbeat", fake.Operator)
			const isLost = `document.querySelector(".safeguard-lost").checkVisibility()`
			b.run(`document.getElementById("safeguard-form").noValidate = true; document.getElementById("test").click()`)
			b.until(isLost + ` && !document.querySelector(".htmx-request")`)
			b.expectProblem(c.problem)

			broken.Store(false)
			b.run(`document.getElementById("test").click()`)
			b.until(`!` + isLost + ` && document.querySelector("#result > .notice")`)
		})
	}
}

func TestAPanelLeadsToTheSignInAfterTheSession(t *testing.T) {
	s := open(t, nil)
	b := show(t, s, "/?view=chart", fake.Operator)
	_, err := chromedp.Call(b.ctx, network.SetCookie, network.SetCookieParams{Name: "tallygate", Value: "ended", URL: s.server.URL})
	require.NoError(t, err)

	b.run(`htmx.trigger("#cards", "refresh")`)
	b.until(`location.pathname === "/sign-in" && new URLSearchParams(location.search).get("next").startsWith("/?view=chart")`)
	b.settle()
}

func TestAPreviewFollowsTheLastInputAndBack(t *testing.T) {
	s := openWithFault(t, nil, func(_ http.ResponseWriter, r *http.Request) bool {
		hangs := r.FormValue("color") == "red"
		if hangs {
			<-r.Context().Done()
		}
		return hangs
	})
	b := show(t, s, "/badge?package=p-server", fake.Operator)
	const preview = `document.querySelector(".badge-preview img").src`

	b.fill("badge-color", "red")
	b.until(`document.querySelector(".badge-form.htmx-request")`)
	b.fill("badge-color", "blue")
	b.until(preview + `.includes("blue") && location.search.includes("color=blue")`)

	b.run(`history.back()`)
	b.until(`location.search === "?package=p-server" && !` + preview + `.includes("blue")`)
	b.settle()
	b.run(`history.forward()`)
	b.until(preview + `.includes("blue")`)
	b.settle()
}

func TestUpdatesKeepTablesAndFocusButResetMenus(t *testing.T) {
	b := show(t, open(t, nil), "/?view=chart", fake.Operator)
	const isUpdated = `!document.getElementById("main").ariaBusy && document.querySelectorAll(".chip").length === `
	b.run(`{
		window.same = true;
		document.querySelector("#series .as-table").open = document.getElementById("filter-menu").open = true;
		const form = document.querySelector(".filter-form");
		form.elements.add.value = "country";
		form.elements.value.value = "DE";
		form.requestSubmit();
	}`)
	b.until(isUpdated + `1`)
	b.settle()
	equal(t, "the menu is open", eval[bool](b, `document.getElementById("filter-menu").open`), false)
	equal(t, "value in the menu", eval[string](b, `document.querySelector(".filter-form").elements.value.value`), "")
	equal(t, "field in the menu", eval[int](b, `document.getElementById("filter-what").selectedIndex`), 0)

	b.run(`history.back()`)
	b.until(isUpdated + `0`)
	b.settle()
	equal(t, "the table is open", eval[bool](b, `window.same && document.querySelector("#series .as-table").open`), true)
	equal(t, "the focus stays", eval[bool](b, `document.activeElement.matches("#filter-menu > summary")`), true)
}

func TestTheFormOfAPackageHasAPreview(t *testing.T) {
	b := show(t, open(t, nil), "/packages/new?type=file", fake.Operator)
	b.fill("name", "comet")
	b.fill("route-path-0", "/comet/{version}.tgz")
	b.until(`document.getElementById("outlook").textContent.includes("/comet/")`)

	b.run(`window.same = true; document.getElementById("add-route").click()`)
	b.until(`window.same && document.activeElement.id === "route-path-1" && document.getElementById("name").value === "comet"`)
}

func TestTryAgainReplacesOnlyItsPanel(t *testing.T) {
	s := open(t, failing(errDisk))
	for path, panel := range map[string]string{
		"/?view=chart":               "#series",
		"/events":                    "#events",
		"/companies":                 "#companies",
		"/exclusions/new?client=pip": "#preview",
	} {
		t.Run(path, func(t *testing.T) {
			button := `document.querySelector("` + panel + ` .state button")`
			b := show(t, s, path, fake.Member)
			b.until(button)

			b.run(`window.clicked = ` + button + `; clicked.click()`)
			b.until(`!clicked.isConnected && ` + button)
			equal(t, "main elements", eval[int](b, `document.querySelectorAll("main").length`), 1)
		})
	}
}
