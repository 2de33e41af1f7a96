package life

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// interruptedLines is more than a node reads before it stores the first ones.
const interruptedLines = 1500

// importKilled kills the node or the command when a part of a file is stored, and repeats the command on any node.
func (w *world) importKilled() bool {
	f, ok := w.pickFile()
	if !ok {
		return false
	}
	p, n := oneOf(w, w.targets(f)...), w.anyNode()
	if w.oneIn(3) {
		f = w.newFile(f.format, p)
	}

	added := &file{format: f.format, packages: []pkg{p}}
	for range interruptedLines {
		w.appendLine(added, 2)
	}
	f.lines = append(f.lines, added.lines...)

	const countEvents = "SELECT count(*) FROM events"
	before := n.Count(countEvents)
	args := append(w.importCommand(f, p), "--data-dir", w.stallingProxy(n))
	w.note("%s gets a part of %s", n.name, f.name)
	command := harness.StartProcess(w.t, "the interrupted import", exec.Command(harness.Binary(), args...))
	w.await("a part of the file to be stored", func() error {
		command.Alive()
		if n.Count(countEvents) == before {
			return errors.New("no new events")
		}
		return nil
	})

	if w.oneIn(2) {
		w.crash(n)
		command.Kill()
		w.start(n)
	} else {
		w.note("the command is killed")
		command.Kill()
		w.awaitNoImport(n, p.owner)
	}

	w.importAs(w.anyNode(), f, p)
	return true
}

func (w *world) awaitNoImport(n *node, owner string) {
	w.await("the node to notice that the command is gone", func() error {
		var list struct {
			Imports []struct{ ID string } `json:"event_imports"`
		}
		err := n.Call(http.MethodGet, "/v2/imports/"+owner+"?status=importing", nil, &list)
		if len(list.Imports) > 0 {
			return fmt.Errorf("still running: %v", list.Imports)
		}
		return err
	})
}

// stallingProxy returns a data directory whose socket leads to a node, but never delivers the end of an upload.
func (w *world) stallingProxy(n *node) string {
	dir := w.newPath("proxy")
	require.NoError(w.t, os.Mkdir(dir, 0o700))
	listener, err := net.Listen("unix", filepath.Join(dir, "admin.sock"))
	require.NoError(w.t, err)

	server := &http.Server{Handler: &httputil.ReverseProxy{
		Transport:    n.Socket(),
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "node"
			if r.In.Method == http.MethodPost {
				body, _ := io.ReadAll(r.In.Body)
				delivered := bytes.NewReader(body[:len(body)*49/50])
				r.Out.Body = io.NopCloser(io.MultiReader(delivered, stalledUntil(r.In.Context().Done())))
			}
		},
	}}
	go server.Serve(listener)
	w.t.Cleanup(func() { server.Close() })
	return dir
}

// stalledUntil is a reader that blocks until it is closed, and then fails.
type stalledUntil <-chan struct{}

func (s stalledUntil) Read([]byte) (int, error) {
	<-s
	return 0, io.ErrUnexpectedEOF
}
