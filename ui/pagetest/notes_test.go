package pagetest

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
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
	s := open(t, with(withNotes, shareWith(fake.MemberID, "p-site")))
	for _, tt := range []struct {
		path, user string
		want       []string
	}{
		{"/shared/" + fake.PackageLink, "", []string{"Article on a news site"}},
		{"/packages/acme/docker/server", fake.Operator, []string{"Mirror in China added", "Article on a news site"}},
		{"/?view=chart", fake.Operator, []string{"acme/server: Mirror in China added", "orbit: New website", "acme/server: Article on a news site"}},
		{"/?owner=acme&package!=p-server&view=chart", fake.Operator, nil},
		{"/?owner=acme&package=p-cli&view=chart", fake.Operator, nil},
		{"/?owner=acme&package=p-server&view=chart", fake.Operator, []string{"Mirror in China added", "Article on a news site"}},
		{"/?owner=acme&package!=p-cli&country=DE&view=chart", fake.Operator, []string{"Mirror in China added", "Article on a news site"}},
		{"/?from=2026-11-22&to=2026-11-22&owner=acme&view=chart", fake.Operator, []string{"acme/server: Article on a news site"}},
		{"/?from=2026-11-20&to=2026-11-21&owner=acme&view=chart", fake.Operator, []string{"acme/server: Mirror in China added"}},
		{"/?period=90d&owner=orbit&view=chart", fake.Organizer, []string{"New website"}},
		{"/packages/orbit/file/site", fake.Organizer, []string{"New website"}},
		{"/packages/orbit/file/site", fake.Member, nil}, // a guest
	} {
		d := s.as(tt.user).see(tt.path)
		var got []string
		if len(d.all(".notes")) > 0 {
			got = d.within(".notes").texts("li")
		}
		if assert.Len(t, got, len(tt.want), "notes on %s for %q, want %q", tt.path, tt.user, tt.want) {
			for i, want := range tt.want {
				assert.Contains(t, got[i], want, "note %d on %s for %q", i, tt.path, tt.user)
			}
		}

		if tt.user == "" && strings.Contains(d.attr(".chart", "data-chart"), "China") {
			t.Errorf("%s contains a private note", tt.path)
		}
	}
}

// TestSharedPagesCanBeEmbedded opens pages in a frame on another origin. Their assets are only
// loaded if the browser allows the frame.
func TestSharedPagesCanBeEmbedded(t *testing.T) {
	for path, allowed := range map[string]bool{"/sign-in": false, "/shared/" + fake.PackageLink + "?embed=1": true} {
		var loaded atomic.Bool
		s := openWith(t, nil, func(o ui.Options) http.Handler {
			pages := ui.New(o)
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				loaded.CompareAndSwap(false, strings.HasPrefix(r.URL.Path, "/assets/"))
				pages.ServeHTTP(w, r)
			})
		})
		website := openWith(t, nil, func(ui.Options) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_, _ = io.WriteString(w, `<iframe width="900" height="480" src="`+s.server.URL+path+`"></iframe>`)
			})
		})
		show(t, website, "/", "")
		equal(t, path+" is shown in the frame", loaded.Load(), allowed)
	}
}

func TestEmbeddedPagesReportRevokedLinks(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for path, framed := range map[string]bool{"/shared/revoked?embed=1": true, "/shared/revoked": false} {
		r := s.get(path)
		policy := r.Header.Get("Content-Security-Policy")
		assert.Equal(t, http.StatusNotFound, r.StatusCode, "%s: status", path)
		assert.Equal(t, framed, strings.Contains(policy, "frame-ancestors *"), "%s: whether the policy %q allows embedding", path, policy)

		d := parsed(t, r)
		assert.Contains(t, textOf(d.root), "This link is not valid", path)
		assert.Equal(t, !framed, d.says("Sign out"), "%s: whether the page offers to sign out", path)
	}
}

// TestEmbeddedPagesFitTheirFrame checks the style for scrollbars, because the test browser hides
// them. Chromium 156 crashes at a view transition in a frame that has a scrollbar but can't scroll.
func TestEmbeddedPagesFitTheirFrame(t *testing.T) {
	s := open(t, nil)
	b := showIn(t, s, "/shared/"+fake.PackageLink+"?embed=1", "", 900)
	equal(t, "overflow-y", eval[string](b, `getComputedStyle(document.documentElement).overflowY`), "visible")
	if eval[bool](b, `document.querySelector("#split-menu").checkVisibility()`) {
		t.Error("links to charts that don't fit into the frame are visible")
	}
}
