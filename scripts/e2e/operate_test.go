package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var long = flag.Bool("long", false, "run the tests that need an idle machine")

// startCluster starts three nodes with different regions on loopback addresses.
func startCluster(t *testing.T) []*harness.Node {
	t.Helper()
	first := harness.StartNode(t, "--name", "eu1", "--region", "eu")
	var members []struct{ Gossip string }
	require.NoError(t, json.Unmarshal([]byte(first.Run("members", "--output", "json")), &members), "members")
	require.Len(t, members, 1, "members")

	nodes := []*harness.Node{first}
	for name, region := range map[string]string{"us1": "us", "ap1": "ap"} {
		nodes = append(nodes, harness.StartNode(t, "--name", name, "--region", region,
			"--join", members[0].Gossip, "--cluster-key-file", filepath.Join(first.Dir, "cluster.key")))
	}
	return nodes
}

// watchErrors collects violations of the content security policy and console errors. The returned
// function returns those found since its last call.
func watchErrors(t *testing.T, ctx context.Context) func() []string {
	t.Helper()
	_, err := chromedp.Call(ctx, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `
		document.addEventListener("securitypolicyviolation", (e) => console.error("blocked by the policy: " + e.violatedDirective + " " + e.blockedURI));
	`})
	require.NoError(t, err)
	found := make(chan string, 100)
	report := func(s string) {
		select {
		case found <- s:
		default: // 100 are enough
		}
	}
	require.NoError(t, chromedp.Listen(ctx, func(ev any) {
		switch ev := ev.(type) {
		case *runtime.EventExceptionThrown:
			report("exception: " + ev.ExceptionDetails.Text)
		case *runtime.EventConsoleAPICalled:
			if ev.Type != "error" {
				return
			}
			report("console: " + strings.Trim(string(ev.Args[0].Value), `"`))
		case *log.EventEntryAdded:
			if ev.Entry.Level == "error" {
				report("log: " + ev.Entry.Text + " " + ev.Entry.URL)
			}
		}
	}))
	return func() (all []string) {
		for len(found) > 0 {
			all = append(all, <-found)
		}
		return all
	}
}

// checkAccessibility runs axe-core on the current page.
func checkAccessibility(t *testing.T, ctx context.Context, name string) {
	t.Helper()
	axe, err := os.ReadFile("../../ui/node_modules/axe-core/axe.min.js")
	if err != nil {
		t.Skipf("axe-core is not installed: %v", err)
	}
	evaluate[chromedp.Void](t, ctx, string(axe))
	violations, err := chromedp.Run(ctx, browser.Violations(browser.AllRules))
	require.NoError(t, err)
	for _, v := range violations {
		t.Errorf("%s violates an accessibility rule: %s", name, v)
	}
}

// awaitText waits until an element of the current page contains a text.
func awaitText(t *testing.T, ctx context.Context, selector, text string) {
	t.Helper()
	await(t, ctx, text+" on the page", fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector), func(got string) bool { return strings.Contains(got, text) })
}

// signIn signs in as the operator, or as the given user, and opens the overview.
func signIn(t *testing.T, ctx context.Context, n *harness.Node, user ...string) {
	t.Helper()
	steps(t, ctx,
		chromedp.Navigate(strings.TrimSpace(n.Run(append([]string{"user", "sign-in-link"}, user...)...))),
		browser.Press("form button.button-main"),
		browser.Visible("nav.nav, .first-mark a"),
		chromedp.Evaluate[chromedp.Void](`document.querySelector(".first-mark a")?.click()`), // an empty cluster begins with its setup
		browser.Visible("nav.nav"),
	)
}

// TestOperatorsPagesInABrowser opens every page in the navigation, the SQL console and the status
// page.
func TestOperatorsPagesInABrowser(t *testing.T) {
	if !*long {
		t.Skip("runs in make e2e-operators: it needs an idle machine")
	}
	n := harness.StartNode(t)
	ctx := openTab(t)
	pageErrors := watchErrors(t, ctx)
	signIn(t, ctx, n)
	for _, address := range evaluate[[]string](t, ctx, "[...document.querySelectorAll('nav.nav a')].map((a) => a.href)") {
		steps(t, ctx, chromedp.Navigate(address), browser.Visible("main h1"))
		checkAccessibility(t, ctx, address)
	}

	steps(t, ctx, chromedp.Navigate("http://"+n.Admin+"/sql"), browser.Visible("#query"))
	for _, c := range []struct{ query, want string }{
		{"SELECT range AS n, range * range AS square FROM range(5)", "16"},
		{"SELECT 1,\n  nothing FROM events", "Line 2, column 3"},
		{"SELECT 1 FORM events WHERE", "Line 1, column "},
	} {
		evaluate[chromedp.Void](t, ctx, fmt.Sprintf("document.getElementById('query').value = %q; document.querySelector('[data-run]').click()", c.query))
		awaitText(t, ctx, "#result", c.want)
	}

	_, port, _ := strings.Cut(n.Gateway, ":")
	steps(t, ctx, chromedp.Navigate("http://gateway.localhost:"+port+"/"), browser.Visible("h1"))
	awaitText(t, ctx, "h1", "All systems operational")
	checkAccessibility(t, ctx, "status page")
	for _, c := range pageErrors() {
		// Browsers log the 422 responses for the invalid queries.
		assert.Contains(t, c, "422", "an unexpected error in the browser")
	}
}

// failingChecks is a script that lists what needs attention on the cluster's page. It leaves out the disk, which is the machine's, and may be almost full.
const failingChecks = `[...document.querySelectorAll("#checks li")].map((check) => check.textContent)
	.filter((text) => text.includes("needs attention") && !text.startsWith("Disks")).join("; ")`

// TestOperatorsSeeANodeDieAndReturn needs a machine that is fast enough for three nodes to keep a
// leader.
func TestOperatorsSeeANodeDieAndReturn(t *testing.T) {
	if !*long {
		t.Skip("runs in make e2e-operators: it needs an idle machine")
	}
	nodes := startCluster(t)
	ctx := openTab(t)
	pageErrors := watchErrors(t, ctx)
	signIn(t, ctx, nodes[0])
	steps(t, ctx, chromedp.Navigate("http://"+nodes[0].Admin+"/cluster"), browser.Visible("#checks"))
	evaluate[chromedp.Void](t, ctx, "window.loaded = 'once'")
	awaitText(t, ctx, "#checks", "3 of 3 voters")

	stopped := nodes[2]
	stopped.Kill()
	awaitText(t, ctx, "#checks", "2 of 3 voters")
	awaitText(t, ctx, "#nodes", "not responding")
	checkAccessibility(t, ctx, "cluster page with a dead node")

	stopped.Start()
	awaitText(t, ctx, "#checks", "3 of 3 voters")
	awaitText(t, ctx, "#checks", "3 of 3 nodes answer")
	awaitText(t, ctx, "#checks", "Last check at")
	await(t, ctx, "no failing check", failingChecks, func(got string) bool { return got == "" })
	if got := evaluate[string](t, ctx, "window.loaded"); got != "once" {
		t.Error("the page was reloaded")
	}

	_, port, _ := strings.Cut(nodes[1].Gateway, ":")
	steps(t, ctx, chromedp.Navigate("http://gateway.localhost:"+port+"/"), browser.Visible("h1"))
	awaitText(t, ctx, "h1", "All systems operational")
	assert.Empty(t, pageErrors(), "errors in the browser")
}
