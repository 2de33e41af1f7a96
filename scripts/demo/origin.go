package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
)

// origin serves the demo's packages: a registry at /v2/, releases as Gitea does, and a Python
// index at /simple/.
type origin struct {
	Addr string

	server *http.Server
}

// startOrigin starts an origin at addr. If the address is in use, it picks another port, unless "fixed" is set, which means that
// an existing catalog refers to addr. The parameter "until" is the time at which the made-up events end, or zero.
func startOrigin(addr string, fixed bool, until time.Time) (*origin, error) {
	listener, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		if fixed {
			return nil, fmt.Errorf("%w: the demo needs this port for its files: stop the other program, or start a second demo with make run DATA=DIR", err)
		}
		listener, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return nil, fmt.Errorf("serve the demo's files: %w", err)
	}
	mux := http.NewServeMux()
	if err := registerPython(mux, cmp.Or(until, released)); err != nil {
		listener.Close()
		return nil, err
	}
	mux.Handle("/v2/", registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	mux.HandleFunc("GET /demo/hello/releases/download/{version}/{file}", serveRelease)
	mux.HandleFunc("GET /releases/{version}/{file}", serveRelease) // the path used by the catalogs of older demos
	registerReleases(mux, cmp.Or(until, released))

	o := &origin{
		Addr:   listener.Addr().String(),
		server: &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second},
	}
	go o.server.Serve(listener) //nolint:errcheck // ends with Close
	if err := pushImage(o.Addr); err != nil {
		o.Close()
		return nil, fmt.Errorf("push images to the demo's registry: %w", err)
	}
	return o, nil
}

// Close stops the origin immediately.
func (o *origin) Close() { o.server.Close() } //nolint:errcheck // nothing is lost
