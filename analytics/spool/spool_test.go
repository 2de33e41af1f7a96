package spool

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func open(t *testing.T, o Options) *Spool {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.Node == "" {
		o.Node = "n1"
	}
	if o.MinFree == 0 {
		o.MinFree = 1
	}
	o.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	s, err := Open(o)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

func serve(t *testing.T, s *Spool) {
	t.Helper()
	super := suture.New("test", suture.Spec{EventHook: func(suture.Event) {}, FailureBackoff: 100 * time.Millisecond})
	super.Add(s)
	ctx, cancel := context.WithCancel(context.Background())
	done := super.ServeBackground(ctx)
	t.Cleanup(func() { cancel(); <-done })
}

func publish(t *testing.T, s *Spool, id string, size int) (uint64, error) {
	t.Helper()
	return publishWithin(testwait.Timeout, s, id, size)
}

// publishWithin publishes with a timeout, for tests in which the server may not answer.
func publishWithin(limit time.Duration, s *Spool, id string, size int) (uint64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return s.Append(ctx, id, make([]byte, size))
}

func mustPublish(t *testing.T, s *Spool, id string) uint64 {
	t.Helper()
	sequence, err := publish(t, s, id, 100)
	if err != nil {
		t.Fatalf("publish %s: %v", id, err)
	}
	return sequence
}

func segments(t *testing.T, s *Spool) []status.Segment {
	t.Helper()
	list, err := Segments(mustStream(t, s).CachedInfo().Config.Metadata)
	require.NoError(t, err)
	return list
}

func TestEachStartBeginsANewIncarnation(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	first := s.Status().Incarnation
	mustPublish(t, s, "a")
	mustPublish(t, s, "b")
	s.Close(t.Context())
	if _, err := publish(t, s, "c", 1); !errors.Is(err, ErrClosed) {
		t.Errorf("publish after Close: %v", err)
	}

	open(t, Options{Dir: dir}).Close(t.Context()) // publishes nothing
	s = open(t, Options{Dir: dir})
	if got := mustPublish(t, s, "b"); got != 2 {
		t.Errorf("sequence %d for a batch repeated after a restart, want 2 as before", got)
	}
	if got := mustPublish(t, s, "c"); got != 3 {
		t.Errorf("next sequence %d, want 3", got)
	}
	want := []status.Segment{{Incarnation: first, First: 1}, {Incarnation: s.Status().Incarnation, First: 3}}
	if got := segments(t, s); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("segments %v, want %v", got, want)
	}
	msg, err := mustStream(t, s).GetMsg(t.Context(), 3)
	require.NoError(t, err)
	assert.Equal(t, s.Status().Incarnation, IncarnationOf(msg.Header), "incarnation in the message's header")
}

func mustStream(t *testing.T, s *Spool) jetstream.Stream {
	t.Helper()
	stream, err := s.running.Load().js.Stream(t.Context(), s.stream)
	require.NoError(t, err)
	return stream
}

func TestRepeatedBatchIsFoundAfterTheDuplicateWindow(t *testing.T) {
	s := open(t, Options{})
	config := mustStream(t, s).CachedInfo().Config
	config.Duplicates = 100 * time.Millisecond
	_, err := s.running.Load().js.UpdateStream(t.Context(), config)
	require.NoError(t, err)
	// The server forgets IDs in order, so it doesn't know x once it accepts the one after it again.
	mustPublish(t, s, "x")
	last := mustPublish(t, s, "after")
	testwait.Until(t, "the server has forgotten the IDs", func() bool { return mustPublish(t, s, "after") > last })
	require.NoError(t, errors.Join(mustStream(t, s).DeleteMsg(t.Context(), 2), mustStream(t, s).DeleteMsg(t.Context(), 3)))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		id   string
		want uint64
	}{{"x", 1}, {"y", 4}} {
		// To the spool, a canceled call looks like a lost response.
		_, err := s.Append(ended, c.id, nil)
		require.Error(t, err, "appending %s with a canceled context", c.id)

		if got := mustPublish(t, s, c.id); got != c.want {
			t.Errorf("batch %s has sequence %d, want %d", c.id, got, c.want)
		}
	}
}

func TestOpenRejectsUsedDirectoriesAndInvalidNodes(t *testing.T) {
	dir := t.TempDir()
	open(t, Options{Dir: dir})
	if _, err := Open(Options{Dir: dir, Node: "n1"}); err == nil {
		t.Error("second Open succeeded")
	}
	for _, node := range []string{"", "a.b", "a b", "a/b", "*"} {
		if _, err := Open(Options{Dir: t.TempDir(), Node: node}); err == nil {
			t.Errorf("node id %q accepted", node)
		}
	}
}

// fill publishes until the stream is full, and returns the number of messages.
func fill(t *testing.T, s *Spool) (n uint64) {
	t.Helper()
	testwait.Until(t, "the stream is full", func() bool {
		if _, err := publish(t, s, uuid.NewString(), 100<<10); err == nil {
			n++
			return false
		}
		return errors.Is(s.Writable(), ErrFull)
	})
	return n
}

func TestFullStreamRefusesMessagesUntilTheyAreRead(t *testing.T) {
	t.Parallel()
	s := open(t, Options{MaxBytes: 4 << 20})
	serve(t, s)
	n := fill(t, s)
	if s.Pending() != n {
		t.Errorf("pending %d, want %d", s.Pending(), n)
	}
	s.SetPosition("near", n)
	s.SetPosition("far", 3)
	testwait.Until(t, "messages that both have read are removed", func() bool { return s.Status().First == 4 })
	s.SetPosition("far", n)
	testwait.Until(t, "writable again", func() bool { return s.Writable() == nil })
	mustPublish(t, s, "next")
	st := s.Status()
	assert.Less(t, st.First, n, "status after reading all messages: First")
	assert.EqualValues(t, 1, st.Pending, "status after reading all messages: Pending")
}

func TestLowerLimitKeepsUnreadMessages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, Options{Dir: dir, MaxBytes: 8 << 30})
	const n = 60
	for range n {
		_, err := publish(t, s, uuid.NewString(), 100<<10)
		require.NoError(t, err)
	}
	s.Close(t.Context())
	s = open(t, Options{Dir: dir, MaxBytes: 4 << 20})
	serve(t, s)
	if _, err := publish(t, s, "refused", 100); !errors.Is(err, ErrFull) {
		t.Errorf("publish above the limit: %v", err)
	}
	if state := mustStream(t, s).CachedInfo().State; state.Msgs != n {
		t.Errorf("%d of %d messages left", state.Msgs, n)
	}
	s.SetPosition("r", n)
	testwait.Until(t, "writable after they are read", func() bool { return s.Writable() == nil })
	if sequence := mustPublish(t, s, "next"); sequence != n+1 {
		t.Errorf("sequence %d, want %d", sequence, n+1)
	}
}

// A start that fails because the port is in use doesn't mean that files are damaged.
func TestFilesAreKeptWhileThePortIsInUse(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	mustPublish(t, s, "a")
	s.Close(t.Context())
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	s = open(t, Options{Dir: dir, Listen: l.Addr().String(), TLS: serverTLS(t, new(issue(t, nil))), Identify: func(*tls.ConnectionState) (string, error) { return "r", nil }})
	for range maxFailures {
		s.restart(t.Context())
	}
	assert.True(t, s.Unopened(), "the spool must stay unopened while its port is in use")
	assert.ErrorIs(t, s.Writable(), ErrBroken, "while the port is in use")
	assert.NotEmpty(t, s.Status().Error, "error in the status while the port is in use")

	require.NoError(t, l.Close())
	s.restart(t.Context())
	assert.EqualValues(t, 2, mustPublish(t, s, "b"), "next sequence once the port is free")
	assert.False(t, s.Unopened(), "the spool must open once the port is free")
}

func TestServerRestartsAfterJetStreamStops(t *testing.T) {
	t.Parallel()
	s := open(t, Options{})
	serve(t, s)
	mustPublish(t, s, "a")
	before := s.Status().Incarnation
	// The server does this when a write fails.
	require.NoError(t, s.running.Load().server.ShutdownJetStream())
	if _, err := publish(t, s, "b", 10); err == nil {
		t.Fatal("published without JetStream")
	}
	testwait.Until(t, "restarted", func() bool { return s.Writable() == nil && s.Status().Incarnation != before })
	if got := mustPublish(t, s, "b"); got != 2 {
		t.Errorf("sequence %d, want 2", got)
	}
}

func TestPublishingContinuesWhileTheCheckPanicsOrStalls(t *testing.T) {
	t.Parallel()
	steps := make(chan func(), 2)
	s := open(t, Options{Fault: func(string) {
		select {
		case f := <-steps:
			f()
		default:
		}
	}})
	serve(t, s)
	stalled, gate := make(chan struct{}), make(chan struct{})
	steps <- func() { panic("test") }
	steps <- func() { close(stalled); <-gate }
	loop.Wake(s.check)
	<-stalled // after the restart
	mustPublish(t, s, "meanwhile")
	close(gate)
	testwait.Until(t, "status is updated", func() bool { return s.Status().Messages == 1 })
}

func TestPublishingWorksAfterFilesAreDamaged(t *testing.T) {
	t.Parallel()
	damages := map[string]func(path string) error{
		"truncated":   func(path string) error { data, _ := os.ReadFile(path); return os.Truncate(path, int64(len(data)/2)) },
		"overwritten": func(path string) error { return os.WriteFile(path, []byte(strings.Repeat("garbage ", 200)), 0o600) },
		"removed":     os.Remove,
	}
	files := []string{"meta.inf", "meta.sum", "msgs/1.blk", "msgs/index.db"}
	for name, damage := range damages {
		for _, file := range files {
			t.Run(strings.ReplaceAll(file, "/", " ")+" "+name, func(t *testing.T) {
				dir := t.TempDir()
				s := open(t, Options{Dir: dir})
				for i := range 20 {
					mustPublish(t, s, fmt.Sprint(i))
				}
				before := s.Status().Incarnation
				s.Close(t.Context())
				found, err := filepath.Glob(filepath.Join(dir, "nats/jetstream/*/streams/*/", file))
				require.NoError(t, err)
				require.Len(t, found, 1, "files that match %s", file)

				require.NoError(t, damage(found[0]))

				s = open(t, Options{Dir: dir})
				serve(t, s)
				testwait.Until(t, "writable", func() bool { return s.Writable() == nil })
				sequence := mustPublish(t, s, "next")
				last := segments(t, s)[len(segments(t, s))-1]
				assert.NotEqual(t, before, last.Incarnation, "damage must begin a new incarnation")
				assert.LessOrEqual(t, last.First, sequence, "the next message must be in the new incarnation")
			})
		}
	}
}

// With an unusable directory, the server never becomes ready and returns no error.
func TestUnusableDirectoryIsSetAside(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, errors.Join(os.Mkdir(filepath.Join(dir, "nats"), 0o700), os.WriteFile(filepath.Join(dir, "nats/jetstream"), nil, 0o600)))
	s := open(t, Options{Dir: dir})
	for i := 1; i <= maxFailures; i++ {
		s.restart(t.Context())
		if aside, _ := filepath.Glob(dir + "/nats.damaged-*/jetstream"); len(aside) != i/maxFailures {
			t.Fatalf("after %d attempts, %q are set aside", i, aside)
		}
	}
	s.restart(t.Context())
	mustPublish(t, s, "first")
}

func TestFullDiskRefusesMessagesUntilItHasSpace(t *testing.T) {
	t.Parallel()
	for name, minFree := range map[string]int64{"below the minimum of free space": 4 << 20, "completely full": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := smallDisk(t, "12m")
			s := open(t, Options{Dir: filepath.Join(dir, "spool"), MinFree: minFree})
			serve(t, s)
			acked, limit := map[uint64]string{}, testwait.Timeout
			if minFree == 1 {
				limit = time.Second // the server doesn't answer after a failed write
			}
			testwait.Until(t, "full", func() bool {
				id := uuid.NewString()
				sequence, err := publishWithin(limit, s, id, 200<<10)
				if err != nil {
					return s.Writable() != nil
				}
				acked[sequence] = id
				return false
			})
			if !errors.Is(s.Writable(), ErrFull) && minFree > 1 {
				t.Errorf("writable: %v", s.Writable())
			}
			require.NoError(t, exec.Command("mount", "-o", "remount,size=96m", dir).Run())
			testwait.Until(t, "writable after the disk has more space", func() bool {
				if s.Writable() != nil {
					return false
				}
				id := uuid.NewString()
				sequence, err := publishWithin(max(limit, 5*time.Second), s, id, 1000)
				if err == nil {
					acked[sequence] = id
				}
				return err == nil
			})
			for sequence, id := range acked {
				msg, err := mustStream(t, s).GetMsg(t.Context(), sequence)
				require.NoError(t, err, "acknowledged message %d is lost", sequence)
				assert.Equal(t, id, msg.Header.Get(jetstream.MsgIDHeader), "ID of the acknowledged message %d", sequence)
			}
		})
	}
}

// When disk space is low, messages are removed that every reader has stored, but no others.
func TestNearlyFullDiskRemovesOnlyStoredMessages(t *testing.T) {
	t.Parallel()
	dir := smallDisk(t, "64m")
	o := Options{Dir: filepath.Join(dir, "spool"), MinFree: 16 << 20}
	s := open(t, o)
	serve(t, s)
	last := uint64(0)
	for range 100 {
		sequence, err := publish(t, s, uuid.NewString(), 200<<10)
		require.NoError(t, err)
		last = sequence
	}
	// Another program leaves only 12 MB free.
	free, err := freeBytes(dir)
	require.NoError(t, err)
	f, err := os.Create(filepath.Join(dir, "other"))
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, syscall.Fallocate(int(f.Fd()), 0, 0, free-12<<20))
	testwait.Until(t, "not writable while no reader has the messages", func() bool { return errors.Is(s.Writable(), ErrFull) })
	s.Close(t.Context())
	s = open(t, o)
	serve(t, s)
	state := mustStream(t, s).CachedInfo().State
	require.Equal(t, last, state.Msgs, "messages after a restart")
	require.ErrorIs(t, s.Writable(), ErrFull, "after a restart")

	s.SetPosition("r", last)
	testwait.Until(t, "writable again", func() bool { return s.Writable() == nil })
	mustPublish(t, s, "next")
	first := mustStream(t, s).CachedInfo().State.FirstSeq
	assert.NotEqual(t, uint64(1), first, "first message; some must be removed")
	assert.LessOrEqual(t, first, last, "first message; some must be kept")
}

// smallDisk mounts a file system of the given size.
func smallDisk(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("needs root to mount a small disk: %s", out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
			t.Logf("umount: %s", out)
		}
	})
	return dir
}

func TestAdvanceSegments(t *testing.T) {
	const a, b, c = "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7a", "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7b", "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7c"
	tests := map[string]struct {
		segments    []status.Segment
		first, last uint64
		want        []status.Segment
	}{
		"a new stream": {want: []status.Segment{{Incarnation: c, First: 1}}},
		"messages since the last start": {
			segments: []status.Segment{{Incarnation: a, First: 1}},
			first:    1,
			last:     9,
			want:     []status.Segment{{Incarnation: a, First: 1}, {Incarnation: c, First: 10}},
		},
		"no message since the last start": {
			segments: []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}},
			first:    1,
			last:     9,
			want:     []status.Segment{{Incarnation: a, First: 1}, {Incarnation: c, First: 10}},
		},
		"the newest messages are lost": {
			segments: []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}},
			first:    1,
			last:     7,
			want:     []status.Segment{{Incarnation: a, First: 1}, {Incarnation: c, First: 8}},
		},
		"all files are lost": {
			segments: []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}},
			want:     []status.Segment{{Incarnation: c, First: 1}},
		},
		"the oldest messages are removed": {
			segments: []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}},
			first:    12,
			last:     20,
			want:     []status.Segment{{Incarnation: b, First: 10}, {Incarnation: c, First: 21}},
		},
		"an incarnation is removed": {
			segments: []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}},
			first:    10,
			last:     20,
			want:     []status.Segment{{Incarnation: b, First: 10}, {Incarnation: c, First: 21}},
		},
		"one of its messages is left": {
			segments: []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}},
			first:    9,
			last:     20,
			want:     []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}, {Incarnation: c, First: 21}},
		},
		"all messages are removed": {
			segments: []status.Segment{{Incarnation: a, First: 1}, {Incarnation: b, First: 10}},
			first:    21,
			last:     20,
			want:     []status.Segment{{Incarnation: c, First: 21}},
		},
		"only the metadata is lost": {first: 5, last: 20, want: []status.Segment{{Incarnation: c, First: 21}}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			got := advance(test.segments, jetstream.StreamState{FirstSeq: test.first, LastSeq: test.last}, c)
			if fmt.Sprint(got) != fmt.Sprint(test.want) {
				t.Errorf("segments after a new incarnation began: got %v, want %v", got, test.want)
			}
			again, err := Segments(map[string]string{segmentsKey: formatSegments(got)})
			require.NoError(t, err)
			assert.Equal(t, fmt.Sprint(got), fmt.Sprint(again), "segments after writing and reading")
		})
	}
	for _, bad := range []string{"", "x", a, a + ":0", a + ":x", a + ":5," + b + ":5", "x:1"} {
		got, err := Segments(map[string]string{segmentsKey: bad})
		assert.Error(t, err, "%q is read as %v", bad, got)
	}
	if got := advance(slices.Repeat([]status.Segment{{Incarnation: a, First: 5}}, maxSegments), jetstream.StreamState{LastSeq: 9}, c); len(got) != maxSegments {
		t.Errorf("%d segments, want %d", len(got), maxSegments)
	}
}

func TestParseSync(t *testing.T) {
	for text, want := range map[string]Sync{"": {}, "always": {}, "1s": {Interval: time.Second}} {
		got, err := ParseSync(text)
		require.NoError(t, err, "%q", text)
		assert.Equal(t, want, got, "%q", text)
	}
	for _, text := range []string{"never", "10", "1ms", "-5s"} {
		got, err := ParseSync(text)
		assert.Error(t, err, "%q is read as %+v", text, got)
	}
}

func TestOptionsReachTheServer(t *testing.T) {
	for want, always := range map[Sync]bool{{}: true, {Interval: time.Second}: false} {
		s := open(t, Options{Sync: want, MaxBytes: 5 << 20})
		server, stream := s.running.Load().server.JetStreamConfig(), mustStream(t, s).CachedInfo().Config
		assert.Equal(t, always, server.SyncAlways, "SyncAlways with %+v", want)
		if !always {
			assert.Equal(t, want.Interval, server.SyncInterval, "SyncInterval")
		}

		assert.EqualValues(t, 5<<20, stream.MaxBytes, "MaxBytes")
		assert.Equal(t, jetstream.DiscardNew, stream.Discard, "Discard")
	}
}

func TestOnlyLastingErrorsBlockTheSpool(t *testing.T) {
	for err, want := range map[error]error{
		&jetstream.APIError{ErrorCode: 10077}: ErrFull, &jetstream.APIError{ErrorCode: 10023}: ErrFull, &jetstream.APIError{ErrorCode: 10047}: ErrFull,
		nats.ErrNoResponders: ErrBroken, jetstream.ErrNoStreamResponse: ErrBroken, nats.ErrConnectionClosed: ErrBroken,
		&jetstream.APIError{ErrorCode: 10054}: nil, context.Canceled: nil,
	} {
		if got := publishFault(err); !errors.Is(got, want) {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}
