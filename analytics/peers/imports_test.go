package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/routing/event"
)

// importNodes calls the handlers of nodes directly, without a network.
type importNodes map[string]http.Handler

func (n importNodes) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	h := n[node]
	if h == nil {
		return nil, errors.New("node unreachable")
	}
	body, err := encoding.Marshal(in) // with the same precision of times as real calls
	if err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, path, bytes.NewReader(body)))
	return w.Result().Body, nil
}

type rejectAllLines struct{}

func (rejectAllLines) Decode([]byte) (*event.Event, *imports.Log) {
	return nil, &imports.Log{Type: imports.FailedToDecode, Class: imports.Failure, Message: "no"}
}

func TestImportsOfAllNodesAreListed(t *testing.T) {
	nodes := importNodes{}
	list := newList(
		Peer{ID: "a", Alive: true},
		Peer{ID: "b", Alive: true},
		Peer{ID: "gone", Alive: true, Removed: true},
		Peer{ID: "dead"},
	)

	// importOn starts a node, and imports one line on it that fails.
	importOn := func(node string) (*imports.Manager, imports.Import) {
		m, err := imports.Open(imports.Options{Dir: t.TempDir(), Store: discardEvents})
		require.NoError(t, err)
		nodes[node] = ImportHandlers(m)[PathImports]

		q := imports.Request{Owner: "acme", Target: node}
		state, err := m.Run(t.Context(), q, imports.NewLines(strings.NewReader("x\n")), rejectAllLines{})
		require.NoError(t, err)
		return m, state
	}
	own, onA := importOn("a")
	_, onB := importOn("b")

	a := &Imports{Own: own, Self: "a", Peers: list, Caller: nodes, Logger: slog.New(slog.DiscardHandler)}
	acme := []string{"acme"}

	t.Run("get returns the import of another node", func(t *testing.T) {
		got, err := a.Get(t.Context(), "acme", onB.ID)
		require.NoError(t, err)
		if got.Target != "b" {
			t.Errorf("got the target %q, want b", got.Target)
		}
		if !got.CreatedAt.Equal(onB.CreatedAt) {
			t.Errorf("created at %v, want %v", got.CreatedAt, onB.CreatedAt)
		}
		if got.Failed != 1 {
			t.Errorf("%d lines failed, want 1", got.Failed)
		}
	})
	t.Run("another owner doesn't find it", func(t *testing.T) {
		_, err := a.Get(t.Context(), "other", onB.ID)
		expectImportError(t, "Get", err, imports.ErrNotFound)
	})
	t.Run("the list has the newest first", func(t *testing.T) {
		states, err := a.List(t.Context(), acme)
		expectImports(t, imports.Latest(states), err, onB.ID, onA.ID)
	})
	t.Run("the log comes from the other node", func(t *testing.T) {
		var log bytes.Buffer
		require.NoError(t, a.Log(t.Context(), "acme", onB.ID, &log))
		if !strings.Contains(log.String(), "failed-to-decode") {
			t.Errorf("got the log %q, want an entry of the type failed-to-decode", &log)
		}
	})
	t.Run("abort reaches the other node", func(t *testing.T) {
		expectImportError(t, "Abort", a.Abort(t.Context(), "acme", onB.ID), nil)
	})
	t.Run("an unknown import is not found", func(t *testing.T) {
		expectImportError(t, "Abort", a.Abort(t.Context(), "acme", "nothing"), imports.ErrNotFound)
		expectImportError(t, "Log", a.Log(t.Context(), "acme", "nothing", io.Discard), imports.ErrNotFound)
	})

	delete(nodes, "b") // it is unreachable in the remaining cases

	t.Run("an unknown import may be on an unreachable node", func(t *testing.T) {
		_, err := a.Get(t.Context(), "acme", onB.ID)
		assert.Error(t, err)
		assert.NotErrorIs(t, err, imports.ErrNotFound)
	})
	t.Run("the list leaves an unreachable node out", func(t *testing.T) {
		states, _ := a.List(t.Context(), acme)
		expectImports(t, states, nil, onA.ID)
	})
	for name, b := range map[string]Peer{
		"doesn't respond":  {ID: "b", Alive: true},
		"has just stopped": {ID: "b", Since: time.Now()},
	} {
		t.Run("the list is incomplete if a node "+name, func(t *testing.T) {
			list.Set(Peer{ID: "a", Alive: true}, b)
			_, err := a.List(t.Context(), acme)
			expectImportError(t, "List", err, imports.ErrAway)
		})
	}
}

func discardEvents(context.Context, []*event.Event) error { return nil }

// expectImportError checks the error of a call. want may be nil.
func expectImportError(t *testing.T, call string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got the error %v, want %v", call, got, want)
	}
}

// expectImports checks that [Imports.List] has returned the imports with these IDs, in this order.
func expectImports(t *testing.T, list []imports.Import, err error, want ...string) {
	t.Helper()
	if err != nil {
		t.Fatalf("List: %v", err)
	}

	var got []string
	for _, i := range list {
		got = append(got, i.ID)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got the imports %q, want %q", got, want)
	}
}

func TestValuesMayBeLargerThanAFrameOfData(t *testing.T) {
	want := strings.Repeat("x", 3*maxFrame)
	nodes := importNodes{"a": handle(func(context.Context, importRequest, io.Writer) (any, error) { return want, nil })}

	got, err := ask[string](t.Context(), nodes, "a", PathImports, importRequest{}, io.Discard)
	require.NoError(t, err)
	if got != want {
		t.Errorf("got a value of %d bytes, want the %d that were sent", len(got), len(want))
	}

	n, err := dataWriter{io.Discard}.Write([]byte(want))
	require.NoError(t, err)
	if n != len(want) {
		t.Errorf("wrote %d bytes of data, want %d", n, len(want))
	}
}

// truncatedReader returns [io.ErrUnexpectedEOF] at the end.
type truncatedReader struct{ io.Reader }

func (c truncatedReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

type acceptAllLines struct{}

func (acceptAllLines) Decode(line []byte) (*event.Event, *imports.Log) {
	return &event.Event{Package: string(line)}, nil
}

// newImportCluster returns the import managers of two nodes, and a function that returns the number
// of events that both have stored.
func newImportCluster(t *testing.T, running int) (a, b *imports.Manager, stored func() int) {
	t.Helper()
	var mu sync.Mutex
	ids := map[string]bool{}
	nodes := importNodes{}
	list := newList(Peer{ID: "a", Alive: true}, Peer{ID: "b", Alive: true})
	open := func(id string) *imports.Manager {
		m, err := imports.Open(imports.Options{Dir: t.TempDir(), Running: running, Store: func(_ context.Context, events []*event.Event) error {
			mu.Lock()
			defer mu.Unlock()
			for _, e := range events {
				ids[e.UniqueID] = true
			}
			return nil
		}})
		require.NoError(t, err)
		nodes[id] = ImportHandlers(m)[PathImports]
		m.Join(&Imports{Own: m, Self: id, Peers: list, Caller: nodes})
		return m
	}
	return open("a"), open("b"), func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(ids)
	}
}

// interruptImport sends a body whose connection breaks after the text.
func interruptImport(t *testing.T, m *imports.Manager, q imports.Request, text string) imports.Import {
	t.Helper()
	state, err := m.Run(t.Context(), q, imports.NewLines(truncatedReader{strings.NewReader(text)}), acceptAllLines{})
	if !errors.Is(err, imports.ErrBody) {
		t.Fatalf("interrupted import: got the error %v, want %v", err, imports.ErrBody)
	}
	return state
}

// completeImport sends a whole body.
func completeImport(t *testing.T, m *imports.Manager, q imports.Request, text string) imports.Import {
	t.Helper()
	state, err := m.Run(t.Context(), q, imports.NewLines(strings.NewReader(text)), acceptAllLines{})
	if err != nil {
		t.Fatalf("import of %q: %v", text, err)
	}
	return state
}

func TestRepeatedUploadsToAnotherNodeCountOnce(t *testing.T) {
	const body = "1\n2\n3\n"
	for name, tt := range map[string]struct {
		key string
		// What a third upload does, after the import has finished:
		wantSameImport bool
		wantStored     int
	}{
		"with a key":    {key: "k", wantSameImport: true, wantStored: 3},
		"without a key": {key: "", wantSameImport: false, wantStored: 6},
	} {
		t.Run(name, func(t *testing.T) {
			a, b, stored := newImportCluster(t, 0)
			q := imports.Request{Owner: "acme", Target: "package p", Key: tt.key}
			first := interruptImport(t, a, q, body)

			second := completeImport(t, b, q, body)
			assert.Equal(t, first.ID, second.ID, "the second upload must continue the first import")
			if second.Status != imports.Done {
				t.Errorf("the second upload is %s, want %s", second.Status, imports.Done)
			}
			if stored() != 3 {
				t.Errorf("%d events after the second upload, want 3", stored())
			}

			// A finished import isn't continued, even on the node where it was interrupted.
			third := completeImport(t, a, q, body)
			same := third.ID == first.ID
			if same != tt.wantSameImport {
				t.Errorf("the third upload has the ID of the first: got %t, want %t", same, tt.wantSameImport)
			}
			if stored() != tt.wantStored {
				t.Errorf("%d events after the third upload, want %d", stored(), tt.wantStored)
			}
		})
	}
}

// Two bodies with the same first line are two imports, also if another node knows the first one.
func TestAnotherNodesImportIsRecognizedByAllLines(t *testing.T) {
	a, b, stored := newImportCluster(t, 0)
	q := imports.Request{Owner: "acme", Target: "package p"}
	interruptImport(t, a, q, "1\n2\n3\n")

	completeImport(t, b, q, "1\nx\n")
	if stored() != 5 {
		t.Errorf("%d events after another body with the same first line, want 5: both of its lines are new", stored())
	}

	completeImport(t, b, q, "1\n2\n3\n4\n")
	if stored() != 6 {
		t.Errorf("%d events after the whole first body, want 6: only its last line is new", stored())
	}
}

func TestUnknownImportsWaitForNodesThatMayKnowThem(t *testing.T) {
	a, err := imports.Open(imports.Options{Dir: t.TempDir(), Store: discardEvents})
	require.NoError(t, err)
	list := newList()
	a.Join(&Imports{Own: a, Self: "a", Peers: list, Caller: importNodes{}})

	run := func(key string, continues ...string) error {
		q := imports.Request{Owner: "acme", Target: "package p", Key: key, Continues: continues}
		_, err := a.Run(t.Context(), q, imports.NewLines(strings.NewReader("1\n2\n")), acceptAllLines{})
		return err
	}
	require.NoError(t, run("known"))

	for name, tt := range map[string]struct {
		peer Peer
		want error // for a body that the peer may know
	}{
		"restarting":     {peer: Peer{ID: "b", Since: time.Now()}, want: imports.ErrAway},
		"off":            {peer: Peer{ID: "b", Since: time.Now().Add(-restartWait)}},
		"not responding": {peer: Peer{ID: "b", Alive: true}, want: imports.ErrAway},
		"left":           {peer: Peer{ID: "b", Left: true}},
		"removed":        {peer: Peer{ID: "b", Removed: true}},
	} {
		t.Run(name, func(t *testing.T) {
			list.Set(Peer{ID: "a", Alive: true}, tt.peer)
			expectImportError(t, "without a key", run(""), tt.want)
			expectImportError(t, "with a new key", run("new "+name), tt.want)
			expectImportError(t, "a log that has grown", run("grown "+name, "known"), tt.want) // the peer may know more of it
			expectImportError(t, "a finished import", run("known"), nil)
		})
	}
}

func TestImportLimitAppliesToTheCluster(t *testing.T) {
	a, b, _ := newImportCluster(t, 1)
	r, w := io.Pipe()
	done := make(chan error)
	go func() {
		_, err := a.Run(t.Context(), imports.Request{Owner: "acme"}, imports.NewLines(r), acceptAllLines{})
		done <- err
	}()
	// it is running once it reads
	_, err := w.Write([]byte("1\n"))
	require.NoError(t, err)

	other := func() error {
		_, err := b.Run(t.Context(), imports.Request{Owner: "acme"}, imports.NewLines(strings.NewReader("x\n")), acceptAllLines{})
		return err
	}
	expectImportError(t, "while an import runs on another node", other(), imports.ErrTooMany)
	w.Close()
	require.NoError(t, <-done)
	expectImportError(t, "after that import ended", other(), nil)
}

// An import that was continued on another node is known to both.
func TestAnswersOfNodesAboutImportsAreCombined(t *testing.T) {
	state := func(id string, created, updated int64) imports.Import {
		return imports.Import{ID: id, CreatedAt: time.Unix(created, 0), UpdatedAt: time.Unix(updated, 0), Lines: updated}
	}
	node := func(byOwner map[string]imports.Import) http.Handler {
		return handle(func(_ context.Context, in importRequest, _ io.Writer) (any, error) {
			i, known := byOwner[in.Owner]
			if in.Method == "list" && !known {
				return nil, nil
			}
			return map[string]any{"running": 2, "get": i, "list": []imports.Import{i}}[in.Method], nil
		})
	}

	own, err := imports.Open(imports.Options{Dir: t.TempDir()})
	require.NoError(t, err)
	m := &Imports{Own: own, Peers: List{{ID: "a", Alive: true}, {ID: "b", Alive: true}}, Caller: importNodes{
		"a": node(map[string]imports.Import{"acme": state("x", 3, 4), "former": state("y", 2, 2)}),
		"b": node(map[string]imports.Import{"acme": state("x", 3, 5), "former": state("z", 1, 1)}),
	}}

	t.Run("get returns the later state", func(t *testing.T) {
		i, err := m.Get(t.Context(), "acme", "x")
		require.NoError(t, err)
		if i.Lines != 5 {
			t.Errorf("got %d lines, want the 5 that node b knows of", i.Lines)
		}
	})
	t.Run("running imports are added up", func(t *testing.T) {
		n := m.Running(t.Context(), time.Now())
		if n != 4 {
			t.Errorf("%d imports are running, want 4: two on each node", n)
		}
	})
	t.Run("the list has each import once, under all names of the owner", func(t *testing.T) {
		list, err := m.List(t.Context(), []string{"acme", "former"})
		list = imports.Latest(list)
		expectImports(t, list, err, "x", "y", "z")
		if list[0].Lines != 5 {
			t.Errorf("x has %d lines, want the 5 that node b knows of", list[0].Lines)
		}
	})
}
