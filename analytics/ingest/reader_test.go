package ingest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// fakeStore records the sequences of stored messages. If fail returns an error, the write fails.
type fakeStore struct {
	mu sync.Mutex // held during Write, for tests that look while a writer runs

	stored  []uint64
	aside   []uint64
	writes  int
	offsets map[[16]byte]uint64 // nil: not kept
	fail    func(write int, messages []store.Message) error
}

func (s *fakeStore) Write(_ context.Context, messages []store.Message) (store.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.writes++
	if s.fail != nil {
		if err := s.fail(s.writes, messages); err != nil {
			return store.Result{}, err
		}
	}
	var result store.Result
	for _, m := range messages {
		s.stored = append(s.stored, m.Sequence)
		if s.offsets != nil {
			s.offsets[m.Incarnation] = m.Sequence
		}
		if m.Unreadable != nil {
			s.aside = append(s.aside, m.Sequence)
		}
		for _, e := range m.Events {
			result.Rows = append(result.Rows, store.Row{Event: e})
		}
	}
	return result, nil
}

func (s *fakeStore) Offsets(context.Context, string) (map[[16]byte]uint64, error) {
	return maps.Clone(s.offsets), nil
}

func batchOf(n int) []received {
	var batch []received
	for i := range n {
		batch = append(batch, received{
			message: store.Message{Sequence: uint64(i + 1), Events: []*event.Event{{Path: fmt.Sprint(i + 1), Time: time.Now()}}},
			payload: []byte("payload"),
		})
	}
	return batch
}

func upTo(n int) (list []uint64) {
	for i := range n {
		list = append(list, uint64(i+1))
	}
	return list
}

func TestFailedWritesAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{fail: func(write int, _ []store.Message) error {
			if write <= 12 {
				return errors.New("disk full")
			}
			return nil
		}}
		r := New(Options{Store: s})
		require.NoError(t, r.commit(t.Context(), batchOf(100)))

		assert.Equal(t, upTo(100), s.stored, "stored messages")
		assert.Empty(t, s.aside, "messages set aside")

		status := r.Status()
		assert.EqualValues(t, 100, status.Sequence, "sequence in the status")
		assert.EqualValues(t, 100, status.Events, "events in the status")
		assert.Empty(t, status.Error, "error in the status")
		assert.Len(t, r.stored, 1, "signals that messages were stored")
	})
}

func TestOnlyTheRejectedMessageIsSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{fail: func(_ int, messages []store.Message) error {
			for _, m := range messages {
				if m.Unreadable != nil {
					assert.Equal(t, "payload", string(m.Unreadable), "content of message %d, which is set aside", m.Sequence)
					assert.Equal(t, "no such value", m.Reason, "reason for setting message %d aside", m.Sequence)
				}
				if (m.Sequence == 37 || m.Sequence == 80) && m.Unreadable == nil {
					return errors.New("no such value")
				}
			}
			return nil
		}}
		r := New(Options{Store: s})
		require.NoError(t, r.commit(t.Context(), batchOf(100)))

		assert.Equal(t, upTo(100), s.stored, "stored messages")
		assert.Equal(t, []uint64{37, 80}, s.aside, "messages set aside")

		status := r.Status()
		assert.EqualValues(t, 2, status.Unreadable, "unreadable messages in the status")
		assert.EqualValues(t, 98, status.Events, "events in the status")
	})
}

func TestFailingStoreSetsNothingAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{fail: func(int, []store.Message) error { return errors.New("broken") }}
		r := New(Options{Store: s})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		assert.ErrorIs(t, r.commit(ctx, batchOf(10)), context.DeadlineExceeded)

		assert.Empty(t, s.stored, "stored messages")
		assert.GreaterOrEqual(t, s.writes, 1000, "attempts to write in an hour")
		assert.NotEmpty(t, r.Status().Error, "error in the status")
	})
}

// The store can only be replaced while nothing holds this lock.
func TestWritesHoldTheLock(t *testing.T) {
	s := &fakeStore{}
	g := NewWriter(s, nil)
	s.fail = func(int, []store.Message) error {
		if g.writing.TryLock() {
			g.writing.Unlock()
			t.Error("the store could be replaced during a write")
		}
		return nil
	}
	p := newWriteRequest(t.Context())
	p.add(store.Message{Node: "n", Sequence: 1})
	g.write(t.Context(), []*writeRequest{p})

	o := <-p.answer
	require.NoError(t, o.err)
	assert.Equal(t, upTo(1), s.stored, "stored messages")
}

func TestFeedDropsEventsForSlowSubscribers(t *testing.T) {
	var f Feed
	slow, cancelSlow := f.Subscribe()
	rows := func(n int) (list []store.Row) {
		for i := range n {
			list = append(list, store.Row{Event: &event.Event{Path: fmt.Sprint(i)}, Counted: true})
		}
		return list
	}
	f.send(rows(10 * feedLength))
	quick, cancelQuick := f.Subscribe()
	f.send(rows(1))
	got := <-quick
	assert.Equal(t, "0", got.Path, "path of a new subscriber's first event")
	assert.True(t, got.Counted, "the event must be marked as counted")

	cancelSlow()
	cancelSlow()
	New(Options{Feed: &f}).committed(batchOf(1), rows(feedLength+1))
	require.Len(t, quick, feedLength, "events queued for the remaining subscriber")
	assert.Equal(t, "1", (<-quick).Path, "oldest queued event; the newest ones must be kept")

	for len(quick) > 0 {
		<-quick
	}
	n := 0
	for range slow {
		n++
	}
	if n != feedLength {
		t.Errorf("slow subscriber got %d events, want %d", n, feedLength)
	}
	f.Close()
	if _, open := <-quick; open {
		t.Error("the subscription is open after Close")
	}
	cancelQuick()
	late, cancel := f.Subscribe()
	cancel()
	if got, open := <-late; open {
		t.Errorf("new subscription after Close returned %+v", got)
	}
}

// While the disk or memory is short, only the small write that sets a message aside would succeed.
func TestFailuresOfTheStoreSetNothingAside(t *testing.T) {
	for err, failures := range map[error]int{
		&duckdb.Error{Type: duckdb.ErrorTypeOutOfMemory}: 20, &duckdb.Error{Type: duckdb.ErrorTypeIO}: 20, &duckdb.Error{Type: duckdb.ErrorTypeTransaction}: 20,
		errors.New("No space left on device"): 20, store.ErrUnavailable: 20, errInterrupted: 20,
		errors.New("Failed to commit"): 20, errors.New("IO Error"): 20, errors.New("Out of Memory"): 20,
		errors.New("it may pass"): maxMessageTries - 1,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &fakeStore{fail: func(write int, messages []store.Message) error {
				if write <= failures && messages[0].Unreadable == nil {
					return fmt.Errorf("count pulls: %w", err)
				}
				return nil
			}}
			failed := New(Options{Store: s}).commit(t.Context(), batchOf(3))
			require.NoError(t, failed, "the store fails with %#v", err)
			assert.Equal(t, upTo(3), s.stored, "stored messages after %#v", err)
			assert.Empty(t, s.aside, "messages set aside after %#v", err)
		})
	}
}

func TestOneFailingStreamDoesNotStopTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{fail: func(_ int, messages []store.Message) error {
			if slices.ContainsFunc(messages, func(m store.Message) bool { return m.Sequence == 3 }) {
				return errors.New("no such value")
			}
			return nil
		}}
		w := NewWriter(s, nil)
		go w.Serve(t.Context())
		results := make(chan error, 5)
		write := func(ctx context.Context, sequences ...uint64) {
			for _, sequence := range sequences {
				go func() { _, err := w.Write(ctx, []store.Message{{Sequence: sequence}}); results <- err }()
				synctest.Wait()
			}
		}
		expect := func(after time.Duration, writes, stored int) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()

			s.mu.Lock()
			defer s.mu.Unlock()
			assert.Equal(t, writes, s.writes, "writes")
			assert.Len(t, s.stored, stored, "stored messages")
		}
		write(t.Context(), 1, 2)
		expect(groupWait, 1, 2)
		write(t.Context(), 3, 4)
		expect(firstInterval-1, 1, 2)
		expect(groupWait+1, 4, 3)

		// The store may have been replaced since a reader was stopped.
		time.Sleep(firstInterval)
		stopped, stop := context.WithCancel(t.Context())
		write(stopped, 5)
		stop()
		expect(time.Second, 4, 3)
		failed := 0
		for range 5 {
			if <-results != nil {
				failed++
			}
		}
		if failed != 2 {
			t.Errorf("%d writes failed, want the third and the fifth", failed)
		}
	})
}

func TestPausesBetweenConnectionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		r := New(Options{Connect: func() (*nats.Conn, error) { attempts.Add(1); return nil, errors.New("refused") }})
		go r.Serve(t.Context())
		time.Sleep(time.Hour)
		synctest.Wait()
		before := attempts.Load()
		time.Sleep(time.Minute)
		synctest.Wait()
		r.Wake()
		synctest.Wait()

		assert.EqualValues(t, 5, attempts.Load()-before, "attempts: four in a minute, and one when woken")
		assert.Equal(t, "connect: refused", r.Status().Error, "error in the status")
	})
}

func TestTheFeedHasTheFieldsOfReports(t *testing.T) {
	e := &event.Event{
		ID: [16]byte{1}, Time: time.Unix(1, 0), Type: "t", Owner: "o", PackageID: "id", Package: "p", Pixel: "x", Version: "v\xff", Platform: "linux",
		Client: "curl", Country: "DE", Domain: "d", Path: "/", Status: 302, Bot: true,
	}
	want := report.Latest{
		ID: event.FormatID(e.ID), Time: e.Time.UTC(), Type: "t", Owner: "o", PackageID: "id", Package: "p", Pixel: "x", Version: "v\uFFFD", Platform: "linux",
		Client: "curl", Country: "DE", Domain: "d", Path: "/", Status: 302, Bot: true,
	}
	if got := toLatest(&store.Row{Event: e}); got != want {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestEachReaderOfAGroupGetsItsOwnResult(t *testing.T) {
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1})
	require.NoError(t, err)
	defer s.Close(t.Context())
	counts := []int{2, 0, 1}
	var group []*writeRequest
	for i, n := range counts {
		group = append(group, newWriteRequest(t.Context()))
		group[i].add(store.Message{Node: fmt.Sprint(i), Sequence: 1, Events: slices.Repeat([]*event.Event{{Time: time.Now()}}, n)})
	}
	NewWriter(s, nil).write(t.Context(), group)
	for i, n := range counts {
		o := <-group[i].answer
		require.NoError(t, o.err, "reader %d", i)
		assert.Len(t, o.rows, n, "reader %d: rows", i)
		assert.Empty(t, group[i].answer, "reader %d: further results", i)
	}

	defer func() {
		assert.NotNil(t, recover(), "the store's panic must reach the caller")
		if assert.NotEmpty(t, group[2].answer, "result for a reader after the panic") {
			assert.ErrorIs(t, (<-group[2].answer).err, errInterrupted)
		}
	}()
	NewWriter(&fakeStore{fail: func(int, []store.Message) error { panic("test") }}, nil).write(t.Context(), group)
}

func TestGapsAreCountedOnceAndLeaveOutStoredMessages(t *testing.T) {
	var gaps []Gap
	r := New(Options{Node: "n", Gap: func(g Gap) error { gaps = append(gaps, g); return nil }})
	r.offsets = map[[16]byte]uint64{{}: 4}
	for _, to := range []uint64{5, 7} {
		assert.NoError(t, r.reportGap([16]byte{}, 2, to))
		r.countLost(5, 7) // each session finds it
	}
	assert.Equal(t, []Gap{{Node: "n", From: 5, To: 7}}, gaps, "gaps")
	assert.EqualValues(t, 2, r.Status().Lost, "lost messages")
}
