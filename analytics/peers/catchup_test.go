package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// answering returns the handlers of a store with a coverage, whose copies fail.
func answering(has Coverage, copyErr func() error) http.Handler {
	mux := http.NewServeMux()
	mux.Handle(PathPositions, handle(func(context.Context, struct{}, io.Writer) (any, error) { return has, nil }))
	mux.Handle(PathCopy, handle(func(context.Context, struct{}, io.Writer) (any, error) { return nil, copyErr() }))
	return mux
}

func TestStoreIsCompleteOnlyIfNoOtherMayHaveMore(t *testing.T) {
	self, nodes := Peer{ID: "b", Analytics: true, Alive: true}, newList()
	c := newCatchUp(t, nodes)
	c.opts.Caller = importNodes{"empty": answering(Coverage{}, nil), "further": answering(Coverage{}, nil), "ahead": answering(upTo(1), nil)}
	empty, down := Peer{ID: "empty", Analytics: true, Alive: true}, Peer{ID: "down", Analytics: true, NATSAddress: "x"}
	complete := empty
	complete.Complete = true
	for name, test := range map[string]struct {
		others []Peer
		want   bool
	}{
		"no other has events":          {[]Peer{empty}, true},
		"a store is down":              {[]Peer{empty, down}, false},
		"but a complete one is not":    {[]Peer{complete, down}, true},
		"that store has left":          {[]Peer{empty, {ID: "down", Analytics: true, Left: true}}, true},
		"a store doesn't answer":       {[]Peer{{ID: "silent", Analytics: true, Alive: true}}, false},
		"a node was never seen":        {[]Peer{{ID: "down"}}, false},
		"a node without store is down": {[]Peer{{ID: "down", NATSAddress: "x"}}, true},
		"a later answer is incomplete": {[]Peer{complete, {ID: "further", Analytics: true, Alive: true}, down}, true},
		"a later answer has no more":   {[]Peer{empty, {ID: "ahead", Analytics: true, Alive: true}, {ID: "a", Alive: true}}, false},
		"a stream isn't open yet":      {[]Peer{complete, {ID: "ahead", Analytics: true, Alive: true}, {ID: "a", Alive: true}}, false},
	} {
		var announced []bool
		c.opts.Announce = func(complete bool) { announced = append(announced, complete) }
		c.setLacks("events")
		nodes.Set(append(test.others, self)...)
		if c.copyFromPeer(t.Context()); !slices.Equal(announced, []bool{test.want}) {
			t.Errorf("%s: announced %v, want %v", name, announced, test.want)
		}
	}
}

func TestCopiesAreTriedInOrderAndRepeatedAfterAPause(t *testing.T) {
	nodes := newList(Peer{ID: "b"}, Peer{ID: "a", Left: true},
		Peer{ID: "short", Analytics: true, Alive: true, RTT: 1}, Peer{ID: "near", Analytics: true, Alive: true, RTT: 2}, Peer{ID: "far", Analytics: true, Alive: true, RTT: 3})
	c := newCatchUp(t, nodes)
	var tried []string
	failing := func(node string, err error) func() error {
		return func() error { tried = append(tried, node); return err }
	}
	long, short := upTo(1), upTo(1)
	long.KeptSince, short.DeletesUntil = time.Now().AddDate(-1, 0, 0), time.Now().AddDate(0, -1, 0)
	callers := importNodes{
		"short": answering(short, failing("short", nil)),
		"near":  answering(long, failing("near", &Failure{Code: codeCopying})),
		"far":   answering(long, failing("far", errors.New("disk full"))),
	}
	c.opts.Caller = callers
	check := func(want ...string) {
		t.Helper()
		tried = nil
		c.copyFromPeer(t.Context())
		if st := c.Status(); !slices.Equal(tried, want) || st.Lacks != "events of node a" || st.From != "" || !strings.Contains(st.Problem, "disk full") {
			t.Errorf("tried %v, want %v; %+v", tried, want, st)
		}
	}
	check("near", "far")
	last := c.failed["far"]
	c.failed["far"] = copyFailure{last.err, time.Now(), maxPause}
	check("near")
	c.failed["far"] = copyFailure{last.err, time.Now().Add(-maxPause), maxPause}
	check("near", "far")
	if last.pause <= 0 || c.failed["far"].pause != maxPause {
		t.Errorf("pauses of %v and %v", last.pause, c.failed["far"].pause)
	}

	// Stores that lack most of ours copy first.
	_, err := c.opts.Store.Write(t.Context(), []store.Message{{Node: "b", Sequence: farBehind + 1}})
	require.NoError(t, err)
	tried = nil
	if c.copyFromPeer(t.Context()); len(tried) > 0 || !c.Lacks().Any() {
		t.Errorf("tried %v, and lacks %q", tried, c.Lacks())
	}
}

func TestStoreSendsOneCopyAtATime(t *testing.T) {
	c := newCatchUp(t, newList())
	c.copies <- struct{}{}
	_, err := ask[struct{}](t.Context(), directCaller{c.Handlers()[PathCopy], 0}, "b", PathCopy, nil, io.Discard)
	if f, ok := errors.AsType[*Failure](err); !ok || f.Code != codeCopying {
		t.Errorf("got %v", err)
	}
	<-c.copies

	gap := ingest.Gap{Node: "a", From: 1, To: 2}
	require.NoError(t, c.opts.Gaps.Add(gap))
	var sent bytes.Buffer
	var head copyHead
	_, err = ask[struct{}](t.Context(), directCaller{c.Handlers()[PathCopy], 0}, "b", PathCopy, nil, &sent)
	if err := errors.Join(err, readHead(&sent, &head)); err != nil || !slices.Equal(head.Gaps, []ingest.Gap{gap}) || head.Size != int64(sent.Len()) {
		t.Errorf("head %+v of %d bytes, %v", head, sent.Len(), err)
	}
	if left, _ := os.ReadDir(c.opts.Store.ExportDir()); len(left) > 0 || len(c.copies) > 0 {
		t.Errorf("files %v are left, or the next copy must wait", left)
	}
}

// An archive ignores missing files, so they must not replace the knowledge of missing events.
func TestALostFileHidesNoMissingEvents(t *testing.T) {
	ahead := Peer{ID: "ahead", Analytics: true, Alive: true, RTT: 1}
	level := Peer{ID: "level", Analytics: true, Alive: true, RTT: 2}
	aheadIsDown := Peer{ID: "ahead", Analytics: true, NATSAddress: "x"}
	copyFails := func() error { return errors.New("disk full") }

	nodes := newList()
	c := newCatchUp(t, nodes)
	c.opts.Store = storeWithALostFile(t)
	c.opts.Caller = importNodes{"ahead": answering(upTo(1), copyFails), "level": answering(Coverage{}, copyFails)}

	for _, others := range [][]Peer{{ahead}, {ahead, level}, {aheadIsDown, level}} {
		nodes.Set(append(others, Peer{ID: "b", Analytics: true, Alive: true}, Peer{ID: "a", Left: true})...)
		c.copyFromPeer(t.Context())
		if got := c.Lacks().Gaps; got != "events of node a" {
			t.Errorf("with %+v, it lacks %q", others, got)
		}
	}
}

func storeWithALostFile(t *testing.T) *store.Store {
	options := store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20}
	s, err := store.Open(options)
	require.NoError(t, err)

	old := &event.Event{ID: event.NewID(time.Now()), Time: time.Now().AddDate(0, 0, -200), Owner: "acme"}
	_, writeErr := s.Write(t.Context(), []store.Message{{Node: "b", Sequence: 1, Events: []*event.Event{old}}})
	_, moveErr := s.MoveMonth(t.Context(), time.Now().AddDate(0, 0, 2))
	require.NoError(t, errors.Join(writeErr, moveErr, s.Close(t.Context())))
	require.NoError(t, os.Remove(filepath.Join(s.MonthFilesDir(), s.MonthFiles()[0].Path)))

	s, err = store.Open(options)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}
