package node

import (
	"net/http"
	"net/http/cookiejar"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/config"
)

// TestAdminPagesBelowAPrefix follows all links of the admin pages, through one proxy that keeps the prefix
// of --admin-url in requests and one that removes it.
func TestAdminPagesBelowAPrefix(t *testing.T) {
	t.Parallel()
	const prefix = "/tools/gate"
	for name, removes := range map[string]bool{"kept": false, "removed": true} {
		t.Run(name, func(t *testing.T) {
			var target atomic.Pointer[url.URL]
			proxy := startServer(t, func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasPrefix(r.URL.Path, prefix+"/") {
					t.Errorf("%s is outside the prefix", r.URL)
					http.NotFound(w, r)
					return
				}
				forward := &httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) {
					p.SetURL(target.Load())
					p.SetXForwarded()
				}}
				if removes {
					http.StripPrefix(prefix, forward).ServeHTTP(w, r)
				} else {
					forward.ServeHTTP(w, r)
				}
			})
			n := startTestNode(t, func(c *config.Config) { c.AdminURL = proxy + prefix })
			target.Store(&url.URL{Scheme: "http", Host: n.AdminAddress()})
			n.apply(othersCatalog)
			jar, _ := cookiejar.New(nil) // never fails
			client := &http.Client{Jar: jar}
			defer client.CloseIdleConnections()
			get := func(path string) response { return send(t, client, "GET", proxy+path, "") }

			get(prefix+"/metrics").expect(t, http.StatusUnauthorized, "")
			link, form, _ := strings.Cut(n.post("/v1/sign-in-links", "{}").URL, "?")
			// The client follows the redirect to the first page.
			got := send(t, client, "POST", link, form, "Content-Type", "application/x-www-form-urlencoded").expect(t, http.StatusOK, "")
			require.Equal(t, proxy+prefix+"/sign-in/link", link, "sign-in link")
			require.Equal(t, prefix+"/", got.Request.URL.Path, "page after signing in")

			if removes || !testing.Short() { // the pages are the same
				for _, page := range crawl(t, "href|src", get, prefix+"/") {
					page.expect(t, http.StatusOK, "")
				}
			}
			get(prefix+"/v2/organizations?per_page=1").expect(t, http.StatusOK, `"`+proxy+prefix+`/v2/`)
			get(prefix+"/catalog.schema.json").expect(t, http.StatusOK, `"title": "Tallygate catalog"`)
			get(prefix+"/openapi.json").expect(t, http.StatusOK, `"servers":[{"url":"`+prefix+`"}]`)
		})
	}
}
