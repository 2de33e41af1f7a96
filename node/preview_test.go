package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/tools/compare"
)

// startWithPendingDomain starts a node on which kim, the owner of acme, has added get.acme.test. It returns her token.
func startWithPendingDomain(t *testing.T) (n *testNode, token string) {
	t.Helper()
	n = startTestNode(t)
	n.apply("organizations: [{name: acme}]")
	n.post("/v1/users", `{"name":"kim"}`)
	n.post("/v2/organizations/acme/members", `{"username":"kim","role":"owner"}`)

	n.request(n.token("kim", ""), "POST", "/v1/apply?name=c.yaml", `
packages:
- owner: acme
  name: rocket
  type: file
  domains: [get.acme.test]
  routes:
  - incoming_path: /dl/{version}/rocket.tgz
    outgoing_url: https://files.acme.test/{version}.tgz
    mirrors: [{for: [CN], origin: "https://cn.acme.test/{version}.tgz"}]
  - {incoming_path: /stable, outgoing_url: "https://get.acme.test/dl/2.0/rocket.tgz"}
  - {incoming_path: /ping}
  - {incoming_path: /moved, outgoing_url: "https://get.acme.test/nowhere"}
- {owner: acme, name: kite, type: file, incoming_path: "/kite/{version}.tgz", outgoing_url: "https://files.acme.test/kite/{version}.tgz"}
`).expect(t, http.StatusOK, "")
	n.catchUp(n)
	n.get("get.acme.test", "/stable").expect(t, http.StatusNotFound, "")
	return n, n.token("kim", `"read"`)
}

func (n *testNode) previews(token string, query api.PreviewQuery) []api.Preview {
	n.t.Helper()
	body, err := json.Marshal(query)
	require.NoError(n.t, err)

	var out api.Previews
	got := n.request(token, "POST", "/v1/previews", string(body), "Content-Type", "application/json").expect(n.t, http.StatusOK, "")
	require.NoError(n.t, json.Unmarshal([]byte(got.text), &out))
	return out.Previews
}

func TestPendingDomainIsPreviewedOnlyForItsOwner(t *testing.T) {
	t.Parallel()
	n, token := startWithPendingDomain(t)
	n.post("/v1/users", `{"name":"lee"}`)
	stranger := n.token("lee", "")

	const (
		rocket, rocketRoute = "https://get.acme.test/dl/1.0/rocket.tgz", "/dl/{version}/rocket.tgz"
		kite                = "https://acme.gateway.gateway.test/kite/1.0.tgz"
	)
	type result struct {
		owner, route string
		status       int
		location     string
	}
	for name, tt := range map[string]struct {
		token, client, url string
		want               result
	}{
		"download":     {token: token, url: rocket, want: result{"acme", rocketRoute, 302, "https://files.acme.test/1.0.tgz"}},
		"mirror":       {token: token, client: "CN", url: rocket, want: result{"acme", rocketRoute, 302, "https://cn.acme.test/1.0.tgz"}},
		"fixed path":   {token: token, url: "http://get.acme.test/stable", want: result{"acme", "/stable", 302, "https://files.acme.test/2.0.tgz"}},
		"no redirect":  {token: token, url: "https://get.acme.test/ping", want: result{owner: "acme", route: "/ping", status: 200}},
		"front page":   {token: token, url: "https://get.acme.test/", want: result{owner: "acme", route: "front page", status: 200}},
		"no route":     {token: token, url: "https://get.acme.test/missing", want: result{owner: "acme", status: 404}},
		"default host": {token: token, url: kite, want: result{"acme", "/kite/{version}.tgz", 302, "https://files.acme.test/kite/1.0.tgz"}},

		"pending domain, for a stranger": {token: stranger, url: "https://get.acme.test/stable", want: result{status: 404}},
		"default host, for a stranger":   {token: stranger, url: kite, want: result{status: 404}},
	} {
		p := n.previews(tt.token, api.PreviewQuery{Client: tt.client, Requests: []api.PreviewRequest{{URL: tt.url}}})[0]
		assert.Equal(t, tt.want, result{p.Owner, p.Route, p.Answer.Status, p.Answer.Location}, "%s: preview of %s", name, tt.url)
	}

	// Events are stored in order. If a preview had recorded an event, it would be stored before this download.
	n.get("acme.gateway.gateway.test", "/kite/9.0.tgz").expect(t, http.StatusFound, "")
	awaitText(t, "v\n9.0\n", n.selects("select string_agg(coalesce(version, 'none')) as v from events"))
}

func TestComparisonWithAnOldServer(t *testing.T) {
	t.Parallel()
	n, token := startWithPendingDomain(t)

	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Regexp(t, `^get\.acme\.test:`, r.Host, "host sent to the old server")
		assert.Empty(t, r.Header.Get("Authorization"), "Authorization sent to the old server")

		switch r.URL.Path {
		case "/stable":
			http.Redirect(w, r, "/dl/2.0/rocket.tgz", http.StatusMovedPermanently)
		case "/dl/2.0/rocket.tgz", "/dl/1.0/rocket.tgz", "/forgotten":
			http.Redirect(w, r, "https://files.acme.test/2.0.tgz", http.StatusFound)
		default:
			fmt.Fprintln(w, "a file")
		}
	}))
	defer old.Close()
	server, err := compare.NewOldServer(old.URL)
	require.NoError(t, err)

	preview := func(_ context.Context, requests []compare.Request) ([]compare.Preview, error) {
		p := n.previews(token, api.PreviewQuery{Requests: []api.PreviewRequest{api.PreviewRequest(requests[0])}})[0]
		return []compare.Preview{{Owner: p.Owner, Route: p.Route, Answer: compare.Answer(p.Answer)}}, nil
	}

	for path, want := range map[string]compare.Verdict{
		"/stable":            compare.Same,
		"/dl/1.0/rocket.tgz": compare.AnotherTarget,
		"/dl/0.9/rocket.tgz": compare.IsRedirect,
		"/moved":             compare.NoRoute,
		"/forgotten":         compare.NoRoute,
		"/":                  compare.AnotherContent,
	} {
		targets := routingtest.Transport(func(http.ResponseWriter, *http.Request) {})
		c := compare.New(compare.Options{Preview: preview, Progress: func(string, int, int) {}, Old: server, Targets: targets, Sample: 1, Method: "GET"})
		c.StartFile("list")
		require.NoError(t, c.AddLine(t.Context(), 1, "https://kim:secret@get.acme.test"+path, false))

		report, err := c.Finish(t.Context())
		require.NoError(t, err)
		if got := report.Routes[0].Results[0].Verdict; got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestPreviewDescribesTheFileOfARoute(t *testing.T) {
	t.Parallel()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/page.html" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, "<html>")
	}))
	defer origin.Close()

	n := startTestNode(t, func(c *config.Config) { c.AllowPrivate = true })
	n.apply(`
organizations: [{name: acme}]
packages:
- owner: acme
  name: rocket
  type: file
  domains: [get.acme.test]
  routes: [{incoming_path: "/{file}", outgoing_url: "` + origin.URL + `/{file}", always_proxy: true}]
`)
	n.post("/v1/users", `{"name":"kim"}`)
	n.post("/v2/organizations/acme/members", `{"username":"kim","role":"owner"}`)
	n.catchUp(n)

	requests := []api.PreviewRequest{{URL: "https://get.acme.test/page.html"}, {URL: "https://get.acme.test/typo.html"}}
	got := n.previews(n.token("kim", `"read"`), api.PreviewQuery{Requests: requests})
	page := got[0].Answer
	assert.Equal(t, "text/plain", page.Type, "media type of the page")
	assert.Equal(t, int64(len("<html>")), page.Size, "size of the page")

	assert.True(t, got[1].Answer.LacksFile, "the answer must report the missing file: %+v", got[1].Answer)
}
