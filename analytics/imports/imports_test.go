package imports

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/event"
)

// summarizer warns about each body.
type summarizer struct{ lineDecoder }

func (summarizer) Summary() []Log { return []Log{{Type: Ignored, Class: Warning, Message: "a column"}} }

func TestImportsCountLines(t *testing.T) {
	reg := prometheus.NewRegistry()
	n := newNode(t, Options{MaxEvents: 2, Registerer: reg, Now: func() time.Time { return time.Unix(1e9, 0) }})
	n.decoder = summarizer{}
	const text = "a\n\n  b  \r\nbad\nunique x\nmissing\nunique x\nhead\nc\n\n"
	i := n.send(keyed("k"), text, nil, 4)
	got := fmt.Sprint(i.Owner, i.Target, i.Status, i.CreatedAt.Unix(), i.Total, i.Imported, i.Failed, i.Missing, i.Lines, i.Size)
	if want := fmt.Sprint("acme", "package p", Done, int64(1e9), 7, 5, 2, 1, 10, len(text)); got != want {
		t.Errorf("got the state %s, want %s", got, want)
	}
	if want := (map[string]string{i.Series + ":1": "a", i.Series + ":3": "b", "unique x": "unique x", i.Series + ":9": "c"}); !maps.Equal(n.byID, want) {
		t.Errorf("stored %v, want %v", n.byID, want)
	}
	const bad, missing, column = "4 error: is bad", "6 warning: no such package", "0 warning: a column"
	n.expectLog(i, bad, missing, column, "10 info: 5 events imported, 2 failed")
	assert.Equal(t, []string{bad, column, missing}, summary(slices.Concat(i.Errors, i.Warnings)), "samples of errors and warnings")

	again := n.send(keyed("k"), text, nil, 4)
	require.Len(t, again.Warnings, 3, "warnings for the same file")
	assert.Contains(t, again.Warnings[2].Message, "already imported on 2001-09-09", "last warning for the same file")

	i.Spans = nil
	saved, err := n.Get("acme", i.ID)
	require.NoError(t, err)
	assert.Equal(t, i, saved, "state that Get returns")

	_, err = n.Get("other", i.ID)
	assert.ErrorIs(t, err, ErrNotFound, "Get by another owner")
	assert.ErrorIs(t, n.Log("other", i.ID, io.Discard), ErrNotFound, "Log by another owner")
	assert.ErrorIs(t, n.Abort("other", i.ID), ErrNotFound, "Abort by another owner")
	assert.Empty(t, n.List("other", nil, 10), "imports of another owner")

	families, _ := reg.Gather()
	metrics := map[string]float64{}
	for _, f := range families {
		metrics[strings.TrimPrefix(f.GetName(), "tallygate_imports_")] = f.GetMetric()[0].GetCounter().GetValue() + f.GetMetric()[0].GetGauge().GetValue()
	}
	if want := (map[string]float64{"events_total": 5, "failed_lines_total": 2, "total": 1, "running": 0, "refused_total": 0, "retries_total": 0}); !maps.Equal(metrics, want) {
		t.Errorf("got the metrics %v, want %v", metrics, want)
	}
}

func TestBatchesAreLimited(t *testing.T) {
	for _, tt := range []struct {
		Options
		line string
		want []int
	}{
		{Options{}, "a\n", []int{256, 44}},
		{Options{}, strings.Repeat("a", 1<<10) + "\n", []int{128, 128, 44}},
		{Options{MaxEvents: 200}, "a\n", []int{200, 100}},
	} {
		n := newNode(t, tt.Options)
		if n.send(acme, strings.Repeat(tt.line, 300), nil, 300); !slices.Equal(n.batches, tt.want) {
			t.Errorf("got the batches %v, want %v", n.batches, tt.want)
		}
	}
}

func TestLogsAndSamplesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{})
		i := n.send(acme, strings.Repeat("bad\nmissing\n", 6000), nil, 0)
		log := summary(n.logOf(i))
		want := []string{"10000 warning: no such package", "10001 warning: the log is full; further errors are only counted", "12000 info: 0 events imported, 12000 failed"}
		require.Equal(t, 10_002, len(log), "log entries") // Len would print them all
		assert.Equal(t, want, log[9999:], "end of the log")
		assert.Len(t, i.Errors, 10, "samples of errors")
		assert.Len(t, i.Warnings, 10, "samples of warnings")
	})
}

func TestRunningImportsShowTheirProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{MaxEvents: 1})
		u := n.start(acme, "a\n")
		for _, pause := range []time.Duration{9 * time.Second, 2 * time.Second, time.Second} {
			time.Sleep(pause)
			fmt.Fprintln(u, "b")
		}
		synctest.Wait()
		list := n.List("acme", []Status{Importing}, 10)
		if assert.Len(t, list, 1, "running imports") {
			assert.EqualValues(t, 4, list[0].Imported, "events imported so far")
		}

		n.expectLog(u.finish(), "3 info: 3 events imported, 0 failed", "4 info: 4 events imported, 0 failed")
	})
}

func TestImportsWaitForAFullSpool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, room := newNode(t, Options{}), time.Now().Add(20*time.Second)
		n.stored = func() error {
			if time.Now().Before(room) {
				return errReset
			}
			return nil
		}
		if n.send(acme, "a\n", nil, 1); time.Since(room) > time.Second {
			t.Errorf("the batch was stored %v after there was room", time.Since(room))
		}
		begun := time.Now()
		room = begun.Add(time.Hour)
		n.expectLog(n.send(acme, "b\n", event.ErrUnavailable, 2), "1 error: events can't be stored right now"+retryAdvice)
		if time.Since(begun) != 30*time.Second {
			t.Errorf("the import gave up after %v, want 30s", time.Since(begun))
		}
	})
}

// Otherwise its lines would count twice after a crash.
func TestNothingIsStoredThatTheStateDoesNotName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{})
		u := n.start(acme, "a\n")
		os.RemoveAll(n.options.Dir)
		u.Close()
		u.wait(event.ErrUnavailable)
		n.send(acme, "b\n", fs.ErrNotExist, 0)
	})
}

func TestEmptyBodiesAreImported(t *testing.T) {
	n := newNode(t, Options{})
	for _, text := range []string{"", "\n\n", " "} {
		state := n.send(acme, text, nil, 0)
		assert.Equal(t, Done, state.Status, "status for the body %q", text)
		assert.Zero(t, state.Total, "total for the body %q", text)
	}
}

// peer is another node. If it has an error, it stands for two, of which one doesn't respond.
type peer struct {
	*node
	err error
}

func (p peer) Running(_ context.Context, before time.Time) int { return p.node.Running(before) }

func (p peer) Matching(_ context.Context, q Request, first []byte) ([]Match, error) {
	return p.node.Matching(q, first), p.err
}

func TestConcurrentImportsAreLimited(t *testing.T) {
	for name, here := range map[string]int{"on one node": 15, "on two nodes": 5} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, other := newNode(t, Options{}), newNode(t, Options{})
				n.Join(peer{node: other})
				var running []*upload
				for i := range 15 {
					at := n
					if i >= here {
						at = other
					}
					running = append(running, at.start(keyed(strconv.Itoa(i)), "x\n"))
					time.Sleep(time.Second)
				}
				n.send(keyed("last"), "y", ErrTooMany, 0)
				running[0].finish()
				n.send(keyed("last"), "y", nil, 2)
				for _, u := range running[1:] {
					u.finish()
				}
			})
		})
	}
}

// The node that doesn't respond may have stored some of the lines.
func TestOnlyFinishedImportsAreAnsweredWhileANodeIsAway(t *testing.T) {
	n, other := newNode(t, Options{}), newNode(t, Options{})
	other.send(keyed("finished"), "a\n", nil, 1)
	other.send(keyed("interrupted"), "b\n", ErrBody, 2)
	n.Join(peer{other, ErrAway})
	n.send(keyed("finished"), "a\n", nil, 0)
	n.send(keyed("interrupted"), "b\nc\n", ErrAway, 0)
	n.send(acme, "d\n", ErrAway, 0)
	n.Join(peer{node: other})
	n.send(keyed("interrupted"), "b\nc\n", nil, 1)
}

func TestAbortEndsOneImport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{})
		u, other, id := n.start(keyed("k"), body(5)), n.start(keyed("other"), "a\n"), IDOf("acme", acme.Target, "k")
		require.NoError(t, n.Abort("acme", id))
		state := u.wait(ErrAborted)
		n.expectLog(state, "5 error: the import was aborted")
		assert.Equal(t, Aborted, state.Status, "status")
		assert.EqualValues(t, 5, state.Imported, "imported events")
		assert.NoError(t, n.Abort("acme", id), "second Abort")

		other.finish()
	})
}

// Stop doesn't wait for clients that are still sending or haven't sent anything yet.
func TestStopEndsAllImports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{})
		sending, silent := n.start(acme, body(5)), n.start(acme, "")
		n.Stop()
		n.expectLog(sending.wait(ErrStopped), "5 error: "+stoppedMessage)
		silent.wait(ErrStopped)
		n.send(acme, "x", ErrStopped, 5)
	})
}

// A body that is sent again after an interruption counts once.
func TestRepeatedUploadsCountOnce(t *testing.T) {
	const total = 1000
	for name, tt := range map[string]struct {
		interrupt func(n *node, q Request)
		batches   int // of the second upload
	}{
		// Stored lines may be lost: see TestImportsAreCompleteAfterAPowerFailure.
		"the node crashes":       {func(n *node, q Request) { n.crash(q, body(total), 40) }, 100},
		"the client disconnects": {func(n *node, q Request) { n.send(q, body(400)+"line 4", ErrBody, 400) }, 60},
		"the spool is full": {func(n *node, q Request) {
			n.stored = func() error {
				if len(n.batches) > 40 {
					return event.ErrUnavailable
				}
				return nil
			}
			n.send(q, body(total), event.ErrUnavailable, 410)
			n.stored = nil
		}, 60},
	} {
		for _, q := range []Request{acme, keyed("a key")} {
			t.Run(name+", key "+q.Key, func(t *testing.T) {
				n := newNode(t, Options{MaxEvents: 10, BatchTimeout: time.Nanosecond})
				tt.interrupt(n, q)
				n.restart()
				list := n.List("acme", []Status{Aborted}, 10)
				require.Len(t, list, 1, "aborted imports")
				require.Len(t, list[0].Errors, 1, "errors of the aborted import")
				require.Regexp(t, regexp.QuoteMeta(retryAdvice)+"$", list[0].Errors[0].Message, "the error must end with the advice to retry")
				require.Contains(t, n.logOf(list[0]), list[0].Errors[0], "log of the aborted import")

				q.Owner, q.Former, n.batches = "beta", []string{"acme"}, nil // the owner is renamed in between
				i := n.send(q, body(total), nil, total)
				assert.Equal(t, list[0].ID, i.ID, "ID of the continued import")
				assert.WithinDuration(t, list[0].CreatedAt, i.CreatedAt, 0, "creation time of the continued import")
				assert.Equal(t, len(n.logOf(i)), i.Logged, "number of log entries in the import's state")
				assert.Equal(t, "beta", i.Owner, "Owner")
				assert.Equal(t, Done, i.Status, "Status")
				assert.EqualValues(t, total, i.Imported, "Imported")
				assert.EqualValues(t, total, i.Total, "Total")

				if q.Key != "" {
					n.send(q, body(total), nil, total)
				}
				if len(n.batches) != tt.batches {
					t.Errorf("%d more batches, want %d", len(n.batches), tt.batches)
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
	n := newNode(t, Options{})
	ctx, cancel := context.WithCancel(t.Context())
	state, err := n.Run(ctx, keyed("canceled"), lines(body(10)), callbackDecoder{at: "line 4", end: cancel})
	require.ErrorIs(t, err, context.Canceled)
	n.expectLog(state, "4 error: the client disconnected"+retryAdvice)
	state = n.send(keyed("canceled"), body(10), nil, 10)
	assert.EqualValues(t, 10, state.Imported, "imported events after a canceled upload")
	assert.Empty(t, state.Errors, "errors after a canceled upload was continued")

	const text = "\n\nhead\none\n\"two\n\"\nthree\n"
	n.run(keyed("table"), tableRows(broken(text[:15])), ErrBody, 11)
	state = n.run(keyed("table"), tableRows(strings.NewReader(text)), nil, 13)
	assert.EqualValues(t, 3, state.Imported, "imported rows after a truncated table")
	assert.Zero(t, state.Failed, "failed rows after a truncated table")
}

// A log grows after its import and is imported again. Its key, which depends on the content, has
// changed.
func TestGrownLogsImportOnlyNewLines(t *testing.T) {
	for name, tt := range map[string]struct {
		first, then, continues string
		imported               int64
		total                  int
	}{
		"whole lines":         {first: "a\nb\n", then: "a\nb\nc\na\n", continues: "k1", imported: 2, total: 4},
		"truncated last line": {first: "a\nbad", then: "a\nbad luck\nc\n", continues: "k1" + CutLine, imported: 1, total: 2},
		"two earlier keys":    {first: "a\nb\n", then: "a\nb\nc\n", continues: "k0,k1", imported: 1, total: 3},
		"unknown earlier key": {first: "a\nb\n", then: "a\nb\nc\n", continues: "k2", imported: 3, total: 5},
		"no new lines":        {first: "a\nb", then: "a\nb\n", continues: "k1", imported: 0, total: 2},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, Options{})
			n.send(keyed("k0"), "a\n", nil, 1)
			clear(n.byID)
			n.send(keyed("k1"), tt.first, nil, len(strings.Fields(strings.TrimSuffix(tt.first, "bad"))))
			n.restart()
			for range 2 {
				if state := n.send(keyed("grown", strings.Split(tt.continues, ",")...), tt.then, nil, tt.total); state.Imported != tt.imported {
					t.Errorf("%d events imported, want %d", state.Imported, tt.imported)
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
		"the same file":                     {then: "a\nlate x\nbad\nb\nlate y\n", key: "k", total: 4},
		"a longer file":                     {then: "a\nlate x\nbad\nb\nlate y\nc\n", key: "grown", continues: "k", total: 5},
		"a file with a truncated last line": {then: "a\nlate x\nbad\nb\nlate yy\nc\n", key: "grown", continues: "k" + CutLine, total: 5},
	} {
		t.Run(name, func(t *testing.T) {
			n, q, first := newNode(t, Options{}), keyed("k"), "a\nlate x\nbad\nb\nlate y\n"
			if strings.HasSuffix(tt.continues, CutLine) {
				first = strings.TrimSuffix(first, "\n")
			}
			q.Artifacts, n.decoder = "a", decoderWithoutLate{}
			n.send(q, first, nil, 2)
			n.decoder = lineDecoder{}
			n.restart()
			n.send(q, first, nil, 2) // the list of packages is the same
			q = keyed(tt.key, strings.Fields(tt.continues)...)
			q.Artifacts = "a late"
			for range 2 {
				state := n.send(q, tt.then, nil, tt.total)
				assert.EqualValues(t, 1, state.Failed, "failed lines")
				assert.Equal(t, int64(tt.total), state.Imported, "imported events")

				n.restart()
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
	endless := strings.Repeat("a", 65<<20)
	const long = " is longer than 262144 bytes; put each event on a line of its own"
	for name, tt := range map[string]struct {
		start, text string // a table if it starts with "head"
		events      int
		problem     string
	}{
		"the longest line": {text: endless[:MaxRecord-1], events: 2},
		"a longer line":    {text: endless[:MaxRecord], events: 1, problem: "1 error: the line" + long},
		"a line of 40 MB":  {text: endless[:40<<20], events: 1, problem: "1 error: the line" + long},
		"an endless line":  {text: endless, events: 0, problem: "1 error: the line" + long},
		"many line breaks": {text: strings.Repeat("\n", 1<<20), events: 1},
		"the longest row":  {start: "head\n", text: endless[:MaxRecord], events: 2},
		"a row of 40 MB":   {start: "head\n", text: endless[:40<<20], events: 1, problem: "2 error: the row" + long},
		"an endless row":   {start: "head\n", text: endless, events: 0, problem: "2 error: the line" + long},
		"another encoding": {text: "caf\xe9", events: 1, problem: "1 error: " + text.Undecodable + "; " + text.SaveAsUTF8},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, Options{})
			r := io.MultiReader(strings.NewReader(tt.start), strings.NewReader(tt.text), strings.NewReader("\nlast\n"))
			records := Records(NewLines(r))
			if tt.start != "" {
				records = tableRows(r)
			}
			var want error
			if tt.events == 0 {
				want = errEndless
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			state := n.run(acme, records, want, tt.events)
			runtime.ReadMemStats(&after)
			if got := strings.Join(summary(state.Errors), "; "); got != tt.problem {
				t.Errorf("got the errors %q, want %q", got, tt.problem)
			}
			if used := after.TotalAlloc - before.TotalAlloc; used > 16<<20 {
				t.Errorf("%d MiB were allocated, want at most 16", used>>20)
			}
		})
	}
}

func TestABrokenQuoteEndsTheImport(t *testing.T) {
	for name, rows := range map[string]int{"at the end of the file": 2, "when the row outgrows its limit": 300} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, Options{})
			rest := strings.Repeat(strings.Repeat("a", 1<<10)+"\n", rows)

			state := n.run(hashed("broken"), tableRows(strings.NewReader("head\none\n\"two\n"+rest)), ErrBody, 1)
			assert.Equal(t, Aborted, state.Status, "status")
			n.expectLog(state, "3 error: "+(&QuoteError{Line: 3}).Error())

			n.run(hashed("corrected"), tableRows(strings.NewReader("head\none\ntwo\n"+rest)), nil, 2+rows)
		})
	}
}

func TestListsHaveTheNewestImports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, Options{Keep: 7})
		running := n.start(keyed("oldest"), "a\n")
		n.send(Request{Owner: "beta", Target: acme.Target}, "b\n", nil, 1) // the imports of others don't push these out
		n.send(Request{Owner: "acme"}, "c\n", ErrBody, 2)
		var want, got []string
		for i := range 10 {
			time.Sleep(time.Second)
			want = slices.Insert(want, 0, n.send(acme, "d\n", nil, 3+i).ID)
		}
		for _, i := range n.List("acme", []Status{Done}, 20) {
			got = append(got, i.ID)
		}
		assert.Equal(t, want[:7], got, "finished imports, newest first")
		assert.Len(t, n.List("acme", nil, 20), 9, "all imports of acme")
		assert.Len(t, n.List("beta", nil, 20), 1, "imports of beta")

		if files, _ := filepath.Glob(filepath.Join(n.options.Dir, want[7]+"*")); len(files) > 0 {
			t.Errorf("a forgotten import has the files %v", files)
		}
		log := n.logOf(Import{Owner: "acme", ID: IDOf("acme", acme.Target, "oldest")})
		assert.Empty(t, log, "log of the running import")
		assert.Equal(t, 1, n.Running(time.Now()), "running imports")
		assert.Zero(t, n.Running(time.Now().Add(-time.Hour)), "running imports that began over an hour ago")

		running.finish()
	})
}

func TestDamagedStateFilesAreSetAside(t *testing.T) {
	n := newNode(t, Options{})
	path, unfinished := n.statePath(n.send(acme, "a", nil, 1).ID), filepath.Join(n.options.Dir, ".new-1")
	require.NoError(t, errors.Join(os.WriteFile(path, []byte("{"), 0o600), os.WriteFile(unfinished, nil, 0o600)))
	n.restart()
	assert.FileExists(t, path+".damaged")
	assert.Empty(t, n.List("acme", nil, 1), "imports listed from a damaged state")

	if _, err := os.Stat(unfinished); err == nil {
		t.Error("an unfinished file stays")
	}
}

// The state and log files contain no text from a body, no client address, and not the key of the marks.
func TestStateAndLogContainNoInput(t *testing.T) {
	n := newNode(t, Options{})
	id := n.send(acme, "bad 203.0.113.7\n203.0.113.8\n", ErrBody, 1).ID
	for _, path := range []string{n.statePath(id), n.logPath(id)} {
		data, err := os.ReadFile(path)
		require.NoError(t, err, path)
		assert.NotContains(t, string(data), "203.0.113", path)
		assert.NotContains(t, string(data), "tag_key", path)
	}
	if bytes.Equal(n.key, newNode(t, Options{}).key) {
		t.Error("two nodes have the same key")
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
				require.Greater(t, line, last, "%s: line numbers must increase", name)
				require.LessOrEqual(t, len(record), MaxRecord, "%s: length of a record", name)

				last = line
				if total += len(record); total > len(text) {
					t.Fatalf("%s: the records have %d bytes, but the input only %d", name, total, len(text))
				}
			}
			if last > int64(bytes.Count(text, []byte{'\n'}))+2 {
				t.Fatalf("%s: line %d is past the end of the input", name, last)
			}
		}
	})
}
