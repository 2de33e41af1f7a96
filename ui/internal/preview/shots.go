package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/internal/fake"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/page"
)

// shot is one screenshot.
type shot struct {
	name   string
	path   string
	user   string // empty: not signed in
	change func(*fake.World)
	do     string // script to run first
	status bool   // of the public status page
}

// ask returns a script that runs a query on the SQL page and waits for the result.
func ask(query string) string {
	return fmt.Sprintf(`new Promise((done) => {
		document.getElementById("query").value = %q;
		new MutationObserver(() => done(true)).observe(document.getElementById("result"), { childList: true });
		document.querySelector("[data-run]").click();
	})`, query)
}

var shots = []shot{
	{name: "overview", path: "/", user: fake.Operator},
	{name: "overview-hover", path: "/", user: fake.Operator, do: hover},
	{name: "overview-24h", path: "/?period=24h&show=unique_origins", user: fake.Operator},
	{name: "overview-filtered", path: "/?country=DE&client=docker&client=podman&version!=latest&from=2026-09-01&to=2026-11-23", user: fake.Operator},
	{name: "overview-custom", path: "/", user: fake.Operator, do: `document.querySelector(".custom").open = true`},
	{name: "overview-problem", path: "/?tz=Mars", user: fake.Operator, change: broken},
	{name: "overview-table", path: "/", user: fake.Operator, do: `document.querySelector(".as-table").open = true`},
	{name: "overview-help", path: "/", user: fake.Operator, do: `document.getElementById("help").showModal()`},
	{name: "empty", path: "/", user: fake.Operator, change: empty},
	{name: "empty-catalog", path: "/", user: fake.Operator, change: bare},
	{name: "steps", path: "/", user: fake.Operator, change: func(o *fake.World) {
		bare(o)
		o.Cluster.First = fake.SampleSteps()
	}},
	{name: "steps-later", path: "/", user: fake.Operator, change: func(o *fake.World) { o.Cluster.First = fake.SampleSteps() }},
	{name: "steps-member", path: "/", user: fake.Member, change: bare},
	{name: "package-docker", path: "/packages/acme/docker/server", user: fake.Operator},
	{name: "package-file", path: "/packages/acme/file/agent", user: fake.Member},
	{name: "packages", path: "/packages", user: fake.Operator},
	{name: "packages-none", path: "/packages?q=rocket", user: fake.Operator},
	{name: "events", path: "/events", user: fake.Operator},
	{name: "events-columns", path: "/events?client=docker&column=type&column=reference&column=user_agent&column=region", user: fake.Operator, do: `document.querySelector(".columns-menu").open = true`},
	{name: "companies", path: "/companies?period=90d", user: fake.Operator},
	{name: "company", path: "/companies/CERN", user: fake.Operator},
	{name: "segments", path: "/segments?owner=acme&package=p-server", user: fake.Operator},
	{name: "overview-segments", path: "/?owner=acme&country=DE&country=AT&country=CH&client!=containerd", user: fake.Operator, do: `document.querySelectorAll(".toolbar-filter details")[1].open = true`},
	{name: "overview-filter", path: "/", user: fake.Operator, do: `document.querySelector(".toolbar-filter details").open = true`},
	{name: "shared", path: "/shared/" + fake.PackageLink},
	{name: "shared-segment", path: "/shared/" + fake.SegmentLink},
	{name: "top", path: "/top/country", user: fake.Operator},
	{name: "explain", path: "/explain?url=" + url.QueryEscape("https://acme.gateway.tallygate.example/agent/1.18.0/agent-linux-amd64.tar.gz?channel=stable"), user: fake.Operator},
	{name: "badge", path: "/badge?package=p-server&style=for-the-badge&color=blue&logo=docker", user: fake.Operator},
	{name: "cluster", path: "/cluster", user: fake.Operator},
	{name: "cluster-node", path: "/cluster/gw-sin-1", user: fake.Operator},
	{name: "cluster-remove", path: "/cluster/gw-iad-1", user: fake.Operator, change: lastCopy, do: remove},
	{name: "sql", path: "/sql", user: fake.Operator, do: ask("SELECT day, downloads\nFROM daily")},
	{name: "sql-mistake", path: "/sql", user: fake.Operator, do: ask("SELECT day,\n  wrong\nFROM daily")},
	{name: "status", path: "/", status: true},
	{name: "sign-in", path: "/sign-in"},
	{name: "sign-in-link", path: "/sign-in/link?secret=x"},
	{name: "sign-in-code", path: "/sign-in/code", user: fake.Pending},
	{name: "invitation", path: "/invitation?secret=" + fake.InvitationLink},
	{name: "account", path: "/account", user: fake.Operator},
	{name: "account-app", path: "/account", user: fake.Operator, change: enrolling},
	{name: "people", path: "/people", user: fake.Organizer},
	{name: "people-operator", path: "/people", user: fake.Operator},
	{name: "package-access", path: "/packages/access?package=p-server", user: fake.Member, do: openAll},
	{name: "organization", path: "/organizations/comet", user: fake.Organizer, do: openAll},
	{name: "organization-admin", path: "/organizations/orbit", user: fake.Organizer},
	{name: "organization-member", path: "/organizations/nova", user: fake.Organizer},
	{name: "organization-settings", path: "/organizations/comet/settings", user: fake.Organizer, do: openAll},
	{name: "users", path: "/users", user: fake.Operator, do: openAll},
	{name: "audit", path: "/audit", user: fake.Operator, do: openAll},
	{name: "not-found", path: "/nothing", user: fake.Operator},
	{name: "form-start", path: "/packages/new", user: fake.Operator},
	{name: "form-file", path: "/packages/new?paste=" + url.QueryEscape("https://github.com/acme/rocket/releases/download/v1.2.0/rocket-1.2.0-linux-amd64.tar.gz"), user: fake.Operator},
	{name: "form-image", path: "/packages/new?paste=" + url.QueryEscape("docker pull ghcr.io/acme/rocket:1.2"), user: fake.Operator, do: `document.getElementById("check").click()`},
	{name: "form-npm", path: "/packages/new?paste=" + url.QueryEscape("npm install @acme/sdk"), user: fake.Operator},
	{name: "form-event", path: "/packages/new?type=event", user: fake.Operator},
	{name: "form-edit", path: "/packages/edit?package=p-agent", user: fake.Operator},
	{name: "form-registry", path: "/packages/registry?owner=acme&from=ghcr.io", user: fake.Operator},
	{name: "form-collections", path: "/collections", user: fake.Operator},
	{name: "form-collection", path: "/collections/edit?collection=c-acme", user: fake.Operator},
	{name: "form-pixels", path: "/pixels?owner=acme", user: fake.Operator, do: `document.querySelector(".more-fields").open = true`},
	{name: "form-domains", path: "/domains", user: fake.Operator, do: `document.querySelector(".more-fields").open = true`},
}

// enrolling begins to set up an authenticator app for the operator.
func enrolling(o *fake.World) {
	if err := o.Access.BeginFactor(context.Background(), access.Visit{}, o.SignIn(fake.Operator), fake.Password); err != nil {
		panic(err)
	}
}

// lastCopy makes one node the last one with a complete copy of the events, and shows that there is
// no leader.
func lastCopy(o *fake.World) {
	o.Cluster.Loses = "node gw-iad-1 has the last complete copy of 48204113 events; wait until gw-fra-1 has copied them, or use --force to lose them"
	o.Cluster.State.Members[1].Incomplete = true
	o.Status = func(*catalog.User) page.Status {
		return page.Status{Problems: []page.Problem{{
			Title:  "The configuration can’t be changed: the cluster has no leader.",
			Detail: "Downloads continue. These nodes are not responding: gw-fra-2, gw-sin-1. Start them again. If most voters are lost permanently, run tallygate recover.", Warning: true,
		}}}
	}
}

// remove is a script that submits the form to remove the node, and shows the response.
const remove = `fetch(location.pathname + "/remove", { method: "POST", body: new URLSearchParams({ name: "gw-iad-1" }) })
	.then((answer) => answer.text())
	.then((text) => document.querySelector("main").replaceWith(new DOMParser().parseFromString(text, "text/html").querySelector("main")))`

// openAll is a script that opens all <details>.
const openAll = `document.querySelectorAll("main details").forEach(d => d.open = true)`

// hover is a script that moves the mouse to the middle of the chart.
const hover = `(() => {
	const over = document.querySelector(".u-over"), box = over.getBoundingClientRect();
	const at = { bubbles: true, clientX: box.left + box.width * 0.62, clientY: box.top + 80 };
	over.dispatchEvent(new MouseEvent("mouseenter", at));
	over.dispatchEvent(new MouseEvent("mousemove", at));
})()`

func broken(o *fake.World) {
	o.Reports.Failing = []report.Failure{{PackageID: "p-server", Origin: "ghcr.io", Status: 502, Requests: 8, Since: fake.Now.Add(-time.Hour)}}
	top := o.Reports.OnTop
	o.Reports.OnTop = func(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
		if by == report.ByCountry {
			return nil, fmt.Errorf("disk I/O error")
		}
		return top(ctx, q, by, limit)
	}
	o.Status = func(*catalog.User) page.Status {
		return page.Status{Problems: []page.Problem{{
			Title:  "Recording stopped: disk full.",
			Detail: "Downloads continue, but new events are lost until this is fixed.",
		}, {
			Title: "The country database is 74 days old.", Detail: "Run tallygate geo update.", Warning: true,
		}}}
	}
}

func empty(o *fake.World) { o.Figures.Reports = &fake.Reports{} }

func bare(o *fake.World) {
	empty(o)
	o.Store.Clear()
}

// size is the size of a window in CSS pixels.
type size struct {
	name   string
	width  int64
	scheme string
}

var sizes = []size{
	{"light", 1280, "light"},
	{"dark", 1280, "dark"},
	{"narrow", 390, "light"},
}

// shoot takes every screenshot in every size.
func shoot(ctx context.Context, folder, only string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	profile, err := os.MkdirTemp("", "preview-chromium-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(profile)
	tab, stop, err := browser.Start(ctx, profile)
	if err != nil {
		return err
	}
	defer stop()
	for _, s := range shots {
		for _, size := range sizes {
			name := s.name + "-" + size.name + ".png"
			if !strings.Contains(name, only) {
				continue
			}
			if err := s.take(tab, size, filepath.Join(folder, name)); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Println(name)
		}
	}
	return nil
}

func (s shot) take(tab context.Context, size size, file string) error {
	tab, cancel := context.WithTimeout(tab, time.Minute)
	defer cancel()
	opts := fake.Sample()
	if s.change != nil {
		s.change(opts)
	}
	handler := ui.New(opts.Options)
	if s.status {
		mux := http.NewServeMux()
		ui.RegisterStatus(mux, operate.StatusOptions{Name: "get.example.org", Service: func(context.Context) *operate.Service { return fake.SampleService() }})
		handler = mux
	}
	server := httptest.NewServer(handler)
	defer server.Close()
	defer opts.Live.Close()

	name, value := "tallygate", "signed-out"
	if s.user == fake.Pending {
		name, value = "tallygate-pending", opts.SignInPending()
	} else if s.user != "" {
		value = opts.SignIn(s.user)
	}
	if _, err := chromedp.Call(tab, network.SetCookie, network.SetCookieParams{Name: name, Value: value, URL: server.URL}); err != nil {
		return err
	}
	if _, err := chromedp.Call(tab, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: size.scheme},
			{Name: "prefers-reduced-motion", Value: "reduce"},
		},
	}); err != nil {
		return err
	}
	err := chromedp.Do(tab,
		chromedp.EmulateViewport(size.width, 900),
		chromedp.Navigate(server.URL+s.path),
		browser.Visible("html.has-script"),
	)
	if err != nil {
		return err
	}
	if s.do != "" {
		if err := chromedp.Do(tab, chromedp.Evaluate[chromedp.Void](s.do, chromedp.EvalAwaitPromise)); err != nil {
			return err
		}
	}
	// Two frames: one for layout, one for the canvas.
	const settled = `new Promise(done => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))`
	if _, err := chromedp.Run(tab, chromedp.Evaluate[bool](settled, chromedp.EvalAwaitPromise)); err != nil {
		return err
	}
	picture, err := chromedp.Run(tab, chromedp.FullScreenshot(100))
	if err != nil {
		return err
	}
	return os.WriteFile(file, picture, 0o644)
}
