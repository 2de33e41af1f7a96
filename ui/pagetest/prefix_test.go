package pagetest

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// TestAllPathsHaveThePrefix checks all attributes on all pages, so that it includes new links,
// forms and panels.
func TestAllPathsHaveThePrefix(t *testing.T) {
	const prefix = "/tools/gate"
	s := openWith(t, func(o *fake.World) {
		o.Prefix = prefix
	}, func(o ui.Options) http.Handler { return http.StripPrefix(prefix, ui.New(o)) })
	at, err := url.Parse(s.server.URL + prefix + "/")
	require.NoError(t, err)
	paths := map[string]int{} // by attribute
	check := func(path string, d *doc) {
		for n := range d.root.Descendants() {
			for _, a := range n.Attr {
				switch {
				case n.Type != html.ElementNode, a.Key == "value", a.Key == "placeholder", a.Key == "title":
				case strings.HasPrefix(a.Val, prefix+"/"):
					paths[a.Key]++
				case strings.HasPrefix(a.Val, "/"), strings.HasPrefix(a.Val, "{") && strings.Contains(a.Val, `"/`):
					t.Errorf("%s: %s: %s=%q", path, n.Data, a.Key, clip(a.Val))
				}
			}
		}
	}
	for _, v := range visits {
		if v.user != "" {
			s.client.Jar.SetCookies(at, []*http.Cookie{{Name: "tallygate", Value: s.opts.SignIn(v.user), Path: prefix + "/"}})
		}
		if answer := s.get(prefix + v.path); answer.StatusCode/100 != 3 {
			check(v.path, parsed(t, answer))
		}
	}
	panel := s.visitor().get(prefix+"/panel/cards", "HX-Request", "true", "HX-Current-URL", at.String()+"events")
	equal(t, "redirect of a panel, to which the node adds the prefix", panel.Header.Get("HX-Redirect"), "/sign-in?next=%2Fevents")
	equal(t, "address after a search", s.get(prefix+"/panel/packages?q=x", "HX-Source", "input#package-search").Header.Get("HX-Replace-Url"), prefix+"/?q=x")
	for _, key := range []string{"href", "src", "action", "hx-get", "hx-post", "data-live", "data-poll", "data-sql", "data-zoom"} {
		if paths[key] == 0 {
			t.Errorf("no attribute %s contains a path", key)
		}
	}
}
