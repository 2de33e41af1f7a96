package pagetest

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// shifts is a script that adds up all layout shifts, including those after user input.
const shifts = `(() => {
	window.shifted = 0;
	window.sameDocument = true;
	new PerformanceObserver((list) => list.getEntries().forEach((e) => (shifted += e.value))).observe({ type: "layout-shift" });
})()`

func TestFiltersUpdateThePageInPlace(t *testing.T) {
	s := open(t, nil)
	for i, c := range []struct{ name, page, click, address, focused string }{
		{name: "a value in a list", page: "/?view=chart", click: `#top-client .bar`, address: `client=`, focused: `#top-client a`},
		{name: "a period in the menu", page: "/", click: `.period-links a:not([aria-current])`, address: `period=`, focused: `.custom > summary`},
		{name: "a country on the map", page: "/?view=chart", click: `.world a`, address: `country=`, focused: ``},
		{name: "a period", page: "/?country=DE", click: `.period-links a[href*="period=7d"]`, address: `period=7d&country=DE`, focused: `.custom > summary`},
		{name: "removing a filter", page: "/?country=DE&client=docker", click: `.chip-remove`, address: ``, focused: ``},
		{
			name:    "filtering a value out",
			page:    "/packages/acme/docker/server",
			click:   `#top-client .bar-acts a[title="Filter this out"]`,
			address: `client!=`,
			focused: ``, // the link is only visible under the mouse, so it can't keep the focus
		},
		{name: "a release", page: "/packages/acme/python/acme-cli?period=all", click: `.release a`, address: `release=4.2.1`, focused: `.release a`},
		{name: "a column of packages", page: "/", click: `.board th[aria-sort] ~ th a`, address: `sort=change`, focused: `.board th[aria-sort] a`},
		{name: "a column of companies", page: "/companies", click: `th[aria-sort] ~ th a`, address: `sort=change`, focused: ``},
		{name: "a period of events", page: "/events", click: `.period-links a[href*="period=7d"]`, address: `period=7d`, focused: ``},
	} {
		t.Run(c.name, func(t *testing.T) {
			if i > 1 && testing.Short() {
				t.Skip("runs in make e2e-full: the same script on other pages")
			}
			b := show(t, s, c.page, fake.Operator)
			b.run(shifts)
			b.until(`location.search.includes("tz=")`)
			start := quoteJS(eval[string](b, `location.href`))
			before := eval[float64](b, `(() => {
				const link = document.querySelector(`+quoteJS(c.click)+`);
				const menu = link.closest("details");
				if (menu) menu.open = true;
				link.focus?.();
				link.scrollIntoView({ block: "center" });
				window.place = link.closest("section[id], .toolbar, main");
				return place.getBoundingClientRect().top;
			})()`)
			b.run(painted + ".then(() => { shifted = 0 })")
			b.run(`document.querySelector(` + quoteJS(c.click) + `).dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true }))`)
			b.until(`location.href !== ` + start + ` && location.search.includes(` + quoteJS(c.address) + `) && !document.getElementById("main").ariaBusy`)
			b.run(painted)
			if !eval[bool](b, `window.sameDocument === true`) {
				t.Fatal("the browser loaded a new page")
			}
			after := eval[float64](b, `place.getBoundingClientRect().top`)
			assert.InDelta(t, before, after, 2, "vertical position of the clicked element")

			if shifted := eval[float64](b, `shifted`); shifted >= 0.1 {
				t.Errorf("layout shift %.3f", shifted)
			}
			if c.focused != "" && !eval[bool](b, `document.activeElement.matches(`+quoteJS(c.focused)+`)`) {
				t.Errorf("the focus is on %s", eval[string](b, `document.activeElement.outerHTML.slice(0, 200)`))
			}
			b.settle()
			b.run(`history.back()`)
			b.until(`location.href === ` + start + ` && !document.getElementById("main").ariaBusy`)
		})
	}
}

func TestLateStatisticsReplaceThoseOfThePreviousPeriod(t *testing.T) {
	s := openWithLateTotals(t)
	const loaded = `document.querySelector("#main [hx-trigger^=load]") === null && document.querySelector("#summary").innerText`
	b := show(t, s, "/?view=chart&from=2026-10-01&to=2026-10-31", fake.Operator)
	b.until(loaded + `.includes("Downloads") && document.querySelector("#series .chart.drawn") && document.querySelector("#top-client .bars") && document.querySelector("#latest tbody tr")`)
	b.run(`window.blank = false;
		new MutationObserver(() => (blank ||= document.querySelector("#series .chart:empty") !== null)).observe(document.getElementById("main"), { subtree: true, childList: true });
		document.querySelector(".steps a").click()`)
	b.until(`location.search.includes("2026-09-01") && ` + loaded + `.includes("Downloads")`)
	if eval[bool](b, `blank`) {
		t.Error("the chart was empty while the new one was loaded")
	}
	if got := eval[string](b, `document.querySelector(".card-figure").innerText`); got == "Counting…" {
		t.Error("the totals are not loaded")
	}
}
