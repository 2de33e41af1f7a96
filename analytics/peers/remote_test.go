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

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/store"
)

func TestIncompleteStoreAnswersOnlyIfNoCompleteOneDoes(t *testing.T) {
	named := func(name string) *Queries {
		return &Queries{Exports: exportFunc(func(w io.Writer, _ exports.Query) (exports.Result, error) {
			_, err := io.WriteString(w, name)
			return exports.Result{}, err
		})}
	}
	for _, test := range []struct {
		lacks string
		other Peer
		want  string
	}{
		{"", Peer{ID: "other", Complete: true}, "own"},
		{"events", Peer{ID: "other", Complete: true}, "other"},
		{"events", Peer{ID: "other"}, "own"},
		{"events", Peer{ID: "unreachable", Complete: true}, "own"},
	} {
		test.other.Analytics, test.other.Alive = true, true
		r := &Remote{
			Self: "own", Peers: List{test.other}, Caller: importNodes{"other": named("other").Handlers()[PathExport]},
			Own: named("own"), Lacks: func() string { return test.lacks }, Logger: slog.New(slog.DiscardHandler),
		}
		var got strings.Builder
		if _, err := (RemoteExports{Remote: r}).Write(t.Context(), &got, exports.Query{}); err != nil || got.String() != test.want {
			t.Errorf("%+v: answered by %q, %v", test, &got, err)
		}
	}
}

func TestErrorsKeepTheirIdentityOnOtherNodes(t *testing.T) {
	for _, c := range codes {
		h := handle(func(context.Context, struct{}, io.Writer) (any, error) { return nil, c.err })
		if _, err := ask[int](t.Context(), directCaller{h, 0}, "n", "/", nil, io.Discard); !errors.Is(err, c.err) {
			t.Errorf("%s: got %v", c.code, err)
		}
	}
}

func TestExportsNeedAStoreWithNoMoreGaps(t *testing.T) {
	recorded := Recorded{Gaps: []ingest.Gap{{Node: "a", From: 5, To: 10}}}
	for ok, has := range map[bool]Coverage{true: upTo(30, 5, 10), false: upTo(30, 5, 11)} {
		err := recorded.check(t.Context(), &Queries{Coverage: func(context.Context) (Coverage, error) { return has, nil }})
		if ok && err != nil || !ok && !errors.Is(err, store.ErrUnavailable) {
			t.Errorf("gaps %v: %v", has.Gaps, err)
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
			if nodes["a"] = step.handler; e.Contains(day) != step.want {
				t.Errorf("step %d: got %v", i, !step.want)
			}
		}
		if e.Contains(day.Add(-1)) || e.Contains(periods[0].To) {
			t.Error("times outside the period have expired")
		}
	})
}

func TestSpoolKeepsMessagesForEveryStoreOfTheCluster(t *testing.T) {
	owner, err := spool.Open(spool.Options{Dir: t.TempDir(), Node: "self", MinFree: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer owner.Close(t.Context()) //nolint:errcheck // nothing was written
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
