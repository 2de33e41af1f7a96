package recorder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/routing/event"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeSpool stores batches and ignores repeated ids, like a stream with duplicate detection. Tests
// inject faults with before, which runs at the start of Append, and after, which runs once the
// batch is stored. Both get the number of the attempt.
type fakeSpool struct {
	mu         sync.Mutex
	stored     map[string]bool
	batches    [][]*event.Event
	attempts   int
	unwritable error
	before     func(attempt int) error
	after      func(attempt int) error
}

func (s *fakeSpool) Append(ctx context.Context, id string, payload []byte) (uint64, error) {
	s.mu.Lock()
	s.attempts++
	attempt, before, after := s.attempts, s.before, s.after
	s.mu.Unlock()
	if before != nil {
		if err := before(attempt); err != nil {
			return 0, err
		}
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	batch, err := event.AppendUnpacked(nil, payload)
	if err != nil {
		panic(err)
	}
	events, err := event.DecodeBatch(batch)
	if err != nil {
		panic(err)
	}
	s.mu.Lock()
	if s.stored == nil {
		s.stored = map[string]bool{}
	}
	if !s.stored[id] {
		s.stored[id] = true
		s.batches = append(s.batches, events)
	}
	s.mu.Unlock()
	if after != nil {
		return 0, after(attempt)
	}
	return 0, nil
}

func (s *fakeSpool) Writable() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unwritable
}

func (s *fakeSpool) setUnwritable(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unwritable = err
}

func (s *fakeSpool) sizes() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	var sizes []int
	for _, b := range s.batches {
		sizes = append(sizes, len(b))
	}
	return sizes
}

// paths returns the number of stored events for each path.
func (s *fakeSpool) paths() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	paths := map[string]int{}
	for _, b := range s.batches {
		for _, e := range b {
			paths[e.Path]++
		}
	}
	return paths
}

// started returns a recorder that runs under a supervisor until the test ends.
func started(t *testing.T, o Options) *Recorder {
	r, super := New(o), suture.New("test", suture.Spec{EventHook: func(suture.Event) {}})
	super.Add(r)
	done := super.ServeBackground(t.Context())
	t.Cleanup(func() { <-done })
	return r
}

func eventAt(path string) *event.Event { return &event.Event{Path: path} }

func record(r *Recorder, n int) {
	for i := range n {
		r.Record(eventAt(fmt.Sprint(i)))
	}
}

func TestRecordedEventsAreAppendedTogetherAfterADelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{}
		r := started(t, Options{Spool: spool, Node: "n1", Region: "eu"})
		record(r, 2)
		time.Sleep(99 * time.Millisecond)
		record(r, 1) // doesn't delay the others
		synctest.Wait()
		if got := spool.sizes(); len(got) != 0 {
			t.Fatalf("appended before the delay: %v", got)
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if got := spool.sizes(); !slices.Equal(got, []int{3}) {
			t.Fatalf("batches of %v, want one of 3", got)
		}
		e := spool.batches[0][0]
		assert.Equal(t, "n1", e.Node, "Node")
		assert.Equal(t, "eu", e.Region, "Region")
		assert.False(t, e.Time.IsZero(), "the event has no time")
		assert.EqualValues(t, 7, e.ID[6]>>4, "UUID version of the ID")

		assert.Equal(t, Stats{Recorded: 3}, r.Stats(), "Stats")
	})
}

func TestFullBatchesAreAppendedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{}
		r := started(t, Options{Spool: spool})
		record(r, 1024+10)
		synctest.Wait()
		if got := spool.sizes(); !slices.Equal(got, []int{1024}) {
			t.Fatalf("batches of %v, want one of 1024", got)
		}
		time.Sleep(100 * time.Millisecond)
		synctest.Wait()
		if got := spool.sizes(); !slices.Equal(got, []int{1024, 10}) {
			t.Errorf("batches of %v", got)
		}
	})
}

func TestConcurrentStoreCallsShareABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		spool := &fakeSpool{before: func(int) error { <-gate; return nil }}
		r := started(t, Options{Spool: spool})
		results := make(chan error, 21)
		store := func() { results <- r.Store(t.Context(), []*event.Event{eventAt("x")}) }
		go store()
		synctest.Wait()
		for range 20 {
			go store()
		}
		record(r, 5)
		synctest.Wait()
		close(gate)
		synctest.Wait()
		if got := spool.sizes(); !slices.Equal(got, []int{1, 25}) {
			t.Fatalf("batches of %v, want [1 25]", got)
		}
		for range 21 {
			assert.NoError(t, <-results)
		}
	})
}

// Without a pause between messages, each caller would get a message of its own on a fast disk.
func TestStoreCallsShareMessagesOnAFastSpool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(int) error { time.Sleep(100 * time.Microsecond); return nil }}
		r := started(t, Options{Spool: spool})
		var callers sync.WaitGroup
		for range 200 { // within 10 ms
			callers.Go(func() {
				assert.NoError(t, r.Store(t.Context(), []*event.Event{eventAt("x")}))
			})
			time.Sleep(50 * time.Microsecond)
		}
		callers.Wait()

		assert.Equal(t, 200, spool.paths()["x"], "stored events")
		assert.LessOrEqual(t, len(spool.sizes()), 15, "messages")
	})
}

func TestStoreSplitsLargeBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{}
		r := started(t, Options{Spool: spool, MaxBatch: 256})
		events := make([]*event.Event, 1000)
		for i := range events {
			events[i] = eventAt(fmt.Sprint(i))
		}
		require.NoError(t, r.Store(t.Context(), events))
		if got := len(spool.paths()); got != 1000 {
			t.Errorf("%d events stored, batches of %v", got, spool.sizes())
		}
		e := spool.batches[3][0]
		assert.False(t, e.Time.IsZero(), "the event has no time")
		assert.NotZero(t, e.ID, "ID")
		assert.Equal(t, Stats{Recorded: 1000}, r.Stats(), "Stats")

		// Servers limit the size of messages.
		huge, before := eventAt(strings.Repeat("x", event.MaxString)), len(spool.sizes())
		huge.Page, huge.Referer, huge.UserAgent = huge.Path, huge.Path, huge.Path
		require.NoError(t, r.Store(t.Context(), slices.Repeat([]*event.Event{huge}, 200)))
		assert.Equal(t, 1001, len(spool.paths()), "number of stored paths")

		size := spool.sizes()[before] * len(event.AppendEvent(nil, huge))
		assert.LessOrEqual(t, size, 1<<20, "bytes in a batch of huge events")
		assert.Equal(t, 256, slices.Max(spool.sizes()), "events in the largest batch of %v", spool.sizes())
	})
}

func TestFullQueueDropsRecordsWhileStoreWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		spool := &fakeSpool{before: func(int) error { <-gate; return nil }}
		r := started(t, Options{Spool: spool, MaxBytes: 1000, AppendTimeout: time.Hour})
		record(r, 100)
		got := r.Stats()
		require.NotZero(t, got.Dropped, "Dropped")
		require.NotZero(t, got.Waiting, "Waiting")
		require.EqualValues(t, 100, got.Dropped+int64(got.Waiting), "each event must be dropped or waiting: %+v", got)
		require.WithinDuration(t, time.Now(), r.LastDrop(), 0, "LastDrop")

		begun := time.Now()
		err := r.Store(t.Context(), []*event.Event{eventAt("late")})
		assert.ErrorIs(t, err, event.ErrUnavailable)
		assert.Equal(t, 10*time.Second, time.Since(begun), "time that Store waited")

		result := make(chan error)
		go func() { result <- r.Store(t.Context(), []*event.Event{eventAt("patient")}) }()
		synctest.Wait()
		close(gate)
		if err := <-result; err != nil {
			t.Errorf("caller that waited for the spool: %v", err)
		}
	})
}

// Otherwise, callers that give up would fill the memory while the spool stalls.
func TestEventsOfCallersThatGaveUpAreNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{}
		r := New(Options{Spool: spool})
		assert.ErrorIs(t, r.Store(t.Context(), []*event.Event{eventAt("late")}), event.ErrUnavailable)
		assert.Zero(t, r.Stats().Waiting, "waiting events")

		record(r, 1)
		require.NoError(t, r.Flush(t.Context()))
		assert.Equal(t, []int{1}, spool.sizes(), "batch sizes; stored %v", spool.paths())
	})
}

func TestRetriesKeepTheBatchID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The first attempt is stored, but its acknowledgement is lost.
		spool := &fakeSpool{after: func(attempt int) error {
			if attempt == 1 {
				return errors.New("no answer")
			}
			return nil
		}}
		r := started(t, Options{Spool: spool})
		assert.NoError(t, r.Store(t.Context(), []*event.Event{eventAt("x")}))
		assert.Equal(t, 2, spool.attempts, "attempts")
		assert.Equal(t, 1, spool.paths()["x"], "stored copies of the event")
	})
}

func TestUnwritableSpoolFailsStoreAndKeepsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("disk full")
		spool := &fakeSpool{}
		spool.before = func(attempt int) error {
			if attempt == 1 {
				spool.setUnwritable(broken) // while a caller waits
			}
			return spool.Writable()
		}
		r := started(t, Options{Spool: spool})
		record(r, 3)
		err := r.Store(t.Context(), []*event.Event{eventAt("caller")})
		assert.ErrorIs(t, err, event.ErrUnavailable, "waiting caller")
		assert.ErrorIs(t, err, broken, "waiting caller")

		begun := time.Now()
		err = r.Store(t.Context(), []*event.Event{eventAt("caller")})
		assert.ErrorIs(t, err, event.ErrUnavailable, "next caller")
		assert.Zero(t, time.Since(begun), "time that the next caller waited")

		time.Sleep(time.Minute)
		spool.setUnwritable(nil)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		got := spool.paths()
		require.Len(t, got, 3, "events stored after the spool recovered")
		assert.Zero(t, got["caller"], "stored events of the refused callers")

		assert.Equal(t, Stats{Recorded: 3}, r.Stats(), "Stats")
	})
}

func TestCallersGetAnErrorAfterThreeAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(int) error { return errors.New("no answer") }}
		err := started(t, Options{Spool: spool}).Store(t.Context(), []*event.Event{eventAt("x")})
		assert.ErrorIs(t, err, event.ErrUnavailable)
		assert.Equal(t, 3, spool.attempts, "attempts")
	})
}

// A node that leaves its cluster acknowledges nothing more, but must store what it has.
func TestRefusalsLastUntilAllHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{}
		r := started(t, Options{Spool: spool})
		for _, resume := range []func(){r.Refuse(), r.Refuse()} {
			r.Record(eventAt("recorded"))
			err := r.Store(t.Context(), []*event.Event{eventAt("refused")})
			assert.ErrorIs(t, err, event.ErrUnavailable, "Store during a refusal")
			assert.NoError(t, r.Flush(t.Context()), "Flush during a refusal")

			resume()
		}

		require.NoError(t, r.Store(t.Context(), []*event.Event{eventAt("stored")}), "Store after the refusals")
		assert.Equal(t, map[string]int{"recorded": 2, "stored": 1}, spool.paths(), "stored events")
	})
}

// Of two imported events with the same unique ID, the one with the later ID counts, whatever their times.
func TestImportsKeepTheirFieldsAndGetIDsOfNow(t *testing.T) {
	e := &event.Event{Time: time.Unix(1e9, 0), Node: "imported", Region: "us"}
	before := event.NewID(time.Now().Add(-time.Second))
	New(Options{Node: "n1", Region: "eu"}).Record(e)

	assert.Equal(t, int64(1e9), e.Time.Unix(), "Time")
	assert.Equal(t, "imported", e.Node, "Node")
	assert.Equal(t, "us", e.Region, "Region")
	assert.GreaterOrEqual(t, bytes.Compare(e.ID[:], before[:]), 0, "the ID %x sorts before %x, which is a second old", e.ID, before)

	id := e.ID
	if New(Options{}).Record(e); e.ID != id {
		t.Error("the event got another ID")
	}
}

func TestPanicsInServeLoseNoEvents(t *testing.T) {
	for _, step := range []string{"append", "appended"} {
		t.Run("at "+step, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				spool := &fakeSpool{}
				panics := 2
				r := started(t, Options{Spool: spool, Fault: func(at string) {
					if at == step && panics > 0 {
						panics--
						panic("test")
					}
				}})
				record(r, 10)
				assert.NoError(t, r.Store(t.Context(), []*event.Event{eventAt("caller")}))
				got := spool.paths()
				require.Len(t, got, 11, "stored events")
				assert.Equal(t, 1, got["caller"], "stored copies of the caller's event")
				assert.Equal(t, 1, got["0"], "stored copies of the first recorded event")
			})
		})
	}
}

func TestBatchIsDroppedAfterRepeatedPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(attempt int) error {
			if attempt <= maxPanics {
				panic("test")
			}
			return nil
		}}
		r := started(t, Options{Spool: spool})
		r.stats.Dropped = 5 // earlier
		record(r, 2)
		assert.ErrorIs(t, r.Store(t.Context(), []*event.Event{eventAt("caller")}), event.ErrUnavailable)
		assert.NoError(t, r.Store(t.Context(), []*event.Event{eventAt("next")}))
		assert.Equal(t, Stats{Recorded: 1, Dropped: 7}, r.Stats(), "Stats")
		assert.False(t, r.LastDrop().IsZero(), "the time of the drop is missing")
	})
}

func TestRecordDoesNotWaitForAStalledServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		spool := &fakeSpool{}
		r := started(t, Options{Spool: spool, Fault: func(string) { <-gate }})
		begun := time.Now()
		record(r, 1000)
		synctest.Wait()
		if time.Since(begun) != 0 {
			t.Error("Record waited")
		}
		time.Sleep(time.Minute)
		close(gate)
		time.Sleep(time.Second)
		synctest.Wait()
		if got := len(spool.paths()); got != 1000 {
			t.Errorf("%d of 1000 stored after the stall", got)
		}
	})
}

func TestFlushStoresAllEvents(t *testing.T) {
	for _, running := range []bool{true, false} {
		t.Run(fmt.Sprintf("Serve running: %v", running), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				spool := &fakeSpool{}
				r := New(Options{Spool: spool})
				if running {
					r = started(t, r.opts)
				}
				record(r, 600)
				require.NoError(t, r.Flush(t.Context()))
				if got := len(spool.paths()); got != 600 {
					t.Errorf("%d of 600 stored", got)
				}
				r.Close()
				record(r, 1)
				if err := r.Store(t.Context(), []*event.Event{eventAt("x")}); !errors.Is(err, event.ErrUnavailable) {
					t.Errorf("Store after Close: %v", err)
				}
				assert.Equal(t, Stats{Recorded: 600, Dropped: 1}, r.Stats(), "Stats")
			})
		})
	}
}

func TestFlushSurvivesPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(attempt int) error {
			if attempt < maxPanics {
				panic("test")
			}
			return nil
		}}
		r := New(Options{Spool: spool})
		record(r, 3)
		require.NoError(t, r.Flush(t.Context()))
		assert.Len(t, spool.paths(), 3, "stored events")
	})
}

func TestFlushStopsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(int) error { return errors.New("stuck") }}
		r := New(Options{Spool: spool})
		record(r, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		assert.Error(t, r.Flush(ctx))
		if got := r.Stats().Waiting; got != 1 {
			t.Errorf("%d events waiting, want 1", got)
		}
	})
}

// With any sequence of failures: acknowledged ⊆ stored ⊆ attempted, and nothing is stored twice.
func TestAcknowledgedEventsAreStoredOnce(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		synctest.Test(t, func(t *testing.T) {
			type failure struct{ before, after, panics bool }
			failures := rapid.SliceOfN(rapid.Custom(func(rt *rapid.T) failure {
				return failure{rapid.Bool().Draw(rt, "refused"), rapid.Bool().Draw(rt, "answer lost"), rapid.IntRange(0, 9).Draw(rt, "panics") == 0}
			}), 0, 30).Draw(rt, "failures")
			at := func(attempt int) failure {
				if attempt > len(failures) {
					return failure{}
				}
				return failures[attempt-1]
			}
			spool := &fakeSpool{}
			spool.before = func(attempt int) error {
				f := at(attempt)
				if f.panics {
					panic("test")
				}
				if f.before {
					return errors.New("refused")
				}
				return nil
			}
			spool.after = func(attempt int) error {
				if at(attempt).after {
					return errors.New("answer lost")
				}
				return nil
			}
			r := started(t, Options{Spool: spool, MaxBatch: 4, MaxBytes: 4000})
			var mu sync.Mutex
			acked, attempted := map[string]bool{}, map[string]bool{}
			var wg sync.WaitGroup
			for c, n := range rapid.SliceOfN(rapid.IntRange(1, 9), 1, 8).Draw(rt, "callers") {
				wg.Go(func() {
					for i := range n {
						name := fmt.Sprintf("%d/%d", c, i)
						mu.Lock()
						attempted[name] = true
						mu.Unlock()
						if i%3 == 2 {
							r.Record(eventAt(name))
							continue
						}
						if r.Store(t.Context(), []*event.Event{eventAt(name)}) == nil {
							mu.Lock()
							acked[name] = true
							mu.Unlock()
						}
					}
				})
			}
			wg.Wait()
			_ = r.Flush(t.Context())
			stored := spool.paths()
			for name := range acked {
				if stored[name] != 1 {
					rt.Errorf("%s was acknowledged but stored %d times", name, stored[name])
				}
			}
			for name, n := range stored {
				assert.Equal(rt, 1, n, "stored copies of %s", name)
				assert.True(rt, attempted[name], "%s is stored, but was never sent", name)
			}
			if got := r.Stats(); got.Waiting != 0 && len(failures) == 0 {
				rt.Errorf("stats %+v", got)
			}
		})
	})
}

func BenchmarkRecord(b *testing.B) {
	r := New(Options{Spool: &discard{}, Node: "n", Region: "r"})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = r.Serve(ctx) }()
	e := &event.Event{
		Time: time.Now(), Type: event.BinaryDownload, Owner: "acme", PackageID: "0189f7ea-ae2c-7809-8aeb-b819cf5e9e7f",
		Package: "rocket-skates", PackageType: "file", Domain: "acme.gateway.localhost",
		Path: "/files/1.2.3/linux/rocket-skates-linux-1.2.3.tar.gz", Version: "1.2.3", Platform: "linux", Arch: "amd64",
		Client: "curl", ClientVersion: "8.5.0", ClientClass: "client", UserAgent: "curl/8.5.0",
		Variables: []event.Variable{{Name: "platform", Value: "linux"}, {Name: "version", Value: "1.2.3"}},
		Countable: true, Status: 302, OriginHost: "downloads.example.com", Node: "n", Region: "r",
	}
	e.ID = event.NewID(e.Time)
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			r.Record(e)
		}
	})
	b.StopTimer()
	b.ReportMetric(float64(r.Stats().Dropped)/float64(b.N), "dropped/op")
	cancel()
	<-done
}

type discard struct{}

func (*discard) Append(context.Context, string, []byte) (uint64, error) { return 0, nil }
func (*discard) Writable() error                                        { return nil }

func TestQueueIsStoredAndShrinksAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(attempt int) error {
			if attempt == 1 {
				time.Sleep(time.Minute) // the attempt times out
			}
			return nil
		}}
		r, large := New(Options{Spool: spool}), eventAt(strings.Repeat("x", 1000))
		for range 3000 {
			r.Record(large)
		}
		require.NoError(t, r.Flush(t.Context()))

		assert.Equal(t, 3000, spool.paths()[large.Path], "stored events")
		assert.LessOrEqual(t, r.queue.Cap(), 2*queueBytes, "capacity of the queue in bytes")
		assert.Equal(t, len(spool.batches)+1, spool.attempts, "attempts: one for each batch, and the failed one")
	})
}

func TestCallersWaitUntilTheirDeadlineOrTheFailureOfAnEarlierBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("no answer")
		spool := &fakeSpool{before: func(int) error { time.Sleep(10 * time.Second); return broken }}
		r := started(t, Options{Spool: spool})
		record(r, 1)
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		err := r.Store(ctx, []*event.Event{eventAt("x")})
		assert.ErrorIs(t, err, broken)
		assert.Equal(t, Stats{Waiting: 1}, r.Stats(), "Stats")
	})
}
