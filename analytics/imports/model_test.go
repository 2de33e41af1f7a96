package imports

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/routing/event"
)

// world is two nodes with one store, and a client with several logs.
type world struct {
	root    string
	table   bool // the logs are CSV
	batch   int
	nodes   [2]*Manager
	away    bool // the nodes don't know of each other, as after one was off for long
	late    bool // the package of lines with "late" exists
	events  map[string]string
	failure func() error // of the store, after it has stored a batch
	sizes   []int        // of finished bodies, as tallygate import gets them from the list
	broken  string       // the first violation that the store has seen
}

// otherNode implements [Others].
type otherNode struct {
	w  *world
	at int
}

func (otherNode) Running(context.Context, time.Time) int { return 0 }

func (o otherNode) Matching(_ context.Context, q Request, first []byte) ([]Match, error) {
	if o.w.away {
		return nil, nil
	}
	return o.w.nodes[o.at].Matching(q, first), nil
}

func newWorld(t *rapid.T, dir string) *world {
	root, err := os.MkdirTemp(dir, "")
	require.NoError(t, err)
	w := &world{root: root, table: rapid.Bool().Draw(t, "table"), batch: rapid.SampledFrom([]int{1, 3, 256}).Draw(t, "batch"), events: map[string]string{}}
	w.start(t, 0)
	w.start(t, 1)
	return w
}

func (w *world) start(t *rapid.T, node int) {
	m, err := Open(Options{Dir: fmt.Sprint(w.root, "/", node), Store: w.store, MaxEvents: w.batch, BatchTimeout: time.Nanosecond})
	require.NoError(t, err)
	m.Join(otherNode{w, 1 - node})
	w.nodes[node] = m
}

func (w *world) store(_ context.Context, events []*event.Event) error {
	for _, e := range events {
		if old, ok := w.events[e.UniqueID]; ok && old != e.Package {
			w.broken = fmt.Sprintf("%q replaces %q", e.Package, old)
		}
		w.events[e.UniqueID] = e.Package
	}
	return w.failure()
}

// Decode accepts records that end with a full stop, so that one that is cut fails, as in JSON.
func (w *world) Decode(record []byte) (*event.Event, *Log) {
	switch text := string(record); {
	case !strings.HasSuffix(text, ".") || strings.Count(text, `"`)%2 == 1:
		return nil, &Log{Type: FailedToDecode, Class: Failure}
	case strings.HasPrefix(text, "late") && !w.late:
		return nil, &Log{Type: ArtifactNotFound, Class: Failure}
	default:
		return &event.Event{Package: text}, nil
	}
}

func (w *world) records(body io.Reader) Records {
	if w.table {
		return tableRows(io.MultiReader(strings.NewReader("head\n"), body))
	}
	return NewLines(bufio.NewReader(body))
}

// eventsOf returns how often each event is in a text.
func (w *world) eventsOf(text string) map[string]int {
	counts := map[string]int{}
	for body := w.records(strings.NewReader(text)); ; {
		record, _, err := body.Next()
		if err != nil {
			return counts
		}
		if e, _ := w.Decode(record); e != nil {
			counts[e.Package]++
		}
	}
}

func (w *world) stored() map[string]int {
	counts := map[string]int{}
	for _, text := range w.events {
		counts[text]++
	}
	return counts
}

// lines draws some lines. They often repeat, and are sometimes more than the head of an import.
func (w *world) lines(t *rapid.T) string {
	kinds := []string{"a.\n", "a.\n", "b.\n", "c.\n", "late.\n", "bad\n", "\n"}
	if w.table {
		kinds = append(kinds, "\"x\ny\nz\",d.\n")
	}
	text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(kinds), 0, 5).Draw(t, "lines"), "")
	if w.batch == 256 && rapid.IntRange(0, 3).Draw(t, "long") == 3 {
		text += strings.Repeat("many.\n", 1100)
	}
	return text
}

const hashKey = "hash" // stands for the key that tallygate import computes

// send imports a text through any node. Unless calm is set, something may fail. It checks that no event is replaced
// by another, that all lines are stored after a success, and that a refusal has one of the documented causes.
func (w *world) send(t *rapid.T, key, text string, calm bool) (err error) {
	hash := func(text string) string { return fmt.Sprintf("%s%x", ContentKey, sha256.Sum256([]byte(text))) }
	q := Request{Owner: "acme", Key: key, Artifacts: fmt.Sprint(w.late), Size: func() int64 { return int64(len(text)) }}
	if key == hashKey {
		q.Key = hash(text)
		for _, size := range w.sizes {
			if size < len(text) {
				q.Continues = append(q.Continues, hash(text[:size]))
			}
		}
	}
	node, body, fault := rapid.IntRange(0, 1).Draw(t, "node"), io.Reader(strings.NewReader(text)), "none"
	if !calm {
		fault = rapid.SampledFrom([]string{"none", "none", "client", "store", "crash", "restart"}).Draw(t, "fault")
	}
	w.failure = func() error { return nil }
	switch fault {
	case "client":
		body = broken(text[:len(text)-rapid.IntRange(0, len(text)).Draw(t, "unsent")])
	case "store", "crash":
		left := rapid.IntRange(0, 5).Draw(t, "batches")
		w.failure = func() error {
			if left--; left >= 0 {
				return nil
			} else if fault == "crash" {
				panic(errCrash)
			}
			return event.ErrUnavailable
		}
	case "restart":
		w.start(t, node)
	}
	func() {
		defer func() {
			if p := recover(); p == any(errCrash) {
				err = errCrash
				w.start(t, node)
			} else if p != nil {
				panic(p)
			}
		}()
		_, err = w.nodes[node].Run(context.Background(), q, w.records(body), w)
	}()
	t.Logf("key %q, %d bytes: %v", key, len(text), err)
	require.Empty(t, w.broken, "violation that the store has seen")
	switch {
	case err == nil:
		w.sizes = append(w.sizes, len(text))
		stored := w.stored()
		for e, n := range w.eventsOf(text) {
			if stored[e] < n {
				t.Fatalf("%q is stored %d times after a success, want at least %d", e, stored[e], n)
			}
		}
	case w.hasBrokenQuote(text) && errors.As(err, new(*QuoteError)):
	case q.matchesByLines() && errors.Is(err, ErrDiverged):
	case !q.matchesByLines() && (errors.Is(err, ErrOtherBody) || errors.Is(err, errShorter)):
	case fault == "client" && errors.Is(err, ErrBody), fault == "store" && errors.Is(err, event.ErrUnavailable), errors.Is(err, errCrash):
	default:
		t.Fatalf("got error %v with the fault %s", err, fault)
	}
	return err
}

// hasBrokenQuote reports whether a table was truncated within a quoted field. It may have grown again since.
func (w *world) hasBrokenQuote(text string) bool {
	return w.table && strings.Contains(strings.ReplaceAll(text, "\"x\ny\nz\",", ""), `"`)
}

func refused(err error) bool {
	return errors.Is(err, ErrDiverged) || errors.Is(err, ErrOtherBody) || errors.Is(err, errShorter)
}

// Whatever is sent, with whatever key, and whatever the nodes know: no line is lost. See [world.send].
func TestNoLineIsLost(t *testing.T) {
	dir := withoutSync(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, dir)
		start := w.lines(t)
		logs := []string{start, start, start}
		for range rapid.IntRange(2, 14).Draw(t, "steps") {
			log := &logs[rapid.IntRange(0, len(logs)-1).Draw(t, "log")]
			switch rapid.SampledFrom([]string{"grow", "grow", "grow", "retry", "retry", "truncate", "rotate", "edit", "clone", "create", "away"}).Draw(t, "step") {
			case "grow":
				*log += w.lines(t)
			case "truncate":
				*log = (*log)[:len(*log)-rapid.IntRange(0, len(*log)).Draw(t, "cut")]
			case "rotate":
				*log = w.lines(t)
			case "edit": // the size stays the same
				if at := strings.LastIndex(*log, "a."); at >= 0 {
					*log = (*log)[:at] + "e." + (*log)[at+2:]
				}
			case "clone":
				*log = logs[0]
			case "create":
				w.late = true
			case "away":
				w.away = !w.away
			}
			key := rapid.SampledFrom([]string{hashKey, hashKey, "", "", "nightly", "weekly"}).Draw(t, "key")
			if err := w.send(t, key, *log, false); refused(err) {
				if err := w.send(t, fmt.Sprint("new", len(w.sizes)), *log, true); err != nil && !w.hasBrokenQuote(*log) { // the remedy
					t.Fatalf("with a new key: %v", err)
				}
			}
		}
	})
}

// A body that is repeated, or a log that grows by any number of bytes, is never refused and counts once.
func TestNoLineCountsTwice(t *testing.T) {
	dir := withoutSync(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, dir)
		key := rapid.SampledFrom([]string{hashKey, hashKey, "", "nightly"}).Draw(t, "key")
		whole := w.lines(t) + w.lines(t) + w.lines(t)
		sizes := rapid.SliceOfN(rapid.IntRange(0, len(whole)), 0, 8).Draw(t, "unwritten")
		slices.Sort(sizes)
		slices.Reverse(sizes)
		text := whole
		for i, unwritten := range append(sizes, 0) {
			if key != "nightly" {
				text = whole[:len(whole)-unwritten]
			}
			w.late = w.late || rapid.IntRange(0, 4).Draw(t, "create") == 4
			err := w.send(t, key, text, i == len(sizes))
			require.False(t, refused(err), "the upload was refused: %v", err)
			if err == nil && key == "" { // the next body would be a new import
				break
			}
		}
		want := w.eventsOf(text)
		for e, n := range w.stored() {
			if n != want[e] {
				t.Fatalf("%q is stored %d times, want %d", e, n, want[e])
			}
		}
	})
}
