package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"reflect"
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

// echoReports returns the arguments of each call as its error.
type echoReports struct{}

func echo[T any](args ...any) (zero T, _ error) { return zero, fmt.Errorf("%T of %+v", zero, args) }

func (echoReports) Totals(_ context.Context, q report.Query) (report.Totals, error) {
	return echo[report.Totals](q)
}

func (echoReports) Series(_ context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	return echo[[]report.Point](q, step)
}

func (echoReports) Top(_ context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	return echo[[]report.Row](q, by, limit)
}

func (echoReports) Changes(_ context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	return echo[map[report.Dimension]report.Changes](q, from, to, by, limit)
}

func (echoReports) Latest(_ context.Context, q report.Query, limit int) ([]report.Latest, error) {
	return echo[[]report.Latest](q, limit)
}

func (echoReports) Breakdown(_ context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error) {
	return echo[[]report.Part](q, by, limit)
}

func (echoReports) Companies(_ context.Context, q report.Query, list report.CompanyList) (report.Companies, error) {
	return echo[report.Companies](q, list)
}

func (echoReports) Pairs(_ context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error) {
	return echo[[]report.Pair](q, by, limit)
}

func (echoReports) Coverage(_ context.Context, q report.Query) (report.Coverage, error) {
	return echo[report.Coverage](q)
}

func (echoReports) Stack(_ context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	return echo[[]report.ValueSeries](q, step, by, limit)
}

func (echoReports) Days(_ context.Context, q report.Query, before, period report.Span, by []report.Dimension) ([]report.Daily, error) {
	return echo[[]report.Daily](q, before, period, by)
}

func (echoReports) Installations(_ context.Context, q report.Query, step report.Bucket) (report.Installations, error) {
	return echo[report.Installations](q, step)
}

func (echoReports) Variables(_ context.Context, q report.Query) (report.Variables, error) {
	return echo[report.Variables](q)
}

func (echoReports) Values(_ context.Context, q report.Query, by report.Dimension, per report.Unit, limit int) (report.Values, error) {
	return echo[report.Values](q, by, per, limit)
}

func (echoReports) ValuesOfEach(_ context.Context, q report.Query, by []report.Dimension, per report.Unit, limit int) (map[report.Dimension]report.Values, error) {
	return echo[map[report.Dimension]report.Values](q, by, per, limit)
}

func (echoReports) Events(_ context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error) {
	return echo[[]report.Event](q, columns, before, limit)
}

func (echoReports) Failures(_ context.Context, q report.Query, limit int) ([]report.Failure, error) {
	return echo[[]report.Failure](q, limit)
}

func (echoReports) Redirects(_ context.Context, q report.Query, limit int) ([]report.Redirect, error) {
	return echo[[]report.Redirect](q, limit)
}

func (echoReports) Pulled(_ context.Context, q report.Query, limit int) (map[string][]report.Pulled, error) {
	return echo[map[string][]report.Pulled](q, limit)
}

func (echoReports) Backlog(_ context.Context, q report.Query) (report.Backlog, error) {
	return echo[report.Backlog](q)
}

func (echoReports) Preview(_ context.Context, s report.Selection) (report.Preview, error) {
	return echo[report.Preview](s)
}

func (echoReports) Versions(_ context.Context, q report.Query) ([]string, error) {
	return []string{q.Owner}, nil
}

func (echoReports) Networks(_ context.Context, q report.Query, limit int) ([]report.Network, error) {
	return echo[[]report.Network](q, limit)
}

func TestReportsKeepTheirArgumentsOnOtherNodes(t *testing.T) {
	zone, err := time.LoadLocation("Asia/Tokyo")
	require.NoError(t, err)
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	remote := &Remote{Peers: List{{ID: "a", Analytics: true, Alive: true}}, Caller: importNodes{"a": (&Queries{Reports: echoReports{}}).Handlers()[PathReport]}}
	for method := range reflect.TypeFor[Reports]().Methods() {
		values := []any{
			t.Context(),
			report.Query{Owner: "acme", From: day(1), To: day(2), Zone: zone},
			report.Week, report.ByType, report.PerInstallation, 3, day(3), day(4),
			report.Span{From: day(5), To: day(6)},
			report.Span{From: day(7), To: day(8)},
			[]report.Dimension{report.ByCountry},
			[2]report.Dimension{report.ByType, report.ByPackage},
			[]string{"type"},
			[]uint32{64500},
			report.Cursor{Time: day(9)},
			report.CompanyList{Earlier: report.Span{From: day(11), To: day(12)}, Scale: 2, Stage: report.Quiet, Search: "a", Sort: "-name", Offset: 4, Limit: 5},
			report.Selection{Owner: "acme", From: day(10)},
		}
		var args []reflect.Value
		for in := range method.Type.Ins() {
			i := slices.IndexFunc(values, func(v any) bool { return reflect.TypeOf(v).AssignableTo(in) })
			args, values = append(args, reflect.ValueOf(values[i])), slices.Delete(values, i, i+1)
		}
		call := func(r Reports) string { return fmt.Sprint(reflect.ValueOf(r).MethodByName(method.Name).Call(args)[1]) }
		if got, want := call(remote), call(echoReports{}); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", method.Name, got, want)
		}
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
