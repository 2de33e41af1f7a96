package pagetest

import (
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestLiveEventsInABrowser(t *testing.T) {
	s := open(t, nil)
	b := show(t, s, "/?period=24h&view=chart", fake.Operator)
	send := func(id string) {
		e := fake.SampleEvent(0)
		e.ID = id
		s.opts.Live.Send(e)
	}
	const newest, rows = `document.querySelector("tbody[data-live] tr").id`, `document.querySelectorAll("tbody[data-live] tr").length`
	b.until(`document.getElementById("live-state").textContent === "Live"`)
	send("first")
	b.until(newest + ` === "event-first"`)
	equal(t, "rows", eval[int](b, rows), 25)

	b.run(`document.getElementById("live-pause").click()`)
	send("first") // events may be sent twice
	send("second")
	b.until(`document.getElementById("live-state").textContent === "Paused, 1 new"`)
	equal(t, "first row during the pause", eval[string](b, newest), "event-first")
	b.run(`document.getElementById("live-pause").click()`)
	b.until(newest + ` === "event-second"`)
	equal(t, "rows of the repeated event", eval[int](b, `document.querySelectorAll("#event-first").length`), 1)

	// After events, panels are refreshed.
	b.run(`document.getElementById("cards").dataset.old = document.getElementById("series").dataset.old = "yes"`)
	b.until(`(elapse(), document.querySelector("[data-old]") === null)`)
	b.until(`document.querySelector("[data-chart].drawn canvas")`)
	b.settle()

	s.opts.Store.Must(catalog.Op{User: &catalog.User{ID: "u1", Name: fake.Operator}}) // no longer an operator
	b.until(`document.getElementById("live-state").textContent.startsWith("Ended")`)
}

func TestEmptyOverviewUpdatesWithTheFirstEvent(t *testing.T) {
	var begun atomic.Bool
	s := open(t, func(o *fake.World) { o.Figures.Reports = fake.Until(&begun, noEvents, o.Reports) })
	b := show(t, s, "/", fake.Operator)
	b.until(`document.getElementById("live-state").textContent === "Live" && document.querySelector("#cards") === null`)
	begun.Store(true)
	s.opts.Live.Send(fake.SampleEvent(0))
	b.until(`document.querySelector("#cards")`)
	b.settle()
}

func TestClusterPageRefreshes(t *testing.T) {
	s := open(t, well)
	b := show(t, s, "/cluster", fake.Operator)
	require.NoError(t, s.opts.Cluster.Drain(t.Context(), "n1", true))
	b.until(`(elapse(), document.getElementById("node-n1").innerText.includes("draining"))`)
}

func TestControlsOfTheOverview(t *testing.T) {
	b := show(t, open(t, nil), "/?platform=linux&view=chart", fake.Operator)
	t.Run("more rows are loaded into a list", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.run(`document.querySelector("#top-country .more a").click()`)
		b.until(`document.querySelectorAll("#top-country li").length === 13 && location.pathname === "/"`)
	})
	t.Run("keyboard shortcuts", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.press("/")
		b.until(`document.activeElement.id === "search"`)
		b.run(`document.activeElement.blur()`)
		b.press("?")
		b.until(`document.getElementById("help").open`)
		b.run(`document.getElementById("single-keys").click(); document.getElementById("help").close(); document.activeElement.blur()`)
		b.press("?")
		if eval[bool](b, `document.getElementById("help").open`) {
			t.Error("a disabled shortcut works")
		}
		b.run(`document.getElementById("single-keys").click()`)
		b.run(`document.querySelector(".chart-head .segments a:last-of-type").focus()`)
		b.press(kb.ArrowLeft)
		b.until(`document.activeElement.text === "Day"`)
	})
	t.Run("the filter suggests values", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.run(`document.querySelector(".toolbar-filter details").open = true`)
		b.until(`document.querySelector("#filter-values option[value='4.2.1']") !== null`)
		b.run(`(() => {
			const what = document.getElementById("filter-what");
			what.value = "country";
			what.dispatchEvent(new Event("change", { bubbles: true }));
		})()`)
		b.until(`document.querySelector("#filter-values option[value='Japan']") !== null`)
	})
	t.Run("print shows the whole chart", func(t *testing.T) {
		b := &tab{t, b.ctx}
		b.emulate("print", "light")
		b.do(chromedp.EmulateViewport(700, 900))
		b.until(`(() => {
			const picture = document.querySelector(".chart-svg").getBoundingClientRect();
			return picture.width > 0 && picture.right <= innerWidth && !document.querySelector(".uplot").checkVisibility() && document.querySelector(".whole").checkVisibility({ visibilityProperty: true });
		})()`)
		equal(t, "printed controls", eval[string](b, `[...document.querySelectorAll("main :is(button, .button, .text-button, .latest, .toolbar-filter, .toolbar-end, .series .menu)")].filter((e) => e.checkVisibility()).map((e) => e.innerText).join("; ")`), "")
	})
}

func TestThemeChangesAtOnceAndIsKept(t *testing.T) {
	b := show(t, open(t, nil), "/people", fake.Operator)
	b.run(`window.same = true; document.querySelector("[data-theme-switch] button").click()`)
	b.until(`window.same && document.documentElement.dataset.theme === "dark"`)
	b.do(chromedp.Navigate(eval[string](b, `location.origin`) + "/account"))
	b.until(`!window.same && document.documentElement.dataset.theme === "dark"`)
}

func TestListOfPackagesFollowsTheSearch(t *testing.T) {
	b := show(t, open(t, crowded), "/", fake.Operator)
	b.run(`document.getElementById("package-search").focus()`)
	b.press("worker")
	b.until(`document.querySelectorAll("#results tbody tr").length === 1 && location.search === "?q=worker&tz=UTC"`)
}

func TestChartInABrowser(t *testing.T) {
	b := show(t, open(t, nil), "/packages/acme/docker/server?period=this-month&compare=year&country=DE", fake.Operator)
	b.run(`(() => {
			URL.createObjectURL = (blob) => (createImageBitmap(blob).then((image) => (window.saved = image)), "#");
			HTMLAnchorElement.prototype.click = function () { window.savedAs = this.download; };
			document.querySelector("[data-picture=save]").click();
		})()`)
	b.until(`window.saved?.width === 1600 && saved.height === 900 && window.savedAs === "acme-server-downloads-2026-11-01-to-2026-11-23.png"`)
	b.run(`delete HTMLAnchorElement.prototype.click`)

	mouse := func(action input.DispatchMouseEventType, share float64) {
		box := eval[[]float64](b, `(() => {
			const over = document.querySelector(".u-over").getBoundingClientRect();
			return [over.left, over.top, over.width];
		})()`)
		b.do(chromedp.MouseEvent(action, box[0]+box[2]*share, box[1]+50, chromedp.ButtonLeft, chromedp.ClickCount(1)))
	}
	// Dragging selects a period.
	mouse(chromedp.MouseMoved, 0.45)
	mouse(chromedp.MousePressed, 0.45)
	mouse(chromedp.MouseMoved, 0.6)
	mouse(chromedp.MouseMoved, 0.8)
	mouse(chromedp.MouseReleased, 0.8)
	b.until(`location.search.includes("from=2026-11-1") && location.search.includes("country=DE") && document.querySelector("#period-menu > summary")?.textContent === "Period: Custom period"`)
	b.settle()

	// A click opens one day.
	b.until(`document.querySelector(".u-over.opens")`)
	mouse(chromedp.MouseMoved, 0.55)
	mouse(chromedp.MousePressed, 0.55)
	mouse(chromedp.MouseReleased, 0.55)
	b.until(`location.search.includes("country=DE") && /from=(2026-11-1.)&to=\1/.test(location.search)`)
	b.settle()
}

func TestASlideHasPrivateTextsOnlyOnRequest(t *testing.T) {
	notes := func(o *fake.World) {
		p := *o.Store.View().Package("p-server")
		p.Notes = []catalog.Note{{ID: "a", Date: "2026-11-10", Text: "Our offer"}, {ID: "b", Date: "2026-11-12", Text: "Our talk", Shared: true}}
		o.Store.Must(catalog.Op{Package: &p})
	}
	b := show(t, open(t, with(recorded, notes)), "/packages/acme/docker/server?by=company&company!=Stadt+Oslo", fake.Operator)

	const slide = `(() => {
		const texts = [];
		CanvasRenderingContext2D.prototype.fillText = (text) => texts.push(text);
		HTMLCanvasElement.prototype.toBlob = () => {};
		document.querySelector("[data-picture=save]").click();
		return ["Our talk", "Our offer", "CERN", "Oslo"].filter((text) => texts.join().includes(text)).join();
	})()`
	equal(t, "texts", eval[string](b, slide), "Our talk")

	b.run(`document.getElementById("slide-names").click()`)
	equal(t, "texts with names", eval[string](b, slide), "Our talk,CERN,Oslo")

	b.run(`document.getElementById("slide-notes").click()`)
	equal(t, "texts on request", eval[string](b, slide), "Our talk,Our offer,CERN,Oslo")
}
