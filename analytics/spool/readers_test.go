package spool

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestReadersAreKeptAfterARestart(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	for _, id := range []string{"a", "b", "c"} {
		mustPublish(t, s, id)
	}
	if st := s.Status(); st.Messages != 3 || st.Pending != 3 {
		t.Errorf("%d messages, %d pending", st.Messages, st.Pending)
	}
	s.AddReader("away")
	s.AddReader("new")
	s.AddReader("gone")
	s.SetPosition("away", 2)
	s.AddReader("away") // keeps its position
	s.RemoveReader("gone")
	s.SetPosition("gone", 3)
	s.Close(t.Context())
	s = open(t, Options{Dir: dir})
	st := s.Status()
	if len(st.Readers) != 2 || st.Readers[0].Node != "away" || st.Readers[0].Behind != 1 || st.Readers[1].Behind != 3 || !st.Readers[1].Reported.IsZero() {
		t.Errorf("readers %+v", st.Readers)
	}
	if st.Pending != 3 || st.Unshipped != 1 {
		t.Errorf("pending %d, unshipped %d", st.Pending, st.Unshipped)
	}
	s.AddReader("gone")
	s.SetPosition("gone", 3)
	if got := s.Unshipped(); got != 0 {
		t.Errorf("unshipped %d, want 0", got)
	}
}

func TestReaderPositionIsCorrectedAfterLostMessages(t *testing.T) {
	s := open(t, Options{})
	mustPublish(t, s, "a")
	s.SetPosition("r", 7)
	s.Close(t.Context())
	s = open(t, s.opts)
	mustPublish(t, s, "b")
	if got := s.Pending(); got != 1 {
		t.Errorf("%d pending, want 1", got)
	}
}

// The node may be killed later.
func TestReadersAreSavedWhileTheSpoolRuns(t *testing.T) {
	s := open(t, Options{})
	s.AddReader("away")
	serve(t, s)
	testwait.Until(t, "the reader is saved", func() bool { text, _ := os.ReadFile(s.readersPath()); return strings.Contains(string(text), "away") })
}

func TestFullStreamDropsMessagesThatOneReaderHas(t *testing.T) {
	t.Parallel()
	s := open(t, Options{MaxBytes: 4 << 20})
	serve(t, s)
	s.AddReader("near")
	s.AddReader("away")
	n := fill(t, s)
	if st := s.Status(); st.First > 1 || st.Unshipped != n { // 0 before the first check of the stream
		t.Fatalf("removed messages that no reader has: %+v", st)
	}
	testwait.Until(t, "the oldest message is known", func() bool { return time.Since(s.Status().Oldest) < time.Hour })
	s.SetPosition("near", n)
	// A check that began before the stream was full may also report it as writable.
	testwait.Until(t, "writable again, with the oldest messages removed", func() bool { return s.Writable() == nil && s.Status().First > 1 })
	st := s.Status()
	if st.Readers[0].Node != "away" || st.Readers[0].Dropped != st.First-1 || st.Readers[1].Dropped != 0 || st.First > n {
		t.Errorf("status %+v", st)
	}
	if !st.Oldest.IsZero() {
		t.Errorf("oldest unshipped %v, want none", st.Oldest)
	}
}

func TestDroppedMessagesAreCountedAfterARestart(t *testing.T) {
	s := open(t, Options{})
	mustPublish(t, s, "a")
	mustPublish(t, s, "b")
	s.AddReader("away")
	s.saveReaders() // so that only the count changes
	stream := mustStream(t, s)
	for upTo := uint64(1); upTo <= 2; upTo++ {
		require.NoError(t, s.remove(t.Context(), s.running.Load(), stream, mustStream(t, s).CachedInfo().State, upTo))
	}
	s.Close(t.Context())
	if readers := open(t, s.opts).Status().Readers; len(readers) != 1 || readers[0].Dropped != 2 {
		t.Errorf("readers %+v, want one with 2 dropped messages", readers)
	}
}

func TestOldMessagesAreRemovedAfterAllReadersStoredThem(t *testing.T) {
	s := open(t, Options{MaxAge: time.Hour}) // less than the minimum
	for _, id := range []string{"a", "b", "c", "d"} {
		mustPublish(t, s, id)
	}
	stream := mustStream(t, s)
	third, err := stream.GetMsg(t.Context(), 3)
	require.NoError(t, err)
	info, err := stream.Info(t.Context())
	require.NoError(t, err)
	for _, test := range []struct {
		before time.Time
		upTo   uint64
		want   uint64
	}{
		{third.Time, 4, 2},
		{third.Time, 1, 1},
		{time.Now().Add(time.Hour), 4, 4},
		{time.Now().Add(-time.Hour), 4, 0},
	} {
		if got, err := olderThan(t.Context(), stream, info.State, test.before, test.upTo); err != nil || got != test.want {
			t.Errorf("older than %v up to %d: %d, %v; want %d", test.before, test.upTo, got, err, test.want)
		}
	}
	s.SetPosition("fast", 4)
	for _, c := range []struct {
		age           time.Duration
		doubt         error
		stored, first uint64
	}{{71 * time.Hour, nil, 2, 1}, {73 * time.Hour, errors.New("the clock may be wrong"), 2, 1}, {73 * time.Hour, nil, 0, 1}, {73 * time.Hour, nil, 2, 3}} {
		s.opts.Clock = func(now time.Time) (time.Time, error) { return now.Add(c.age), c.doubt }
		s.SetPosition("slow", c.stored)
		if _, err := s.retain(t.Context(), s.running.Load(), stream, info.State, s.opts.MaxBytes); err != nil {
			t.Fatal(err)
		}
		if info, err = stream.Info(t.Context()); err != nil || info.State.FirstSeq != c.first {
			t.Errorf("%+v: first %d, %v", c, info.State.FirstSeq, err)
		}
	}
}

func TestMessagesAreRemovedOnlyAsFarAsNecessary(t *testing.T) {
	for _, c := range []struct {
		limit                      float64 // relative to the size of ten messages
		slow, fast, first, dropped uint64
	}{
		{1.3, 10, 10, 1, 0},
		{1.2, 10, 10, 4, 0},
		{1.2, 1, 10, 2, 0},
		{1.2, 0, 10, 1, 0}, // not full yet
		{1.05, 0, 10, 3, 2},
		{0.95, 0, 10, 4, 3},
		{0.95, 0, 1, 2, 1},
		{0.95, 0, 0, 1, 0},
	} {
		s := open(t, Options{})
		for i := range 10 {
			mustPublish(t, s, fmt.Sprint(i))
		}
		s.SetPosition("fast", c.fast)
		s.SetPosition("slow", c.slow)
		stream := mustStream(t, s)
		state := stream.CachedInfo().State
		removed, err := s.retain(t.Context(), s.running.Load(), stream, state, int64(c.limit*float64(state.Bytes)))
		first, readers := mustStream(t, s).CachedInfo().State.FirstSeq, s.Status().Readers
		if err != nil || removed != (c.first > 1) || first != c.first || readers[0].Dropped != 0 || readers[1].Dropped != c.dropped {
			t.Errorf("%+v: removed %v, %v, first %d, readers %+v", c, removed, err, first, readers)
		}
	}
}

func TestEachChangeOfReadersIsSaved(t *testing.T) {
	s := open(t, Options{})
	s.AddReader("a")
	require.NoError(t, os.MkdirAll(filepath.Join(s.readersPath(), "obstacle"), 0o700))
	s.saveReaders()
	for i, change := range []func(){
		func() { os.RemoveAll(s.readersPath()) }, // the failed attempt is repeated
		func() { s.SetPosition("a", 1) },
		func() { s.setRetention("a", Position{Retention: time.Hour}) },
		func() { s.clampReaders(0) },
		func() { s.RemoveReader("a") },
	} {
		change()
		s.saveReaders()
		want, _ := json.Marshal(s.readers)
		if got, err := os.ReadFile(s.readersPath()); err != nil || !bytes.Equal(got, want) {
			t.Errorf("change %d: saved %s, %v, want %s", i, got, err, want)
		}
	}
}

func TestReadersAreComparedByTheirRetention(t *testing.T) {
	s := open(t, Options{})
	s.RemoveReader("removed")
	for id, retention := range map[string]time.Duration{"old": 0, "a": 1, "b": 2, "c": 2, "d": Forever, "removed": Forever} {
		require.NoError(t, ReportPosition(s.running.Load().conn, "n1", id, Position{Incarnation: s.Status().Incarnation, Sequence: 0, Retention: retention}, patience))
	}
	s.Close(t.Context())
	s = open(t, s.opts)
	for id, want := range map[string]string{"a": "d b c", "b": "d", "d": "", "old": "", "unknown": ""} {
		if got := strings.Join(s.Longer(id), " "); got != want {
			t.Errorf("longer than %s: %q, want %q", id, got, want)
		}
	}
}

func TestStatusHasTheOldestMessageThatNoReaderHas(t *testing.T) {
	s := open(t, Options{})
	for _, id := range []string{"a", "b", "c"} {
		mustPublish(t, s, id)
	}
	s.AddReader("away")
	stream := mustStream(t, s)
	for stored := range uint64(3) {
		s.SetPosition("near", stored)
		s.observe(t.Context(), stream, stream.CachedInfo().State)
		next, err := stream.GetMsg(t.Context(), stored+1)
		if st := s.Status(); err != nil || !st.Oldest.Equal(next.Time) || st.Messages != 3 || st.Last != 3 || st.Bytes == 0 || st.Readers[1].Reported.IsZero() {
			t.Errorf("%d stored: %+v, %v", stored, st, err)
		}
	}
}

func TestOldMessagesAreFoundAlthoughSomeAreMissing(t *testing.T) {
	s := open(t, Options{})
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		mustPublish(t, s, id)
	}
	require.NoError(t, mustStream(t, s).DeleteMsg(t.Context(), 3))

	stream := mustStream(t, s)
	if got, err := olderThan(t.Context(), stream, stream.CachedInfo().State, time.Now().Add(time.Hour), 5); err != nil || got != 5 {
		t.Errorf("got %d, %v, want 5", got, err)
	}
}
