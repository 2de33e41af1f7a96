package routing

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/repeat"
	"github.com/tallygate/tallygate/routing/table"
)

// The reasons why a logged request has no event. An unsuccessful status is also a reason, written as in "status-404".
const (
	OtherHost  = "other-host" // the owner has no such domain
	NoRoute    = "no-route"
	Ambiguous  = "ambiguous"    // the line has no host, and routes of several packages match
	OptedOut   = "do-not-track" // the client asked not to be tracked
	Redirected = "redirected"   // probably to the same server
	NoEvent    = "no-event"     // a live request would have no event either, or the log lacks needed data, such as the body
)

// Redirects selects which redirects in a log count as downloads.
type Redirects string

// The values of [Redirects].
const (
	SomeRedirects Redirects = "" // see [Replayer.countsRedirect]
	AllRedirects  Redirects = "all"
	NoRedirects   Redirects = "none"
)

// ReplayOptions are the dependencies and settings of a [Replayer].
type ReplayOptions struct {
	View       table.View
	BaseDomain string
	Owner      string

	// Package, if not nil, is the only package whose routes apply, whatever the host of a request.
	Package *catalog.Package
	// Domain, if not empty, is the host of all requests.
	Domain string

	Redirects Redirects

	// IDs gives the events their unique IDs.
	IDs *accesslog.IDs
	// ImageID returns the package ID for an image of a collection if the image has no package yet.
	ImageID func(collection *catalog.Collection, repository string, pulled bool) string

	Enricher Enricher
	Clients  Clients
	Logger   *slog.Logger

	Node   string // the node's name, for events
	Region string
}

// Replayer turns the requests in another server's access log into events. Logged requests follow the same path as live requests:
// the lists in order.go find the rule, and the same functions record the event. No origin is contacted, and no response is sent.
//
// It remembers earlier requests, and is not safe for concurrent use.
type Replayer struct {
	opts    ReplayOptions
	gateway *Gateway
	hosts   []*table.Host // the owner's hosts
	byName  map[string]*table.Host

	files  *loggedFiles
	images *loggedTags

	// The current request.
	line   *accesslog.Request
	id     string // the unique ID for the line's event
	http   http.Request
	rq     request
	result Replayed
}

// Replayed is the result of replaying one logged request.
type Replayed struct {
	Event   *event.Event // nil if the request is left out
	LeftOut string       // the reason why Event is nil

	// Retracted lists the events of earlier requests that no longer count because of this one, as in an update by several files.
	// Each has the unique ID of the event that it replaces.
	Retracted []*event.Event
}

// UnknownDomainError is returned for a domain that the owner doesn't have.
type UnknownDomainError struct {
	Known []string
}

func (e *UnknownDomainError) Error() string {
	return "the owner has no packages at this domain; use one of: " + strings.Join(e.Known, ", ")
}

// NewReplayer returns a Replayer, or an [*UnknownDomainError].
func NewReplayer(opts ReplayOptions) (*Replayer, error) {
	base := cmp.Or(opts.BaseDomain, catalog.LocalBase) // otherwise, packages without a domain would have no host
	t, hosts, err := table.BuildSubset(opts.View, table.Options{BaseDomain: base}, opts.Owner, opts.Package)
	if err != nil {
		return nil, err
	}
	m, err := newMetrics(prometheus.NewRegistry()) // a separate registry keeps logged requests out of the node's metrics
	if err != nil {
		return nil, err
	}

	r := &Replayer{opts: opts, hosts: hosts, byName: map[string]*table.Host{}, files: newLoggedFiles(), images: newLoggedTags()}
	var names []string
	for _, h := range hosts {
		r.byName[h.Name()] = h
		names = append(names, h.Name())
	}
	if opts.Domain != "" && r.byName[opts.Domain] == nil && opts.Package == nil {
		return nil, &UnknownDomainError{Known: names}
	}

	r.gateway = &Gateway{
		opts: Options{
			Recorder: replayHooks{r}, Enricher: replayHooks{r}, Clients: opts.Clients, Relays: collect.NewRelays(), Node: opts.Node, Region: opts.Region,
		},
		source:  clientaddress.New(nil),
		logger:  opts.Logger,
		metrics: m,
		repeats: repeat.NewTracker(),
	}
	r.rq.gateway, r.rq.table, r.rq.r = r.gateway, t, &r.http
	r.http.URL = new(url.URL)
	return r, nil
}

// Replay creates the event for a logged request. It modifies the request's headers.
func (r *Replayer) Replay(line *accesslog.Request) Replayed {
	r.line, r.result = line, Replayed{}
	r.read()
	r.id = r.opts.IDs.Next(line) // also for lines without an event, so that the IDs of later lines don't depend on the catalog

	how, rule, leftOut := r.find()
	switch {
	case leftOut != "":
		return Replayed{LeftOut: leftOut}
	case !r.rq.tracked:
		return Replayed{LeftOut: OptedOut}
	case line.Status < http.StatusOK || line.Status >= http.StatusBadRequest:
		return Replayed{LeftOut: "status-" + strconv.Itoa(line.Status)}
	case line.IsRedirect() && !r.countsRedirect(rule):
		return Replayed{LeftOut: Redirected}
	}

	r.addConditionalHeader()
	how.record(r, rule)
	if r.result.Event == nil {
		r.result.LeftOut = NoEvent
	}
	return r.result
}

// countsRedirect reports whether the current request, which was redirected, stands for a download. A redirect to the same server
// doesn't, because the log also contains the request that followed. Permanent redirects usually lead to the same server (from
// HTTP to HTTPS, or to another name), so they only count if the route uses that status too.
func (r *Replayer) countsRedirect(rule *table.Rule) bool {
	if r.opts.Redirects != SomeRedirects {
		return r.opts.Redirects == AllRedirects
	}

	status := r.line.Status
	isPermanent := status == http.StatusMovedPermanently || status == http.StatusPermanentRedirect
	isOfRoute := rule != nil && rule.Route != nil && rule.Route.RedirectStatus == status
	return !r.line.LeadsBack && (!isPermanent || isOfRoute)
}

// read fills the request from the current log line.
func (r *Replayer) read() {
	line, rq := r.line, &r.rq

	r.http.Method, r.http.RequestURI, r.http.Header = line.Method, line.Target, line.Header
	rq.now, rq.status = line.Time, line.Status
	rq.client = clientaddress.Client{Addr: line.Addr}
	rq.tracked = !clientaddress.OptedOut(line.Header)
}

// addConditionalHeader adds If-None-Match to a request that got status 304. The request must have been conditional, but most logs
// omit such headers.
func (r *Replayer) addConditionalHeader() {
	if r.line.Status == http.StatusNotModified {
		r.line.Header["If-None-Match"] = []string{"*"}
	}
}

// find returns how to record the current request, and the request's rule, which may be nil. If none of the owner's hosts serves the
// request, leftOut gives the reason.
func (r *Replayer) find() (how *replay, rule *table.Rule, leftOut string) {
	name := cmp.Or(r.opts.Domain, r.line.Host)
	host := r.byName[name]
	if host == nil && name != "" {
		host = r.rq.table.Host(r.gateway.currentHost(r.rq.table, name)) // a host under a former base domain, or the host of pixels
	}

	if host != nil {
		if how, rule = r.findAt(host); how != nil {
			return how, rule, ""
		}
	}

	switch {
	case name == "" || r.opts.Package != nil:
		return r.findAtAnyHost()
	case host == nil:
		return nil, nil, OtherHost
	}
	return nil, nil, NoRoute
}

// findAtAnyHost is [Replayer.find] for a request whose host is unknown.
func (r *Replayer) findAtAnyHost() (how *replay, rule *table.Rule, leftOut string) {
	var found *table.Host
	for _, host := range r.hosts {
		hostsHow, hostsRule := r.findAt(host)
		switch {
		case hostsHow == nil:
		case rule == nil:
			found, how, rule = host, hostsHow, hostsRule
		case hostsRule != nil && (hostsRule.Package != rule.Package || hostsRule.Collection != rule.Collection):
			return nil, nil, Ambiguous
		}
	}

	switch {
	case found == nil:
		return nil, nil, NoRoute
	case found != r.rq.host:
		how, rule = r.findAt(found) // restores rq.match, which later hosts have overwritten
	}
	return how, rule, ""
}

// findAt matches the current request at a host. how is nil if nothing serves it there.
func (r *Replayer) findAt(host *table.Host) (how *replay, rule *table.Rule) {
	rq := &r.rq
	rq.host, rq.inRepository, rq.latestLinks = host, nil, nil
	rq.path, rq.query = target(rq.r)

	// Record the host name that the client used, unless it is missing or an IP address.
	rq.client.Host = cmp.Or(r.opts.Domain, r.line.Host)
	if rq.client.Host == "" || clientaddress.Peer(rq.client.Host).IsValid() {
		rq.client.Host = host.Name()
	}

	how = rq.findHandlerOfHost().replay
	if how == nil {
		return nil, nil
	}
	rule, ok := how.find(rq)
	if !ok {
		return nil, nil
	}
	return how, rule
}

// replay describes how to record the logged requests that belong to a [handler].
type replay struct {
	// find returns the rule of a request, which may be nil. ok is false if the gateway would respond with 404.
	find func(*request) (rule *table.Rule, ok bool)
	// record records the current request, which has succeeded.
	record func(*Replayer, *table.Rule)
}

var (
	loggedFile   = &replay{matchedRule, (*Replayer).recordFile}
	loggedImage  = &replay{findLoggedImage, (*Replayer).recordImage}
	loggedPython = &replay{findLoggedPython, (*Replayer).recordPython}
	loggedEvent  = &replay{matchedRule, (*Replayer).recordEvent}
	loggedPixel  = &replay{
		find:   func(*request) (*table.Rule, bool) { return nil, true },
		record: func(r *Replayer, _ *table.Rule) { r.gateway.recordPixelView(&r.rq) },
	}
)

func matchedRule(rq *request) (*table.Rule, bool) { return rq.match.Rule, true }

// replayHooks are the Enricher and the Recorder of a replayer's gateway.
type replayHooks struct{ r *Replayer }

// Enrich also sets the unique ID, which must happen before [repeat.Tracker] copies the event.
func (h replayHooks) Enrich(e *event.Event, src Source) {
	e.UniqueID = h.r.id
	e.Status = h.r.line.Status
	e.OriginHost = "" // the other server may have had other origins

	h.r.opts.Enricher.Enrich(e, src)
}

func (h replayHooks) Record(e *event.Event) {
	if e.UniqueID == h.r.id {
		h.r.result.Event = repeat.CloneEvent(e)
	} else {
		h.r.result.Retracted = append(h.r.result.Retracted, repeat.CloneEvent(e))
	}
}

func (h replayHooks) Store(_ context.Context, events []*event.Event) error {
	for _, e := range events {
		h.Record(e)
	}
	return nil
}
