package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
)

// exportFunc adapts a function to [Exports].
type exportFunc func(w io.Writer, q exports.Query) (exports.Result, error)

func (f exportFunc) Write(_ context.Context, w io.Writer, q exports.Query) (exports.Result, error) {
	return f(w, q)
}

func TestExportsComeFromTheNearestWorkingNode(t *testing.T) {
	day := time.Date(2026, 11, 23, 0, 0, 0, 0, time.UTC)
	big := strings.Repeat("a row of an export\n", 200_000) // needs several frames
	nodes := importNodes{
		"broken": (&Queries{Exports: exportFunc(func(io.Writer, exports.Query) (exports.Result, error) {
			return exports.Result{}, store.ErrUnavailable
		})}).Handlers()[PathExport],
		"working": (&Queries{Exports: exportFunc(func(w io.Writer, q exports.Query) (exports.Result, error) {
			switch {
			case q.Owner == "busy":
				return exports.Result{}, exports.ErrBusy
			case q.Owner == "cut":
				_, _ = io.WriteString(w, big)
				return exports.Result{}, store.ErrUnavailable
			case !q.From.Equal(day) || q.Kind != exports.Events || len(q.PackageIDs) != 1:
				return exports.Result{}, exports.ErrQuery
			}
			_, err := io.WriteString(w, big)
			return exports.Result{Rows: 200_000}, err
		})}).Handlers()[PathExport],
	}
	list := newList(Peer{ID: "edge", Alive: true}, Peer{ID: "broken", Alive: true, Analytics: true, RTT: 1}, Peer{ID: "working", Alive: true, Analytics: true, RTT: 2})
	remote := Remote{Self: "edge", Peers: list, Caller: nodes, Logger: slog.New(slog.DiscardHandler)}
	broken := remote
	broken.Own = &Queries{Exports: exportFunc(func(io.Writer, exports.Query) (exports.Result, error) { return exports.Result{}, store.ErrUnavailable })}
	for name, e := range map[string]Exports{
		"without a store":     RemoteExports{Remote: &remote},
		"with a broken store": RemoteExports{Remote: &broken},
	} {
		var out bytes.Buffer
		result, err := e.Write(t.Context(), &out, exports.Query{Kind: exports.Events, Format: exports.CSV, Owner: "acme", From: day, PackageIDs: []string{"p"}})
		require.NoError(t, err, name)
		assert.EqualValues(t, 200_000, result.Rows, "%s: exported rows", name)
		assert.True(t, out.String() == big, "%s: the %d bytes received differ from the %d bytes sent", name, out.Len(), len(big))

		if _, err := e.Write(t.Context(), &out, exports.Query{Owner: "busy"}); !errors.Is(err, exports.ErrBusy) {
			t.Errorf("%s: busy: %v, want %v", name, err, exports.ErrBusy)
		}
		if _, err := e.Write(t.Context(), &out, exports.Query{Owner: "other"}); !errors.Is(err, exports.ErrQuery) {
			t.Errorf("%s: invalid query: %v, want %v", name, err, exports.ErrQuery)
		}
		out.Reset()
		_, err = e.Write(t.Context(), &out, exports.Query{Owner: "cut"})
		assert.Error(t, err, "%s: truncated export", name)
		assert.NotErrorIs(t, err, ErrNoAnalytics, "%s: truncated export", name)
	}
}

func TestErrorWithoutAnalyticsNodesIsReadable(t *testing.T) {
	alone := &Remote{Self: "edge", Peers: newList(Peer{ID: "edge", Alive: true}), Caller: importNodes{}}
	_, err := alone.Reports().Latest(t.Context(), report.Query{}, 1)
	require.ErrorIs(t, err, ErrNoAnalytics)
	assert.NotContains(t, err.Error(), "%!", "the message has a formatting mistake")
}
