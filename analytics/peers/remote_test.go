package peers

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
)

func TestIncompleteStoreAnswersOnlyIfNoCompleteOneDoes(t *testing.T) {
	named := func(name string) *Queries {
		return &Queries{Exports: exportFunc(func(w io.Writer, _ exports.Query) (exports.Result, error) {
			_, err := io.WriteString(w, name)
			return exports.Result{}, err
		})}
	}
	for name, test := range map[string]struct {
		lacks string
		other Peer
		want  string
	}{
		"both are complete":               {other: Peer{ID: "other", Complete: true}, want: "own"},
		"only the other is complete":      {lacks: "events", other: Peer{ID: "other", Complete: true}, want: "other"},
		"neither is complete":             {lacks: "events", other: Peer{ID: "other"}, want: "own"},
		"the complete one is unreachable": {lacks: "events", other: Peer{ID: "unreachable", Complete: true}, want: "own"},
	} {
		test.other.Analytics, test.other.Alive = true, true
		r := &Remote{
			Self: "own", Peers: List{test.other}, Caller: importNodes{"other": named("other").Handlers()[PathExport]},
			Own: named("own"), Lacks: func() Lack { return Lack{Gaps: test.lacks} }, Logger: slog.New(slog.DiscardHandler),
		}
		var got strings.Builder
		_, err := (RemoteExports{Remote: r}).Write(t.Context(), &got, exports.Query{})
		require.NoError(t, err, name)
		assert.Equal(t, test.want, got.String(), "%s: store that answered", name)
	}
}

func TestErrorsKeepTheirIdentityOnOtherNodes(t *testing.T) {
	for _, c := range codes {
		h := handle(func(context.Context, struct{}, io.Writer) (any, error) { return nil, c.err })
		_, err := ask[int](t.Context(), directCaller{h, 0}, "n", "/", nil, io.Discard)
		assert.ErrorIs(t, err, c.err, "code %s", c.code)
	}

	assert.ErrorAs(t, failureOf(&sql.Failed{Err: errors.New("no such column")}).resolve(), new(*sql.Failed), "a failed statement")

	var refused *sql.Refused
	require.ErrorAs(t, failureOf(&sql.Refused{Reason: "why"}).resolve(), &refused, "a refused statement")
	assert.Equal(t, "why", refused.Reason, "reason of the refusal")
}

func TestExportsNeedAStoreWithNoMoreGaps(t *testing.T) {
	recorded := Recorded{Gaps: []ingest.Gap{{Node: "a", From: 5, To: 10}}}
	for ok, has := range map[bool]Coverage{true: upTo(30, 5, 10), false: upTo(30, 5, 11)} {
		err := recorded.check(t.Context(), &Queries{Coverage: func(context.Context) (Coverage, error) { return has, nil }})
		if ok {
			assert.NoError(t, err, "a store with the gaps %v", has.Gaps)
		} else {
			assert.ErrorIs(t, err, store.ErrUnavailable, "a store with the gaps %v", has.Gaps)
		}
	}
}

func TestExpiredDaysAreRequestedAgainAndKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		day := time.Now().Truncate(24 * time.Hour)
		periods := []store.Period{{From: day, To: day.AddDate(0, 0, 1)}}
		nodes := importNodes{}
		e := &Expired{Self: "g", Peers: List{{ID: "a", Analytics: true, Alive: true}}, Caller: nodes}
		working := handle(func(context.Context, struct{}, io.Writer) (any, error) { return periods, nil })
		for i, step := range []struct {
			after   time.Duration
			handler http.Handler
			want    bool
		}{
			{0, nil, false},
			{expiredRetry - 1, working, false},
			{1, working, true},
			{expiredEvery, nil, true},
		} {
			time.Sleep(step.after)
			nodes["a"] = step.handler
			assert.Equal(t, step.want, e.Contains(day), "step %d: the day has expired", i)
		}
		assert.False(t, e.Contains(day.Add(-1)), "the moment before the period has expired")
		assert.False(t, e.Contains(periods[0].To), "the moment after the period has expired")
	})
}

func TestSpoolKeepsMessagesForEveryStoreOfTheCluster(t *testing.T) {
	owner, err := spool.Open(spool.Options{Dir: t.TempDir(), Node: "self", MinFree: 1})
	require.NoError(t, err)
	defer owner.Close(t.Context())
	nodes := List{
		{ID: "self", Alive: true},
		{ID: "down", Analytics: true},
		{ID: "gateway", Alive: true},
		{ID: "left", Analytics: true, Left: true},
		{ID: "removed", Removed: true},
		{ID: "unseen"}, // it may have a store
	}
	for _, p := range nodes {
		owner.AddReader(p.ID)
	}
	NewManager(Options{Self: "self", Peers: append(nodes, Peer{ID: "new", Analytics: true, Alive: true}), Owner: owner, Logger: slog.New(slog.DiscardHandler)}).reconcile()
	var got []string
	for _, r := range owner.Status().Readers {
		got = append(got, r.Node)
	}
	if want := []string{"down", "new", "unseen"}; !slices.Equal(got, want) {
		t.Errorf("readers %v, want %v", got, want)
	}
}

// A second answer would be appended to the beginning of the first.
func TestNextNodeIsAskedOnlyIfItMayHelpAndNothingWasWritten(t *testing.T) {
	writing := func(text string, err error) *Queries {
		return &Queries{Exports: exportFunc(func(w io.Writer, _ exports.Query) (exports.Result, error) {
			io.WriteString(w, text)
			return exports.Result{}, err
		})}
	}
	for name, c := range map[string]struct {
		own, near *Queries
		want      string
	}{
		"the own store fails after writing": {own: writing("own", store.ErrUnavailable), near: writing("near", nil), want: "own"},
		"the own store is busy":             {own: writing("", exports.ErrBusy), near: writing("near", nil), want: ""},
		"the near node fails after writing": {near: writing("near", store.ErrUnavailable), want: "near"},
		"the near node is busy":             {near: writing("", exports.ErrBusy), want: ""},
		"the near node has no exports":      {near: writing("", exports.ErrDisabled), want: "far"},
		"the near node has no reports":      {near: writing("", report.ErrDisabled), want: "far"},
		"the near node isn't upgraded":      {near: writing("", unknownMethod("forecast")), want: "far"},
		"the near node has no SQL":          {near: writing("", sql.ErrDisabled), want: "far"},
	} {
		r := &Remote{
			Own: c.own, Peers: List{{ID: "1", Analytics: true, Alive: true}, {ID: "2", Analytics: true, Alive: true}}, Logger: slog.New(slog.DiscardHandler),
			Caller: importNodes{"1": c.near.Handlers()[PathExport], "2": writing("far", nil).Handlers()[PathExport]},
		}
		var got strings.Builder
		_, err := (RemoteExports{Remote: r}).Write(t.Context(), &got, exports.Query{})
		assert.Equal(t, c.want, got.String(), "%s: output", name)
		assert.Equal(t, c.want == "far", err == nil, "%s: the export succeeds; it returned %v", name, err)
	}
}

func TestStreamsOfReachableMembersAreRead(t *testing.T) {
	nodes := List{
		{ID: "self"},
		{ID: "down", NATSAddress: "x"},
		{ID: "hidden", Alive: true},
		{ID: "leaving", NATSAddress: "x", Left: true, Alive: true},
		{ID: "left", NATSAddress: "x", Left: true},
		{ID: "removed", NATSAddress: "x", Removed: true, Alive: true},
	}
	owner, err := spool.Open(spool.Options{Dir: t.TempDir(), Node: "self", MinFree: 1})
	require.NoError(t, err)
	defer owner.Close(t.Context())
	for shared, want := range map[bool][]string{false: {"self", "down", "leaving"}, true: {"self", "down", "hidden", "leaving"}} {
		m := NewManager(Options{Self: "self", Peers: nodes, Owner: owner, Shared: shared, Store: ingest.NewWriter(nil, nil), Logger: slog.New(slog.DiscardHandler)})
		m.reconcile()
		var got []string
		for _, s := range m.Streams() {
			got = append(got, s.Node)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with shared servers (%v): streams %v, want %v", shared, got, want)
		}
		// Shared servers have all streams, but a new node's stream may not exist yet.
		if _, err := m.RecordedBy(t.Context(), "hidden"); (err == nil) != shared {
			t.Errorf("with shared servers (%v): %v, want an error only without shared servers", shared, err)
		}
	}

	m := NewManager(Options{Self: "self", Peers: nodes, Owner: owner, Logger: slog.New(slog.DiscardHandler)})
	if got := m.Awaited("self", []string{"unknown", "left", "removed", "hidden", "down"}, "hidden"); got != "down" {
		t.Errorf("%q is awaited for its longer retention, want the remaining member", got)
	}
}
