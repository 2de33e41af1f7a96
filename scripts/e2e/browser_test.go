package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// openTab starts a browser with an empty profile and opens a tab.
func openTab(t *testing.T) context.Context {
	t.Helper()
	tab, stop, err := browser.Start(context.Background(), t.TempDir())
	if errors.Is(err, browser.ErrMissing) {
		t.Skip(err)
	}
	require.NoError(t, err)
	t.Cleanup(stop)
	return tab
}

// steps runs actions in the browser. If one fails, the error shows the page's text.
func steps(t *testing.T, ctx context.Context, actions ...chromedp.Action[chromedp.Void]) {
	t.Helper()
	for i, a := range actions {
		short, cancel := context.WithTimeout(ctx, harness.Patience)
		err := chromedp.Do(short, a)
		cancel()
		if err != nil {
			text, _ := chromedp.Run(ctx, chromedp.Evaluate[string]("document.body.innerText"))
			t.Fatalf("step %d: %v\npage:\n%s", i+1, err, text)
		}
	}
}

// evaluate returns the value of an expression in the page.
func evaluate[T any](t *testing.T, ctx context.Context, expression string) T {
	t.Helper()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return v
}

// await waits until an expression has the right value. The page may reload in the meantime, which
// makes the expression fail.
func await[T any](t *testing.T, ctx context.Context, what, expression string, right func(T) bool) {
	t.Helper()
	harness.WaitFor(t, what, func() error {
		got, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
		if err == nil && !right(got) {
			err = fmt.Errorf("got %v", got)
		}
		return err
	})
}

func TestNewDownloadsAppearOnThePage(t *testing.T) {
	t.Parallel()
	ctx := openTab(t)
	origin := startOrigin(t)
	n := harness.StartNode(t)
	n.Apply(filesCatalog(origin.URL))
	n.Get("GET", "get.acme.test", "/dl/1.2/linux.tgz", "User-Agent", "curl/8.5.0")
	n.AwaitEvents()

	link := strings.TrimSpace(n.Run("user", "sign-in-link"))
	steps(t, ctx, chromedp.Navigate(link), browser.Press("form button.button-main"), browser.Visible(".first-figure"))
	// On a busy machine, the figures load after the page.
	downloads := func(page, want string) {
		t.Helper()
		await(t, ctx, want+" downloads on "+page, "document.querySelector('.card-figure, .first-figure').firstChild.textContent.trim()", func(got string) bool { return got == want })
	}
	downloads("the overview", "1")
	await(t, ctx, "the live feed", "document.getElementById('live-state').innerText", func(state string) bool { return state == "Live" })

	start := time.Now()
	n.Get("GET", "get.acme.test", "/dl/1.3/darwin.tgz", "User-Agent", "curl/8.5.0")
	awaitText(t, ctx, "table.events tbody", "/dl/1.3/darwin.tgz")
	t.Logf("download shown after %v", time.Since(start).Round(time.Millisecond))

	// The sign-in link works only once. The session also works for the package's page.
	steps(t, ctx, chromedp.Navigate("http://"+n.Admin+"/packages/acme/file/rocket"), browser.Visible(".cards .card-figure"))
	downloads("the package's page", "2")
	steps(t, ctx, chromedp.Navigate(link), browser.Visible("h1"))
	if text := evaluate[string](t, ctx, "document.body.innerText"); !strings.Contains(text, "sign in any more") && !strings.Contains(text, "Sign in") {
		t.Errorf("a used sign-in link shows:\n%s", text)
	}
}

func TestPixelRecordsThePage(t *testing.T) {
	t.Parallel()
	ctx := openTab(t)
	n := harness.StartNode(t)
	n.Apply(`
organizations: [{name: acme}]
pixels: [{owner: acme, name: docs, id: px-docs}]
`)
	_, port, _ := strings.Cut(n.Gateway, ":")
	pixel := "http://static.gateway.localhost:" + port + "/a.png?x-pxid="
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, `<!DOCTYPE html><title>docs</title><img id="pixel" referrerpolicy="no-referrer-when-downgrade" src="%spx-docs"><img src="%sunknown">`, pixel, pixel)
	}))
	defer site.Close()
	steps(t, ctx, chromedp.Navigate(site.URL+"/guide/start"))
	await(t, ctx, "the image", "document.getElementById('pixel').naturalWidth", func(width int) bool { return width == 1 })
	n.AwaitEvents()
	rows := n.SQL("select type, pixel_id, pixel, owner, page, referer, client, counted from events")
	if len(rows) != 1 {
		t.Fatalf("%d rows, want 1 of the known pixel: %v", len(rows), rows)
	}
	checkRow(t, rows[0], map[string]any{
		"type": "pixel-fetch", "pixel_id": "px-docs", "pixel": "docs", "owner": "acme",
		"page": site.URL + "/guide/start", "referer": site.URL + "/guide/start", "counted": true,
	})
	if _, metrics := n.GetAdmin("/metrics"); !strings.Contains(metrics, "unmatched") {
		t.Error("/metrics doesn't count the unknown pixel")
	}
}
