package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/transfer/imports"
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
	list := newList(Peer{ID: "a", Alive: true}, Peer{ID: "b", Alive: true}, Peer{ID: "gone", Alive: true, Removed: true}, Peer{ID: "dead"})
	managers := map[string]*imports.Manager{}
	ids := map[string]imports.Import{}
	for _, id := range []string{"a", "b"} {
		m, err := imports.Open(imports.Options{Dir: t.TempDir(), Store: func(context.Context, []*event.Event) error { return nil }})
		if err != nil {
			t.Fatal(err)
		}
		managers[id] = m
		nodes[id] = ImportHandlers(m)[PathImports]
		if ids[id], err = m.Run(t.Context(), imports.Request{Owner: "acme", Target: id}, imports.NewLines(strings.NewReader("x\n")), rejectAllLines{}); err != nil {
			t.Fatal(err)
		}
	}
	a := &Imports{Own: managers["a"], Self: "a", Peers: list, Caller: nodes, Logger: slog.New(slog.DiscardHandler)}
	got, err := a.Get(t.Context(), "acme", ids["b"].ID)
	if err != nil || got.Target != "b" || !got.CreatedAt.Equal(ids["b"].CreatedAt) || got.Failed != 1 {
		t.Errorf("Get: %+v, %v", got, err)
	}
	if _, err := a.Get(t.Context(), "other", ids["b"].ID); !errors.Is(err, imports.ErrNotFound) {
		t.Errorf("Get as another owner: %v", err)
	}
	page, err := a.List(t.Context(), []string{"acme"}, nil, "", 10)
	if err != nil || len(page) != 2 || page[0].ID != ids["b"].ID {
		t.Errorf("List: %+v, %v", page, err)
	}
	if page, _ = a.List(t.Context(), []string{"acme"}, []imports.Status{imports.Done}, page[0].ID, 10); len(page) != 1 || page[0].ID != ids["a"].ID {
		t.Errorf("second page: %+v", page)
	}
	if page, _ = a.List(t.Context(), []string{"acme"}, []imports.Status{imports.Aborted}, "", 10); len(page) > 0 {
		t.Errorf("aborted imports: %+v", page)
	}
	var log bytes.Buffer
	if err := a.Log(t.Context(), "acme", ids["b"].ID, &log); err != nil || !strings.Contains(log.String(), "failed-to-decode") {
		t.Errorf("Log: %s, %v", &log, err)
	}
	if err := a.Abort(t.Context(), "acme", ids["b"].ID); err != nil {
		t.Errorf("Abort: %v", err)
	}
	if err := a.Abort(t.Context(), "acme", "nothing"); !errors.Is(err, imports.ErrNotFound) {
		t.Errorf("Abort of an unknown import: %v", err)
	}
	if err := a.Log(t.Context(), "acme", "nothing", &log); !errors.Is(err, imports.ErrNotFound) {
		t.Errorf("Log of an unknown import: %v", err)
	}

	// While a node is unreachable, an unknown import may be one of its own.
	delete(nodes, "b")
	if _, err := a.Get(t.Context(), "acme", ids["b"].ID); err == nil || errors.Is(err, imports.ErrNotFound) {
		t.Errorf("Get while the node is unreachable: %v", err)
	}
	if page, err := a.List(t.Context(), []string{"acme"}, nil, "", 10); err != nil || len(page) != 1 {
		t.Errorf("List without that node: %+v, %v", page, err)
	}
	for _, b := range []Peer{{ID: "b", Alive: true}, {ID: "b", Since: time.Now()}} {
		list.Set(Peer{ID: "a", Alive: true}, b)
		if _, err := a.List(t.Context(), []string{"acme"}, []imports.Status{imports.Done}, "", 10); !errors.Is(err, imports.ErrAway) {
			t.Errorf("List of finished imports without %+v: %v", b, err)
		}
	}
}

func TestValuesMayBeLargerThanAFrameOfData(t *testing.T) {
	want := strings.Repeat("x", 3*maxFrame)
	nodes := importNodes{"a": handle(func(context.Context, importRequest, io.Writer) (any, error) { return want, nil })}
	if got, err := ask[string](t.Context(), nodes, "a", PathImports, importRequest{}, io.Discard); err != nil || got != want {
		t.Errorf("%d bytes, %v; want %d", len(got), err, len(want))
	}
	if n, err := (dataWriter{io.Discard}).Write([]byte(want)); n != len(want) || err != nil {
		t.Errorf("%d bytes of data written, %v", n, err)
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
		if err != nil {
			t.Fatal(err)
		}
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

func TestRepeatedUploadsToAnotherNodeCountOnce(t *testing.T) {
	const body = "1\n2\n3\n"
	for name, key := range map[string]string{"with a key": "k", "without a key": ""} {
		t.Run(name, func(t *testing.T) {
			a, b, stored := newImportCluster(t, 0)
			q := imports.Request{Owner: "acme", Target: "package p", Key: key}
			first, err := a.Run(t.Context(), q, imports.NewLines(truncatedReader{strings.NewReader(body)}), acceptAllLines{})
			if !errors.Is(err, imports.ErrBody) {
				t.Fatal(err)
			}
			second, err := b.Run(t.Context(), q, imports.NewLines(strings.NewReader(body)), acceptAllLines{})
			if err != nil || second.ID != first.ID || second.Status != imports.Done || stored() != 3 {
				t.Errorf("%+v, %v; %d events", second, err, stored())
			}
			// A finished import isn't continued, even on the node where it was interrupted.
			third, err := a.Run(t.Context(), q, imports.NewLines(strings.NewReader(body)), acceptAllLines{})
			if same := third.ID == first.ID; err != nil || same != (key != "") || same != (stored() == 3) {
				t.Errorf("%+v, %v; %d events", third, err, stored())
			}
		})
	}
}

// Two bodies with the same first line are two imports, also if another node knows the first one.
func TestAnotherNodesImportIsRecognizedByAllLines(t *testing.T) {
	a, b, stored := newImportCluster(t, 0)
	q := imports.Request{Owner: "acme", Target: "package p"}
	if _, err := a.Run(t.Context(), q, imports.NewLines(truncatedReader{strings.NewReader("1\n2\n3\n")}), acceptAllLines{}); !errors.Is(err, imports.ErrBody) {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		body   string
		stored int
	}{{"1\nx\n", 5}, {"1\n2\n3\n4\n", 6}} {
		if state, err := b.Run(t.Context(), q, imports.NewLines(strings.NewReader(tt.body)), acceptAllLines{}); err != nil || stored() != tt.stored {
			t.Errorf("%q: %+v, %v; %d events, want %d", tt.body, state, err, stored(), tt.stored)
		}
	}
}

func TestUnknownImportsWaitForNodesThatMayKnowThem(t *testing.T) {
	nodes, list := importNodes{}, newList()
	open := func(id string) *imports.Manager {
		m, err := imports.Open(imports.Options{Dir: t.TempDir(), Store: func(context.Context, []*event.Event) error { return nil }})
		if err != nil {
			t.Fatal(err)
		}
		nodes[id] = ImportHandlers(m)[PathImports]
		m.Join(&Imports{Own: m, Self: id, Peers: list, Caller: nodes})
		return m
	}
	a := open("a")
	run := func(key string, continues ...string) error {
		q := imports.Request{Owner: "acme", Target: "package p", Key: key, Continues: continues}
		_, err := a.Run(t.Context(), q, imports.NewLines(strings.NewReader("1\n2\n")), acceptAllLines{})
		return err
	}
	if err := run("known"); err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		peer Peer
		away bool
	}{
		"restarting":     {Peer{ID: "b", Since: time.Now()}, true},
		"off":            {Peer{ID: "b", Since: time.Now().Add(-awaited)}, false},
		"not responding": {Peer{ID: "b", Alive: true}, true},
		"left":           {Peer{ID: "b", Left: true}, false},
		"removed":        {Peer{ID: "b", Removed: true}, false},
	} {
		list.Set(Peer{ID: "a", Alive: true}, tt.peer)
		for _, key := range []string{"", "new " + name} {
			if err := run(key); errors.Is(err, imports.ErrAway) != tt.away || !tt.away && err != nil {
				t.Errorf("while a node is %s, with the key %q: %v", name, key, err)
			}
		}
		if err := run("grown "+name, "known"); errors.Is(err, imports.ErrAway) != tt.away || !tt.away && err != nil {
			t.Errorf("while a node is %s, with a log that has grown: %v", name, err) // that node may know more of it
		}
		if err := run("known"); err != nil {
			t.Errorf("known import while a node is %s: %v", name, err)
		}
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
	if _, err := w.Write([]byte("1\n")); err != nil { // it is running once it reads
		t.Fatal(err)
	}
	other := func() error {
		_, err := b.Run(t.Context(), imports.Request{Owner: "acme"}, imports.NewLines(strings.NewReader("x\n")), acceptAllLines{})
		return err
	}
	if err := other(); !errors.Is(err, imports.ErrTooMany) {
		t.Errorf("while an import runs on another node: %v", err)
	}
	w.Close()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if err := other(); err != nil {
		t.Errorf("after that import ended: %v", err)
	}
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
	if err != nil {
		t.Fatal(err)
	}
	m := &Imports{Own: own, Peers: List{{ID: "a", Alive: true}, {ID: "b", Alive: true}}, Caller: importNodes{
		"a": node(map[string]imports.Import{"acme": state("x", 3, 4), "former": state("y", 2, 2)}),
		"b": node(map[string]imports.Import{"acme": state("x", 3, 5), "former": state("z", 1, 1)}),
	}}
	if i, err := m.Get(t.Context(), "acme", "x"); err != nil || i.Lines != 5 || m.Running(t.Context(), time.Now()) != 4 {
		t.Errorf("got %+v, %v, and %d running", i, err, m.Running(t.Context(), time.Now()))
	}
	if list, err := m.List(t.Context(), []string{"acme", "former"}, nil, "", 2); err != nil || len(list) != 2 || list[0].Lines != 5 || list[1].ID != "y" {
		t.Errorf("got the list %+v, %v", list, err)
	}
}
