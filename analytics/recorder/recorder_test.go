package recorder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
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
		if e.Node != "n1" || e.Region != "eu" || e.Time.IsZero() || e.ID[6]>>4 != 7 {
			t.Errorf("missing node, region, time or id: %+v", e)
		}
		if got := r.Stats(); got != (Stats{Recorded: 3}) {
			t.Errorf("stats %+v", got)
		}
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
		if n := len(spool.sizes()); spool.paths()["x"] != 200 || n > 15 {
			t.Errorf("%d events in %d messages", spool.paths()["x"], n)
		}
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
		if e := spool.batches[3][0]; e.Time.IsZero() || e.ID == [16]byte{} || r.Stats() != (Stats{Recorded: 1000}) {
			t.Errorf("event %+v, stats %+v", e, r.Stats())
		}
		// Servers limit the size of messages.
		huge, before := eventAt(strings.Repeat("x", event.MaxString)), len(spool.sizes())
		huge.Page, huge.Referer, huge.UserAgent = huge.Path, huge.Path, huge.Path
		if err := r.Store(t.Context(), slices.Repeat([]*event.Event{huge}, 200)); err != nil || len(spool.paths()) != 1001 {
			t.Error(err)
		}
		if size := spool.sizes()[before] * len(event.AppendEvent(nil, huge)); size > 1<<20 || slices.Max(spool.sizes()) != 256 {
			t.Errorf("a batch of %d bytes; batches of %v", size, spool.sizes())
		}
	})
}

func TestFullQueueDropsRecordsWhileStoreWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		spool := &fakeSpool{before: func(int) error { <-gate; return nil }}
		r := started(t, Options{Spool: spool, MaxBytes: 1000, AppendTimeout: time.Hour})
		record(r, 100)
		got := r.Stats()
		if got.Dropped == 0 || got.Waiting == 0 || got.Dropped+int64(got.Waiting) != 100 || !r.LastDrop().Equal(time.Now()) {
			t.Fatalf("stats %+v", got)
		}
		begun := time.Now()
		err := r.Store(t.Context(), []*event.Event{eventAt("late")})
		if !errors.Is(err, event.ErrUnavailable) || time.Since(begun) != 10*time.Second {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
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
		if err := r.Store(t.Context(), []*event.Event{eventAt("late")}); !errors.Is(err, event.ErrUnavailable) || r.Stats().Waiting != 0 {
			t.Errorf("%v, stats %+v", err, r.Stats())
		}
		record(r, 1)
		if err := r.Flush(t.Context()); err != nil || !slices.Equal(spool.sizes(), []int{1}) {
			t.Errorf("%v, stored %v", err, spool.paths())
		}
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
		if spool.attempts != 2 || spool.paths()["x"] != 1 {
			t.Errorf("%d attempts, stored %v", spool.attempts, spool.paths())
		}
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
		if err := r.Store(t.Context(), []*event.Event{eventAt("caller")}); !errors.Is(err, event.ErrUnavailable) || !errors.Is(err, broken) {
			t.Errorf("waiting caller: %v", err)
		}
		begun := time.Now()
		if err := r.Store(t.Context(), []*event.Event{eventAt("caller")}); !errors.Is(err, event.ErrUnavailable) || time.Since(begun) != 0 {
			t.Errorf("next caller: %v after %v", err, time.Since(begun))
		}
		time.Sleep(time.Minute)
		spool.setUnwritable(nil)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if got := spool.paths(); len(got) != 3 || got["caller"] != 0 {
			t.Errorf("stored after the spool recovered: %v", got)
		}
		if got := r.Stats(); got != (Stats{Recorded: 3}) {
			t.Errorf("stats %+v", got)
		}
	})
}

func TestCallersGetAnErrorAfterThreeAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(int) error { return errors.New("no answer") }}
		if err := started(t, Options{Spool: spool}).Store(t.Context(), []*event.Event{eventAt("x")}); !errors.Is(err, event.ErrUnavailable) || spool.attempts != 3 {
			t.Errorf("%v after %d attempts", err, spool.attempts)
		}
	})
}

// A node that leaves its cluster acknowledges nothing more, but must store what it has.
func TestRefusalsLastUntilAllHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{}
		r := started(t, Options{Spool: spool})
		for _, resume := range []func(){r.Refuse(), r.Refuse()} {
			r.Record(eventAt("recorded"))
			if err := r.Store(t.Context(), []*event.Event{eventAt("refused")}); !errors.Is(err, event.ErrUnavailable) || r.Flush(t.Context()) != nil {
				t.Errorf("got %v, or Flush failed", err)
			}
			resume()
		}
		if err := r.Store(t.Context(), []*event.Event{eventAt("stored")}); err != nil || fmt.Sprint(spool.paths()) != "map[recorded:2 stored:1]" {
			t.Errorf("%v, stored %v", err, spool.paths())
		}
	})
}

// Of two imported events with the same unique ID, the one with the later ID counts, whatever their times.
func TestImportsKeepTheirFieldsAndGetIDsOfNow(t *testing.T) {
	e := &event.Event{Time: time.Unix(1e9, 0), Node: "imported", Region: "us"}
	before := event.NewID(time.Now().Add(-time.Second))
	New(Options{Node: "n1", Region: "eu"}).Record(e)
	if e.Time.Unix() != 1e9 || e.Node != "imported" || e.Region != "us" || bytes.Compare(e.ID[:], before[:]) < 0 {
		t.Errorf("got %+v", e)
	}
	id := e.ID
	if New(Options{}).Record(e); e.ID != id {
		t.Error("the event got another ID")
	}
}

func TestEventsHaveOnlyFieldsThatAllMembersKnow(t *testing.T) {
	e := &event.Event{ID: [16]byte{1}, Time: time.Now(), Sender: event.Person, NetworkOwner: "DFN", Uncounted: event.Head}
	whole, want := *e, *e
	want.Restrict(1)
	if New(Options{Format: func() int { return 1 }}).Record(e); !reflect.DeepEqual(*e, want) || reflect.DeepEqual(*e, whole) {
		t.Errorf("got %+v, want %+v", e, want)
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
				if len(got) != 11 || got["caller"] != 1 || got["0"] != 1 {
					t.Errorf("stored %v", got)
				}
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
		if err := r.Store(t.Context(), []*event.Event{eventAt("caller")}); !errors.Is(err, event.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
		assert.NoError(t, r.Store(t.Context(), []*event.Event{eventAt("next")}))
		if got := r.Stats(); got != (Stats{Recorded: 1, Dropped: 7}) || r.LastDrop().IsZero() {
			t.Errorf("stats %+v", got)
		}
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
				if got := r.Stats(); got != (Stats{Recorded: 600, Dropped: 1}) {
					t.Errorf("stats %+v", got)
				}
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
		if err := r.Flush(t.Context()); err != nil || len(spool.paths()) != 3 {
			t.Errorf("%v, stored %v", err, spool.paths())
		}
	})
}

func TestFlushStopsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{before: func(int) error { return errors.New("stuck") }}
		r := New(Options{Spool: spool})
		record(r, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := r.Flush(ctx); err == nil {
			t.Error("no error")
		}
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
				if n != 1 || !attempted[name] {
					rt.Errorf("%s stored %d times", name, n)
				}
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
		if err := r.Flush(t.Context()); err != nil || spool.paths()[large.Path] != 3000 || r.queue.Cap() > 2*queueBytes || spool.attempts != len(spool.batches)+1 {
			t.Errorf("%v; batches of %v after %d attempts, queue of %d bytes", err, spool.sizes(), spool.attempts, r.queue.Cap())
		}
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
		if err := r.Store(ctx, []*event.Event{eventAt("x")}); !errors.Is(err, broken) || r.Stats() != (Stats{Waiting: 1}) {
			t.Errorf("%v, stats %+v", err, r.Stats())
		}
	})
}
