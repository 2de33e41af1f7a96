// Package browser controls the installed Chrome or Chromium, in headless mode, for tests and screenshots.
//
// The wait functions of chromedp use its own copy of the DOM, which can miss a new page permanently
// (chromedp issue 1593). The actions here query the page itself.
package browser

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
)

// ErrMissing is returned by Start if neither Chrome nor Chromium is installed.
var ErrMissing = errors.New("chromium is not installed")

// programs lists the names and paths of browsers, one per line; the setup reads it too. The headless shells are first, because they
// need a third less CPU time. Chrome is next, because Ubuntu's Chromium is a snap, which is confined.
//
//go:embed programs.txt
var programs string

// Patience is the timeout for starting the browser, and the recommended timeout for each step. Its only purpose is to end hangs,
// so it is long enough for a very busy machine.
const Patience = 5 * time.Minute

// userAgent is the User-Agent of a normal Chromium. The default in headless mode contains HeadlessChrome, which the node
// recognizes as a bot.
const userAgent = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/148.0.0.0 Safari/537.36"

// find returns the first of the programs that runs. It isn't enough that one exists: without its snap, Ubuntu's chromium-browser
// only prints how to install the snap.
func find(ctx context.Context) (string, error) {
	for line := range strings.Lines(programs) {
		program := strings.TrimSpace(line)
		if err := exec.CommandContext(ctx, program, "--version").Run(); err == nil {
			return program, nil
		}
	}
	return "", ErrMissing
}

// Start starts a browser with its profile in dir, and opens a tab. Use the returned context for
// chromedp's actions. stop ends the browser.
func Start(ctx context.Context, dir string) (tab context.Context, stop func(), err error) {
	path, err := find(ctx)
	if err != nil {
		return nil, nil, err
	}

	ctx, cancelAllocator := chromedp.NewExecAllocator(ctx,
		chromedp.ExecPath(path),
		chromedp.UserDataDir(dir),
		chromedp.WSURLReadTimeout(Patience),
		chromedp.WindowSize(1280, 1000),
		chromedp.NoSandbox, // required to run as root
		chromedp.Flag("headless", true),
		chromedp.Flag("user-agent", userAgent),
		chromedp.Flag("disable-gpu", true),
		chromedp.Flag("disable-quic", true),
		chromedp.Flag("no-first-run", true),
		chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-sync", true),
		chromedp.Flag("hide-scrollbars", true),
		// Starting a process for each page would take as long as loading it.
		chromedp.Flag("process-per-site", true),
		chromedp.Flag("disable-back-forward-cache", true),
	)
	tab, cancelTab := chromedp.NewContext(ctx)
	stop = func() {
		cancelTab()
		cancelAllocator()
	}
	// The first action starts the browser, which ends with that action's context.
	if err := chromedp.Do(tab); err != nil {
		stop()
		return nil, nil, err
	}
	return tab, stop, nil
}

// Until waits until an expression is true, on the current page or on one that replaces it.
func Until(expression string) chromedp.Action[chromedp.Void] {
	eval := chromedp.Evaluate[bool]("Boolean(" + expression + ")")
	return func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		for {
			// The evaluation fails if the page is replaced.
			ok, err := eval(ctx, t)
			if ok {
				return chromedp.Void{}, nil
			}
			select {
			case <-ctx.Done():
				return chromedp.Void{}, fmt.Errorf("still not true: %s: %w", expression, errors.Join(ctx.Err(), err))
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
}

// loaded is true once the page is loaded and its scripts have run.
const loaded = `document.readyState === "complete" && `

// Visible waits until the page is loaded and an element is visible. selector is a CSS selector.
func Visible(selector string) chromedp.Action[chromedp.Void] {
	return Until(loaded + element(selector) + "?.checkVisibility()")
}

// Press waits for an element and clicks it by script, because the browser ignores mouse clicks
// during the transition between pages.
func Press(selector string) chromedp.Action[chromedp.Void] {
	return after(selector, chromedp.Evaluate[chromedp.Void](element(selector)+".click()"))
}

// Type waits for a field and types text into it.
func Type(selector, text string) chromedp.Action[chromedp.Void] {
	return after(selector, chromedp.Evaluate[chromedp.Void](element(selector)+".focus()"), chromedp.KeyEvent(text))
}

func element(selector string) string {
	return "document.querySelector(" + strconv.Quote(selector) + ")"
}

func after(selector string, actions ...chromedp.Action[chromedp.Void]) chromedp.Action[chromedp.Void] {
	return func(ctx context.Context, t *chromedp.Target) (none chromedp.Void, err error) {
		for _, a := range append([]chromedp.Action[chromedp.Void]{Until(loaded + element(selector))}, actions...) {
			if _, err := a(ctx, t); err != nil {
				return none, err
			}
		}
		return none, nil
	}
}

// Sets of rules for [Violations], as options of axe-core.
const (
	AllRules   = `rules: { region: { enabled: false } }`             // "region" doesn't support <dialog> and banners
	ColorRules = `runOnly: ["color-contrast", "link-in-text-block"]` // the only ones that depend on colors
)

// Violations returns the rules of axe-core that the page violates, with the elements concerned.
// The page must have run the script of axe-core. Styles aren't preloaded, because no rule needs it.
func Violations(rules string) chromedp.Action[[]string] {
	return chromedp.Evaluate[[]string](`axe.run(document, { preload: false, `+rules+` }).then((r) =>
		r.violations.map((v) => v.id + ": " + v.help + ": " + v.nodes.map((n) => n.html.slice(0, 200) + " " + (n.any[0]?.message ?? "")).join(" | ")))`, chromedp.EvalAwaitPromise)
}
