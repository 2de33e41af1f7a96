// Package importexport implements the HTTP operations for imports and exports of the public API. It parses requests,
// checks permissions, and decodes lines to events by the same rules as the gateway. Packages analytics/imports and
// analytics/exports do the rest.
package importexport

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing"
)

// Options configure a [Handler].
type Options struct {
	View     func() *catalog.View
	Imports  *imports.Manager // nil if this node can't record events
	States   *peers.Imports   // of all nodes; default: only Imports
	Stores   Stores           // nil if no store can be asked
	Exports  Exports
	Enricher routing.Enricher
	Clients  routing.Clients

	Node   string // the node's name, for events
	Region string

	BaseDomain string               // see [table.Options]
	Retention  func() time.Duration // how long events are kept; nil or zero: forever

	// MissingNetworks returns the files of the network databases that Enricher lacks. It may be nil.
	MissingNetworks func() []string

	// RequestPackage requests a new package for an image that matches a collection, when an access log contains pulls of the
	// image. It may be nil.
	RequestPackage func(collection *catalog.Collection, repository string)

	// Expired reports whether new events with the given time would be dropped, because that day is outside the retention period.
	// It may be nil.
	Expired func(time.Time) bool

	// Backlog is [report.Client.Backlog], which names the first day whose events are kept. It may be nil.
	Backlog func(context.Context, report.Query) (report.Backlog, error)

	// SealedMonths returns the months, such as 2026-03, that the archive of any node has sealed. It may be nil.
	SealedMonths func(context.Context) []string

	// Reported waits until reports include the events recorded so far, and returns false if that can't be expected
	// soon. It may be nil.
	Reported func(ctx context.Context, progress func(done, total uint64)) bool

	// CatchUp waits until View has the leader's catalog. It may be nil.
	CatchUp func(context.Context) error

	// IdleTimeout is how long a client may send nothing before its request ends. The default is one minute.
	IdleTimeout time.Duration

	Logger *slog.Logger
	Now    func() time.Time
}

// Handler serves imports and exports. It is safe for concurrent use.
type Handler struct {
	opts     Options
	mux      *http.ServeMux
	patterns []string // of mux
}

// operation serves a request, or returns the error to send.
type operation func(http.ResponseWriter, *http.Request) error

// handle mounts an operation. Errors other than [api.Error] are internal: their cause is logged.
func (h *Handler) handle(pattern string, serve operation) {
	serve = withCheckedParameters(serve)
	h.patterns = append(h.patterns, pattern)
	h.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		err := serve(w, r)
		e, ok := errors.AsType[*api.Error](err)
		switch {
		case ok:
			e.ServeHTTP(w, r)
		case err != nil && r.Context().Err() == nil: // otherwise the client has disconnected
			h.opts.Logger.Error("request failed", "operation", pattern, "request_id", w.Header().Get("X-Request-Id"), "err", err)
			e = &api.Error{Status: http.StatusInternalServerError, Code: "internal", Message: "internal error; see the node's log for the ID in X-Request-Id"}
			e.ServeHTTP(w, r)
		}
	})
}

// New returns a handler.
func New(o Options) *Handler {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.IdleTimeout == 0 {
		o.IdleTimeout = time.Minute
	}
	if o.Expired == nil {
		o.Expired = func(time.Time) bool { return false }
	}
	if o.SealedMonths == nil {
		o.SealedMonths = func(context.Context) []string { return nil }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.States == nil && o.Imports != nil {
		o.States = &peers.Imports{Own: o.Imports, Peers: &peers.List{}}
	}
	h := &Handler{opts: o, mux: http.NewServeMux()}
	h.importRoutes()
	h.exportRoutes()
	return h
}

// Wrap serves the paths of imports and exports, and forwards all others to next. identify returns the sender of a request. The
// handler needs its own mux, because "POST /v2/{owner}/import" and "POST /v2/packages/{owner}" would conflict in a shared mux.
func (h *Handler) Wrap(next http.Handler, identify func(*http.Request) access.Identity) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := h.mux.Handler(r); pattern == "" {
			next.ServeHTTP(w, r)
			return
		}
		api.Begin(w)
		h.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), identityKey{}, identify(r))))
	})
}

func refuse(status int, code, message string) error {
	return &api.Error{Status: status, Code: code, Message: message}
}

// tryLater returns the error for a request that can succeed after some seconds.
func tryLater(seconds int, code, message string) error {
	return &api.Error{Status: http.StatusServiceUnavailable, Code: code, Message: message, RetryAfter: seconds}
}

func notFound(message string) error { return refuse(http.StatusNotFound, "not-found", message) }

// permit returns an error unless the caller has the given scope and at least the role "need". It checks the caller's role for
// package p or, if p is nil, for the owner. If the caller has no role at all, the error doesn't reveal whether the owner or the
// package exists.
func permit(view *catalog.View, id access.Identity, owner string, p *catalog.Package, scope catalog.Scope, need catalog.Role) error {
	role := id.Role(view, owner)
	if p != nil {
		role = id.PackageRole(view, p)
	}
	switch {
	case !id.Known():
		return api.NotSignedIn()
	case !view.HasOwner(owner) || role == "":
		return notFound("no organization or user is named " + owner + ", or you don't have access to it")
	case !id.May(scope):
		return refuse(http.StatusForbidden, "token-lacks-scope", "this requires a token with the scope "+string(scope))
	case !role.Includes(need):
		return refuse(http.StatusForbidden, "forbidden", "this requires the role "+string(need)+"; yours is "+string(role))
	}
	return nil
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has disconnected
}

type identityKey struct{}

func identityOf(ctx context.Context) access.Identity {
	id, _ := ctx.Value(identityKey{}).(access.Identity)
	return id
}
