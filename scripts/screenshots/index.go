package main

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/scripts/sample"
)

// index is the listener of the origin of the Python project and the files. It answers every path.
const index = "127.0.0.1:18470"

// serveIndex serves the releases of the Python project (PEP 691), for the page of releases and the search.
func serveIndex(ctx context.Context) (stop func(), err error) {
	var files []map[string]any
	for i, r := range sample.Releases(time.Now()) {
		for j, name := range []string{"acme_rocket-" + r.Version + "-py3-none-any.whl", "acme_rocket-" + r.Version + ".tar.gz"} {
			files = append(files, map[string]any{
				"filename": name, "url": "/files/" + name, "hashes": map[string]string{}, "size": (2_400_000 - 90_000*i) / (1 + j), "upload-time": r.Published,
			})
		}
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", index)
	if err != nil {
		return nil, err
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.pypi.simple.v1+json")
		_ = json.NewEncoder(w).Encode(map[string]any{"meta": map[string]string{"api-version": "1.1"}, "name": project.Python, "files": files})
	})}
	go server.Serve(listener) //nolint:errcheck // it ends when the server is closed
	return func() { _ = server.Close() }, nil
}
