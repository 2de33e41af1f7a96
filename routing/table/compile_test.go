package table

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestInvalidRoutes(t *testing.T) {
	for _, tt := range []struct {
		name  string
		typ   catalog.PackageType
		route catalog.Route
		want  []string
	}{
		{"several errors", catalog.File, route("/{v", "ftp://o.test/", "https://{v}/"), []string{`without a "}"`, "must start with http", "host"}},
		{"unknown variable", catalog.File, route("/{v}", "https://o.test/{w}"), []string{"{w} is not a variable of the incoming path, which has {v}"}},
		{"unknown variable in a failover origin", catalog.File, route("/{v}", "https://o.test/{v}", "https://p.test/{w}"), []string{"{w} is not a variable"}},
		{"malformed regular expression", catalog.File, regexpRoute("/(", "https://o.test/"), []string{"missing closing"}},
		{"lookahead", catalog.File, regexpRoute("/(?=a)"), []string{"no lookaround"}},
		{"regular expression too large", catalog.File, regexpRoute("/((a{100}){10}){10}"), []string{"repeat"}},
		{"regular expression too long", catalog.File, regexpRoute("/" + strings.Repeat("a", 2000)), []string{"too long"}},
		{"unknown group", catalog.File, regexpRoute("/(?<v>a)", "https://o.test/{w}"), []string{"{w} is not a variable"}},
		{"a regular expression for events", catalog.Event, regexpRoute("/a"), []string{"templates"}},
		{"a catch-all without a star", catalog.File, catchAll("/a", "https://o.test/"), []string{`end with "/*"`}},
		{"a catch-all within a segment", catalog.File, catchAll("/a*"), []string{`end with "/*"`}},
		{"a relative catch-all", catalog.File, catchAll("a/*"), []string{`start with "/"`}},
		{"a catch-all with a variable", catalog.File, catchAll("/a/*", "https://o.test/{v}"), []string{"can't contain variables"}},
		{"a catch-all to an unsupported scheme", catalog.File, catchAll("/a/*", "ftp://o.test/"), []string{"must start with http"}},
		{"a catch-all with two stars", catalog.File, catchAll("/*/a/*"), []string{`another "*"`}},
		{"a catch-all with a malformed escape", catalog.File, catchAll("/%zz/*"), []string{"hex digits"}},
		{"a catch-all to a fragment", catalog.File, catchAll("/*", "https://o.test/#"), []string{"fragment"}},
		{"a catch-all to a star in the middle", catalog.File, catchAll("/*", "https://o.test/*/a"), []string{"at its end"}},
		{"regular expression too complex", catalog.File, regexpRoute("/" + strings.Repeat("a{999}", 30)), []string{"too complex"}},
		{"an unknown kind", catalog.File, kind("glob", route("/a")), []string{`"glob"`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			errs := CheckRoute(tt.typ, &tt.route)
			if len(errs) != len(tt.want) {
				t.Fatalf("got %d errors, want %d: %v", len(errs), len(tt.want), errs)
			}
			for i, want := range tt.want {
				if !strings.Contains(errs[i].Error(), want) {
					t.Errorf("error %d: got %q, want one with %q", i, errs[i], want)
				}
			}
		})
	}
	for _, r := range []catalog.Route{
		route("/a"), route("/{v}", "https://o.test/{v}"), regexpRoute("/(?P<v>a)", "https://o.test/{v}"),
		catchAll("/*", "https://o.test"),
	} {
		if errs := CheckRoute(catalog.File, &r); errs != nil {
			t.Errorf("%s: got errors %v, want none", r.IncomingPath, errs)
		}
	}
}

func TestFailoverOrigins(t *testing.T) {
	tab := mustBuild(t, newFakeSource().add(file("p", routes(
		route("/t/{v}", "https://a.test/{v}", "http://b.test:8080/x/{v}", "https://c.test/{v}"),
		regexpRoute("^/r/(?<v>.+)", "https://a.test/{v}", "https://b.test/{v}"),
		catchAll("/c/*", "https://a.test/*", "https://b.test/y"),
	))))
	for path, want := range map[string][]string{
		"/t/1": {"https://a.test/1 a.test", "http://b.test:8080/x/1 b.test:8080", "https://c.test/1 c.test"},
		"/r/1": {"https://a.test/1 a.test", "https://b.test/1 b.test"},
		"/c/1": {"https://a.test/1 a.test", "https://b.test/y/1 b.test"},
	} {
		_, m := get(t, tab, ownerHost, path, "")
		if m.Origins() != len(want) {
			t.Errorf("%s: got %d origins, want %d", path, m.Origins(), len(want))
			continue
		}
		for i, w := range want {
			location, host, err := m.Location(i)
			require.NoError(t, err, "%s: origin %d", path, i)
			assert.Equal(t, w, location+" "+host, "%s: location and host of origin %d", path, i)
		}
		for _, i := range []int{-1, len(want)} {
			if _, _, err := m.Location(i); !errors.Is(err, ErrNoOrigin) {
				t.Errorf("%s: origin %d: got error %v, want ErrNoOrigin", path, i, err)
			}
		}
	}
}

// TestMatchAllocatesOnlyTheLocation limits allocations on the request path.
func TestMatchAllocatesOnlyTheLocation(t *testing.T) {
	src := newFakeSource()
	for i := range 50 {
		src.add(file(fmt.Sprint("p", i), routes(
			route(fmt.Sprintf("/files/{version}/app-%d.tar.gz", i), "https://o.test/{version}"),
			route(fmt.Sprintf("/dl/app-%d-{version}.zip?arch={arch}", i), "https://o.test/{version}{?arch}"),
			route(fmt.Sprintf("/mirror/{+path}/app-%d.deb", i), "https://o.test/{+path}"),
		)))
	}
	src.add(file("all", routes(catchAll("/*", "https://o.test/*"))))
	h := mustBuild(t, src).Host(ownerHost)
	m := new(Match)
	for _, url := range []string{"/files/1.0/app-7.tar.gz", "/dl/app-7-1.0.zip?x=1&arch=arm64", "/mirror/a/b/app-7.deb", "/other?x=1"} {
		path, query, _ := strings.Cut(url, "?")
		n := testing.AllocsPerRun(100, func() {
			if !h.Match(path, query, m) {
				t.Fatalf("%s: no match", url)
			}
			if _, _, err := m.Location(0); err != nil {
				t.Fatal(err)
			}
		})
		if n > 1 {
			t.Errorf("%s: got %v allocations, want at most 1", url, n)
		}
	}
}

func TestImagePatterns(t *testing.T) {
	for _, tt := range []struct {
		pattern        string
		match, noMatch []string
	}{
		{"acme/*", []string{"acme/app", "acme/a.b-c"}, []string{"acme", "acme/", "acme/a/b", "acmes/app", "bolt/app"}},
		{"acme/{a, b}", []string{"acme/a", "acme/b"}, []string{"acme/c", "acme/ b", "acme/ab", "acme/{a, b}"}},
		{"acme/{a,b}-*", []string{"acme/a-x", "acme/b-y"}, []string{"acme/a-", "acme/c-x"}},
		{"**", []string{"a", "a/b", "a/b/c"}, []string{""}},
		{"acme/**", []string{"acme/a", "acme/a/b"}, []string{"acme", "acme/"}},
		{"**/app", []string{"a/app", "a/b/app"}, []string{"app", "a/apps"}},
		{"*", []string{"a"}, []string{"a/b", ""}},
		{"*/*", []string{"a/b"}, []string{"a", "a/b/c"}},
		{"l*n*k*er/d{1,2,5}", []string{"lxnxkxer/d5"}, []string{"linker/d5", "lxnxkxer/d3"}},
		{"acme/app", []string{"acme/app"}, []string{"acme/app2"}},
		{"a.b/{c.d}*", []string{"a.b/c.d" + strings.Repeat("x", 248)}, []string{"axb/c.dx", "a.b/cxdx", "xa.b/c.dx", "a.b/c.d" + strings.Repeat("x", 249)}},
		{"{", nil, []string{"{"}},
		{`acme/\*`, []string{"acme/*"}, []string{"acme/a"}},
	} {
		for _, name := range tt.match {
			if !PatternTakes(tt.pattern, name) {
				t.Errorf("%s does not match %q", tt.pattern, name)
			}
		}
		for _, name := range tt.noMatch {
			if PatternTakes(tt.pattern, name) {
				t.Errorf("%s matches %q", tt.pattern, name)
			}
		}
	}
}

func TestInvalidImagePatterns(t *testing.T) {
	for pattern, want := range map[string]string{
		"":                       "empty",
		"a/{b":                   `without a "}"`,
		"a/b}":                   `without a "{"`,
		"a/{b*}":                 "plain text",
		`a\`:                     "character to escape",
		strings.Repeat("a", 600): "too long",
		strings.Repeat("a*", 40): "too many",
	} {
		_, err := parseImagePattern(pattern)
		assert.ErrorContains(t, err, want, "pattern %.20q", pattern)
	}
}

func TestImageRulePrecedence(t *testing.T) {
	src := newFakeSource()
	image := func(id, name, repository string) {
		src.add(&catalog.Package{ID: id, Owner: "acme", Type: catalog.Docker, Image: &catalog.Image{Name: name, Repository: repository, Registry: "r.test"}})
	}
	collection := func(id, pattern string, age int) {
		c := &catalog.Collection{ID: id, Owner: "acme", Pattern: pattern, Registry: "r.test"}
		c.CreatedAt = day(age)
		src.collections[id] = c
	}
	image("exact", "", "acme/app")
	image("renamed", "app", "acme/other")
	collection("all", "**", 1)
	collection("ours", "acme/*", 1)
	collection("tools", "acme/tool-*", 1)
	collection("young", "tools/*", 2)
	collection("old", "tools/*", 1)
	collection("few", "x/*", 1)
	collection("many", "x/*-{cli, server}", 2)
	collection("stars", "y/*-*", 1)
	collection("star", "y/*b", 2)
	h := mustBuild(t, src).Host("acme.docker.base.test")
	for name, want := range map[string]string{
		"acme/app":    "exact",
		"app":         "renamed",
		"acme/other":  "ours",
		"acme/tool-x": "tools",
		"acme/x/y":    "all",
		"tools/x":     "old",
		"x/a-cli":     "many",
		"y/a-b":       "star",
	} {
		got := h.Image(name)
		require.NotNil(t, got, "rule for the image %s", name)
		assert.Equal(t, want, got.id(), "rule for the image %s", name)
	}

	assert.True(t, h.HasImages(), "the image host must have images")

	filesOnly := mustBuild(t, newFakeSource().add(file("p", routes(route("/a"))))).Host(ownerHost)
	assert.False(t, filesOnly.HasImages(), "a host with only files must have no images")
}

func FuzzImagePattern(f *testing.F) {
	f.Add("acme/{a, b}-*", "acme/b-x")
	f.Add("**/a*b**", "x/ab/c")
	f.Add(`\*{}`, "*")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		p, err := parseImagePattern(pattern)
		if err != nil {
			return
		}
		matches := p.match(name)
		isLiteral := !strings.ContainsAny(pattern, `*{\`)
		if isLiteral && len(name) <= 255 {
			assert.Equal(t, pattern == name, matches, "whether the literal pattern %q matches %q", pattern, name)
		}
		if matches && !strings.HasPrefix(name, p.prefix) {
			t.Errorf("%q matches %q, which does not begin with %q", pattern, name, p.prefix)
		}
	})
}
