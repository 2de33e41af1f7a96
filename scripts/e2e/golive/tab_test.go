package golive

import (
	"context"
	"errors"
	"fmt"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// tab is a tab of a browser that accepts the test's certificates.
type tab struct {
	t         *testing.T
	ctx       context.Context
	downloads string // folder
}

func openTab(t *testing.T) *tab {
	ctx, stop, err := browser.Start(context.Background(), t.TempDir())
	if errors.Is(err, browser.ErrMissing) {
		t.Skip(err)
	}
	require.NoError(t, err)
	t.Cleanup(stop)

	b := &tab{t, ctx, t.TempDir()}
	_, err = chromedp.Call(ctx, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
	require.NoError(t, err)
	_, err = chromedp.Call(ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: b.downloads})
	require.NoError(t, err)
	return b
}

// do runs actions. If one fails, the error shows the page's text.
func (b *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, harness.Patience)
	defer cancel()

	if err := chromedp.Do(ctx, actions...); err != nil {
		b.t.Fatalf("%v\npage:\n%s", err, b.texts("body"))
	}
}

// texts returns the texts of the elements that match a selector.
func (b *tab) texts(selector string) []string {
	b.t.Helper()
	list, err := chromedp.Run(b.ctx, chromedp.Evaluate[[]string](fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => e.innerText)`, selector)))
	require.NoError(b.t, err)
	return list
}

// shows waits until the page has a text.
func shows(text string) chromedp.Action[chromedp.Void] {
	return browser.Until(fmt.Sprintf(`document.readyState === "complete" && document.body.innerText.includes(%q)`, text))
}

// choose waits for a link or button with a text, and clicks it.
func choose(text string) chromedp.Action[chromedp.Void] {
	const control = `[...document.querySelectorAll("a, button")].find((e) => e.innerText.trim() === %q)`
	return browser.Until(fmt.Sprintf(`document.readyState === "complete" && !`+control+`.click()`, text))
}
