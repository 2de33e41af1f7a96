// Package transfer implements the HTTP operations for imports and exports of the public API. It parses requests,
// checks permissions, and decodes lines to events by the same rules as the gateway. Packages analytics/imports and
// analytics/exports do the rest.
package transfer

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
)

// Options configure a [Handler].
type Options struct {
	View     func() *catalog.View
	Imports  *imports.Manager // nil if this node can't record events
	States   *peers.Imports   // of all nodes; default: only Imports
	Exports  Exports
	Enricher routing.Enricher
	Clients  routing.Clients

	Node   string // the node's name, for events
	Region string

	// Expired reports whether new events at a time would be dropped, because its day is older
	// than the retention. It may be nil.
	Expired func(time.Time) bool

	// Reported waits until reports include the events recorded so far, and returns false if that can't be expected
	// soon. It may be nil.
	Reported func(ctx context.Context, progress func(done, total uint64)) bool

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

func (h *Handler) handle(pattern string, serve http.HandlerFunc) {
	h.patterns = append(h.patterns, pattern)
	h.mux.HandleFunc(pattern, serve)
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

// Wrap serves the paths of imports and exports, and forwards all others to next. identify
// returns the sender of a request. It has a separate mux, because "POST /v2/{owner}/import" and
// "POST /v2/packages/{owner}" conflict in one.
func (h *Handler) Wrap(next http.Handler, identify func(*http.Request) access.Identity) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, pattern := h.mux.Handler(r); pattern == "" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("X-Request-Id", catalog.NewID())
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		h.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), identityKey{}, identify(r))))
	})
}

// refusal is an error response in the format of the public API.
type refusal struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *refusal) Error() string { return e.Message }

func notFound(what string) *refusal {
	return &refusal{http.StatusNotFound, "not-found", what}
}

// permit returns an error unless the caller has the permission for an owner's objects, or for
// one package of the owner. If the caller may not even read it, the error doesn't reveal
// whether it exists.
func permit(view *catalog.View, id access.Identity, owner string, p *catalog.Package, scope catalog.Scope, need catalog.Role) *refusal {
	role := view.Role(userOf(id), owner)
	if p != nil {
		role = view.PackageRole(userOf(id), p)
	}
	if id.Operator() {
		role = catalog.RoleOwner
	}
	switch {
	case !id.Known():
		return &refusal{http.StatusUnauthorized, "unauthorized", "send an API token in the header Authorization: Bearer TOKEN"}
	case !view.HasOwner(owner) || role == "":
		return notFound("no organization or user is named " + owner + ", or you don't have access to it")
	case !id.May(scope):
		return &refusal{http.StatusForbidden, "token-lacks-scope", "this requires a token with the scope " + string(scope)}
	case !role.Includes(need):
		return &refusal{http.StatusForbidden, "forbidden", "this requires the role " + string(need) + "; yours is " + string(role)}
	}
	return nil
}

func userOf(id access.Identity) string {
	if id.User == nil {
		return ""
	}
	return id.User.ID
}

// fail sends an error response.
func (h *Handler) fail(w http.ResponseWriter, e *refusal) {
	if e.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="tallygate"`)
	}
	writeJSON(w, e.Status, e)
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
