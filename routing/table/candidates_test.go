package table

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// candidatesAsText returns the candidates for a path, and the summary. Candidates are marked with "*" if they were selected, "+" if
// they match, and "-" otherwise.
func candidatesAsText(h *Host, path string, viewer Viewer) string {
	var m Match
	h.Match(path, "", &m)
	list, summary := h.Candidates(Choice{Path: path, Rule: m.Rule}, viewer)

	var b strings.Builder
	for _, c := range list {
		mark := "-"
		switch {
		case c.Wins:
			mark = "*"
		case c.Matches:
			mark = "+"
		}
		fmt.Fprintf(&b, "\n%s %s %s: %s", mark, c.Kind, c.Pattern, c.Why)
		for _, v := range c.Variables {
			fmt.Fprintf(&b, " %s=%s", v.Name, v.Value)
		}
	}
	return b.String() + "\n" + summary
}

func TestCandidatesAreListedAsTheyAreTried(t *testing.T) {
	old := route("/f/{v}", "https://o.test/old/{v}")
	old.CreatedAt = day(1)
	host := mustBuild(t, newFakeSource().add(file("p", routes(
		route("/f/app-{v}.zip", "https://o.test/app/{v}.zip"),
		route("/f/{v}.zip", "https://o.test/{v}.zip"),
		route("/f/{w}", "https://o.test/{w}"), old,
		route("/f/app-{v}.zip?beta=1", "https://o.test/beta/{v}.zip"),
		regexpRoute("^/f/(?<name>[a-z]+)-", "https://o.test/re/{name}"),
		catchAll("/f/*", "https://o.test/all/*"),
		route("/none"),
	)))).Host(ownerHost)

	for path, want := range map[string]string{
		"/f/app-1.zip": `
- template /f/app-{v}.zip?beta=1: It does not match: the query parameter beta is missing.
* template /f/app-{v}.zip: Selected. v=1
+ template /f/{v}.zip: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). v=app-1
+ template /f/{v}: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). v=app-1.zip
+ template /f/{w}: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). w=app-1.zip
+ regexp ^/f/(?<name>[a-z]+)-: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). name=app
+ catch-all /f/*: It also matches, but the selected one starts with more literal text (7 bytes instead of 3).
The template /f/app-{v}.zip of acme/p serves it. 6 routes match; compared with the next one, /f/{v}.zip, the selected one starts with more literal text (7 bytes instead of 3).`,
		"/f/x": `
* template /f/{v}: Selected. v=x
+ template /f/{w}: It also matches, but the selected one is older (2026-01-01 00:00:00 instead of 2026-01-02 00:00:00). w=x
+ catch-all /f/*: It also matches, but template routes are tried before catch-all routes.
The template /f/{v} of acme/p serves it. 3 routes match; compared with the next one, /f/{w}, the selected one is older (2026-01-01 00:00:00 instead of 2026-01-02 00:00:00).`,
		"/none": `
* template /none: Selected. It has no outgoing URL, so the response is 200.
The template /none of acme/p serves it. No other route matches.`,
	} {
		assert.Equal(t, want, candidatesAsText(host, path, nil))
	}
}

func seesOnly(id string) Viewer {
	return func(_ string, p *catalog.Package) bool { return p != nil && p.ID == id }
}

func TestCandidatesNameNoHiddenRoute(t *testing.T) {
	src := newFakeSource().add(file("p", routes(route("/f/a")))).add(file("secret", routes(route("/f/{hidden}"))))

	const want = `
* template /f/a: Selected. It has no outgoing URL, so the response is 200.
The template /f/a of acme/p serves it.`
	assert.Equal(t, want, candidatesAsText(mustBuild(t, src).Host(ownerHost), "/f/a", seesOnly("p")))
}

func TestNearestRuleIsTheOneThatWasMeant(t *testing.T) {
	host := mustBuild(t, newFakeSource().add(file("p", routes(
		route("/dl/{version}/{file}"), route("/download/rocket-{version}.tgz"), route("/install.sh"), route("/nightly/{file}"),
		catchAll("/docs/*"), regexpRoute("^/archive/(?<v>[0-9.]+)$"),
	)))).Host(ownerHost)

	for path, want := range map[string]string{
		"/dll/1.2/linux.tgz":       "/dl/{version}/{file}",
		"/dl/linux.tgz":            "/dl/{version}/{file}",
		"/dl/1.2/amd64/linux.tgz":  "/dl/{version}/{file}",
		"/DL/1.2/linux.tgz":        "/dl/{version}/{file}",
		"/download/rockit-1.2.tgz": "/download/rocket-{version}.tgz",
		"/instal.sh":               "/install.sh",
		"/doc/guides/start/1.html": "/docs/*",
		"/archive/one":             "^/archive/(?<v>[0-9.]+)$",
	} {
		assert.Equal(t, want, host.Nearest(Choice{Path: path}, nil)[0].Pattern, path)
	}
}

func TestNearestNamesOnlyVisibleRules(t *testing.T) {
	src := newFakeSource().add(file("p", routes(route("/other")))).add(file("secret", routes(route("/dl/{file}"))))

	nearest := mustBuild(t, src).Host(ownerHost).Nearest(Choice{Path: "/dll/a"}, seesOnly("p"))
	assert.Equal(t, []string{"/other"}, slicesx.Map(nearest, func(c Candidate) string { return c.Pattern }))
}

func TestNearestHosts(t *testing.T) {
	src := newFakeSource().addDomain("acme", "get.acme.test").addDomain("acme", "cr.acme.test")
	routed := mustBuild(t, src.add(file("p", routes(route("/dl/{file}")), "get.acme.test")).add(image("app", "cr.acme.test")))

	assert.Equal(t, "get.acme.test", routed.NearestHosts("gte.acme.test", Choice{Path: "/dl/a"}, nil)[0], "a misspelled host")
	assert.Equal(t, []string{"cr.acme.test"}, routed.NearestHosts("get.acme.test", Choice{Image: "app"}, nil), "an image at another host")
	assert.Empty(t, routed.NearestHosts("github.com", Choice{Path: "/dl/a"}, nil), "a host that is unlike ours")
	assert.Empty(t, routed.NearestHosts("gte.acme.test", Choice{Path: "/dl/a"}, seesOnly("other")), "for a stranger")
}
