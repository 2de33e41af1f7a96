package serverconfig

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

// tableOf compiles a table from a catalog file.
func tableOf(t *testing.T, file string) *table.Table {
	t.Helper()
	store := catalog.NewStore()
	doc, _ := document.Parse("catalog.yaml", []byte(file))
	plan, problems := doc.Plan(store.View(), document.PlanOptions{NewID: catalog.NewID, Now: time.Now().UTC(), Actor: catalog.Actor{Kind: "node", Operator: true}})
	require.Empty(t, problems, "problems of the catalog file")
	for _, cmd := range plan.Commands(0, catalog.NewID) {
		result, _ := store.Apply(cmd)
		require.Empty(t, result.Errors, "the catalog refused the change: %v", result.Err())
	}
	rules, err := table.Build(store.View(), table.Options{BaseDomain: "gate.test"})
	require.NoError(t, err)
	return rules
}

func noTokens(context.Context, string, string) (realm, service string, err error) { return "", "", nil }

const routes = `
organizations: [{name: acme}]
packages:
  - owner: acme
    name: cli
    type: file
    domains: [get.acme.test]
    routes:
      - {incoming_path: "/dl/{version}/{platform}.tgz", outgoing_url: "https://o.test/r/{version}/{platform}.tgz"}
      - {incoming_path: "/dl/{version}/latest.tgz", outgoing_url: "https://o.test/latest/{version}", redirect_status: 308}
      - {incoming_path: "/dl/1.2/{file}", outgoing_url: "https://o.test/old/{file}"}
      - {incoming_path: "/rel/{version}/app-{version}.zip", outgoing_url: "https://o.test/v{version}/app-{version}.zip", redirect_status: 301}
      - {incoming_path: "/rocket-{version}-{platform}.zip", outgoing_url: "https://o.test/v{version}/rocket-{version}-{platform}.zip"}
      - {incoming_path: "/latest?os={platform}", outgoing_url: "https://o.test/latest/{platform}"}
      - {incoming_path: "/find?os={platform}&v={version}", outgoing_url: "https://o.test/{version}/{platform}?src=x"}
      - {incoming_path: "^/old/(?<version>[0-9.]+)/rocket$", kind: regexp, outgoing_url: "https://o.test/old/{version}"}
      - {incoming_path: "/any/(?<path>.*)[.]sig", kind: regexp, outgoing_url: "https://o.test/sig/{+path}"}
      - {incoming_path: "/docs/*", kind: catch-all, outgoing_url: "https://docs.test/x/*"}
      - {incoming_path: "/docs/v1/*", kind: catch-all, outgoing_url: "https://docs.test/one"}
      - {incoming_path: "/v1/old|/v1/1[.]2", kind: regexp, outgoing_url: "https://o.test/either"}
      - {incoming_path: "/seen/{page}"}
      - {incoming_path: "/get/{+path}", outgoing_url: "https://o.test/{+path}?token=$5"}
      - {incoming_path: "/a b/é+{v}", outgoing_url: "https://o.test/é/{v}"}
`

// caddy responds as Caddy does for get.acme.test. The map of a Caddyfile uses Go's regular expressions.
type caddy struct {
	responses []response
	exprs     []*regexp.Regexp
}

func caddyOf(t *testing.T, rules *table.Table) (c caddy) {
	w := &writer{listed: map[string]bool{}, opts: Options{Format: "caddy", TokenServer: noTokens}, ctx: t.Context(), realms: map[string]realm{}}
	w.host(rules.Host("get.acme.test"))
	c.responses = w.sites[0].responses
	for _, r := range c.responses {
		c.exprs = append(c.exprs, regexp.MustCompile(r.expr))
	}
	return c
}

func (c caddy) respond(method, uri string) (status int, location string) {
	for i, r := range c.responses {
		re := c.exprs[i]
		at := re.FindStringSubmatchIndex(uri)
		if at == nil {
			continue
		}
		if r.code == found || r.code[0] == '3' {
			location = string(re.ExpandString(nil, group.ReplaceAllString(r.text, "$${$1}"), uri, at))
		}
		if r.code == found {
			if method == http.MethodGet {
				return http.StatusFound, location
			}
			return http.StatusTemporaryRedirect, location
		}
		status, _ = strconv.Atoi(r.code)
		return status, location
	}
	return http.StatusNotFound, ""
}

func TestConfigurationRespondsLikeTheGateway(t *testing.T) {
	rules := tableOf(t, routes)
	gateway, err := routing.New(routingtest.Options(t, rules))
	require.NoError(t, err)
	c := caddyOf(t, rules)

	words := []string{
		"dl", "rel", "docs", "v1", "old", "any", "seen", "get", "rocket", "latest", "latest.tgz", "1.2", "2.0.0-rc.1", "linux.tgz", "linux-amd64.tgz", "app-1.2.zip",
		"rocket-1.2-linux.zip", "rocket-2.0.0-rc.1-linux-musl.zip", "rocket-v3-darwin_arm64.zip", "rocket-1.2.0_4-windows-x64.zip", "rocket-1.2-x86_64-unknown-linux-gnu.zip",
		"rocket-a-b-c.zip", "x.sig", "a%20b", "%C3%A9+7", "%c3%a9%2b7", "1.0%2Bbuild", "x%2Fy", "", "find",
	}
	queries := []string{"", "", "", "?", "?a=1", "?os=linux", "?x=1&os=linux", "?v=1&os=linux", "?os=linux&v=1", "?a=/docs/x.sig"}
	random := rand.New(rand.NewPCG(1, 2))
	served := 0
	for range 5000 {
		path := ""
		for range 1 + random.IntN(4) {
			path += "/" + words[random.IntN(len(words))]
		}
		uri := path + queries[random.IntN(len(queries))]
		method := http.MethodGet
		if random.IntN(4) == 0 {
			method = http.MethodPost
		}
		r := httptest.NewRequest(method, uri, nil)
		r.Host = "get.acme.test"
		resp := httptest.NewRecorder()
		gateway.ServeHTTP(resp, r)
		status, location := c.respond(method, uri)
		want := resp.Header().Get("Location")
		switch {
		case strings.HasPrefix(uri, "/latest?"), strings.HasPrefix(uri, "/find?"): // a documented difference: other parameters are not passed on
			want, _, _ = strings.Cut(want, "?")
			location, _, _ = strings.Cut(location, "?")
		case strings.Contains(path, "//") && status == http.StatusNotFound: // a documented difference: doubled slashes
			continue
		case strings.HasSuffix(path, "/") && status == http.StatusNotFound: // a documented difference: the last slash after a variable
			continue
		case strings.HasPrefix(uri, "/rel/") && resp.Code == http.StatusNotFound: // a documented difference: Caddy can't compare variables
			continue
		}

		assert.Equal(t, resp.Code, status, "%s %s: status, compared with the gateway", method, uri)
		assert.Equal(t, plain(want), plain(location), "%s %s: location, compared with the gateway", method, uri)

		if status != http.StatusNotFound {
			served++
		}
	}
	if served < 500 {
		t.Errorf("%d requests were served, want at least 500", served)
	}
}

// plain returns a decoded URL, because the configuration keeps the encoding of clients.
func plain(location string) string {
	decoded, err := url.QueryUnescape(strings.ReplaceAll(location, "+", "%2B"))
	if err != nil {
		return fmt.Sprint(location, err)
	}
	return strings.TrimSuffix(decoded, "?")
}

func TestDifferencesAreListed(t *testing.T) {
	var files string
	for i := range maxNginxText / 40 {
		files += fmt.Sprintf(`{file_name: long-%d.zip, version: "%[1]d", url: "https://o.test/%[1]d"},`, i)
	}
	rules := tableOf(t, routes+`
  - {owner: acme, name: sig, type: file, domains: [get.acme.test], kind: regexp, incoming_path: "^/s/(?<path>.*)$", outgoing_url: "https://o.test/{path}"}
  - {owner: acme, name: ends, type: file, domains: [get.acme.test], kind: regexp, incoming_path: "^/(a$|b)", outgoing_url: "https://o.test/"}
  - {owner: acme, name: cut, type: file, domains: [get.acme.test], incoming_path: "/c/{v}", outgoing_url: "https://o.test/{v:3}"}
  - {owner: acme, name: space, type: file, domains: [get.acme.test], kind: regexp, incoming_path: "^/a b", outgoing_url: "https://o.test/"}
  - {owner: acme, name: many, type: file, domains: [get.acme.test], incoming_path: "/m/{a}/{b}/{c}/{d}/{e}/{f}/{g}/{h}/{i}", outgoing_url: "https://o.test/"}
  - {owner: acme, name: check, type: file, domains: [get.acme.test], kind: check, incoming_path: /check, latest_version: "1.0"}
  - {owner: acme, name: base, type: file, incoming_path: "/c/{v}", outgoing_url: "https://o.test/{v}"}
  - {owner: acme, name: tele, type: event, domains: [get.acme.test], incoming_path: "/events/{channel}"}
  - {owner: acme, name: image, type: docker, domains: [get.acme.test], backend_registry: cr.test, repository_name: acme/x, allow_private_pulls: true}
  - {owner: acme, name: stored, type: docker, domains: [get.acme.test], backend_registry: cr.test, repository_name: acme/y, serve_with_stored_credentials: true}
  - {owner: acme, name: long, type: python, domains: [get.acme.test], files: [`+files+`]}
collections:
  - {owner: acme, pattern: "own/*", backend_domain: own.test, public_domain: get.acme.test, allow_private_pulls: true}
`)
	for _, format := range Formats {
		var b strings.Builder
		require.NoError(t, Write(t.Context(), &b, rules, Options{Format: format, Owners: []string{"acme"}, TokenServer: noTokens}))
		all := strings.Join(Differences(b.String()), "\n")
		assert.Equal(t, format == "nginx", strings.Contains(all, "too long for nginx"), "%s: whether the long page is among the differences:\n%s", format, all)
		assert.Equal(t, format == "caddy", strings.Contains(b.String(), "<a href='/simple/long/long-1.zip'>long-1.zip"), "%s: whether the configuration has the long page", format)

		for _, want := range []string{
			"of acme/sig: slashes in {path} are not encoded",
			`of acme/ends: not included, because it has a "$" that is not at its end`,
			"of acme/cut: not included, because its outgoing URL can't be written as a regular expression: a variable with a length limit",
			"of acme/space: not included, because it contains characters that clients encode",
			"of acme/many: not included, because it has too many variables",
			"of acme/check: not included, because the newest version changes",
			"acme.gateway.gate.test: not included, because it belongs to the operator",
			"of acme/tele: events are not recorded",
			"of acme/image: only public images can be pulled; private ones must be pulled from cr.test",
			"of acme/stored: only public images can be pulled",
			"private ones must be pulled from own.test",
		} {
			if !strings.Contains(all, want) {
				t.Errorf("%s doesn't list %q:\n%s", format, want, all)
			}
		}
	}
}

var update = flag.Bool("update", false, "write the configurations in testdata")

// The end-to-end tests run such configurations in the real servers. Run them, too, after go test -update.
func TestConfigurationsOfAllKindsOfPackages(t *testing.T) {
	file, err := os.ReadFile("testdata/catalog.yaml")
	require.NoError(t, err)
	rules := tableOf(t, string(file))
	tokens := func(_ context.Context, registry, repository string) (realm, service string, err error) {
		switch registry + " " + repository {
		case "https://ghcr.io acme/rocket":
			return "https://ghcr.io/token", "ghcr.io", nil
		case "https://registry-1.docker.io ":
			return "https://auth.test/token?a=b", "a b", nil
		}
		return "", "", errors.New("timeout")
	}
	for _, format := range Formats {
		var got bytes.Buffer
		require.NoError(t, Write(t.Context(), &got, rules, Options{Format: format, Owners: []string{"acme"}, TokenServer: tokens}))
		path := "testdata/" + format + ".conf"
		if *update {
			os.WriteFile(path, got.Bytes(), 0o644)
		}
		if want, _ := os.ReadFile(path); got.String() != string(want) {
			t.Errorf("the configuration differs from %s:\n%s", path, &got)
		}
	}
	if err := Write(t.Context(), io.Discard, rules, Options{Format: "apache"}); err == nil {
		t.Error("an unknown format was accepted")
	}
}

func TestWideClassesArePrintedAsByTheLibrary(t *testing.T) {
	for _, src := range []string{`.*`, `(?i)/[a-z]+/(f1|g1)/.+\.zip`, `/([^/]+)/([^/.-]*)x{2}`, `[^a-z]`, `[^0-9]{1,3}`, `\S+\D`} {
		re, err := syntax.Parse(src, syntax.Perl)
		if err == nil {
			err = new(match).withoutQuery(re)
		}
		require.NoError(t, err)
		if want, got := re.String(), printExpr(re); got != want {
			t.Errorf("%s: got %s, want %s", src, got, want)
		}
	}
}
