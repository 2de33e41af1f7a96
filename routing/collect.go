package routing

import (
	"context"
	"net/http"
	"net/netip"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/telemetry"
	"github.com/tallygate/tallygate/routing/table"
)

// isEvents reports whether a rule belongs to an event package.
func isEvents(rule *table.Rule) bool {
	if rule.Kind == table.EventRule {
		return true
	}
	return rule.Package != nil && rule.Package.Type == catalog.Event
}

// collectEvents responds for a route without an outgoing URL. Each object in the body becomes an event. If there is no body, the
// request itself becomes an event. The status 200 is sent only after the events are stored.
func (g *Gateway) collectEvents(rq *request) {
	m := &rq.match
	rq.allowCORSWithCredentials()
	switch rq.r.Method {
	case http.MethodGet, http.MethodHead, http.MethodPost:
	case http.MethodOptions:
		rq.w.Header()["Allow"] = []string{collectMethods}
		rq.sendPreflight()
		return
	default:
		rq.notAllowed(collectMethods)
		return
	}

	var access *catalog.EventAccess
	if m.Rule.Package != nil {
		access = m.Rule.Package.Events
	}
	allowed, byToken := collect.Allowed(access, rq.r.Header)
	if !allowed {
		rq.w.Header()["Www-Authenticate"] = []string{`Bearer realm="events"`}
		rq.sendMessage(http.StatusUnauthorized, "These events require a token. Send it in the header Authorization: Bearer TOKEN")
		return
	}
	if !rq.tracked {
		rq.sendReceipt(http.StatusOK, nil, nil)
		return
	}

	c := collector{
		rq:      rq,
		match:   m,
		trusted: byToken || g.source.Trusted(rq.client.Addr),
	}

	// Charge the first event to the rate limit before reading the body, and the other events once their number is known.
	if !c.charge(1) {
		rq.tooManyEvents()
		return
	}

	c.noteClient("X-Scarf-IP", c.namedClient())

	var fault *collect.Fault
	if rq.r.Method == http.MethodPost {
		fault = c.addBody()
	} else {
		c.addRequest()
	}
	if !c.charge(len(c.events) - 1) {
		rq.tooManyEvents()
		return
	}

	g.storeEvents(rq, c.events, fault)
}

const collectMethods = "GET, HEAD, POST, OPTIONS"

// storeEvents stores events and sends the response.
func (g *Gateway) storeEvents(rq *request, events []*event.Event, fault *collect.Fault) {
	if len(events) > 0 {
		ctx, cancel := context.WithTimeout(rq.r.Context(), g.opts.StoreTimeout)
		defer cancel()
		if err := g.opts.Recorder.Store(ctx, events); err != nil {
			rq.unavailable("The events could not be stored. Send them again.")
			return
		}
	}

	status := http.StatusOK
	if fault != nil {
		status = fault.Status
	}
	rq.sendReceipt(status, events, fault)
}

// collector creates the events of one request.
type collector struct {
	rq      *request
	match   *table.Match
	trusted bool // the caller is trusted to set the source of its events
	events  []*event.Event
}

// charge deducts n events from the client's rate limit, and reports whether the limit allows them. Trusted callers have no limit.
func (c *collector) charge(n int) bool {
	rq := c.rq
	return c.trusted || rq.gateway.opts.RateLimiter.Allow(rq.client.Addr, rq.now, n)
}

// bodyLimits returns the limits for the JSON that programs send to a route.
func bodyLimits(rule *table.Rule) collect.Limits {
	limits := collect.DefaultLimits()
	limits.Needs = telemetry.Needs(rule.Package, rule.Overrides)
	return limits
}

// addBody creates an event for each object in the body. An empty body is one event, as in a GET
// request.
func (c *collector) addBody() *collect.Fault {
	limits := bodyLimits(c.match.Rule)
	body := collect.ReadBody(c.rq.r, limits.Bytes)
	defer body.Release()

	objects, fault := body.Objects(c.rq.r.Header, limits, c.rq.now)
	if len(objects) == 0 && fault == nil {
		if len(body.Bytes) == 0 {
			c.addRequest()
		}
		return nil
	}

	c.events = make([]*event.Event, 0, len(objects))
	for i := range objects {
		c.addObject(&objects[i])
	}
	return fault
}

// addRequest creates an event from the request itself.
func (c *collector) addRequest() {
	e := c.newEvent()
	src := c.requestSource()
	c.match.Extra, src.Unrecorded = splitNeeded(e, c.match.Extra, c.match.Rule.Package, c.match.Rule.Overrides)
	c.rq.setCaptures(e, c.match, c.match.File(c.rq.path, ""))
	c.rq.enrich(e, c.match.Rule, &src, "")
	c.events = append(c.events, e)
}

func (c *collector) newEvent() *event.Event {
	e := c.rq.newEvent(c.match.Rule)
	e.Type = event.Custom
	if p := c.match.Rule.Package; p != nil && p.Type == catalog.File {
		e.Type = event.BinaryDownload // the same type as on the package's routes that have an origin
	}
	return e
}

// addObject creates an event from an object in the body.
func (c *collector) addObject(o *collect.Object) {
	if o.OptedOut() {
		return
	}

	c.noteClient("$remote_address", o.RemoteAddress)

	g, rule, e := c.rq.gateway, c.match.Rule, c.newEvent()
	dropped := g.builder().Build(e, o, Entrance{
		Package:        rule.Package,
		Overrides:      rule.Overrides,
		Trusted:        c.trusted,
		Sender:         c.requestSource(),
		PathVariables:  c.match.Vars,
		QueryVariables: c.match.Extra,
		Counts:         routeCounts(rule, true),
	})
	g.metrics.dropped.Add(float64(dropped))

	setPathOfTelemetry(e, rule)
	c.events = append(c.events, e)
}

// sourceHeader is the header in which a server sends the address of its client. Like $remote_address, it is only accepted from
// trusted callers. $remote_address takes precedence. The header is never stored.
const sourceHeader = "X-Scarf-Ip"

// requestSource returns the source of the request itself.
func (c *collector) requestSource() Source {
	src := Source{Addr: c.rq.client.Addr, Header: c.rq.r.Header}
	if named := c.namedClient(); c.trusted && named.IsValid() {
		src.Addr = named
	}
	return src
}

// namedClient returns the address in the request's [sourceHeader], which is invalid if there is none.
func (c *collector) namedClient() netip.Addr {
	values := c.rq.r.Header[sourceHeader]
	if len(values) == 0 {
		return netip.Addr{}
	}

	addr, _ := netip.ParseAddr(strings.TrimSpace(values[0])) // the zero value after an error
	return addr.Unmap().WithZone("")
}

// noteClient notes that the sender has named a client in a field, so that the owner hears of a relay that isn't trusted.
func (c *collector) noteClient(field string, client netip.Addr) {
	rq, p := c.rq, c.match.Rule.Package
	switch {
	case !client.IsValid():
	case c.trusted:
		rq.gateway.opts.Relays.Accepted(p.ID, rq.client.Addr)
	default:
		rq.gateway.opts.Relays.Ignored(collect.Relay{PackageID: p.ID, Field: field, Last: rq.now}, rq.client.Addr, client)
	}
}
