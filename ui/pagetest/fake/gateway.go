package fake

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/routingtest"
)

// Gateway connects the routing table to a real gateway, as a node does. Without one, explanations don't know about releases and
// withdrawals.
func Gateway(tb testing.TB) func(*World) {
	tb.Helper()
	return func(w *World) {
		opts := routingtest.Options(tb, nil)
		opts.Table, opts.Releases = w.Store.table, w.Releases.Lists
		gateway, err := routing.New(opts)
		require.NoError(tb, err)
		previewer, err := routing.NewPreviewer(gateway)
		require.NoError(tb, err)

		w.Store.mu.Lock()
		defer w.Store.mu.Unlock()
		w.Store.previewer, w.Store.routed = previewer, nil
	}
}
