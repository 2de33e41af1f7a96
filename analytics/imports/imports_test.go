package imports

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/routing/event"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeStore keeps one event for each unique id, like the real store.
type fakeStore struct {
	mu    sync.Mutex
	byID  map[string]string // package by unique id
	calls int
	fail  func(call int) error
	block chan struct{} // if set, calls wait until it is closed
}

func newFakeStore() *fakeStore { return &fakeStore{byID: map[string]string{}} }

func (s *fakeStore) store(ctx context.Context, events []*event.Event) error {
	if s.block != nil {
		select {
		case <-s.block:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	for _, e := range events {
		s.byID[e.UniqueID] = e.Package
	}
	if s.fail != nil {
		return s.fail(s.calls)
	}
	return nil
}

func (s *fakeStore) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byID)
}

// lineDecoder decodes each line as the name of a package. It skips "head" and rejects "missing" and
// lines that begin with "bad".
type lineDecoder struct{}

func (lineDecoder) Decode(line []byte) (*event.Event, *Log) {
	switch s := string(line); {
	case s == "head":
		return nil, Skip
	case s == "missing":
		return nil, &Log{Type: ArtifactNotFound, Class: Warning, Message: "no such package"}
	case strings.HasPrefix(s, "bad"):
		return nil, &Log{Type: FailedToDecode, Class: Failure, Message: "is bad"}
	case strings.HasPrefix(s, "unique "):
		return &event.Event{UniqueID: s, Package: s}, nil
	default:
		return &event.Event{Package: s}, nil
	}
}

func manager(t testing.TB, dir string, o Options) *Manager {
	t.Helper()
	o.Dir = dir
	m, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func body(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "line %d\n", i+1)
	}
	return b.String()
}

func lines(s string) Records { return NewLines(strings.NewReader(s)) }

// tableRows reads a table whose first column is called head.
func tableRows(r io.Reader) *Rows {
	return NewRows(bufio.NewReaderSize(r, Buffer), func(fields []string) bool { return fields[0] == "head" })
}

var acme = Request{Owner: "acme", Target: "package p"}

func TestImportsCountLines(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store, MaxEvents: 2})
	state, err := m.Run(t.Context(), acme, lines("a\n\n  b  \r\nbad\nunique x\nmissing\nunique x\nc"), lineDecoder{})
	if err != nil {
		t.Fatal(err)
	}
	if state.Status != Done || state.Total != 7 || state.Imported != 5 || state.Failed != 2 || state.Lines != 8 {
		t.Errorf("state %+v", state)
	}
	want := map[string]string{state.ID + ":1": "a", state.ID + ":3": "b", "unique x": "unique x", state.ID + ":8": "c"}
	for id, name := range want {
		if s.byID[id] != name {
			t.Errorf("%s = %q, want %q", id, s.byID[id], name)
		}
	}
	if len(s.byID) != len(want) {
		t.Errorf("stored %v", s.byID)
	}
	if len(state.Errors) != 1 || state.Errors[0].Line != 4 || len(state.Warnings) != 1 || state.Warnings[0].Line != 6 {
		t.Errorf("samples %v, %v", state.Errors, state.Warnings)
	}
	got, err := m.Get("acme", state.ID)
	if err != nil || got.Status != Done {
		t.Errorf("Get: %+v, %v", got, err)
	}
	if _, err := m.Get("other", state.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("Get as another owner: %v", err)
	}
	var log bytes.Buffer
	if err := m.Log("acme", state.ID, &log); err != nil || strings.Count(log.String(), "\n") != 3 {
		t.Errorf("log %s, %v", log.String(), err)
	}
}

func TestEmptyBodiesAreImported(t *testing.T) {
	m := manager(t, t.TempDir(), Options{Store: newFakeStore().store})
	for _, text := range []string{"", "\n\n", " "} {
		if state, err := m.Run(t.Context(), acme, lines(text), lineDecoder{}); err != nil || state.Status != Done || state.Total != 0 {
			t.Errorf("%q: %+v, %v", text, state, err)
		}
	}
}

// blockingReader returns the bytes of first, then waits until open is closed.
type blockingReader struct {
	first io.Reader
	open  chan struct{}
}

func (g *blockingReader) Read(b []byte) (int, error) {
	if n, err := g.first.Read(b); n > 0 || err == nil {
		return n, nil
	}
	<-g.open
	return 0, io.EOF
}

func TestConcurrentImportsAreLimited(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store})
	open := make(chan struct{})
	var running sync.WaitGroup
	for i := range 15 {
		running.Go(func() {
			_, err := m.Run(t.Context(), acme, NewLines(&blockingReader{strings.NewReader("x" + strconv.Itoa(i) + "\n"), open}), lineDecoder{})
			if err != nil {
				t.Error(err)
			}
		})
	}
	waitFor(t, func() bool { return len(m.List("acme", []Status{Importing}, "", 100)) == 15 })
	if _, err := m.Run(t.Context(), acme, lines("y"), lineDecoder{}); !errors.Is(err, ErrTooMany) || err.Error() != "too many active imports" {
		t.Errorf("16th import: %v", err)
	}
	close(open)
	running.Wait()
	if _, err := m.Run(t.Context(), acme, lines("y"), lineDecoder{}); err != nil {
		t.Errorf("after the others ended: %v", err)
	}
}

func waitFor(t *testing.T, done func() bool) {
	t.Helper()
	for !done() {
		if t.Context().Err() != nil {
			t.Fatal("condition not reached")
		}
		runtime.Gosched()
		time.Sleep(time.Millisecond)
	}
}

func TestAbort(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store, MaxEvents: 1})
	open := make(chan struct{})
	q := acme
	q.Interrupt = sync.OnceFunc(func() { close(open) })
	ended := make(chan Import)
	go func() {
		state, err := m.Run(t.Context(), q, NewLines(&blockingReader{strings.NewReader(body(5)), open}), lineDecoder{})
		if !errors.Is(err, ErrAborted) {
			t.Errorf("error %v", err)
		}
		ended <- state
	}()
	waitFor(t, func() bool { return s.count() == 5 })
	id := m.List("acme", nil, "", 1)[0].ID
	if err := m.Abort("other", id); !errors.Is(err, ErrNotFound) {
		t.Errorf("Abort as another owner: %v", err)
	}
	if err := m.Abort("acme", id); err != nil {
		t.Fatal(err)
	}
	if state := <-ended; state.Status != Aborted || state.Imported != 5 {
		t.Errorf("state %+v", state)
	}
	if err := m.Abort("acme", id); err != nil {
		t.Errorf("second Abort: %v", err)
	}
}

// Stop doesn't wait for clients that are still sending or haven't sent anything yet.
func TestStopEndsAllImports(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store, MaxEvents: 1})
	ended := make(chan Import)
	for _, text := range []string{body(5), ""} {
		open := make(chan struct{})
		q := acme
		q.Owner, q.Interrupt = "owner of "+text, sync.OnceFunc(func() { close(open) })
		go func() {
			state, err := m.Run(t.Context(), q, NewLines(&blockingReader{strings.NewReader(text), open}), lineDecoder{})
			if !errors.Is(err, ErrStopped) {
				t.Errorf("error %v", err)
			}
			ended <- state
		}()
	}
	waitFor(t, func() bool { return s.count() == 5 && m.Running(time.Now()) == 2 })
	m.Stop()
	imported := (<-ended).Imported + (<-ended).Imported
	if imported != 5 {
		t.Errorf("%d events imported, want 5", imported)
	}
	if _, err := m.Run(t.Context(), acme, lines("x"), lineDecoder{}); !errors.Is(err, ErrStopped) {
		t.Errorf("Run after Stop: %v", err)
	}
}

// A body that is sent again after an interruption counts once.
func TestRepeatedUploadsCountOnce(t *testing.T) {
	const n = 1000
	for _, key := range []string{"", "a key"} {
		for _, failure := range []string{"the node crashes", "the node crashes between storing and recording progress", "the client disconnects", "the spool is full"} {
			t.Run(failure+", key "+strconv.Quote(key), func(t *testing.T) {
				dir, s := t.TempDir(), newFakeStore()
				q := acme
				q.Key = key
				now := time.Date(2026, 11, 24, 0, 0, 0, 0, time.UTC)
				clock := func() time.Time { now = now.Add(400 * time.Millisecond); return now }
				o := Options{Store: s.store, MaxEvents: 10, Now: clock, Patience: time.Nanosecond}
				m := manager(t, dir, o)
				switch failure {
				case "the client disconnects":
					if _, err := m.Run(t.Context(), q, NewLines(io.MultiReader(strings.NewReader(body(n)[:5000]), errReader{})), lineDecoder{}); !errors.Is(err, ErrBody) {
						t.Fatalf("error %v", err)
					}
				case "the spool is full":
					s.fail = func(call int) error {
						if call > 40 {
							return event.ErrUnavailable
						}
						return nil
					}
					if _, err := m.Run(t.Context(), q, lines(body(n)), lineDecoder{}); !errors.Is(err, event.ErrUnavailable) {
						t.Fatalf("error %v", err)
					}
					s.fail = nil
				default:
					func() {
						defer func() { _ = recover() }() // simulates a crash
						s.fail = func(call int) error {
							if call == 40 {
								panic("test")
							}
							return nil
						}
						_, _ = m.Run(t.Context(), q, lines(body(n)), lineDecoder{})
					}()
					s.fail = nil
				}
				partial := s.count()
				if partial == 0 || partial >= n {
					t.Fatalf("%d events stored before the interruption", partial)
				}
				m = manager(t, dir, o)
				if list := m.List("acme", []Status{Aborted}, "", 10); len(list) != 1 || len(list[0].Errors) == 0 {
					t.Fatalf("imports %+v", list)
				}
				if failure != "the client disconnects" { // the owner is renamed in between
					q.Owner, q.Former = "beta", []string{"acme"}
				}
				calls := s.calls
				state, err := m.Run(t.Context(), q, lines(body(n)), lineDecoder{})
				if err != nil || state.Owner != q.Owner || state.Status != Done || state.Imported != n || state.Total != n {
					t.Fatalf("state %+v, %v", state, err)
				}
				if s.count() != n {
					t.Errorf("%d events, want %d", s.count(), n)
				}
				if key == "" {
					return
				}
				// After a crash, the stored lines may be lost: see TestImportsAreCompleteAfterAPowerFailure.
				if again := s.calls - calls; again > 70 && !strings.HasPrefix(failure, "the node crashes") {
					t.Errorf("%d more batches: stored lines were imported again", again)
				}
				calls = s.calls
				if state, err = m.Run(t.Context(), q, lines(body(n)), lineDecoder{}); err != nil || state.Status != Done || s.calls != calls {
					t.Errorf("third upload: %+v, %v, %d batches", state, err, s.calls-calls)
				}
			})
		}
	}
}

// callbackDecoder calls end when it decodes the line at.
type callbackDecoder struct {
	lineDecoder
	at  string
	end func()
}

func (e callbackDecoder) Decode(line []byte) (*event.Event, *Log) {
	if string(line) == e.at {
		e.end()
	}
	return e.lineDecoder.Decode(line)
}

// When an import ends, the line after the last stored one may already have been read, and a
// truncated row already has a number.
func TestContinuedImportsIncludeTheInterruptedLine(t *testing.T) {
	q := acme
	q.Key = "a key"
	t.Run("canceled", func(t *testing.T) {
		s := newFakeStore()
		m := manager(t, t.TempDir(), Options{Store: s.store})
		ctx, cancel := context.WithCancel(t.Context())
		if state, err := m.Run(ctx, q, lines(body(10)), callbackDecoder{at: "line 4", end: cancel}); !errors.Is(err, context.Canceled) || state.Lines != 4 {
			t.Fatalf("%+v, %v", state, err)
		}
		if state, err := m.Run(t.Context(), q, lines(body(10)), lineDecoder{}); err != nil || state.Imported != 10 || len(state.Errors) != 0 || s.count() != 10 {
			t.Errorf("%+v, %v, %d events", state, err, s.count())
		}
	})
	t.Run("truncated row", func(t *testing.T) {
		s := newFakeStore()
		m := manager(t, t.TempDir(), Options{Store: s.store})
		const text = "head\none\n\"two\n\"\nthree\n"
		if state, err := m.Run(t.Context(), q, tableRows(io.MultiReader(strings.NewReader(text[:13]), errReader{})), lineDecoder{}); !errors.Is(err, ErrBody) || state.Lines != 2 {
			t.Fatalf("%+v, %v", state, err)
		}
		if state, err := m.Run(t.Context(), q, tableRows(strings.NewReader(text)), lineDecoder{}); err != nil || s.count() != 3 {
			t.Errorf("%+v, %v, %d events", state, err, s.count())
		}
	})
}

func TestContinuedTablesKeepTheirHeader(t *testing.T) {
	s, q := newFakeStore(), acme
	q.Key = "a key"
	m := manager(t, t.TempDir(), Options{Store: s.store, MaxEvents: 10, Patience: time.Nanosecond})
	text := "\n\nhead\n" + body(100)
	s.fail = func(call int) error {
		if call > 5 {
			return event.ErrUnavailable
		}
		return nil
	}
	if _, err := m.Run(t.Context(), q, tableRows(strings.NewReader(text)), lineDecoder{}); !errors.Is(err, event.ErrUnavailable) {
		t.Fatalf("error %v", err)
	}
	s.fail = nil
	if state, err := m.Run(t.Context(), q, tableRows(strings.NewReader(text)), lineDecoder{}); err != nil || state.Imported != 100 || state.Failed != 0 {
		t.Errorf("state %+v, %v", state, err)
	}
}

type errReader struct{}

func (errReader) Read([]byte) (int, error) { return 0, errors.New("read tcp 203.0.113.7:443: reset") }

func TestUploadsWithoutAKeyAreSeparateImports(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store})
	for range 2 {
		if _, err := m.Run(t.Context(), acme, lines(body(10)), lineDecoder{}); err != nil {
			t.Fatal(err)
		}
	}
	if s.count() != 20 {
		t.Errorf("%d events", s.count())
	}
}

func TestKeysIdentifyOneRunningImport(t *testing.T) {
	m := manager(t, t.TempDir(), Options{Store: newFakeStore().store})
	q := acme
	q.Key = "k"
	open := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = m.Run(t.Context(), q, NewLines(&blockingReader{strings.NewReader("x\n"), open}), lineDecoder{})
	}()
	waitFor(t, func() bool { return len(m.List("acme", nil, "", 10)) == 1 })
	if _, err := m.Run(t.Context(), q, lines("x"), lineDecoder{}); !errors.Is(err, ErrRunning) {
		t.Errorf("error %v", err)
	}
	close(open)
	<-ended
	other := q
	other.Owner = "other"
	if other.idOf(other.Owner, other.Key) == q.idOf(q.Owner, q.Key) {
		t.Error("the same key of two owners identifies the same import")
	}
}

// A log grows after its import and is imported again. Its key, which depends on the content, has
// changed.
func TestGrownLogsImportOnlyNewLines(t *testing.T) {
	for name, tt := range map[string]struct {
		first, then, continues string
		imported               int64
		total                  int
	}{
		"whole lines":         {"a\nb\n", "a\nb\nc\na\n", "k1", 2, 4},
		"truncated last line": {"a\nbad", "a\nbad luck\nc\n", "k1" + CutLine, 1, 2},
		"two earlier keys":    {"a\nb\n", "a\nb\nc\n", "k0,k1", 1, 3},
		"unknown earlier key": {"a\nb\n", "a\nb\nc\n", "k2", 3, 5},
		"no new lines":        {"a\nb", "a\nb\n", "k1", 0, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s, dir := newFakeStore(), t.TempDir()
			m := manager(t, dir, Options{Store: s.store})
			run := func(key, text, continues string) Import {
				t.Helper()
				q := acme
				q.Key, q.Size = key, func() int64 { return int64(len(text)) }
				if continues != "" {
					q.Continues = strings.Split(continues, ",")
				}
				state, err := m.Run(t.Context(), q, lines(text), lineDecoder{})
				if err != nil || state.Size != int64(len(text)) {
					t.Fatal(state, err)
				}
				return state
			}
			run("k0", "a\n", "")
			s.byID = map[string]string{}
			run("k1", tt.first, "")
			m = manager(t, dir, Options{Store: s.store}) // after a restart
			for range 2 {
				if state := run("grown", tt.then, tt.continues); state.Imported != tt.imported || s.count() != tt.total {
					t.Errorf("%+v, %d events stored", state, s.count())
				}
			}
		})
	}
}

// When a file is imported again, lines are added whose package was created in the meantime, and no
// other line counts twice. The same applies to a log that has grown.
func TestRepeatedImportsIncludeLinesOfNewPackages(t *testing.T) {
	for name, tt := range map[string]struct {
		then, key, continues string
		total                int
	}{
		"the same file":                     {"a\nlate x\nbad\nb\nlate y\n", "k", "", 4},
		"a longer file":                     {"a\nlate x\nbad\nb\nlate y\nc\n", "grown", "k", 5},
		"a file with a truncated last line": {"a\nlate x\nbad\nb\nlate yy\nc\n", "grown", "k" + CutLine, 5},
	} {
		t.Run(name, func(t *testing.T) {
			s, dir := newFakeStore(), t.TempDir()
			run := func(text, key, continues, artifacts string, decode Decoder) Import {
				t.Helper()
				q := acme
				q.Key, q.Artifacts = key, artifacts
				if continues != "" {
					q.Continues = []string{continues}
				}
				state, err := manager(t, dir, Options{Store: s.store}).Run(t.Context(), q, lines(text), decode)
				if err != nil || state.Status != Done {
					t.Fatal(state, err)
				}
				return state
			}
			first := "a\nlate x\nbad\nb\nlate y\n"
			if strings.HasSuffix(tt.continues, CutLine) {
				first = strings.TrimSuffix(first, "\n")
			}
			if state := run(first, "k", "", "a", decoderWithoutLate{}); state.Imported != 2 || state.Failed != 3 {
				t.Fatalf("%+v", state)
			}
			calls := s.calls
			if state := run(first, "k", "", "a", lineDecoder{}); state.Imported != 2 || s.calls != calls {
				t.Errorf("imported again although there is no new package: %+v", state)
			}
			for range 2 {
				if state := run(tt.then, tt.key, tt.continues, "a late", lineDecoder{}); state.Failed != 1 || state.Imported != int64(tt.total) || s.count() != tt.total {
					t.Errorf("%+v, %d events stored, want %d", state, s.count(), tt.total)
				}
			}
		})
	}
}

// decoderWithoutLate is a [lineDecoder] that doesn't know packages whose name begins with "late".
type decoderWithoutLate struct{ lineDecoder }

func (w decoderWithoutLate) Decode(line []byte) (*event.Event, *Log) {
	if strings.HasPrefix(string(line), "late") {
		return nil, &Log{Type: ArtifactNotFound, Class: Failure, Message: "no such package"}
	}
	return w.lineDecoder.Decode(line)
}

// Input from strangers can use only the memory of one line, and an endless line is rejected early.
func TestOversizedBodiesAreBounded(t *testing.T) {
	zip := func(write func(w io.Writer)) io.Reader {
		r, w := io.Pipe()
		go func() {
			z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed)
			write(z)
			_ = z.Close()
			_ = w.Close()
		}()
		z, err := gzip.NewReader(r)
		if err != nil {
			t.Fatal(err)
		}
		return z
	}
	fill := func(w io.Writer, text string, times int) {
		b := bytes.Repeat([]byte(text), 64<<10/len(text))
		for range times {
			if _, err := w.Write(b); err != nil {
				return
			}
		}
	}
	tests := map[string]struct {
		body    func(w io.Writer)
		aborted bool
		failed  int64
	}{
		"a line of 40 MB":                                 {func(w io.Writer) { fill(w, "a", 640); fill(w, "\n", 1) }, false, 1},
		"100 MB without a line break":                     {func(w io.Writer) { fill(w, " ", 1600) }, true, 0},
		"10 MB of line breaks":                            {func(w io.Writer) { fill(w, "\n", 160) }, false, 0},
		"100 MB of brackets":                              {func(w io.Writer) { fill(w, "[", 1600) }, true, 0},
		"a million invalid lines":                         {func(w io.Writer) { fill(w, "bad\n", 64) }, false, 64 * 16 << 10},
		"an unclosed quote":                               {nil, false, 0},
		"a row of 40 MB":                                  {nil, false, 1},
		"a truncated gzip stream":                         {nil, true, 0},
		"a quote that isn't closed within the size limit": {nil, false, 0},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			m := manager(t, t.TempDir(), Options{Store: newFakeStore().store})
			var records Records
			switch name {
			case "an unclosed quote":
				records = tableRows(strings.NewReader("head\n\"a\nb\nc\n"))
			case "a row of 40 MB":
				records = tableRows(zip(func(w io.Writer) { fill(w, "head\n", 1); fill(w, "a", 640); fill(w, "\nb\n", 1) }))
			case "a truncated gzip stream":
				var b bytes.Buffer
				z := gzip.NewWriter(&b)
				_, _ = io.WriteString(z, body(100_000))
				_ = z.Close()
				z2, err := gzip.NewReader(bytes.NewReader(b.Bytes()[:b.Len()/2]))
				if err != nil {
					t.Fatal(err)
				}
				records = NewLines(z2)
			case "a quote that isn't closed within the size limit":
				records = tableRows(zip(func(w io.Writer) { _, _ = io.WriteString(w, "head\n\""); fill(w, "abc\n", 5) }))
			default:
				records = NewLines(zip(tt.body))
			}
			var before, after runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&before)
			state, err := m.Run(t.Context(), acme, records, lineDecoder{})
			runtime.GC()
			runtime.ReadMemStats(&after)
			if (err != nil) != tt.aborted || state.Failed != tt.failed && !tt.aborted {
				t.Errorf("state %+v, %v", state, err)
			}
			if state.Status == Importing || len(state.Errors) > maxSamples {
				t.Errorf("state %+v", state)
			}
			if grown := int64(after.HeapAlloc) - int64(before.HeapAlloc); grown > 16<<20 {
				t.Errorf("the heap grew by %d MiB", grown>>20)
			}
			if info, err := os.Stat(m.logPath(state.ID)); err == nil && info.Size() > 4<<20 {
				t.Errorf("the log has %d bytes", info.Size())
			}
			// Read the rest, or the goroutine that writes the body would never end.
			switch r := records.(type) {
			case *Lines:
				_, _ = io.Copy(io.Discard, r.r)
			case *Rows:
				_, _ = io.Copy(io.Discard, r.r)
			}
		})
	}
}

func TestListsHavePages(t *testing.T) {
	now := time.Date(2026, 11, 24, 0, 0, 0, 0, time.UTC)
	m := manager(t, t.TempDir(), Options{Store: newFakeStore().store, Keep: 7, Now: func() time.Time { now = now.Add(time.Second); return now }})
	for i := range 10 {
		if _, err := m.Run(t.Context(), acme, lines(strconv.Itoa(i)), lineDecoder{}); err != nil {
			t.Fatal(err)
		}
	}
	var seen []string
	after := ""
	for {
		page := m.List("acme", []Status{Done}, after, 3)
		if len(page) == 0 {
			break
		}
		for _, i := range page {
			seen = append(seen, i.ID)
		}
		after = page[len(page)-1].ID
	}
	if len(seen) != 7 {
		t.Errorf("%d imports listed, want 7", len(seen))
	}
	files, err := filepath.Glob(filepath.Join(m.opts.Dir, "*.json"))
	if err != nil || len(files) != 7 {
		t.Errorf("%d files", len(files))
	}
	if list := m.List("acme", []Status{Aborted}, "", 3); len(list) != 0 {
		t.Errorf("aborted %v", list)
	}
}

func TestDamagedStateFilesAreSetAside(t *testing.T) {
	dir := t.TempDir()
	m := manager(t, dir, Options{Store: newFakeStore().store})
	state, err := m.Run(t.Context(), acme, lines("a"), lineDecoder{})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(m.statePath(state.ID), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	m = manager(t, dir, Options{Store: newFakeStore().store})
	if _, err := m.Get("acme", state.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("error %v", err)
	}
	if _, err := os.Stat(m.statePath(state.ID) + ".damaged"); err != nil {
		t.Error(err)
	}
}

// The state and log files contain no text from a body, and no client address.
func TestStateAndLogContainNoInput(t *testing.T) {
	dir := t.TempDir()
	m := manager(t, dir, Options{Store: newFakeStore().store})
	_, _ = m.Run(t.Context(), acme, NewLines(io.MultiReader(strings.NewReader("bad 203.0.113.7\n203.0.113.8\n"), errReader{})), lineDecoder{})
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(data, []byte("203.0.113")) {
			t.Errorf("%s: %s", e.Name(), data)
		}
	}
}

// FuzzRecords checks that line numbers increase and that records aren't longer than the input.
func FuzzRecords(f *testing.F) {
	for _, s := range []string{"a\nb", "\"a\nb\",c\n", "\n\n", "\"", strings.Repeat("x", 70000)} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for name, records := range map[string]Records{"lines": NewLines(bytes.NewReader(text)), "rows": tableRows(io.MultiReader(strings.NewReader("head\n"), bytes.NewReader(text)))} {
			last, total := int64(0), 0
			for {
				record, line, err := records.Next()
				if err != nil {
					break
				}
				if line <= last || len(record) > MaxRecord {
					t.Fatalf("%s: line %d after %d, %d bytes", name, line, last, len(record))
				}
				last = line
				if total += len(record); total > len(text) {
					t.Fatalf("%s: %d bytes of %d", name, total, len(text))
				}
			}
			if last > int64(bytes.Count(text, []byte{'\n'}))+2 {
				t.Fatalf("%s: line %d", name, last)
			}
		}
	})
}
