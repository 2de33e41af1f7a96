package imports

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A body without a key is recognized by all of its first lines, and not only by the first one.
func TestInterruptedImportsAreRecognizedByTheirLines(t *testing.T) {
	for name, tt := range map[string]struct {
		sent   int // lines of amber's log before the interruption
		then   string
		want   error
		events int // after the second body
		all    int // after amber's whole log of 1,500 lines
	}{
		"the same log":                        {sent: 400, then: logOf("amber", 1500), events: 1500, all: 3000}, // a finished import can be repeated
		"the same log after 1,000 lines":      {sent: 1200, then: logOf("amber", 1500), events: 1500, all: 3000},
		"the same log, interrupted earlier":   {sent: 400, then: logOf("amber", 20), want: ErrBody, events: 400, all: 1500},
		"another log":                         {sent: 400, then: logOf("birch", 100), events: 500, all: 1600},
		"another log, interrupted":            {sent: 400, then: logOf("birch", 100), want: ErrBody, events: 400, all: 1500}, // too short to be compared
		"another log, after one line":         {sent: 1, then: logOf("birch", 100), events: 100, all: 1600},
		"a log that differs in its last line": {sent: 400, then: logOf("amber", 399) + "birch\n", events: 800, all: 1900},
		"a log that is only the beginning":    {sent: 400, then: logOf("amber", 30), events: 430, all: 1530},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, Options{})
			n.send(acme, logOf("amber", tt.sent), ErrBody, tt.sent)
			n.restart()
			n.send(acme, tt.then, tt.want, tt.events)
			state := n.send(acme, logOf("amber", 1500), nil, tt.all)
			assert.EqualValues(t, 1500, state.Imported, "imported events of the whole log")
			assert.EqualValues(t, 1500, state.Total, "total of the whole log")
		})
	}
}

// step is an upload, with the arguments of [node.send].
type step struct {
	q      Request
	text   string
	want   error
	events int
}

func TestSequencesOfUploads(t *testing.T) {
	amber, birch := func(n int) string { return logOf("amber", n) }, func(n int) string { return logOf("birch", n) }
	nightly := keyed("nightly")
	for name, steps := range map[string][]step{
		"uploads without a key are separate imports": {{acme, amber(10), nil, 10}, {acme, amber(10), nil, 20}},
		"other owners and targets have their own keys": {
			{nightly, amber(10), nil, 10},
			{Request{Owner: "beta", Key: "nightly"}, amber(10), nil, 20},
			{Request{Owner: "acme", Key: "nightly"}, amber(10), nil, 30},
		},
		"other owners and targets continue no import": {
			{acme, amber(10), ErrBody, 10},
			{Request{Owner: "beta"}, amber(10), nil, 20},
			{Request{Owner: "acme"}, amber(10), nil, 30},
		},
		"the next owner of a package continues its imports": {
			{nightly, amber(10), ErrBody, 10},
			{Request{Owner: "beta", Target: acme.Target, Key: "nightly"}, amber(12), nil, 12},
		},
		"a key belongs to one body": {
			{nightly, "a\nb\n", nil, 2},
			{nightly, "a\nb\n", nil, 2},
			{nightly, "c\nd\n", ErrOtherBody, 2},
			{nightly, "a\n", ErrOtherBody, 2},
			{nightly, "a\nb\nc\n", ErrOtherBody, 2},
			{nightly, "a\nb\n\n", ErrOtherBody, 2},
		},
		"the key of an interrupted import belongs to one body": {
			{nightly, "", nil, 0},
			{nightly, amber(50), ErrBody, 50},
			{nightly, "star", ErrBody, 50},
			{nightly, "", errShorter, 50},
			{nightly, "another first line\n", ErrOtherBody, 50},
			{nightly, birch(50), ErrOtherBody, 50},
			{nightly, amber(30), errShorter, 50},
			{nightly, birch(100), ErrOtherBody, 50},
			{nightly, amber(100), nil, 100},
		},
		"a log that breaks within a common beginning replaces nothing": {
			{keyed("amber"), amber(200), ErrBody, 200},
			{keyed("birch"), amber(1), ErrBody, 201},
			{keyed("birch"), birch(300), nil, 500},
			{keyed("amber"), amber(250), nil, 550},
		},
		"nothing continues a finished import without a key": {
			{hashed("a"), amber(1200), ErrBody, 1200}, {acme, amber(1300), nil, 1300}, {hashed("a"), amber(1500), nil, 1600},
		},
		"another log without a key":      {{hashed("a"), amber(1), ErrBody, 1}, {acme, birch(50), nil, 50}, {hashed("a"), amber(100), nil, 149}},
		"other empty lines":              {{hashed("a"), "a\nb\nc\n", ErrBody, 3}, {hashed("b"), "a\n\nb\nc\nd\n", nil, 7}},
		"a retry after nothing was read": {{hashed("a"), "", ErrBody, 0}, {hashed("a"), amber(100), nil, 100}},
		"a common first line counts once, because it may be the same event": {
			{hashed("first"), amber(1), ErrBody, 1},
			{hashed("second"), birch(100), nil, 100},
			{hashed("grown", "second"), birch(101), nil, 101},
			{hashed("first"), amber(80), nil, 180},
		},
		"another log after two interruptions": {
			{hashed("first"), amber(50), ErrBody, 50},
			{hashed("first"), amber(1), ErrBody, 50},
			{hashed("second"), birch(100), nil, 150},
			{hashed("grown", "second"), birch(101), nil, 151},
			{hashed("first"), amber(80), nil, 181},
		},
		"a log with empty lines that grows": {
			{hashed("first"), "\n\n" + amber(60), ErrBody, 60},
			{hashed("second"), "\n\n" + amber(100), nil, 100},
			{hashed("grown", "second"), "\n\n" + amber(101), nil, 101},
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, restart := range []bool{false, true} {
				n := newNode(t, Options{})
				for i, s := range steps {
					t.Logf("step %d, restarts: %t", i+1, restart)
					if n.send(s.q, s.text, s.want, s.events); restart {
						n.restart()
					}
				}
			}
		})
	}
}

func TestBodiesWithoutAKeyContinueImportsForAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{})
		for i, host := range []string{"amber", "birch", "cedar"} {
			n.send(acme, logOf(host, 10), ErrBody, 10*(i+1))
		}
		time.Sleep(7*24*time.Hour - time.Second)
		n.send(acme, logOf("amber", 10), nil, 30)
		time.Sleep(2 * time.Second)
		n.send(acme, logOf("birch", 10), nil, 40)
		n.send(hashed("file"), logOf("cedar", 10), nil, 40)
	})
}

// A node that crashes while it stores the first lines still tells two logs apart.
func TestLogsAreRecognizedAfterACrash(t *testing.T) {
	n := newNode(t, Options{})
	n.crash(acme, logOf("amber", 300), 1)
	n.send(acme, logOf("birch", 100), nil, 256+100)
	n.send(acme, logOf("amber", 300), nil, 300+100)
	// Lines that may be stored are read again, but other lines must not replace them.
	n.crash(keyed("k"), logOf("cedar", 300), 1)
	clear(n.byID)
	n.send(keyed("k"), logOf("dogwood", 300), ErrOtherBody, 0)
}

// A client may repeat a body while the node still stores what it has read.
func TestRepeatedBodiesWaitForTheInterruptedImport(t *testing.T) {
	for _, q := range []Request{acme, keyed("a key"), hashed("file")} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode(t, Options{})
			n.stored = func() error { time.Sleep(20 * time.Second); return nil }
			first := n.start(q, logOf("amber", 200))
			first.CloseWithError(errReset)
			synctest.Wait()
			n.send(q, logOf("amber", 1200), nil, 1200)
			first.wait(ErrBody)
		})
	}
}

func TestABodyIsImportedOnlyOnceAtATime(t *testing.T) {
	for name, tt := range map[string]struct {
		before        step // with 50 lines, if it has events
		first, second Request
		wait          time.Duration
	}{
		"without a key":         {first: acme, second: acme, wait: 10 * time.Second},
		"after an interruption": {before: step{q: acme, want: ErrBody, events: 50}, first: acme, second: acme, wait: 10 * time.Second},
		"with the same key":     {first: keyed("k"), second: keyed("k")},
		"a log that grows":      {before: step{q: keyed("monday"), events: 50}, first: keyed("tuesday", "monday"), second: keyed("wednesday", "monday")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, Options{})
				if tt.before.events > 0 {
					n.send(tt.before.q, logOf("amber", 50), tt.before.want, 50)
				}
				first, begun := n.start(tt.first, logOf("amber", 100)), time.Now()
				refused := n.send(tt.second, logOf("amber", 100), ErrRunning, tt.before.events)
				n.send(acme, logOf("birch", 100), nil, tt.before.events+100)

				state := first.finish()
				assert.Equal(t, state.ID, refused.ID, "import that the refusal names")
				assert.Equal(t, tt.wait, time.Since(begun), "wait before the refusal")
				assert.Equal(t, 200, n.count(), "stored events")
			})
		})
	}
}

// The key of a file is a hash of its content, so a log that has grown has another one.
func TestInterruptedLogsThatHaveGrownCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{})
		n.send(hashed("monday"), logOf("amber", 1200), ErrBody, 1200)
		n.send(hashed("another log"), logOf("birch", 100), nil, 1300)
		n.send(hashed("tuesday"), logOf("amber", 1300), ErrBody, 1400)
		n.restart()
		n.send(hashed("wednesday"), logOf("amber", 1500), nil, 1600)
		n.send(hashed("thursday", "wednesday"), logOf("amber", 1600), nil, 1700)
		n.send(hashed("another file that begins like it"), logOf("amber", 1100)+"cedar\n", nil, 2801)

		// The next import begins before the first one has ended.
		first := n.start(hashed("first hour"), logOf("dogwood", 1100))
		n.send(hashed("another server"), logOf("dogwood", 1024)+"elm\n", ErrRunning, 2801+1024)
		first.finish()
		n.send(hashed("second hour", "first hour"), logOf("dogwood", 1200), nil, 2801+1200)
	})
}

// A client whose connection was cut sends the body again before the node can notice. Another client may
// send the same lines at the same time.
func TestRepeatedBodiesWaitUntilTheFirstOneEndsOrDiffers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{MaxEvents: 1})
		cut := n.start(acme, logOf("amber", 50))
		time.AfterFunc(9*time.Second, func() { cut.CloseWithError(errReset) })
		n.send(acme, logOf("amber", 100), nil, 100)
		cut.wait(ErrBody)

		sending := n.start(acme, logOf("birch", 50))
		time.AfterFunc(9*time.Second, func() { fmt.Fprintln(sending, "later") })
		n.start(acme, logOf("birch", 100)).finish()
		if sending.finish(); n.count() != 100+51+100 {
			t.Errorf("got %d events, want both bodies", n.count())
		}
	})
}

// The first line of both logs was once imported alone, just after a rotation.
func TestLogsWithTheSameFirstLineAreTwoLogs(t *testing.T) {
	for first, events := range map[string]int{"bad\n": 0, "event\n": 1, "missing\n": 0} {
		n := newNode(t, Options{})
		for _, s := range []step{
			{hashed("first line"), "", nil, 0},
			{hashed("web1", "first line"), "a\nb\n", ErrBody, 2},
			{hashed("web2", "first line"), "c\nd\n", nil, 4},
			{hashed("web1, grown", "first line"), "a\nb\ne\n", nil, 5},
			{hashed("web2, grown", "web2"), "c\nd\nf\n", nil, 6},
			{hashed("web2, as it was on another day", "web2"), "c\nd\ng\n", nil, 7},
		} {
			s.q.Artifacts = s.q.Key // packages have changed each time
			n.send(s.q, first+s.text, s.want, events+s.events)
		}
	}
}

// Servers that were cloned have logs with the same beginning, which may already be imported.
func TestLogsThatContinueTheSameImportAreTwoLogs(t *testing.T) {
	for _, imported := range []int{1, 100, 1500} {
		n := newNode(t, Options{})
		for _, s := range []step{
			{hashed("january"), "", nil, 0},
			{hashed("amber", "january"), logOf("amber", 200), ErrBody, 200},
			{hashed("birch", "january"), "started\n", ErrBody, 200}, // it may be amber's
			{hashed("birch", "january"), logOf("birch", 300), nil, 500},
			{hashed("amber", "january"), logOf("amber", 250), ErrBody, 550},
			{hashed("amber, grown", "january"), logOf("amber", 1100), nil, 1400},
			{hashed("cedar", "january"), logOf("cedar", 1200), ErrBody, 2600},
			{hashed("cedar, grown", "january"), logOf("cedar", 1300), nil, 2700},
			{hashed("birch, grown", "birch"), logOf("birch", 310), nil, 2710},
		} {
			n.send(s.q, logOf("january", imported)+s.text, s.want, imported+s.events)
		}
	}
}

func TestOthersWhoGetANameImportTheSameFileAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, q := newNode(t, Options{}), Request{Owner: "acme", Key: ContentKey + "file"}
		n.send(q, logOf("amber", 5), nil, 5)
		n.send(Request{Owner: "acme"}, logOf("birch", 5), ErrBody, 10)
		time.Sleep(time.Hour)
		q.Since = map[string]time.Time{q.Owner: time.Now()}
		n.send(q, logOf("amber", 5), nil, 15)
		n.send(q, logOf("amber", 5), nil, 15)
		q.Key = ""
		n.send(q, logOf("birch", 5), nil, 20)
	})
}

func TestAForgottenImportIsReplacedByNoOtherLog(t *testing.T) {
	n, january := newNode(t, Options{}), logOf("january", 100)
	n.send(hashed("j"), january, nil, 100)
	delete(n.imports, n.send(hashed("a", "j"), january+logOf("amber", 300), nil, 400).ID)
	n.send(hashed("b", "j"), january+logOf("birch", 300), nil, 700)
	delete(n.imports, n.send(keyed("nightly"), logOf("cedar", 100), nil, 800).ID)
	n.send(keyed("nightly"), logOf("dogwood", 100), nil, 900)
}

// This node doesn't know that another one has finished the interrupted import.
func TestOutdatedStateLetsNoLogReplaceAnother(t *testing.T) {
	n, outdated := newNode(t, Options{}), withoutSync(t)
	n.send(acme, "started\n", ErrBody, 1)
	require.NoError(t, os.CopyFS(outdated, os.DirFS(n.options.Dir)))
	n.send(acme, logOf("amber", 100), nil, 100)
	n.options.Dir = outdated
	n.restart()
	n.send(acme, logOf("birch", 100), nil, 199)
}

func TestBodiesThatDifferAfterTheHeadAreRefused(t *testing.T) {
	amber := logOf("amber", 3000)
	other := strings.Replace(amber, "amber 2000\n", "birch 2000\n", 1)
	for name, tt := range map[string]struct {
		key, then   string
		first, want error
	}{
		"without a key":                  {then: other, first: ErrBody, want: ErrDiverged},
		"shorter, without a key":         {then: logOf("amber", 2000), first: ErrBody, want: ErrDiverged},
		"with the key of another":        {key: "nightly", then: other, first: ErrBody, want: ErrOtherBody},
		"with the key of one that ended": {key: "nightly", then: other, want: ErrOtherBody},
	} {
		t.Run(name, func(t *testing.T) {
			n, q := newNode(t, Options{}), keyed(tt.key)
			first := n.send(q, amber, tt.first, 3000)
			clear(n.byID)
			refused := n.send(q, tt.then, tt.want, 0)
			assert.Equal(t, tt.key == "", refused.ID == first.ID, "the refusal names the first import, %q; it names %q", first.ID, refused.ID)
			if state := n.send(q, amber, nil, 0); state.ID != first.ID {
				t.Error("the first body is another import now")
			}
		})
	}
}

func TestContinuedImportsKeepTheirProblems(t *testing.T) {
	n := newNode(t, Options{})
	n.send(acme, "a\nbad\nmissing\n", ErrBody, 1)
	i := n.send(acme, "a\nbad\nmissing\nbad\n", nil, 1)
	got := summary(slices.Concat(i.Errors, i.Warnings))
	assert.EqualValues(t, 3, i.Failed, "failed lines")
	assert.Equal(t, []string{"2 error: is bad", "4 error: is bad", "3 warning: no such package"}, got, "samples of errors and warnings")
}

// The rows of a table mean something else under another header.
func TestTablesWithAnotherHeaderAreOtherBodies(t *testing.T) {
	n := newNode(t, Options{})
	n.run(keyed("nightly"), tableRows(strings.NewReader("head,x\na\nb\n")), nil, 2)
	n.run(keyed("nightly"), tableRows(strings.NewReader("head,y\na\nb\n")), ErrOtherBody, 2)
}

// The package of the stored events may have been deleted and created again.
func TestInterruptedImportsAreReadAgainIfPackagesHaveChanged(t *testing.T) {
	n := newNode(t, Options{})
	n.send(Request{Owner: "acme", Artifacts: "old"}, logOf("amber", 6000), ErrBody, 6000)
	clear(n.byID)
	if state := n.send(Request{Owner: "acme", Artifacts: "new"}, logOf("amber", 6100), nil, 6100); state.Imported != 6100 {
		t.Errorf("%d events imported, want 6100", state.Imported)
	}
}

func TestStatesHave16BitsForEachLine(t *testing.T) {
	for _, n := range []int{1, 2, 5, 9, 2000} {
		state := newNode(t, Options{MaxEvents: 3}).send(acme, logOf("amber", n), ErrBody, n)
		size := tagSize
		for _, s := range state.Spans {
			size += len(s.Mark)
		}
		assert.LessOrEqual(t, size, n*tagSize, "keyed bytes for %d lines", n)
		assert.LessOrEqual(t, len(state.Spans), 2, "spans for %d lines", n)
	}
}

// upgraded returns a node with the states and events that the release 2710faf9 wrote.
func upgraded(t *testing.T) *node {
	n := newNode(t, Options{Now: func() time.Time { return time.Date(2026, 11, 25, 0, 0, 0, 0, time.UTC) }})
	n.options.Dir = withoutSync(t)
	data, err := os.ReadFile("testdata/2710faf9/events.json")
	var ranges map[string][2]int // the first and last line of each series
	require.NoError(t, errors.Join(err, json.Unmarshal(data, &ranges), os.CopyFS(n.options.Dir, os.DirFS("testdata/2710faf9"))))
	for series, span := range ranges {
		for line := span[0]; line <= span[1]; line++ {
			n.byID[fmt.Sprint(series, ":", line)] = ""
		}
	}
	delete(n.byID, IDOf(acme.Owner, acme.Target, "fir")+":2") // its package was missing
	n.restart()
	return n
}

// The cases name the bodies and keys of the states in testdata. Releases before that one wrote the same without tags.
func TestImportsOfReleasedVersionsAreContinued(t *testing.T) {
	for name, tt := range map[string]struct {
		q           Request
		body        string
		withoutTags bool
		added       int
		want        error
	}{
		"without a key":                   {q: acme, body: logOf("amber", 500), added: 200},
		"without a key, or tags":          {q: acme, body: "first\n" + logOf("gum", 50), withoutTags: true, added: 10},
		"another log":                     {q: acme, body: logOf("hazel", 500), added: 500},
		"interrupted":                     {q: hashed("birch"), body: logOf("birch", 1300), added: 100},
		"interrupted, without tags":       {q: hashed("birch"), body: logOf("birch", 1300), withoutTags: true, added: 100},
		"interrupted, and grown":          {q: hashed("new"), body: logOf("birch", 1400), added: 200},
		"finished":                        {q: hashed("cedar"), body: logOf("cedar", 30)},
		"interrupted extension":           {q: hashed("cedar, grown"), body: logOf("cedar", 70), added: 10},
		"interrupted extension, grown":    {q: hashed("new", "cedar"), body: logOf("cedar", 80), added: 20},
		"extension of another log":        {q: hashed("new", "cedar"), body: logOf("cedar", 30) + "x\n", added: 1},
		"own key":                         {q: keyed("dogwood"), body: logOf("dogwood", 50), added: 10},
		"own key, other body":             {q: keyed("dogwood"), body: logOf("hazel", 50), want: ErrOtherBody},
		"own key, other first line":       {q: keyed("dogwood"), body: "x" + logOf("dogwood", 50), want: ErrOtherBody},
		"own key, shorter body":           {q: keyed("dogwood"), body: logOf("dogwood", 5), want: ErrOtherBody},
		"shorter than an interrupted one": {q: acme, body: logOf("amber", 5), added: 5},
		"own key, finished":               {q: keyed("elm"), body: logOf("elm", 10)},
		"own key, longer body":            {q: keyed("elm"), body: logOf("elm", 11), want: ErrOtherBody},
		"missing package":                 {q: keyed("fir"), body: "a\nlate\nb\n", added: 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := upgraded(t)
			for _, i := range n.imports {
				if tt.withoutTags {
					i.tags = nil
				}
			}
			tt.q.Artifacts = "new"
			n.run(tt.q, lines(tt.body), tt.want, n.count()+tt.added)
		})
	}
}

func TestTagsOfReleasedVersionsExpire(t *testing.T) {
	n := upgraded(t)
	id := IDOf(acme.Owner, acme.Target, hashed("birch").Key)
	expiry := n.imports[id].UpdatedAt.Add(resendWindow)
	for _, now := range []time.Time{expiry.Add(-time.Second), expiry} {
		n.options.Now = func() time.Time { return now }
		n.restart()
		data, err := os.ReadFile(n.statePath(id))
		require.NoError(t, err)
		assert.Equal(t, now.Before(expiry), strings.Contains(string(data), `"tags"`), "the state has tags %v before they expire: %.200s", expiry.Sub(now), data)
	}
}

func TestTablesOfTheFirstReleaseAreImportedAgain(t *testing.T) {
	n, id := newNode(t, Options{}), IDOf(acme.Owner, acme.Target, "export")
	n.imports[id] = &Import{ID: id, Owner: acme.Owner, Target: acme.Target, Status: Done, Lines: 2, Tag: tagOf(n.key, []byte("head"))}
	if state := n.run(keyed("export"), tableRows(strings.NewReader("head\nunique a\n")), nil, 1); state.ID != id {
		t.Error("the table is another import")
	}
}

// onRead calls a function when it is read, and has no bytes.
type onRead func()

func (f onRead) Read([]byte) (int, error) { f(); return 0, io.EOF }

// While a body is compared with an interrupted import, another one finishes that import.
func TestOnlyOneOfTwoBodiesContinuesAnImport(t *testing.T) {
	for _, q := range [][3]Request{{acme, acme, acme}, {keyed("k"), keyed("k"), keyed("k")}, {hashed("first"), hashed("slow"), hashed("quick")}} {
		n, text := newNode(t, Options{}), logOf("amber", 100)
		n.send(q[0], logOf("amber", 50), ErrBody, 50)
		meanwhile := onRead(func() { n.send(q[2], text, nil, 100) })
		n.run(q[1], NewLines(io.MultiReader(strings.NewReader(text[:40]), meanwhile, strings.NewReader(text[40:]))), ErrRunning, 100)
	}
}

// Without marks, nothing shows that the body which took over has the same lines after the first 1,000.
func TestAnEarlierImportThatWasTakenOverReplacesNothing(t *testing.T) {
	n := upgraded(t)
	n.send(hashed("clone"), logOf("birch", 1100)+"clone\n", nil, n.count())
	clear(n.byID)
	n.send(hashed("birch"), logOf("birch", 1300), ErrDiverged, 0)
}

func TestImportsThatContinueTheSameLinesAreRivals(t *testing.T) {
	before := knownImports{"known": {Import: Import{ID: "known", UpdatedAt: time.Unix(1, 0)}}}
	extending, following := Import{ID: "ours", Extends: "base"}, Import{ID: "ours", Follows: "known:5"}
	for name, tt := range map[string]struct {
		ours, other Import
		want        bool
	}{
		"unrelated":                    {ours: Import{ID: "ours"}, other: Import{ID: "new"}, want: false},
		"extends the same import":      {ours: extending, other: Import{ID: "new", Extends: "base"}, want: true},
		"extends another import":       {ours: extending, other: Import{ID: "new", Extends: "other"}, want: false},
		"was compared before":          {ours: extending, other: Import{ID: "known", Extends: "base", UpdatedAt: time.Unix(2, 0)}, want: false},
		"follows the same import":      {ours: following, other: Import{ID: "new", Follows: "known:5"}, want: true},
		"follows another import":       {ours: following, other: Import{ID: "new", Follows: "other:5"}, want: false},
		"the followed one went on":     {ours: following, other: Import{ID: "known", UpdatedAt: time.Unix(2, 0)}, want: true},
		"the followed one is the same": {ours: following, other: before["known"].Import, want: false},
	} {
		assert.Equal(t, tt.want, (&run{state: tt.ours}).competesWith(&tt.other, before), "%s: the imports compete", name)
	}
}

func TestImportsOfReleasedVersionsTookOverByTheirSeries(t *testing.T) {
	interrupted, later := &Match{ID: "a", From: 5, UpdatedAt: time.Unix(1, 0)}, time.Unix(2, 0)
	for name, tt := range map[string]struct {
		Import
		want bool
	}{
		"the same series":      {Import{Status: Done, UpdatedAt: later, Series: "a"}, true},
		"shared lines":         {Import{Status: Done, UpdatedAt: later, Spans: []Span{{Series: "a", Lines: 6}}}, true},
		"only lines before it": {Import{Status: Done, UpdatedAt: later, Spans: []Span{{Series: "a", Lines: 5}}}, false},
		"another series":       {Import{Status: Done, UpdatedAt: later, Spans: []Span{{Series: "b", Lines: 6}}}, false},
		"not finished":         {Import{Status: Aborted, UpdatedAt: later, Series: "a"}, false},
		"finished before":      {Import{Status: Done, Series: "a"}, false},
		"of this release":      {Import{Status: Done, UpdatedAt: later, Series: "a", Marked: true}, false},
	} {
		assert.Equal(t, tt.want, (knownImports{"b": {Import: tt.Import}}).followed(interrupted), "%s: it has taken over the interrupted import", name)
	}
}

// Nodes that didn't know of each other may have imported a file under two names of its owner.
func TestNewestImportWithAKeyIsChosen(t *testing.T) {
	q := Request{Owner: "a", Former: []string{"b", "c"}}
	all := knownImports{}
	for owner, updated := range map[string]int64{"a": 1, "b": 3, "c": 2} {
		all.add([]Match{{ID: IDOf(owner, "", "k"), Owner: owner, UpdatedAt: time.Unix(updated, 0)}})
	}
	assert.Equal(t, "b", all.withKey(&q, "k").Owner, "owner of the chosen import")
}
