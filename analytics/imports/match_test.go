package imports

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// logOf returns a log whose first line is the same for all hosts.
func logOf(host string, lines int) string {
	var b strings.Builder
	b.WriteString("started\n")
	for i := 2; i <= lines; i++ {
		fmt.Fprintf(&b, "%s %d\n", host, i)
	}
	return b.String()
}

// broken returns a body that breaks off.
func broken(text string) Records {
	return NewLines(io.MultiReader(strings.NewReader(text), errReader{}))
}

// hashed returns a key of the kind that tallygate import computes, or none for an empty name.
func hashed(name string) string {
	if name == "" {
		return ""
	}
	return ContentKey + name
}

func allHashed(names []string) (keys []string) {
	for _, name := range names {
		keys = append(keys, hashed(name))
	}
	return keys
}

// A body without a key is recognized by all of its first lines, and not only by the first one.
func TestInterruptedImportsAreRecognizedByTheirLines(t *testing.T) {
	for name, tt := range map[string]struct {
		sent   int // lines of amber's log before the interruption
		then   Records
		events int // after the second body
		all    int // after amber's whole log of 1,500 lines
	}{
		"the same log":                        {400, lines(logOf("amber", 1500)), 1500, 3000}, // a finished import can be repeated
		"the same log after 1,000 lines":      {1200, lines(logOf("amber", 1500)), 1500, 3000},
		"the same log, interrupted earlier":   {400, broken(logOf("amber", 20)), 400, 1500},
		"another log":                         {400, lines(logOf("birch", 100)), 500, 1600},
		"another log, interrupted":            {400, broken(logOf("birch", 100)), 400, 1500}, // it breaks off before it is told apart
		"another log, after one line":         {1, lines(logOf("birch", 100)), 100, 1600},
		"a log that differs in its last line": {400, lines(logOf("amber", 399) + "birch\n"), 800, 1900},
		"a log that is only the beginning":    {400, lines(logOf("amber", 30)), 430, 1530},
	} {
		t.Run(name, func(t *testing.T) {
			s, dir := newFakeStore(), t.TempDir()
			if _, err := manager(t, dir, Options{Store: s.store}).Run(t.Context(), acme, broken(logOf("amber", tt.sent)), lineDecoder{}); !errors.Is(err, ErrBody) {
				t.Fatal(err)
			}
			m := manager(t, dir, Options{Store: s.store})
			if state, err := m.Run(t.Context(), acme, tt.then, lineDecoder{}); err != nil && !errors.Is(err, ErrBody) || s.count() != tt.events {
				t.Errorf("%+v, %v; %d events, want %d", state, err, s.count(), tt.events)
			}
			state, err := m.Run(t.Context(), acme, lines(logOf("amber", 1500)), lineDecoder{})
			if err != nil || state.Imported != 1500 || state.Total != 1500 || s.count() != tt.all {
				t.Errorf("%+v, %v; %d events, want %d", state, err, s.count(), tt.all)
			}
		})
	}
}

// A node that crashes while it stores the first lines still tells two logs apart.
func TestLogsAreRecognizedAfterACrash(t *testing.T) {
	s, dir := newFakeStore(), t.TempDir()
	func() {
		defer func() { _ = recover() }() // simulates a crash
		s.fail = func(int) error { panic("test") }
		_, _ = manager(t, dir, Options{Store: s.store}).Run(t.Context(), acme, lines(logOf("amber", 300)), lineDecoder{})
	}()
	s.fail = nil
	stored := s.count()
	m := manager(t, dir, Options{Store: s.store})
	for _, tt := range []struct {
		host   string
		events int
	}{{"birch", stored + 100}, {"amber", 100 + 300}} {
		body := logOf(tt.host, map[string]int{"birch": 100, "amber": 300}[tt.host])
		if state, err := m.Run(t.Context(), acme, lines(body), lineDecoder{}); err != nil || s.count() != tt.events {
			t.Errorf("%s: %+v, %v; %d events, want %d", tt.host, state, err, s.count(), tt.events)
		}
	}
}

// A client may repeat a body before the node has noticed that it disconnected, or twice at once.
func TestRepeatedBodiesWaitForTheInterruptedImport(t *testing.T) {
	for _, key := range []string{"", "a key"} {
		t.Run("key "+key, func(t *testing.T) {
			s := newFakeStore()
			s.block = make(chan struct{})
			m := manager(t, t.TempDir(), Options{Store: s.store})
			q := acme
			q.Key = key
			results := make(chan error)
			run := func(body Records) {
				_, err := m.Run(t.Context(), q, body, lineDecoder{})
				results <- err
			}
			go run(broken(logOf("amber", 200)))
			waitFor(t, func() bool { // it stores what it has read
				m.mu.Lock()
				defer m.mu.Unlock()
				for _, r := range m.running {
					return r.body.interrupted()
				}
				return false
			})
			go run(lines(logOf("amber", 1200)))
			waitFor(t, func() bool { return m.Running(time.Now()) == 2 })
			close(s.block)
			if one, other := <-results, <-results; !errors.Is(errors.Join(one, other), ErrBody) || one != nil && other != nil || s.count() != 1200 {
				t.Errorf("%v, %v; %d events, want 1200", one, other, s.count())
			}
		})
	}
}

func TestABodyIsContinuedOnlyOnceAtATime(t *testing.T) { synctest.Test(t, continueTwice) }

func continueTwice(t *testing.T) {
	s, now := newFakeStore(), time.Date(2026, 11, 24, 0, 0, 0, 0, time.UTC)
	m := manager(t, t.TempDir(), Options{Store: s.store, Now: func() time.Time { return now }})
	for name, wait := range map[string]time.Duration{"of an interrupted import": 0, "whose client sends nothing": time.Minute} {
		if wait == 0 {
			if _, err := m.Run(t.Context(), acme, broken(logOf(name, 50)), lineDecoder{}); !errors.Is(err, ErrBody) {
				t.Fatal(err)
			}
		}
		open, ended := make(chan struct{}), make(chan error)
		go func() {
			_, err := m.Run(t.Context(), acme, NewLines(&blockingReader{strings.NewReader(logOf(name, 100)), open}), lineDecoder{})
			ended <- err
		}()
		waitFor(t, func() bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			for id := range m.running {
				return m.imports[id].end() >= 50
			}
			return false
		})
		m.mu.Lock()
		now = now.Add(wait)
		m.mu.Unlock()
		if _, err := m.Run(t.Context(), acme, lines(logOf(name, 100)), lineDecoder{}); !errors.Is(err, ErrRunning) {
			t.Errorf("second body %s: %v", name, err)
		}
		if _, err := m.Run(t.Context(), acme, lines(logOf("other than "+name, 100)), lineDecoder{}); err != nil {
			t.Errorf("another body: %v", err)
		}
		close(open)
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	if s.count() != 400 {
		t.Errorf("%d events, want 400", s.count())
	}
}

// The key of a file is a hash of its content, so a log that has grown has another one.
func TestInterruptedLogsThatHaveGrownCountOnce(t *testing.T) {
	s, dir := newFakeStore(), t.TempDir()
	m := manager(t, dir, Options{Store: s.store})
	run := func(key string, body Records, events int, continues ...string) {
		t.Helper()
		q := acme
		q.Key, q.Continues = hashed(key), allHashed(continues)
		state, err := m.Run(t.Context(), q, body, lineDecoder{})
		if err != nil && !errors.Is(err, ErrBody) || s.count() != events {
			t.Errorf("%s: %+v, %v; %d events, want %d", key, state, err, s.count(), events)
		}
	}
	run("monday", broken(logOf("amber", 1200)), 1200)
	run("another log", lines(logOf("birch", 100)), 1300)
	run("tuesday", broken(logOf("amber", 1300)), 1400)
	m = manager(t, dir, Options{Store: s.store})
	run("wednesday", lines(logOf("amber", 1500)), 1600)
	run("thursday", lines(logOf("amber", 1600)), 1700, "wednesday")
	run("another file that begins like it", lines(logOf("amber", 1100)+"cedar\n"), 2801)

	// The next import begins before the first one has ended.
	r, w := io.Pipe()
	ended := make(chan error)
	go func() {
		q := acme
		q.Key = hashed("first hour")
		_, err := m.Run(t.Context(), q, NewLines(r), lineDecoder{})
		ended <- err
	}()
	if _, err := io.WriteString(w, logOf("dogwood", 1100)); err != nil {
		t.Fatal(err)
	}
	waitFor(t, func() bool { return s.count() == 2801+1024 })
	q := acme
	q.Key = hashed("another server")
	if _, err := m.Run(t.Context(), q, lines(logOf("dogwood", 1024)+"elm\n"), lineDecoder{}); !errors.Is(err, ErrRunning) {
		t.Errorf("got error %v, want ErrRunning", err)
	}
	w.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	run("second hour", lines(logOf("dogwood", 1200)), 2801+1200, "first hour")
}

// Logs of several servers may begin with the same lines.
func TestAnInterruptedImportSharesOnlyTheLinesThatItMayHaveStored(t *testing.T) {
	for name, tt := range map[string]struct {
		first  []Records // interrupted
		then   string
		events int // after the second body
		all    int // after the first one was sent again; 0: it is not
	}{
		"another log":                           {[]Records{broken(logOf("amber", 1))}, logOf("birch", 100), 100, 180},
		"another log, after two interruptions":  {[]Records{broken(logOf("amber", 50)), broken(logOf("amber", 1))}, logOf("birch", 100), 150, 181},
		"a log that has grown":                  {[]Records{broken(logOf("amber", 60))}, logOf("amber", 100), 100, 0},
		"a log that has grown, and empty lines": {[]Records{broken("\n\n" + logOf("amber", 60))}, "\n\n" + logOf("amber", 100), 100, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFakeStore()
			m := manager(t, t.TempDir(), Options{Store: s.store})
			run := func(key string, body Records, events int, continues ...string) {
				t.Helper()
				q := acme
				q.Key, q.Continues = hashed(key), allHashed(continues)
				state, err := m.Run(t.Context(), q, body, lineDecoder{})
				if err != nil && !errors.Is(err, ErrBody) || events > 0 && s.count() != events {
					t.Errorf("%s: %+v, %v; %d events, want %d", key, state, err, s.count(), events)
				}
			}
			for _, body := range tt.first {
				run("first", body, 0)
			}
			run("second", lines(tt.then), tt.events)
			run("second, which has grown", lines(tt.then+"later\n"), tt.events+1, "second")
			if tt.all > 0 { // the first line counts once, because it may be the same event
				run("first", lines(logOf("amber", 80)), tt.all)
			}
		})
	}
}

// A client whose connection was cut sends the body again before the node can notice. Another client may
// send the same lines at the same time.
func TestRepeatedBodiesWaitUntilTheFirstOneStalls(t *testing.T) {
	for name, sending := range map[string]bool{"cut": false, "still sending": true} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				s := newFakeStore()
				m := manager(t, dir, Options{Store: s.store, MaxEvents: 1})
				r, w := io.Pipe()
				ended, stop := make(chan error), make(chan struct{})
				go func() {
					_, err := m.Run(t.Context(), acme, NewLines(r), lineDecoder{})
					ended <- err
				}()
				if _, err := io.WriteString(w, logOf("amber", 50)); err != nil {
					t.Fatal(err)
				}
				go func() {
					defer w.CloseWithError(errors.New("connection timed out"))
					for i := 0; sending; i++ {
						select {
						case <-time.After(time.Second):
							_, _ = fmt.Fprintf(w, "later %d\n", i)
						case <-stop:
							return
						}
					}
					<-stop
				}()
				synctest.Wait()
				_, err := m.Run(t.Context(), acme, lines(logOf("amber", 100)), lineDecoder{})
				if sending && (err != nil || s.count() < 150) || !sending && (!errors.Is(err, ErrRunning) || s.count() != 50) {
					t.Errorf("%v; %d events", err, s.count())
				}
				close(stop)
				if err := <-ended; !errors.Is(err, ErrBody) {
					t.Error(err)
				}
				if sending {
					return
				}
				if _, err := m.Run(t.Context(), acme, lines(logOf("amber", 100)), lineDecoder{}); err != nil || s.count() != 100 {
					t.Errorf("sent again: %v; %d events", err, s.count())
				}
			})
		})
	}
}

// The first line of both logs was once imported alone, just after a rotation.
func TestLogsWithTheSameFirstLineAreTwoLogs(t *testing.T) {
	for name, first := range map[string]string{"heading": "bad\n", "event": "first\n", "event of a missing package": "missing\n"} {
		t.Run(name, func(t *testing.T) {
			s := newFakeStore()
			m := manager(t, t.TempDir(), Options{Store: s.store})
			for _, step := range []struct {
				key, continues string
				body           Records
			}{
				{"first line", "", lines(first)},
				{"web1", "first line", broken(first + "a\nb\n")},
				{"web2", "first line", lines(first + "c\nd\n")},
				{"web1, grown", "first line", lines(first + "a\nb\ne\n")},
				{"web2, grown", "web2", lines(first + "c\nd\nf\n")},
				{"web2, as it was on another day", "web2", lines(first + "c\nd\ng\n")},
			} {
				q := acme
				q.Key, q.Artifacts = hashed(step.key), step.key // packages have changed each time
				q.Continues = []string{hashed(step.continues)}
				if _, err := m.Run(t.Context(), q, step.body, lineDecoder{}); err != nil && !errors.Is(err, ErrBody) {
					t.Fatal(err)
				}
			}
			want := 7
			if name == "event" {
				want++
			}
			if s.count() != want {
				t.Errorf("%d events, want %d: %v", s.count(), want, s.byID)
			}
		})
	}
}

// Servers that were cloned have logs with the same beginning, which may already be imported.
func TestLogsThatContinueTheSameImportAreTwoLogs(t *testing.T) {
	for _, imported := range []int{1, 100, 1500} {
		t.Run(fmt.Sprint(imported, " lines"), func(t *testing.T) {
			s := newFakeStore()
			m := manager(t, t.TempDir(), Options{Store: s.store})
			january := logOf("january", imported)
			for _, step := range []struct {
				key, continues string
				body           Records
				more           int // events beyond those of january
			}{
				{"january", "", lines(january), 0},
				{"amber", "january", broken(january + logOf("amber", 200)), 200},
				{"birch", "january", broken(january + "started\n"), 200}, // it may be amber's
				{"birch", "january", lines(january + logOf("birch", 300)), 500},
				{"amber", "january", broken(january + logOf("amber", 250)), 550},
				{"amber, grown", "january", lines(january + logOf("amber", 1100)), 1400},
				{"cedar", "january", broken(january + logOf("cedar", 1200)), 2600},
				{"cedar, grown", "january", lines(january + logOf("cedar", 1300)), 2700},
				{"birch, grown", "birch", lines(january + logOf("birch", 310)), 2710},
			} {
				q := acme
				q.Key, q.Continues = hashed(step.key), allHashed(strings.Fields(step.continues))
				if _, err := m.Run(t.Context(), q, step.body, lineDecoder{}); err != nil && !errors.Is(err, ErrBody) || s.count() != imported+step.more {
					t.Fatalf("%s: %v; %d events, want %d", step.key, err, s.count(), imported+step.more)
				}
			}
		})
	}
}

func TestALogIsExtendedOnceAtATime(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store})
	run := func(key string, body Records) error {
		q := acme
		q.Key, q.Continues = key, []string{"monday"}
		_, err := m.Run(t.Context(), q, body, lineDecoder{})
		return err
	}
	if err := run("monday", lines(logOf("amber", 10))); err != nil {
		t.Fatal(err)
	}
	open, ended := make(chan struct{}), make(chan error)
	go func() {
		ended <- run("tuesday", NewLines(&blockingReader{strings.NewReader(logOf("amber", 20)), open}))
	}()
	waitFor(t, func() bool { return len(m.List(acme.Owner, []Status{Importing}, "", 1)) == 1 })
	if err := run("wednesday", lines(logOf("amber", 30))); !errors.Is(err, ErrRunning) {
		t.Errorf("got error %v, want ErrRunning", err)
	}
	close(open)
	if err := <-ended; err != nil || s.count() != 20 {
		t.Errorf("%v; %d events, want 20", err, s.count())
	}
}

func TestALogThatBreaksWithinACommonBeginningReplacesNothing(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store})
	for _, step := range []struct {
		key  string
		body Records
	}{{"amber", broken(logOf("amber", 200))}, {"birch", broken("started\n")}, {"birch", lines(logOf("birch", 300))}, {"amber", lines(logOf("amber", 250))}} {
		q := acme
		q.Key = step.key
		if _, err := m.Run(t.Context(), q, step.body, lineDecoder{}); err != nil && !errors.Is(err, ErrBody) {
			t.Fatal(err)
		}
	}
	if s.count() != 550 {
		t.Errorf("%d events, want 550", s.count())
	}
}

func TestAKeyBelongsToOneBody(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store})
	for _, step := range []struct {
		body string
		want error
	}{{"a\nb\n", nil}, {"a\nb\n", nil}, {"c\nd\n", ErrOtherBody}, {"a\nb\nc\n", ErrOtherBody}} {
		q := acme
		q.Key, q.Size = "nightly", func() int64 { return int64(len(step.body)) }
		if _, err := m.Run(t.Context(), q, lines(step.body), lineDecoder{}); !errors.Is(err, step.want) || s.count() != 2 {
			t.Errorf("%q: %v and %d events, want %v and 2", step.body, err, s.count(), step.want)
		}
	}
}

func TestOthersWhoGetANameImportTheSameFileAgain(t *testing.T) {
	s, now := newFakeStore(), time.Date(2026, 11, 24, 0, 0, 0, 0, time.UTC)
	m := manager(t, t.TempDir(), Options{Store: s.store, Now: func() time.Time { return now }})
	q := acme
	q.Key = "file"
	for i, want := range []int{5, 10, 10} {
		if _, err := m.Run(t.Context(), q, lines(logOf("amber", 5)), lineDecoder{}); err != nil || s.count() != want {
			t.Errorf("import %d: %v; %d events, want %d", i+1, err, s.count(), want)
		}
		if now = now.Add(time.Hour); i == 0 {
			q.Since = map[string]time.Time{q.Owner: now}
		}
	}
}

func TestImportsOfOthersDoNotPushOutALog(t *testing.T) {
	s, now := newFakeStore(), time.Date(2026, 11, 24, 0, 0, 0, 0, time.UTC)
	m := manager(t, t.TempDir(), Options{Store: s.store, Keep: 2, Now: func() time.Time { now = now.Add(time.Second); return now }})
	for _, q := range []Request{{Owner: "acme", Key: "log"}, {Owner: "beta"}, {Owner: "beta"}, {Owner: "beta"}, {Owner: "acme", Key: "log"}} {
		if _, err := m.Run(t.Context(), q, lines("line\n"), lineDecoder{}); err != nil {
			t.Fatal(err)
		}
	}
	if kept := len(m.List("beta", nil, "", 10)); s.count() != 4 || kept != 2 {
		t.Errorf("%d events and %d imports of beta, want 4 and 2", s.count(), kept)
	}
}

func TestNoEventIsReplacedByAnotherLine(t *testing.T) {
	type step struct {
		key, continues string
		body           Records
		forget         string // key of an import whose state is lost before
	}
	january := logOf("january", 100)
	for name, tt := range map[string]struct {
		steps  []step
		events int
	}{
		"a piece without a key": {[]step{
			{key: "a", body: broken(logOf("amber", 1200))}, {body: lines(logOf("amber", 1300))}, {key: "a", body: lines(logOf("amber", 1500))},
		}, 1600}, // nothing continues a finished import without a key
		"another log without a key": {[]step{
			{key: "a", body: broken("started\n")}, {body: lines(logOf("birch", 50))}, {key: "a", body: lines(logOf("amber", 100))},
		}, 149},
		"other empty lines": {[]step{
			{key: "a", body: broken("a\nb\nc\n")}, {key: "b", body: lines("a\n\nb\nc\nd\n")},
		}, 7},
		"a retry after nothing was read": {[]step{{key: "a", body: broken("")}, {key: "a", body: lines(logOf("amber", 100))}}, 100},
		"a continuation that no node knows any more": {[]step{
			{key: "j", body: lines(january)},
			{key: "a", continues: "j", body: lines(january + logOf("amber", 300))},
			{key: "b", continues: "j", body: lines(january + logOf("birch", 300)), forget: "a"},
		}, 700},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFakeStore()
			m := manager(t, t.TempDir(), Options{Store: s.store})
			for _, step := range tt.steps {
				q := acme
				q.Key, q.Continues = hashed(step.key), allHashed(strings.Fields(step.continues))
				delete(m.imports, q.idOf(q.Owner, hashed(step.forget)))
				if _, err := m.Run(t.Context(), q, step.body, lineDecoder{}); err != nil && !errors.Is(err, ErrBody) {
					t.Fatal(err)
				}
			}
			if s.count() != tt.events {
				t.Errorf("%d events, want %d", s.count(), tt.events)
			}
		})
	}
}

// This node doesn't know that another one has finished the interrupted import.
func TestOutdatedStateLetsNoLogReplaceAnother(t *testing.T) {
	s, dir, other := newFakeStore(), t.TempDir(), t.TempDir()
	if _, err := manager(t, dir, Options{Store: s.store}).Run(t.Context(), acme, broken("started\n"), lineDecoder{}); !errors.Is(err, ErrBody) {
		t.Fatal(err)
	}
	if err := os.CopyFS(other, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	for at, host := range map[string]string{other: "amber", dir: "birch"} {
		if _, err := manager(t, at, Options{Store: s.store}).Run(t.Context(), acme, lines(logOf(host, 100)), lineDecoder{}); err != nil {
			t.Fatal(err)
		}
	}
	if s.count() != 199 {
		t.Errorf("%d events, want 199", s.count())
	}
}

func TestAnInterruptedImportRefusesAnotherBodyWithItsKey(t *testing.T) {
	s := newFakeStore()
	m := manager(t, t.TempDir(), Options{Store: s.store})
	q := acme
	q.Key = "nightly"
	for _, step := range []struct {
		body Records
		want error
	}{
		{lines(""), nil},
		{broken(logOf("amber", 50)), ErrBody},
		{broken("star"), ErrBody},
		{lines(""), ErrBody},
		{lines(logOf("amber", 30)), ErrBody},
		{lines(logOf("birch", 100)), ErrOtherBody},
		{lines(logOf("amber", 100)), nil},
	} {
		if _, err := m.Run(t.Context(), q, step.body, lineDecoder{}); !errors.Is(err, step.want) {
			t.Errorf("got error %v, want %v", err, step.want)
		}
	}
	if s.count() != 100 {
		t.Errorf("%d events, want 100", s.count())
	}
}

func TestBodiesThatDifferAfterTheHeadAreRefused(t *testing.T) {
	amber := logOf("amber", 3000)
	other := strings.Replace(amber, "amber 2000\n", "birch 2000\n", 1)
	for name, tt := range map[string]struct {
		first     Records
		key, then string // of both bodies
		want      error
	}{
		"without a key":                  {broken(amber), "", other, ErrDiverged},
		"shorter, without a key":         {broken(amber), "", logOf("amber", 2000), ErrDiverged},
		"with the key of another":        {broken(amber), "nightly", other, ErrOtherBody},
		"with the key of one that ended": {lines(amber), "nightly", other, ErrOtherBody},
	} {
		t.Run(name, func(t *testing.T) {
			s, q := newFakeStore(), acme
			q.Key = tt.key
			m := manager(t, t.TempDir(), Options{Store: s.store})
			first, _ := m.Run(t.Context(), q, tt.first, lineDecoder{})
			calls := s.calls
			if _, err := m.Run(t.Context(), q, lines(tt.then), lineDecoder{}); !errors.Is(err, tt.want) || s.calls != calls {
				t.Errorf("got error %v and %d batches, want %v and none", err, s.calls-calls, tt.want)
			}
			if state, err := m.Run(t.Context(), q, lines(amber), lineDecoder{}); err != nil || state.ID != first.ID || s.count() != 3000 {
				t.Errorf("first body again: %v and %d events, want 3000 of the same import", err, s.count())
			}
		})
	}
}

// The rows of a table mean something else under another header.
func TestTablesWithAnotherHeaderAreOtherBodies(t *testing.T) {
	q := acme
	q.Key = "nightly"
	m := manager(t, t.TempDir(), Options{Store: newFakeStore().store})
	for header, want := range []error{nil, ErrOtherBody} {
		if _, err := m.Run(t.Context(), q, tableRows(strings.NewReader(fmt.Sprintf("head,%d\na\nb\n", header))), lineDecoder{}); !errors.Is(err, want) {
			t.Errorf("got error %v, want %v", err, want)
		}
	}
}

// The package of the stored events may have been deleted and created again.
func TestInterruptedImportsAreReadAgainIfPackagesHaveChanged(t *testing.T) {
	s, q := newFakeStore(), Request{Owner: "acme", Artifacts: "old"}
	m := manager(t, t.TempDir(), Options{Store: s.store})
	if _, err := m.Run(t.Context(), q, broken(logOf("amber", 6000)), lineDecoder{}); !errors.Is(err, ErrBody) {
		t.Fatal(err)
	}
	clear(s.byID)
	q.Artifacts = "new"
	state, err := m.Run(t.Context(), q, lines(logOf("amber", 6100)), lineDecoder{})
	if err != nil || state.Imported != 6100 || s.count() != 6100 {
		t.Errorf("%+v, %v; %d events, want 6100", state, err, s.count())
	}
}

func TestStatesHave16BitsForEachLine(t *testing.T) {
	for _, n := range []int{1, 2, 5, 9, 2000} {
		m := manager(t, t.TempDir(), Options{Store: newFakeStore().store, MaxEvents: 3})
		state, _ := m.Run(t.Context(), acme, broken(logOf("amber", n)), lineDecoder{})
		size := tagSize
		for _, s := range state.Spans {
			size += len(s.Mark)
		}
		if size > n*tagSize || len(state.Spans) > 2 {
			t.Errorf("%d lines: %d keyed bytes in %d spans", n, size, len(state.Spans))
		}
	}
}

// The states in testdata/2710faf9 were written by that release, for the bodies and keys that the cases name. Its
// events are in events.json. Releases before it wrote the same without tags.
func TestImportsOfReleasedVersionsAreContinued(t *testing.T) {
	for name, tt := range map[string]struct {
		key, continues, body string
		withoutTags          bool
		added                int
		want                 error
	}{
		"without a key":                {body: logOf("amber", 500), added: 200},
		"without a key, or tags":       {body: "first\n" + logOf("gum", 50), withoutTags: true, added: 10},
		"another log":                  {body: logOf("hazel", 500), added: 500},
		"interrupted":                  {key: hashed("birch"), body: logOf("birch", 1300), added: 100},
		"interrupted, without tags":    {key: hashed("birch"), body: logOf("birch", 1300), withoutTags: true, added: 100},
		"interrupted, and grown":       {key: hashed("new"), body: logOf("birch", 1400), added: 200},
		"finished":                     {key: hashed("cedar"), body: logOf("cedar", 30)},
		"interrupted extension":        {key: hashed("cedar, grown"), body: logOf("cedar", 70), added: 10},
		"interrupted extension, grown": {key: hashed("new"), continues: "cedar", body: logOf("cedar", 80), added: 20},
		"extension of another log":     {key: hashed("new"), continues: "cedar", body: logOf("cedar", 30) + "x\n", added: 1},
		"own key":                      {key: "dogwood", body: logOf("dogwood", 50), added: 10},
		"own key, other body":          {key: "dogwood", body: logOf("hazel", 50), want: ErrOtherBody},
		"own key, finished":            {key: "elm", body: logOf("elm", 10)},
		"own key, longer body":         {key: "elm", body: logOf("elm", 11), want: ErrOtherBody},
		"missing package":              {key: "fir", body: "a\nlate\nb\n", added: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, dir := newFakeStore(), t.TempDir()
			data, err := os.ReadFile("testdata/2710faf9/events.json")
			var ranges map[string][2]int // the first and last line of each series
			if err := errors.Join(err, json.Unmarshal(data, &ranges), os.CopyFS(dir, os.DirFS("testdata/2710faf9"))); err != nil {
				t.Fatal(err)
			}
			for series, span := range ranges {
				for line := span[0]; line <= span[1]; line++ {
					s.byID[fmt.Sprint(series, ":", line)] = ""
				}
			}
			delete(s.byID, IDOf(acme.Owner, acme.Target, "fir")+":2") // its package was missing
			m := manager(t, dir, Options{Store: s.store, Now: func() time.Time { return time.Date(2026, 11, 25, 0, 0, 0, 0, time.UTC) }})
			for _, i := range m.imports {
				if tt.withoutTags {
					i.tags = nil
				}
			}
			q, before := acme, s.count()
			q.Key, q.Continues, q.Artifacts = tt.key, allHashed(strings.Fields(tt.continues)), "new"
			if _, err := m.Run(t.Context(), q, lines(tt.body), lineDecoder{}); !errors.Is(err, tt.want) || s.count()-before != tt.added {
				t.Errorf("got error %v and %d more events, want %v and %d", err, s.count()-before, tt.want, tt.added)
			}
		})
	}
}

func TestTablesOfTheFirstReleaseAreImportedAgain(t *testing.T) {
	s, q := newFakeStore(), acme
	q.Key = "export"
	m := manager(t, t.TempDir(), Options{Store: s.store})
	id := IDOf(q.Owner, q.Target, q.Key)
	m.imports[id] = &Import{ID: id, Owner: q.Owner, Target: q.Target, Status: Done, Lines: 2, Tag: tagOf(m.key, []byte("head"))}
	if state, err := m.Run(t.Context(), q, tableRows(strings.NewReader("head\nunique a\n")), lineDecoder{}); err != nil || state.ID != id || s.count() != 1 {
		t.Errorf("%+v, %v; %d events, want 1", state, err, s.count())
	}
}

// onRead calls a function when it is read, and has no bytes.
type onRead func()

func (f onRead) Read([]byte) (int, error) { f(); return 0, io.EOF }

// While a body is compared with an interrupted import, another one finishes that import.
func TestOnlyOneOfTwoBodiesContinuesAnImport(t *testing.T) {
	for name, keys := range map[string][3]string{
		"without a key": {}, "same key": {"k", "k", "k"}, "grown": {hashed("first"), hashed("slow"), hashed("quick")},
	} {
		t.Run(name, func(t *testing.T) {
			s, text := newFakeStore(), logOf("amber", 100)
			m := manager(t, t.TempDir(), Options{Store: s.store})
			run := func(key string, body Records) error {
				q := acme
				q.Key = key
				_, err := m.Run(t.Context(), q, body, lineDecoder{})
				return err
			}
			first := run(keys[0], broken(logOf("amber", 50)))
			var quick error
			meanwhile := onRead(func() { quick = run(keys[2], lines(text)) })
			slow := run(keys[1], NewLines(io.MultiReader(strings.NewReader(text[:40]), meanwhile, strings.NewReader(text[40:]))))
			if !errors.Is(first, ErrBody) || quick != nil || !errors.Is(slow, ErrRunning) || s.count() != 100 {
				t.Errorf("got errors %v, %v and %v, and %d events; want ErrBody, none, ErrRunning and 100", first, quick, slow, s.count())
			}
		})
	}
}

// Without marks, nothing shows that the body which took over has the same lines after the first 1,000.
func TestAnEarlierImportThatWasTakenOverReplacesNothing(t *testing.T) {
	s, dir := newFakeStore(), t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/2710faf9")); err != nil {
		t.Fatal(err)
	}
	m, q := manager(t, dir, Options{Store: s.store, Now: func() time.Time { return time.Date(2026, 11, 25, 0, 0, 0, 0, time.UTC) }}), acme
	q.Key = hashed("clone")
	if _, err := m.Run(t.Context(), q, lines(logOf("birch", 1100)+"clone\n"), lineDecoder{}); err != nil {
		t.Fatal(err)
	}
	calls := s.calls
	q.Key = hashed("birch")
	if _, err := m.Run(t.Context(), q, lines(logOf("birch", 1300)), lineDecoder{}); !errors.Is(err, ErrDiverged) || s.calls != calls {
		t.Errorf("got error %v and %d batches, want ErrDiverged and none", err, s.calls-calls)
	}
}
