package pagetest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui"
)

// withNotes adds a private and a shared note to a package, and a note to an organization.
func withNotes(o *fake.World) {
	server := *o.Store.View().Package("p-server")
	server.Notes = []catalog.Note{{ID: "n1", Date: "2026-11-20", Text: "Mirror in China added"}, {ID: "n2", Date: "2026-11-22", Text: "Article on a news site", Shared: true}}
	orbit := *o.Store.View().Organization("orbit")
	orbit.Notes = []catalog.Note{{ID: "n3", Date: "2026-11-21", Text: "New website"}}
	o.Store.Must(catalog.Op{Package: &server}, catalog.Op{Organization: &orbit})
}

func TestNotesAreVisibleOnlyWithAccess(t *testing.T) {
	s := open(t, withNotes)
	for _, tt := range []struct {
		path, user string
		want       []string
	}{
		{"/shared/" + fake.PackageLink, "", []string{"Article on a news site"}},
		{"/packages/acme/docker/server", fake.Operator, []string{"Mirror in China added", "Article on a news site"}},
		{"/?view=chart", fake.Operator, []string{"acme/server: Mirror in China added", "orbit: New website", "acme/server: Article on a news site"}},
		{"/?owner=acme&package!=p-server&view=chart", fake.Operator, nil},
		{"/?from=2026-11-22&to=2026-11-22&owner=acme&view=chart", fake.Operator, []string{"acme/server: Article on a news site"}},
		{"/?period=90d&owner=orbit&view=chart", fake.Organizer, []string{"New website"}},
	} {
		if tt.user != "" {
			s.as(tt.user)
		}
		d := s.page(tt.path, http.StatusOK)
		var got []string
		if len(d.all(".notes")) > 0 {
			got = d.within(".notes").texts("li")
		}
		if len(got) != len(tt.want) || !slices.EqualFunc(got, tt.want, strings.Contains) {
			t.Errorf("%s: %q, want %q", tt.path, got, tt.want)
		}
		if tt.user == "" && strings.Contains(attr(d.all(".chart")[0], "data-chart"), "China") {
			t.Errorf("%s contains a private note", tt.path)
		}
	}
}

func TestAddChangeAndDeleteNotes(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	notes := func() []catalog.Note { return s.opts.Store.View().Package("p-server").Notes }
	form := url.Values{"in": {"p-server"}, "date": {"2026-11-20"}, "text": {"Article"}, "next": {"/packages/acme/docker/server"}}
	s.post("/notes", form)
	if got := notes(); len(got) != 1 || got[0].Text != "Article" || got[0].Shared {
		t.Fatalf("added %v", got)
	}
	form.Set("id", notes()[0].ID)
	form.Set("shared", "1")
	s.post("/notes", form)
	if got := notes(); len(got) != 1 || !got[0].Shared {
		t.Fatalf("changed to %v", got)
	}
	s.post("/notes/delete", form)
	if got := notes(); len(got) != 0 {
		t.Errorf("notes after deleting: %v", got)
	}
}

// TestSharedPagesCanBeEmbedded opens pages in a frame on another origin. Their assets are only
// loaded if the browser allows the frame.
func TestSharedPagesCanBeEmbedded(t *testing.T) {
	b := openTab(t)
	var charts, styles atomic.Int32
	s := openWith(t, nil, func(o ui.Options) http.Handler {
		pages := ui.New(o)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			pages.ServeHTTP(w, r)
			if strings.HasPrefix(r.URL.Path, "/assets/chart-") {
				charts.Add(1)
			} else if strings.HasPrefix(r.URL.Path, "/assets/app-") {
				styles.Add(1)
			}
		})
	})
	embed := func(path string) {
		t.Helper()
		website := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			_, _ = io.WriteString(w, `<iframe width="900" height="480" src="`+s.server.URL+path+`"></iframe><script>onload = () => { window.ready = true }</script>`)
		}))
		t.Cleanup(website.Close)
		if err := chromedp.Do(b.ctx, chromedp.Navigate(website.URL)); err != nil {
			t.Fatal(err)
		}
		b.until("window.ready")
	}
	embed("/sign-in")
	if styles.Load() > 0 {
		t.Error("the sign-in page was embedded")
	}
	embed("/shared/" + fake.PackageLink + "?embed=1")
	if charts.Load() == 0 {
		t.Error("the shared page was not embedded")
	}
}

func TestEmbeddedPagesReportRevokedLinks(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, framed := range map[string]bool{"/shared/revoked?embed=1": true, "/shared/revoked": false} {
		r := s.get(path)
		if got := strings.Contains(r.Header.Get("Content-Security-Policy"), "frame-ancestors *"); r.StatusCode != http.StatusNotFound || got != framed {
			t.Errorf("%s: %s, can be embedded: %t", path, r.Status, got)
		}
		if d := parsed(t, r); !d.says("This link is not valid") || d.says("Sign out") == framed {
			t.Errorf("%s has the wrong text, or depends on the session", path)
		}
	}
}

// TestEmbeddedPagesFitTheirFrame checks the style for scrollbars, because the test browser hides
// them. Chromium 156 crashes at a view transition in a frame that has a scrollbar but can't scroll.
func TestEmbeddedPagesFitTheirFrame(t *testing.T) {
	b := openTab(t)
	s := open(t, nil)
	b.show(s, "/shared/"+fake.PackageLink+"?embed=1", "", 900, "light")
	if got := eval[string](b, `getComputedStyle(document.documentElement).overflowY`); got != "visible" {
		t.Errorf("overflow-y is %s, want visible", got)
	}
	if eval[bool](b, `document.querySelector(".tabs").checkVisibility()`) {
		t.Error("links to charts that don't fit into the frame are visible")
	}
}
