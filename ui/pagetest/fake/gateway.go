package fake

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// AddGateway adds the real gateway that explains requests. Its registries have every image, and its indexes every project.
func (w *World) AddGateway(tb testing.TB) {
	tb.Helper()
	index := python.New(python.Options{Transport: everything{}.Transport()})
	tb.Cleanup(func() { require.NoError(tb, index.Close()) })

	opts := routingtest.Options(tb, nil)
	opts.Table, opts.Python, opts.Containers = w.Store.table, index, container.New(container.Options{Origins: everything{}})
	opts.Front = func(*table.Host) http.Handler { return http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}) }
	if w.Releases != nil {
		opts.Releases = w.Releases.Lists
	}

	gateway, err := routing.New(opts)
	require.NoError(tb, err)
	w.Manage.Gateway, err = routing.NewPreviewer(gateway)
	require.NoError(tb, err)
}

// everything is all registries and package indexes.
type everything struct{}

func (everything) Up(string) bool { return true }

func (everything) Transport() http.RoundTripper {
	return routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v2/") {
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
			fmt.Fprint(w, `{"schemaVersion": 2}`)
			return
		}
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, "<html></html>")
	})
}

// notFound returns the 404s at hosts of two owners, and at a host that nobody has.
func notFound(context.Context) (rows []unmatched.Row, complete bool) {
	return []unmatched.Row{
		{Host: "scanner.example", Path: "/wp-login.php", Count: 950, Last: Now},
		{Host: "acme.gateway." + baseDomain, Path: "/dll/{version}/linux.tgz", Count: 412, Last: Now.Add(-time.Minute)},
		{Host: "get.orbit.example", Path: "/secret-project.zip", Count: 7, Last: Now.Add(-time.Hour)},
	}, true
}
