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
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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
	long.KeptSince, short.RetainsFrom = time.Now().AddDate(-1, 0, 0), time.Now().AddDate(0, -1, 0)
	short.DeletesUntil = short.RetainsFrom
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
		st := c.Status()
		assert.Equal(t, want, tried, "nodes asked for a copy")
		assert.Equal(t, "events of node a", st.Lacks, "what the store lacks")
		assert.Empty(t, st.From, "source of a running copy")
		assert.Contains(t, st.Problem, "disk full", "problem in the status")
	}
	check("near", "far")
	last := c.failed["far"]
	c.failed["far"] = copyFailure{last.err, time.Now(), maxPause}
	check("near")
	c.failed["far"] = copyFailure{last.err, time.Now().Add(-maxPause), maxPause}
	check("near", "far")
	assert.Positive(t, last.pause, "pause after the first failure")
	assert.Equal(t, maxPause, c.failed["far"].pause, "pause after a failure that followed the longest pause")

	// Nodes that lack most of our messages aren't asked: they copy our store first.
	_, err := c.opts.Store.Write(t.Context(), []store.Message{{Node: "b", Sequence: farBehind + 1}})
	require.NoError(t, err)
	tried = nil
	c.copyFromPeer(t.Context())
	assert.Empty(t, tried, "nodes asked for a copy although they are far behind")
	assert.True(t, c.Lacks().Any(), "the store still lacks events")
}

func TestStoreSendsOneCopyAtATime(t *testing.T) {
	c := newCatchUp(t, newList())
	c.copies <- struct{}{}
	_, err := ask[struct{}](t.Context(), directCaller{c.Handlers()[PathCopy], 0}, "b", PathCopy, nil, io.Discard)
	var failure *Failure
	require.ErrorAs(t, err, &failure, "request during another copy")
	assert.Equal(t, codeCopying, failure.Code, "code of the failure %q", err)

	<-c.copies

	gap := ingest.Gap{Node: "a", From: 1, To: 2}
	require.NoError(t, c.opts.Gaps.Add(gap))
	var sent bytes.Buffer
	var head copyHead
	_, err = ask[struct{}](t.Context(), directCaller{c.Handlers()[PathCopy], 0}, "b", PathCopy, nil, &sent)
	require.NoError(t, err)
	require.NoError(t, readHead(&sent, &head))
	assert.Equal(t, []ingest.Gap{gap}, head.Gaps, "gaps in the head of the copy")
	assert.Equal(t, int64(sent.Len()), head.Size, "size in the head of the copy")

	left, _ := os.ReadDir(c.opts.Store.ExportDir())
	assert.Empty(t, left, "files left after the copy")
	assert.Empty(t, c.copies, "the slot for the next copy must be free")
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
			t.Errorf("with %+v, it lacks %q, want events of node a", others, got)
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
