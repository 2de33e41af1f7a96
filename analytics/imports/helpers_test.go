package imports

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/routing/event"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a manager whose store keeps one event for each unique ID, like the real one.
type node struct {
	*Manager
	t       *testing.T
	options Options
	decoder Decoder

	guard   sync.Mutex
	byID    map[string]string // package by unique ID
	batches []int             // sizes
	stored  func() error      // the result of storing a batch; nil: success
}

func newNode(t *testing.T, o Options) *node {
	t.Helper()
	n := &node{t: t, options: o, decoder: lineDecoder{}, byID: map[string]string{}}
	n.options.Dir, n.options.Store = withoutSync(t), n.store
	n.restart()
	return n
}

func (n *node) restart() {
	n.t.Helper()
	var err error
	n.Manager, err = Open(n.options)
	require.NoError(n.t, err)
}

func (n *node) store(_ context.Context, events []*event.Event) error {
	n.guard.Lock()
	n.batches = append(n.batches, len(events))
	for _, e := range events {
		n.byID[e.UniqueID] = e.Package
	}
	n.guard.Unlock()
	if n.stored == nil {
		return nil
	}
	return n.stored()
}

func (n *node) count() int {
	n.guard.Lock()
	defer n.guard.Unlock()
	return len(n.byID)
}

// run imports a body, and checks the error and the number of all stored events.
func (n *node) run(q Request, body Records, want error, events int) Import {
	n.t.Helper()
	state, err := n.Run(n.t.Context(), q, body, n.decoder)
	require.ErrorIs(n.t, err, want, "upload with the key %q", q.Key)
	require.Equal(n.t, events, n.count(), "all stored events after the upload with the key %q", q.Key)

	return state
}

// send is run for lines. If want is [ErrBody], the body breaks off after them.
func (n *node) send(q Request, text string, want error, events int) Import {
	n.t.Helper()
	body := io.Reader(strings.NewReader(text))
	if errors.Is(want, ErrBody) && !errors.Is(want, errShorter) {
		body = broken(text)
	}
	q.Size = func() int64 { return int64(len(text)) }
	return n.run(q, NewLines(body), want, events)
}

// crash imports lines until the node has stored that many batches, and restarts it.
func (n *node) crash(q Request, text string, batches int) {
	defer func() {
		if p := recover(); p != any(errCrash) {
			n.t.Fatalf("got %v, want a crash", p)
		}
		n.stored = nil
		n.restart()
	}()
	n.stored = func() error {
		if batches--; batches == 0 {
			panic(errCrash)
		}
		return nil
	}
	n.Run(n.t.Context(), q, lines(text), n.decoder)
}

// expectLog compares the log of an import, as "line class: message".
func (n *node) expectLog(i Import, want ...string) {
	n.t.Helper()
	assert.Equal(n.t, want, summary(n.logOf(i)), "log of the import")
	assert.Equal(n.t, len(want), i.Logged, "number of log entries in the import's state")
}

func (n *node) logOf(i Import) (list []Log) {
	n.t.Helper()
	var b bytes.Buffer
	require.NoError(n.t, n.Log(i.Owner, i.ID, &b))
	for line := range bytes.Lines(b.Bytes()) {
		var l Log
		require.NoError(n.t, json.Unmarshal(line, &l))
		list = append(list, l)
	}
	return list
}

func summary(log []Log) (list []string) {
	for _, l := range log {
		list = append(list, fmt.Sprintf("%d %s: %s", l.Line, l.Class, l.Message))
	}
	return list
}

// upload is an import whose client is still connected.
type upload struct {
	*io.PipeWriter
	t     *testing.T
	ended chan error
	state Import
}

// start sends the beginning of a body, and returns when the node waits. It needs a bubble of synctest.
func (n *node) start(q Request, text string) *upload {
	r, w := io.Pipe()
	u := &upload{PipeWriter: w, t: n.t, ended: make(chan error, 1)}
	q.Interrupt = func() { r.Close() }
	go func() {
		var err error
		u.state, err = n.Run(n.t.Context(), q, NewLines(io.MultiReader(strings.NewReader(text), r)), n.decoder)
		u.ended <- err
	}()
	synctest.Wait()
	return u
}

func (u *upload) wait(want error) Import {
	u.t.Helper()
	if err := <-u.ended; !errors.Is(err, want) {
		u.t.Errorf("got error %v, want %v", err, want)
	}
	return u.state
}

func (u *upload) finish() Import {
	u.t.Helper()
	u.Close()
	return u.wait(nil)
}

var (
	errReset = errors.New("read tcp 203.0.113.7:443: reset")
	errCrash = errors.New("the node crashed")
)

// broken returns a body that breaks off.
func broken(text string) io.Reader {
	return io.MultiReader(strings.NewReader(text), iotest.ErrReader(errReset))
}

// keyed returns a request with a key that a person chose.
func keyed(key string, continues ...string) Request {
	q := acme
	q.Key, q.Continues = key, continues
	return q
}

// hashed returns a request with keys of the kind that tallygate import computes.
func hashed(name string, continues ...string) Request {
	q := keyed(ContentKey + name)
	for _, c := range continues {
		q.Continues = append(q.Continues, ContentKey+c)
	}
	return q
}

var acme = Request{Owner: "acme", Target: "package p"}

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

// withoutSync returns a directory in memory if there is one, because states are saved thousands of times.
func withoutSync(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "imports")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// logOf returns a log whose first line is the same for all hosts.
func logOf(host string, lines int) string {
	var b strings.Builder
	b.WriteString("started\n")
	for i := 2; i <= lines; i++ {
		fmt.Fprintf(&b, "%s %d\n", host, i)
	}
	return b.String()
}
