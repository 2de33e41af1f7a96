package routing

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// Previewer serves requests as a [Gateway] does, even for domains that aren't served yet, and records nothing. A preview contacts
// origins just as a client's request would. Previewer is safe for concurrent use.
type Previewer struct {
	gateway *Gateway
	drafts  *Gateway // for tables that aren't saved; it shares no cache with clients
}

// NewPreviewer returns a Previewer with the table, releases and origins of a gateway.
func NewPreviewer(g *Gateway) (*Previewer, error) {
	opts := g.opts
	opts.Registerer = prometheus.NewRegistry() // previews aren't requests of clients
	opts.Logger = slog.New(slog.DiscardHandler)
	opts.TrustedProxies = nil
	opts.SmallFiles = opts.SmallFiles.Separate() // so that many previews can't use up the limits for real clients
	opts.Locate = func(r *http.Request) catalog.Place {
		place, _ := PreviewPlace(r.Context())
		return place
	}

	own, err := New(opts)
	if err != nil {
		return nil, err
	}

	opts.Registerer, opts.Latest = prometheus.NewRegistry(), opts.Latest.Separate()
	drafts, err := New(opts)
	if err != nil {
		return nil, err
	}
	return &Previewer{gateway: own, drafts: drafts}, nil
}

// placeKey is the key of the client's place in the context of a preview.
type placeKey struct{}

// PreviewPlace returns the place of the client that a preview stands for, if ctx is that of a preview.
func PreviewPlace(ctx context.Context) (place catalog.Place, ok bool) {
	place, ok = ctx.Value(placeKey{}).(catalog.Place)
	return place, ok
}

// FrontPage is [Served.Route] for the front page of a host.
const FrontPage = "front page"

// Served identifies the route or handler that responded to a request. It is zero if nothing serves the URL.
type Served struct {
	Package string // the route's package, if a route responded
	Route   string // the route's incoming path, or a name such as "install script"

	Counting string // see [table.Rule.Counting]

	FetchedFrom []string // if the gateway sent the file itself: the hosts that it asked, with their ports
}

// Hosts returns a host for each owner who claims a name, like [table.Table.Claims].
func (p *Previewer) Hosts(t *table.Table, name string) []*table.Host {
	return t.Claims(p.gateway.currentHost(t, name))
}

// Serve responds to r as if the host were already being served and the client were at the given place. The host must come from
// the table t. The request must have an absolute URL, as for an [http.Client].
func (p *Previewer) Serve(w http.ResponseWriter, r *http.Request, t *table.Table, host *table.Host, client catalog.Place) Served {
	rq := p.gateway.beginPreview(w, r, client)
	defer p.gateway.finish(rq)

	rq.table, rq.host, rq.client.Host = t, host, host.Name()
	if t.Reserves(host.Name(), rq.path) {
		rq.sendMessage(http.StatusNotFound, "The gateway uses this path itself.")
		return Served{}
	}

	h := rq.findHandler()
	rq.servePreview(h)
	return rq.servedBy(h)
}

// beginPreview returns the state of a request that no part of the gateway records, logs or counts.
func (g *Gateway) beginPreview(w http.ResponseWriter, r *http.Request, client catalog.Place) *request {
	r = r.Clone(context.WithValue(r.Context(), placeKey{}, client))
	r.Header.Set("Dnt", "1")
	r.RequestURI, r.Body = r.URL.RequestURI(), http.NoBody
	if r.URL.Scheme == "https" {
		r.TLS = new(tls.ConnectionState)
	}

	rq := g.begin(w, r)
	rq.read()
	return rq
}

// servePreview calls a handler, whose response the writer may cut short.
func (rq *request) servePreview(h *handler) {
	defer func() {
		// A handler panics with ErrAbortHandler if the writer refuses the body.
		if fault := recover(); fault != nil && fault != http.ErrAbortHandler { //nolint:errorlint // as net/http compares it
			panic(fault)
		}
	}()
	h.serve(rq.gateway, rq)
}

// servedBy identifies the route or handler that responded to the request.
func (rq *request) servedBy(h *handler) Served {
	switch rq.kind {
	case kindNone:
		return Served{}
	case kindFile, kindCatchAll, kindCheck, kindEvent:
		if rule := rq.match.Rule; rule != nil {
			return Served{Package: rule.Package.Name, Route: rule.Route.IncomingPath, Counting: rule.Counting(), FetchedFrom: rq.fetchedFrom}
		}
	case kindBase:
		if rq.path == "/" {
			return Served{Route: FrontPage}
		}
	}
	return Served{Route: h.name}
}
