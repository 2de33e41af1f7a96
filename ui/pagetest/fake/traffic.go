package fake

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

var sampleReports = Record(Traffic)

// Traffic returns the events of [Sample]: 300 days, in which downloads grow by about 40% every four weeks, up to
// 160 a day. Callers must not change the result.
var Traffic = sync.OnceValue(func() (events []event.Event) {
	d := dice{rand.New(rand.NewPCG(1, 2))} // each run needs the same events
	for daysAgo := range 300 {
		n := int(160 * math.Exp(-float64(daysAgo)/80))
		for i := range n {
			e := d.download(daysAgo)
			e.Time = e.Time.Truncate(24 * time.Hour).Add(time.Duration(i*86400/n) * time.Second)
			e.SourceID = ID(i % (n/2 + 1))
			if e.Time.Before(Now.Add(-time.Hour)) {
				events = append(append(events, e), d.relatedEvents(e, i)...)
			}
		}
	}

	// With these, there are more countries than a list shows at first.
	for _, country := range []string{"CA", "AU"} {
		e := Request("p-site", 3)
		e.Country, e.Platform = country, "linux"
		events = append(events, e)
	}

	blog := Times(12, View(2), func(e *event.Event) {
		e.Owner, e.PackageID, e.Package, e.PackageType, e.PixelID, e.Pixel = "orbit", "p-site", "site", "file", "px", "blog"
	})
	return slices.Concat(events, blog, otherNetworks(), newest())
})

// dice chooses the values of events.
type dice struct{ *rand.Rand }

// pick returns one of the values. The first are the most likely.
func (d dice) pick(values ...string) string {
	for {
		for _, v := range values {
			if d.IntN(3) == 0 {
				return v
			}
		}
	}
}

func (d dice) download(daysAgo int) event.Event {
	e := Request(d.pick("p-server", "p-agent", "p-cli", "p-sdk", "p-worker", "p-site"), daysAgo)
	e.Version = d.pick("4.2.1", "4.2.0", "4.1.9", "latest", "4.1.8", "3.9.22", "2.0.0", "", "3.9.21", "4.3.0-rc.1", "3.8.0")
	e.Platform = d.pick("linux", "linux", "darwin", "windows", "", "freebsd")
	e.Arch = d.pick("amd64", "amd64", "arm64", "", "riscv64")
	e.Client = d.pick("docker", "containerd", "pip", "curl", "podman", "browser", "uv", "skopeo", "crane", "wget", "")
	e.Sender = d.pick(event.Automation, event.Person, "")
	e.Country = d.pick("US", "DE", "CN", "IN", "FR", "GB", "NL", "SG", "JP", "BR", "")
	e.Region = d.pick("eu-central", "us-east")
	e.Domain, e.Path = e.Owner+".gateway.tallygate.example", "/"+e.Package+"/"+e.Version

	switch e.PackageID {
	case "p-server":
		e.Type, e.Reference = event.ManifestFetch, e.Version
		e.Domain, e.Path = "registry.acme.example", "/v2/server/manifests/"+e.Version
	case "p-sdk":
		e.Type = event.PackageInstall
	case "p-agent":
		e.Variables = []event.Variable{{Name: "channel", Value: d.pick("stable", "beta")}, {Name: "email", Value: "lou@example.org"}}
	}

	from(d.pick("Amazon", "Hetzner Online", "Deutsche Telekom", "CERN", "Deutsche Bahn", "Microsoft", "Stadt Oslo", "ETH Zurich"))(&e)
	return e
}

// relatedEvents returns the view, telemetry event or update check, if any, that the source of a day's i-th download also sends.
func (d dice) relatedEvents(e event.Event, i int) []event.Event {
	e.Time = e.Time.Add(time.Second)
	e.Variables = []event.Variable{
		{Name: "instance", Value: event.FormatID(e.SourceID)},
		{Name: "nodes", Value: strconv.Itoa(1 + d.IntN(1+d.IntN(40)))},
		{Name: "status", Value: d.pick("ok", "ok", "failed")},
	}

	switch {
	case i%10 == 0:
		e.Owner, e.PackageID, e.Package, e.PackageType = Member, "p-telemetry", "telemetry", "event"
		e.Domain, e.Path = "acme.gateway.tallygate.example", "/telemetry"
		e.Type, e.EndpointID = event.Custom, e.SourceID
	case i%10 == 1 && e.Owner == Member:
		e.Type, e.PixelID, e.Pixel, e.Variables = event.PixelFetch, "px-docs", "docs", nil
		e.Page = d.pick("https://acme.example/docs", "https://acme.example/")
	case i%2 == 0 && e.PackageID == "p-agent":
		AsUpdateCheck(&e)
	default:
		return nil
	}
	return []event.Event{e}
}

// networks has the networks of the sample by their owners.
var networks = map[string]struct {
	asn                   uint32
	kind, company, domain string
}{
	"Hetzner Online":   {64496, "hosting", "", ""},
	"CERN":             {64497, "education", "CERN", "cern.ch"},
	"CERN-AS2 - CERN":  {64498, "government", "CERN", "cern.ch"},
	"Deutsche Telekom": {64499, "isp", "", ""},
	"Volvo Group":      {64500, "business", "Volvo Group", "volvogroup.com"},
	"Amazon":           {64501, "hosting", "", ""},
	"Microsoft":        {64502, "hosting", "", ""},
	"Deutsche Bahn":    {64503, "business", "Deutsche Bahn", "bahn.example"},
	"ETH Zurich":       {64504, "education", "ETH Zurich", "eth.example"},
	"Old Trucks AB":    {64511, "business", "Volvo Group", "volvogroup.com"},
	"Stadt Oslo":       {0, "government", "Stadt Oslo", "oslo.example"},
}

// from returns an edit that puts an event into one of [networks].
func from(owner string) func(*event.Event) {
	return func(e *event.Event) {
		n := networks[owner]
		e.ASN, e.NetworkOwner, e.NetworkType, e.NetworkSource = n.asn, owner, n.kind, event.FromList
		e.Company, e.CompanyDomain = n.company, n.domain
	}
}

// otherNetworks returns downloads of Volvo Group, which has gone quiet, and of CERN outside its main network.
func otherNetworks() []event.Event {
	inRangeOfCERN := func(e *event.Event) {
		e.NetworkSource, e.Company, e.CompanyDomain = event.FromRange, "CERN", "cern.ch"
	}
	old := Request("p-server", 200)
	return slices.Concat(
		Times(35, Request("p-server", 35), from("Volvo Group")),
		Times(1, old, from("Old Trucks AB")),
		Times(30, old, from("CERN-AS2 - CERN")),
		Times(20, old, from("CERN-AS2 - CERN"), inRangeOfCERN),
		Times(30, old, from("Deutsche Telekom"), inRangeOfCERN),
	)
}

// newest returns the events that [SampleEvent] describes.
func newest() (events []event.Event) {
	for i := range 27 {
		e := SampleEvent(i)
		events = append(events, event.Event{
			Time: e.Time, Type: e.Type, Owner: e.Owner, PackageID: e.PackageID, Package: e.Package, Version: e.Version, Platform: e.Platform,
			Client: e.Client, Country: e.Country, Domain: e.Domain, Path: e.Path, Status: e.Status, Countable: e.Counted,
		})
	}
	return events
}
