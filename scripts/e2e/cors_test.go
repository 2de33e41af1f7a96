package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// corsPage fetches files, package indexes and events from a gateway and writes the results to the
// page.
const corsPage = `<!DOCTYPE html><title>docs</title><pre></pre><script type="module">
const gateway = %q
const event = from => new Blob([JSON.stringify({from})], {type: "application/json"})
const wheel = "/simple/rocket/rocket-1.0-py3-none-any.whl"
for (const [path, options] of [
	["/dl/rocket-1.0-py3-none-any.whl"],
	["/dl/rocket-1.0-py3-none-any.whl", {headers: {"X-Page": "docs"}}],
	["/dl/unknown/file"],
	["/simple/rocket/", {headers: {"X-Page": "docs"}}],
	["/simple/unknown/"],
	[wheel],
	[wheel, {method: "HEAD"}],
	["/events", {method: "POST", credentials: "include", headers: {"X-Page": "docs"}, body: event("fetch")}],
]) {
	const status = await fetch(gateway + path, options).then(answer => answer.status, error => error)
	document.querySelector("pre").append(path + " " + status + "\n")
}
navigator.sendBeacon(gateway + "/events", event("beacon"))
navigator.sendBeacon(gateway + "/events", JSON.stringify({from: "text"}))
document.title = "done"
</script>`

func TestCrossOriginRequests(t *testing.T) {
	t.Parallel()
	ctx := openTab(t)
	index := harness.StartPackageIndex(t, "rocket", "1.0").Config.Handler
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.Header().Set("Access-Control-Allow-Headers", "*")
		if r.Method != http.MethodOptions {
			index.ServeHTTP(w, r)
		}
	}))
	defer origin.Close()
	n := harness.StartNode(t)
	n.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: cli, type: file, incoming_path: "/dl/{file}", outgoing_url: "%[1]s/files/{file}"}
  - {owner: acme, name: rocket, type: python, repository_url: "%[1]s/simple/", plain_http: true}
  - {owner: acme, name: telemetry, type: event, incoming_path: /events}
`, origin.URL))
	_, port, _ := strings.Cut(n.Gateway, ":")
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, corsPage, "http://acme.gateway.gateway.localhost:"+port)
	}))
	defer site.Close()

	steps(t, ctx, chromedp.Navigate(site.URL), browser.Until(`document.title === "done"`))
	want := `/dl/rocket-1.0-py3-none-any.whl 200
/dl/rocket-1.0-py3-none-any.whl 200
/dl/unknown/file 404
/simple/rocket/ 200
/simple/unknown/ 404
/simple/rocket/rocket-1.0-py3-none-any.whl 200
/simple/rocket/rocket-1.0-py3-none-any.whl 200
/events 200
`
	got := evaluate[string](t, ctx, "document.querySelector('pre').textContent")
	assert.Equal(t, want, got, "text of the page")

	harness.WaitFor(t, "the beacons", func() error {
		rows := n.SQL("select variables['from'] as sender from events where package = 'telemetry' order by 1")
		if got := fmt.Sprint(rows); got != "[map[sender:beacon] map[sender:fetch] map[sender:text]]" {
			return fmt.Errorf("got events %s", got)
		}
		return nil
	})
}
