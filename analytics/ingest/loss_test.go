package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// smallSpool is a real spool with files of 32 kB, and a store that reads it.
type smallSpool struct {
	*spool.Spool
	t        *testing.T
	dir      string
	stop     func()
	store    *fakeStore
	appended int
}

func newSmallSpool(t *testing.T) *smallSpool {
	s := &smallSpool{t: t, store: &fakeStore{offsets: map[[16]byte]uint64{}}}
	s.open(t.TempDir())
	return s
}

func (s *smallSpool) open(dir string) {
	s.t.Helper()
	opened, err := spool.Open(spool.Options{
		Dir: dir, Node: "n1", MinFree: 1, MaxBytes: 120_000, Sync: spool.Sync{Interval: time.Hour}, Logger: s.logger(),
	})
	require.NoError(s.t, err)

	ctx, cancel := context.WithCancel(s.t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { opened.Serve(ctx) })
	s.Spool, s.dir = opened, dir
	s.stop = func() {
		cancel()
		serving.Wait()
		opened.Close(ctx)
	}
	s.t.Cleanup(s.stop)
}

func (s *smallSpool) logger() *slog.Logger { return slog.New(slog.NewTextHandler(s.t.Output(), nil)) }

// crash stops the spool, and keeps its files as they were before.
func (s *smallSpool) crash() {
	s.t.Helper()
	dir := s.t.TempDir()
	require.NoError(s.t, os.CopyFS(dir, os.DirFS(s.dir)))
	s.stop()
	s.dir = dir
}

// until waits for a condition, and shows the spool's status if it times out.
func (s *smallSpool) until(what string, condition func() bool) {
	s.t.Helper()
	testwait.For(s.t, what, func() error {
		if !condition() {
			return fmt.Errorf("spool %+v", s.Status())
		}
		return nil
	})
}

// append adds messages of about 1 kB with one event each. Like the recorder, it repeats failed ones.
func (s *smallSpool) append(n int) {
	s.t.Helper()
	for range n {
		id := uuid.NewString()
		batch := event.AppendBatch(nil, []*event.Event{{Path: fmt.Sprintf("/%0800d", rand.Int())}})
		s.until("appended", func() bool {
			ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Second)
			defer cancel()
			_, err := s.Append(ctx, id, batch)
			return err == nil
		})
		s.appended++
	}
}

// read runs a new reader until it has reported the end of the stream.
func (s *smallSpool) read() status.Stream {
	s.t.Helper()
	w := NewWriter(s.store, nil)
	r := New(Options{
		Node: "n1", Stream: spool.StreamName("n1"), Reader: "r", Writer: w, Logger: s.logger(),
		Connect: func() (*nats.Conn, error) { return s.Connect("test") },
	})

	ctx, stop := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { w.Serve(ctx) })
	running.Go(func() { r.Serve(ctx) })

	s.until("everything is read", func() bool {
		st := r.Status()
		return st.Segments != nil && st.Error == "" && st.Sequence >= s.Status().Last
	})
	return r.Status()
}

// file returns the path of a file of the stream.
func (s *smallSpool) file(name string) string {
	return filepath.Join(s.dir, "nats/jetstream/$G/streams", spool.StreamName("n1"), name)
}

// change rewrites a file of the stream in place.
func (s *smallSpool) change(name string, edit func(data []byte) []byte) {
	s.t.Helper()
	data, err := os.ReadFile(s.file(name))
	if err == nil {
		err = os.WriteFile(s.file(name), edit(data), 0o600)
	}
	require.NoError(s.t, err)
}

func (s *smallSpool) remove(name string) {
	s.t.Helper()
	require.NoError(s.t, os.RemoveAll(s.file(name)))
}

func flipInMiddle(data []byte) []byte {
	data[len(data)/2+bytes.Index(data[len(data)/2:], []byte("0000"))] ^= 1
	return data
}

func flipInFirst(data []byte) []byte { data[500] ^= 1; return data }
func flipInLast(data []byte) []byte  { data[len(data)-500] ^= 1; return data }
func cutInHalf(data []byte) []byte   { return data[:len(data)/2] }

// damages are for a stream with three files of messages.
var damages = map[string]func(s *smallSpool){
	"wrong bit in the first message": func(s *smallSpool) { s.change("msgs/1.blk", flipInFirst) },
	"wrong bit in the first file":    func(s *smallSpool) { s.change("msgs/1.blk", flipInMiddle) },
	"wrong bit in the middle file":   func(s *smallSpool) { s.change("msgs/2.blk", flipInMiddle) },
	"wrong bit in the last file":     func(s *smallSpool) { s.change("msgs/3.blk", flipInMiddle) },
	"wrong bit in the last message":  func(s *smallSpool) { s.change("msgs/3.blk", flipInLast) },
	"first file cut":                 func(s *smallSpool) { s.change("msgs/1.blk", cutInHalf) },
	"middle file cut":                func(s *smallSpool) { s.change("msgs/2.blk", cutInHalf) },
	"last file cut":                  func(s *smallSpool) { s.change("msgs/3.blk", cutInHalf) },
	"last file empty":                func(s *smallSpool) { s.change("msgs/3.blk", func([]byte) []byte { return nil }) },
	"first file missing":             func(s *smallSpool) { s.remove("msgs/1.blk") },
	"middle file missing":            func(s *smallSpool) { s.remove("msgs/2.blk") },
	"last file missing":              func(s *smallSpool) { s.remove("msgs/3.blk") },
	"all messages missing":           func(s *smallSpool) { s.remove("msgs/1.blk"); s.remove("msgs/2.blk"); s.remove("msgs/3.blk") },
	"stream missing":                 func(s *smallSpool) { s.remove("") },
	"metadata and last file cut":     func(s *smallSpool) { s.change("meta.inf", cutInHalf); s.change("msgs/3.blk", cutInHalf) },
}

// Every acknowledged message is either stored or counted as lost, once, without a later one that
// reveals the gap.
func TestMessagesOfDamagedFilesAreCounted(t *testing.T) {
	ends := map[string]func(s *smallSpool){"crash": (*smallSpool).crash, "stop": func(s *smallSpool) { s.stop() }}
	for name, damage := range damages {
		for end, endRun := range ends {
			for _, readBefore := range []int{0, 10} {
				if testing.Short() && (end == "crash") != (readBefore == 0) {
					continue
				}
				t.Run(fmt.Sprintf("%s after a %s with %d read", name, end, readBefore), func(t *testing.T) {
					t.Parallel()
					s := newSmallSpool(t)
					s.append(readBefore)
					s.read()
					s.append(40 - readBefore)
					s.stop()
					s.open(s.dir) // so that damage can span incarnations
					s.append(40)

					endRun(s)
					damage(s)
					s.open(s.dir)
					got := s.read()
					assert.Equal(t, got.Lost, got.Destroyed, "all lost events must count as destroyed")
					assert.Equal(t, int64(s.appended-readBefore), got.Events+got.Lost, "each unread event must be stored (%d) or lost (%d)", got.Events, got.Lost)

					s.append(1)
					if got := s.read(); got.Events != 1 {
						t.Errorf("%d events stored after the damage, want 1", got.Events)
					}
					got = s.read()
					assert.Zero(t, got.Events, "events that a restarted reader stores again")
					assert.Zero(t, got.Lost, "losses that a restarted reader counts again")
				})
			}
		}
	}
}

func TestDamageOfStoredMessagesIsNoLoss(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSmallSpool(t)
			s.append(80)
			s.read()

			s.crash()
			damage(s)
			s.open(s.dir)
			s.append(1)

			got := s.read()
			assert.EqualValues(t, 1, got.Events, "stored events")
			assert.Zero(t, got.Lost, "lost events")
			assert.True(t, got.DestroyedAt.IsZero(), "damage is reported at %v", got.DestroyedAt)
		})
	}
}

func TestDamageWhileTheSpoolRunsIsCounted(t *testing.T) {
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSmallSpool(t)
			s.append(80)
			runtime.GC() // drops the files that the server has cached

			damage(s)
			s.append(3)
			if got := s.read(); got.Events+got.Lost != 83 {
				t.Errorf("of 83 events, %d are stored and %d lost", got.Events, got.Lost)
			}
		})
	}
}

// The server uses a message's length and sequence before it verifies them, and its checksum doesn't cover the length of
// the headers.
func TestEveryWrongByteAtTheStartOfAMessageIsCounted(t *testing.T) {
	for offset := range 48 {
		if testing.Short() && offset%8 != 1 {
			continue
		}
		t.Run(fmt.Sprint(offset), func(t *testing.T) {
			t.Parallel()
			s := newSmallSpool(t)
			s.append(6)
			s.stop()
			s.change("msgs/1.blk", func(data []byte) []byte {
				data[len(data)/2+offset] ^= 1 << (offset % 8)
				return data
			})

			s.open(s.dir)
			if got := s.read(); got.Events+got.Destroyed != 6 {
				t.Errorf("of 6 events, %d are stored and %d destroyed", got.Events, got.Destroyed)
			}
		})
	}
}

func TestLossIsCountedAfterSeveralRestarts(t *testing.T) {
	s := newSmallSpool(t)
	for range 2 {
		s.append(10)
		s.crash()
		s.change("msgs/1.blk", cutInHalf)
		s.open(s.dir)
		s.stop()
		s.open(s.dir)
	}
	s.append(1)

	got := s.read()
	assert.NotZero(t, got.Lost, "lost events")
	assert.EqualValues(t, 21, got.Events+got.Lost, "each event must be stored (%d) or lost (%d)", got.Events, got.Lost)
}

func TestMessagesThatTheSpoolHasDeletedAreNotDestroyed(t *testing.T) {
	s := newSmallSpool(t)
	s.append(5)
	s.read()
	s.RemoveReader("r")
	s.append(95)
	s.SetPosition("other", 100)
	s.until("the full spool has deleted messages", func() bool { return s.Status().First > 6 })
	s.crash()
	s.open(s.dir)

	behind := s.read()
	assert.NotZero(t, behind.Lost, "a reader that was behind: Lost")
	assert.Zero(t, behind.Destroyed, "a reader that was behind: Destroyed")
	assert.True(t, behind.DestroyedAt.IsZero(), "a reader that was behind reports damage at %v", behind.DestroyedAt)

	clear(s.store.offsets)
	fresh := s.read()
	assert.Zero(t, fresh.Lost, "a new reader: Lost")
	assert.NotZero(t, fresh.Events, "a new reader: Events")
}

// The reader's connection outlives a start of the spool here, as it does with --nats-url, or if it connects while
// the spool starts.
func TestReaderFindsMessagesThatReuseLostSequences(t *testing.T) {
	s := newSmallSpool(t)
	s.append(20)
	s.read()
	before := s.Status().Incarnation
	s.crash()
	s.change("msgs/1.blk", cutInHalf)
	s.open(s.dir)
	s.append(20)

	r := New(Options{Node: "n1", Store: s.store})
	staleHistory := []status.Segment{{Incarnation: before, First: 1}}
	next := message{sequence: 21, incarnation: s.Status().Incarnation}
	if _, err := r.receive(next, staleHistory, 21); !errors.Is(err, errNewIncarnation) {
		t.Fatalf("a message of the new incarnation: got %v, want the session to end", err)
	}
	if _, err := r.receive(next, staleHistory, 21); err != nil {
		t.Errorf("if the history still lacks the incarnation: got %v, want the message", err)
	}

	s.read() // the next session
	if got := len(s.store.stored); got != 40 {
		t.Errorf("stored %d messages, want 40", got)
	}
}

// message is a message of a stream without a body.
type message struct {
	jetstream.Msg
	sequence    uint64
	incarnation string
}

func (m message) Metadata() (*jetstream.MsgMetadata, error) {
	return &jetstream.MsgMetadata{Sequence: jetstream.SequencePair{Stream: m.sequence}}, nil
}

func (m message) Headers() nats.Header { return nats.Header{"Tallygate-Incarnation": {m.incarnation}} }

func (message) Data() []byte { return nil }
