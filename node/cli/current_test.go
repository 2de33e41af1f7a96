package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/api"
)

func TestCommandsThatChangeSomethingReadTheLeadersCatalog(t *testing.T) {
	_, address := publicAPI(t)
	node, err := url.Parse(address)
	require.NoError(t, err)
	var local atomic.Int32 // requests that accept an old catalog
	proxy := httputil.NewSingleHostReverseProxy(node)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(r.Header.Values("Prefer"), api.PreferCurrent) {
			local.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	run := runner(t, server.URL)

	run(0, "create", "organization", "name=acme")
	run(0, "create", "package", "acme", "type=npm", "name=rocket")
	run(0, "update", "package", "acme", "rocket", "website=https://new.example")
	run(0, "delete", "package", "acme", "rocket")
	if n := local.Load(); n != 0 {
		t.Errorf("%d requests of changing commands accept an old catalog", n)
	}

	run(0, "get", "organization", "acme")
	if local.Load() == 0 {
		t.Error("get needs a leader")
	}
}
