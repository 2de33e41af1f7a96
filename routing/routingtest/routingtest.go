// Package routingtest provides the dependencies of a [routing.Gateway] for tests.
package routingtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/protocol/smallfile"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// Options returns complete options for a gateway that serves a table. A test replaces the options that it exercises.
//
// Events are discarded, every origin is up, and there are no images, releases or pages. Python, Helm and "latest" use their real
// implementations, but open no connections and find nothing at their origins.
func Options(tb testing.TB, rules *table.Table) routing.Options {
	tb.Helper()
	logger := slog.New(slog.DiscardHandler)
	empty := &webapi.Store{View: catalog.NewStore().View}
	nowhere := func(*http.Request) catalog.Place { return catalog.Place{} }

	noFiles := Transport(http.NotFound)
	noCharts := Transport(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "title: not a repository")
	})
	noLeader := func(context.Context, releases.Question) (time.Duration, error) {
		return 0, releases.ErrNotLeader
	}

	index := python.New(python.Options{Transport: noFiles, Locate: nowhere, Logger: logger})
	versions := latest.New(noFiles, filepath.Join(tb.TempDir(), "latest.json"), logger)
	lists := releases.NewLists(empty, noLeader)
	tb.Cleanup(func() {
		ctx := context.Background()
		assert.NoError(tb, errors.Join(index.Close(), versions.Close(ctx), lists.Close(ctx)))
	})

	return routing.Options{
		Table:        func() *table.Table { return rules },
		Recorder:     discard{},
		Enricher:     discard{},
		Clients:      useragent.New(),
		Origins:      allUp{},
		Locate:       nowhere,
		Containers:   noImages{},
		Python:       index,
		Helm:         helm.New(noCharts, logger),
		SmallFiles:   smallfile.New(noFiles, logger),
		Repositories: repository.New(empty),
		Latest:       versions,
		Releases:     lists,
		Base:         http.NotFoundHandler(),
		BaseServes:   func(*http.Request) bool { return false },
		Front:        func(*table.Host) http.Handler { return nil },
		Unmatched:    new(unmatched.Counter),
		Proxies:      clientaddress.NewProxies(clientaddress.New(nil), logger),
		Logger:       logger,
		Registerer:   prometheus.NewRegistry(),
	}
}

// Previewer returns the previewer of a gateway with the default [Options]. Previews bring their own table.
func Previewer(tb testing.TB) *routing.Previewer {
	tb.Helper()
	gateway, err := routing.New(Options(tb, nil))
	require.NoError(tb, err)

	previewer, err := routing.NewPreviewer(gateway)
	require.NoError(tb, err)
	return previewer
}

// Transport is an [http.RoundTripper] that answers requests by calling a handler function. It opens no connections, so it works in
// a synctest bubble, where the gateway's timeouts don't depend on the machine's speed.
type Transport func(http.ResponseWriter, *http.Request)

// RoundTrip implements [http.RoundTripper].
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	t(w, r)

	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// discard is a Recorder and an Enricher that does nothing.
type discard struct{}

func (discard) Record(*event.Event)                         {}
func (discard) Store(context.Context, []*event.Event) error { return nil }
func (discard) Enrich(*event.Event, routing.Source)         {}

type allUp struct{}

func (allUp) Up(string) bool                { return true }
func (allUp) Lacks(string, string) bool     { return false }
func (allUp) Problem(string, string) string { return "" }
func (allUp) Serves(string, string) bool    { return true }

type noImages struct{}

func (noImages) ServeHTTP(w http.ResponseWriter, r *http.Request, _ *table.Host, _ table.RecordFunc) {
	http.NotFound(w, r)
}
