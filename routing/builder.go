package routing

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/privacy"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/telemetry"
	"github.com/tallygate/tallygate/routing/source"
)

// Builder has the steps that all events take, live or imported: client, variables, telemetry, counting, enrichment and privacy.
type Builder struct {
	clients  Clients
	enricher Enricher
	repeats  *repeats // nil until an import has a request for a part of a file
}

// NewBuilder returns a Builder for one import. It is not safe for concurrent use.
func NewBuilder(clients Clients, enricher Enricher) *Builder {
	return &Builder{clients: clients, enricher: enricher}
}

func (g *Gateway) builder() *Builder {
	return &Builder{clients: g.opts.Clients, enricher: g.opts.Enricher, repeats: g.repeats}
}

// Entrance says where an object goes, and how it has come in. Its fields and the [collect.Limits] are all that differs
// between a sent and an imported object.
type Entrance struct {
	Package   *catalog.Package // may be nil
	Overrides map[string]string

	// Trusted is true if the object may name its client's address and identifying headers.
	Trusted bool

	// Sender is the source of the request that has brought the object, and the client unless the object names one. An
	// import has none.
	Sender Source

	// The route that has received the object: its variables, which go before and after the object's, and whether it counts.
	PathVariables, QueryVariables []event.Variable
	Counts                        *bool
}

// Build completes an event from an object. e has its package or pixel, and the values for what the object doesn't say. It
// returns the number of variables beyond the limits.
func (b *Builder) Build(e *event.Event, o *collect.Object, in Entrance) (dropped int) {
	dropped = b.Describe(e, o, in)

	src := in.sourceOf(o)
	b.Protect(e, in.Package, privacy.Client{Source: src, Others: in.addressesBesides(src.Addr, o)})
	b.foldParts(e, o.Headers, in.Counts)
	e.Sender = useragent.Sender(e)
	return dropped
}

// Describe is the first half of [Builder.Build], for a table that states more than an object can. [Builder.Protect] must follow.
func (b *Builder) Describe(e *event.Event, o *collect.Object, in Entrance) (dropped int) {
	setProperties(e, o)
	b.setClient(e)

	var set variables.Set
	set.Grow(len(in.PathVariables) + len(o.Variables) + len(in.QueryVariables))
	set.AddAll(in.PathVariables)
	addStated(&set, o.Variables, in.Package)
	addQuery(&set, in.QueryVariables, in.Package, in.Overrides)
	dropped = set.Dropped()

	e.Variables = set.List()
	variables.Fill(e, in.Overrides)
	e.Version = cmp.Or(event.Cut(o.Version, variables.MaxValue), e.Version)
	b.addClientDetails(e, in.Package, o.Headers)

	// The object describes a GET request whose response is unknown.
	receipt := e.Status
	e.Status = 0
	e.SetCountable(&http.Request{Method: http.MethodGet, Header: o.Headers}, in.Counts)
	e.Status = receipt
	return dropped
}

// addStated adds the variables of an object. It names them on purpose, so all stay, but a URL among them loses its credentials.
func addStated(set *variables.Set, stated []event.Variable, p *catalog.Package) {
	for _, v := range stated {
		if !isDeclared(p, v.Name) {
			v.Value = variables.WithoutCredentials(v.Value)
		}
		set.Add(v.Name, v.Value)
	}
}

// setProperties copies what an object says about the event itself.
func setProperties(e *event.Event, o *collect.Object) {
	e.UniqueID = o.UniqueID
	if !o.Time.IsZero() {
		e.Time = o.Time
	}

	if o.Type != "" {
		e.Type = o.Type
		if namesItsOwnTypes := e.PackageType == string(catalog.Event); !namesItsOwnTypes {
			e.Type = event.KnownType(e.Type)
		}
	}

	if referrer := cmp.Or(o.Referrer, o.Headers.Get("Referer")); referrer != "" {
		e.Referer = variables.Referer(referrer)
	}
	if agent := cmp.Or(o.UserAgent, o.Headers.Get("User-Agent")); agent != "" {
		e.UserAgent = variables.UserAgent(agent)
	}
	if o.Domain != "" {
		e.Domain = cmp.Or(source.Host(o.Domain), event.Cut(o.Domain, MaxDomain))
	}
}

// sourceOf returns the source of an object's event.
func (in *Entrance) sourceOf(o *collect.Object) Source {
	switch {
	case in.Trusted && o.RemoteAddress.IsValid():
		return Source{Addr: o.RemoteAddress, Header: o.Headers}
	case in.Trusted && o.Headers != nil:
		return Source{Addr: in.Sender.Addr, Header: o.Headers}
	}
	return in.Sender
}

// addressesBesides returns the other addresses that an object's client may have.
func (in *Entrance) addressesBesides(client netip.Addr, o *collect.Object) []netip.Addr {
	others := source.Claimed(o.Headers, client)
	for _, addr := range [...]netip.Addr{o.RemoteAddress, in.Sender.Addr} {
		if addr.IsValid() && addr != client {
			others = append(others, addr)
		}
	}
	return others
}

// setClient sets the client of e from the User-Agent.
func (b *Builder) setClient(e *event.Event) {
	c := b.clients.Recognize(e.UserAgent)
	e.Client, e.ClientVersion, e.ClientClass = c.Name, c.Version, string(c.Class)
	e.Platform, e.Arch, e.Bot = c.Platform, c.Arch, c.Bot
}

// ciHeader is the canonical name of the header that our installers send when they run in CI.
const ciHeader = "Tallygate-Ci"

// addClientDetails adds what the headers say where the variables have said nothing. p may be nil.
func (b *Builder) addClientDetails(e *event.Event, p *catalog.Package, header http.Header) {
	e.Page = cmp.Or(e.Page, e.Referer)

	client := b.clients.Recognize(e.UserAgent)
	extra := client.Extra
	if e.Type == event.BinaryDownload && first(header[ciHeader]) == "true" {
		extra = slices.Concat(extra, []event.Variable{{Name: variables.CI, Value: "true"}})
	}

	if len(extra) > 0 {
		var set variables.Set
		set.Grow(len(e.Variables) + len(extra))
		set.AddAll(e.Variables)
		set.AddAll(extra)
		e.Variables = set.List()
	}

	telemetry.Describe(e, p, client)
}

// Protect gives an event of the package p its pseudonyms and its network, and removes what identifies the client. No text of
// the client may be added afterwards. p may be nil.
func (b *Builder) Protect(e *event.Event, p *catalog.Package, client privacy.Client) {
	settings := telemetry.Settings(e, p)
	client.Installation = telemetry.Installation(e, settings)

	for _, hop := range source.Claimed(client.Header, client.Addr) {
		if hop.String() != e.Version { // the last field of a log may be a version, and not the header that it is taken for
			client.Others = append(client.Others, hop)
		}
	}

	b.enricher.Enrich(e, client.Source)
	privacy.Apply(e, settings, client)
}

// foldParts makes one download of the objects that describe requests for parts of a file.
func (b *Builder) foldParts(e *event.Event, h http.Header, counts *bool) {
	if len(h["Range"]) == 0 {
		return
	}
	if b.repeats == nil {
		b.repeats = newRepeats()
	}

	file := e.Version + " " + e.Platform + " " + e.Arch // an object has no path
	standsForDownload := b.repeats.foldInstallation(e, h, "", file)
	if standsForDownload {
		e.Uncounted = ""
		e.SetCountable(nil, counts)
	}
}
