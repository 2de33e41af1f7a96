package spool

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestReadersAreKeptAfterARestart(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	for _, id := range []string{"a", "b", "c"} {
		mustPublish(t, s, id)
	}
	st := s.Status()
	assert.EqualValues(t, 3, st.Messages, "Messages")
	assert.EqualValues(t, 3, st.Pending, "Pending")

	s.AddReader("away")
	s.AddReader("new")
	s.AddReader("gone")
	s.SetPosition("away", 2)
	s.AddReader("away") // keeps its position
	s.RemoveReader("gone")
	s.SetPosition("gone", 3)
	s.Close(t.Context())

	s = open(t, Options{Dir: dir})
	st = s.Status()
	require.Len(t, st.Readers, 2, "readers after a restart")
	assert.Equal(t, "away", st.Readers[0].Node, "first reader")
	assert.EqualValues(t, 1, st.Readers[0].Behind, "messages that the absent reader lacks")
	assert.EqualValues(t, 3, st.Readers[1].Behind, "messages that the new reader lacks")
	assert.True(t, st.Readers[1].Reported.IsZero(), "the new reader never reported, but has the time %v", st.Readers[1].Reported)

	assert.EqualValues(t, 3, st.Pending, "pending messages after a restart")
	assert.EqualValues(t, 1, st.Unshipped, "unshipped messages after a restart")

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

	// First is 0 until the spool has checked the stream once.
	st := s.Status()
	require.LessOrEqual(t, st.First, uint64(1), "removed messages that no reader has: First")
	require.Equal(t, n, st.Unshipped, "removed messages that no reader has: Unshipped")

	testwait.Until(t, "the oldest message is known", func() bool { return time.Since(s.Status().Oldest) < time.Hour })
	s.SetPosition("near", n)
	// A check that began before the stream was full may also report it as writable.
	testwait.Until(t, "writable again, with the oldest messages removed", func() bool { return s.Writable() == nil && s.Status().First > 1 })
	st = s.Status()
	assert.Equal(t, "away", st.Readers[0].Node, "first reader")
	assert.Equal(t, st.First-1, st.Readers[0].Dropped, "messages dropped for the absent reader")
	assert.Zero(t, st.Readers[1].Dropped, "messages dropped for the reader that has all")
	assert.LessOrEqual(t, st.First, n, "first message; only the oldest may be removed")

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
	readers := open(t, s.opts).Status().Readers
	require.Len(t, readers, 1, "readers")
	assert.EqualValues(t, 2, readers[0].Dropped, "dropped messages after a restart")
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
		got, err := olderThan(t.Context(), stream, info.State, test.before, test.upTo)
		require.NoError(t, err, "older than %v up to %d", test.before, test.upTo)
		assert.Equal(t, test.want, got, "older than %v up to %d", test.before, test.upTo)
	}

	s.SetPosition("fast", 4)
	for _, c := range []struct {
		name          string
		age           time.Duration
		doubt         error
		stored, first uint64
	}{
		{name: "younger than the minimum age", age: 71 * time.Hour, stored: 2, first: 1},
		{name: "the clock is in doubt", age: 73 * time.Hour, doubt: errors.New("the clock may be wrong"), stored: 2, first: 1},
		{name: "a reader has stored nothing", age: 73 * time.Hour, stored: 0, first: 1},
		{name: "old and stored", age: 73 * time.Hour, stored: 2, first: 3},
	} {
		s.opts.Clock = func(now time.Time) (time.Time, error) { return now.Add(c.age), c.doubt }
		s.SetPosition("slow", c.stored)
		_, err := s.retain(t.Context(), s.running.Load(), stream, info.State, s.opts.MaxBytes)
		require.NoError(t, err, c.name)

		info, err = stream.Info(t.Context())
		require.NoError(t, err, c.name)
		assert.Equal(t, c.first, info.State.FirstSeq, "%s: first remaining message", c.name)
	}
}

func TestMessagesAreRemovedOnlyAsFarAsNecessary(t *testing.T) {
	for _, c := range []struct {
		limit                      float64 // relative to the size of ten messages
		slow, fast, first, dropped uint64
	}{
		{limit: 1.3, slow: 10, fast: 10, first: 1},
		{limit: 1.2, slow: 10, fast: 10, first: 4},
		{limit: 1.2, slow: 1, fast: 10, first: 2},
		{limit: 1.2, slow: 0, fast: 10, first: 1}, // not full yet
		{limit: 1.05, slow: 0, fast: 10, first: 3, dropped: 2},
		{limit: 0.95, slow: 0, fast: 10, first: 4, dropped: 3},
		{limit: 0.95, slow: 0, fast: 1, first: 2, dropped: 1},
		{limit: 0.95, slow: 0, fast: 0, first: 1},
	} {
		t.Run(fmt.Sprintf("limit=%v,slow=%d,fast=%d", c.limit, c.slow, c.fast), func(t *testing.T) {
			s := open(t, Options{})
			for i := range 10 {
				mustPublish(t, s, fmt.Sprint(i))
			}
			s.SetPosition("fast", c.fast)
			s.SetPosition("slow", c.slow)

			stream := mustStream(t, s)
			state := stream.CachedInfo().State
			removed, err := s.retain(t.Context(), s.running.Load(), stream, state, int64(c.limit*float64(state.Bytes)))
			require.NoError(t, err)

			first, readers := mustStream(t, s).CachedInfo().State.FirstSeq, s.Status().Readers
			assert.Equal(t, c.first > 1, removed, "whether messages were removed")
			assert.Equal(t, c.first, first, "first remaining message")
			assert.Zero(t, readers[0].Dropped, "messages dropped for the fast reader")
			assert.Equal(t, c.dropped, readers[1].Dropped, "messages dropped for the slow reader")
		})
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
		got, err := os.ReadFile(s.readersPath())
		require.NoError(t, err, "change %d", i)
		assert.Equal(t, string(want), string(got), "saved readers after change %d", i)
	}
}

func TestReadersAreComparedByTheirRetention(t *testing.T) {
	s := open(t, Options{})
	s.RemoveReader("removed")
	for id, retention := range map[string]time.Duration{"old": 0, "a": 1, "b": 2, "c": 2, "d": Forever, "removed": Forever} {
		require.NoError(t, ReportPosition(s.running.Load().conn, "n1", id, Position{Incarnation: s.Status().Incarnation, Sequence: 0, Retention: retention}, testwait.Timeout))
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
		t.Run(fmt.Sprint(stored, " stored"), func(t *testing.T) {
			s.SetPosition("near", stored)
			s.observe(t.Context(), stream, stream.CachedInfo().State)
			next, err := stream.GetMsg(t.Context(), stored+1)
			require.NoError(t, err)

			st := s.Status()
			assert.WithinDuration(t, next.Time, st.Oldest, 0, "Oldest")
			assert.EqualValues(t, 3, st.Messages, "Messages")
			assert.EqualValues(t, 3, st.Last, "Last")
			assert.NotZero(t, st.Bytes, "Bytes")
			assert.False(t, st.Readers[1].Reported.IsZero(), "the time of the reader's report is missing")
		})
	}
}

func TestOldMessagesAreFoundAlthoughSomeAreMissing(t *testing.T) {
	s := open(t, Options{})
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		mustPublish(t, s, id)
	}
	require.NoError(t, mustStream(t, s).DeleteMsg(t.Context(), 3))

	stream := mustStream(t, s)
	got, err := olderThan(t.Context(), stream, stream.CachedInfo().State, time.Now().Add(time.Hour), 5)
	require.NoError(t, err)
	assert.EqualValues(t, 5, got, "last old message")
}
