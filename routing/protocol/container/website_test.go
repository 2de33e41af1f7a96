package container

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAWebsiteIsNoRegistry(t *testing.T) {
	page := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
	}
	toStart := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/start" {
			http.Redirect(w, r, "/start", http.StatusFound)
			return
		}
		page(w, r)
	}

	for name, site := range map[string]http.HandlerFunc{
		"a page at every address":      page,
		"a redirect to its start page": toStart,
		"a page without a type":        func(http.ResponseWriter, *http.Request) {},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(site)
			t.Cleanup(server.Close)
			g := newGateway(t, host(catalog.Image{Registry: hostPort(server), Repository: "acme/app", PlainHTTP: true}))

			resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1.0", "Accept", anyManifest)
			assert.Equal(t, http.StatusBadGateway, resp.StatusCode)
			assert.Empty(t, countable(g.takeEvents()))

			problems := g.Problems()
			require.Len(t, problems, 1)
			assert.True(t, problems[0].IsWebsite())
		})
	}
}

func TestAPageForAMissingTagFailsOnlyThatTag(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		if r.URL.Path == "/v2/acme/app/manifests/1.0" {
			w.Header().Set("Content-Type", chartManifest)
		}
	}))
	t.Cleanup(server.Close)
	g := newGateway(t, host(catalog.Image{Registry: hostPort(server), Repository: "acme/app", PlainHTTP: true}))

	assert.Equal(t, http.StatusBadGateway, g.do(t, http.MethodGet, "/v2/acme/app/manifests/typo", "Accept", anyManifest).StatusCode)
	assert.Equal(t, http.StatusFound, g.do(t, http.MethodGet, "/v2/acme/app/manifests/1.0", "Accept", anyManifest).StatusCode)
	assert.Empty(t, g.Problems())
}
