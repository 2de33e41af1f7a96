package pagetest

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/tallygate/tallygate/node/pagetest/fake"
)

func TestSearchRespectsAccess(t *testing.T) {
	for _, c := range []struct{ user, query, want, href string }{
		{fake.Member, "SERVER", "Package acme/server", "/packages/acme/docker/server?period=7d"},
		{fake.Member, "worker", "", ""}, // of another organization
		{fake.Operator, "worker", "Package orbit/worker", "/packages/orbit/docker/worker?period=7d"},
		{fake.Member, "cern", "Company CERN", "/companies/CERN?period=7d"},
		{fake.Member, "4.2.1", "Version 4.2.1", "/?period=7d&version=4.2.1"},
		{fake.Member, "registry.acme", "Domain registry.acme.example", "/domains?q=registry.acme.example"},
		{fake.Member, "notif", "Page Notifications", "/notifications?period=7d"},
		{fake.Member, "sql", "Page SQL", "/sql?period=7d"},
		{fake.Member, "certificates", "Page Domains and certificates", "/domains?period=7d"},
		{fake.Member, "nodes", "", ""},
		{fake.Operator, "nodes", "Page Cluster", "/cluster?period=7d"},
		{fake.Operator, "<script>", "", ""},
	} {
		d := open(t, nil).as(c.user).page("/search?period=7d&q="+c.query, http.StatusOK)
		var got []string
		for _, li := range d.within("#main").all("li") {
			item := &doc{t, li}
			got = append(got, item.text("span")+" "+item.text("a")+" "+attr(item.all("a")[0], "href"))
		}
		if c.want == "" && len(got) > 0 || c.want != "" && !slices.Contains(got, c.want+" "+c.href) {
			t.Errorf("%s: found %q for %q, want %q", c.user, got, c.query, c.want+" "+c.href)
		}
	}
}

func TestSearchSuggestions(t *testing.T) {
	b := openTab(t)
	s := open(t, nil)
	b.show(s, "/account?period=7d", fake.Operator, 1280, "light")
	b.press("/")
	b.until(`document.activeElement.id === "search"`)
	eval[chromedp.Void](b, `document.activeElement.value = ""`) // only the test browser types the slash into the field
	b.press("serv")
	b.until(`document.activeElement.ariaExpanded === "true"`)
	b.press(kb.ArrowDown)
	b.until(`document.getElementById(document.activeElement.getAttribute("aria-activedescendant")).ariaSelected === "true"`)
	b.press(kb.Escape)
	b.until(`document.activeElement.ariaExpanded === "false" && document.activeElement.value === "serv"`)
	b.press("er")
	b.until(`document.activeElement.ariaExpanded === "true"`)
	b.press(kb.ArrowDown)
	option := eval[string](b, `document.querySelector("[aria-selected=true]").textContent`)
	if !strings.Contains(option, "server") {
		t.Errorf("first suggestion: %q", option)
	}
	b.press(kb.Enter)
	b.until(`location.pathname === "/packages/acme/docker/server" && location.search === "?period=7d" && document.documentElement.matches(".has-script")`)
	b.press("/")
	b.until(`document.activeElement?.id === "search"`)
	eval[chromedp.Void](b, `document.activeElement.value = ""`)
	b.press("cern" + kb.Enter)
	b.until(`location.pathname === "/search" && document.querySelector("#found a").textContent === "CERN"`)
	b.show(s, "/search", fake.Operator, 390, "light")
	if !eval[bool](b, `document.getElementById("search").checkVisibility()`) {
		t.Error("the search field is hidden on phones")
	}
}

func TestSearchIsAccessible(t *testing.T) {
	const suggest = `new Promise((done) => {
		const field = document.getElementById("search");
		field.focus();
		field.value = "server";
		field.dispatchEvent(new Event("input"));
		new MutationObserver(() => field.ariaExpanded === "true" && done()).observe(field, { attributes: true });
	})`
	checkAccessibility(t, []look{{"results", "/search?q=e", fake.Operator, nil, ""}, {"suggestions", "/account", fake.Operator, nil, suggest}})
}
