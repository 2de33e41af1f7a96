package pagetest

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// nasty are names that must be shown as text. Clients send some of them, members choose others.
var nasty = []string{
	`<script>alert(1)</script>`,
	`"><img src=x onerror=alert(1)>`,
	`' onmouseover='alert(1)`,
	`</script><script>alert(1)</script>`,
	`javascript:alert(1)`,
	`{{.User}}`,
	"line\nbreak\x00\u202eesrever",
	`日本語 — ünïcode 🚀`,
	strings.Repeat("long-", 200),
	"../../etc/passwd?x=1#y&z",
}

// hostile uses nasty names for packages and in all reports.
func hostile(o *fake.World) {
	o.Store.Clear()
	for i, name := range nasty {
		target := "https://example.com/" + url.PathEscape(name)
		p := &catalog.Package{
			ID: "id" + name, Owner: fake.Member, Type: catalog.File, Name: name, ShortDescription: name, LongDescription: name,
			Routes: []catalog.Route{{ID: name, Kind: catalog.CatchAllRoute, IncomingPath: "/" + strconv.Itoa(i) + "/*", OutgoingURL: &target}},
		}
		// The catalog refuses some of the names.
		o.Store.Apply(catalog.NewCommand(fake.Now, catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Package: p}))
		o.Store.Apply(catalog.NewCommand(fake.Now, catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Pixel: &catalog.Pixel{ID: "px" + name, Owner: fake.Member, Name: name, PackageID: p.ID}}))
	}
	hostileEvents(o)
	hostileCluster(o)
	o.Credits = func() []geo.Credit { return []geo.Credit{{Text: nasty[0], URL: "javascript:alert(1)"}} }
}

var hostileEvents = havingAll(func() []event.Event {
	events := slices.Concat(longAgo("id"+nasty[0]), downloadsBy("id"+nasty[0], report.ByCompany, tally{"CERN": 1}))
	for i, name := range nasty {
		named := func(e *event.Event) {
			e.Package, e.Version, e.Platform, e.Arch, e.Client, e.Country = name, name, name, name, name, name
			e.Domain, e.Path, e.Page, e.Region, e.NetworkOwner, e.Company = name, name, name, name, name, name
			e.Type, e.NetworkType, e.ASN = name, "business", 64496
			e.Variables = []event.Variable{{Name: name, Value: name}}
		}
		events = slices.Concat(events,
			fake.Times(40-i, fake.Request("id"+name, 3), named),
			fake.Times(1, fake.Request("id"+name, 3), named, func(e *event.Event) { e.Type = event.Custom }),
			fake.Times(1, fake.Request("id"+name, 3), named, valued(report.ByCompany, "CERN")),
			fake.Times(1, fake.Request(name, 0), named, func(e *event.Event) { e.Owner = name }),
		)
	}
	return events
})

var errDisk = errors.New("disk I/O error")

// failing makes every report fail with err.
func failing(err error) func(*fake.World) {
	return beforeReports(func(context.Context, report.Request) error { return err })
}

// slow makes every report block until its context ends.
func slow(o *fake.World) {
	o.Figures.Budget = 1 // one nanosecond
	o.Manage.ReportsWait = 1
	beforeReports(func(ctx context.Context, _ report.Request) error {
		<-ctx.Done()
		return ctx.Err()
	})(o)
}

var noEvents = fake.Record(func() []event.Event { return nil })

// silent has packages but no events.
var silent = reading(noEvents)

// bare has neither packages nor events.
func bare(o *fake.World) {
	silent(o)
	o.Store.Clear()
}

// single has one download.
var single = having(downloadsBy("p-server", report.ByCompany, tally{"CERN": 1}))

// manyValues has 600 values in most lists. The most frequent ones have short names, and the others long ones.
var manyValues = havingAll(func() []event.Event {
	events := slices.Concat(longAgo("p-server"), downloadsBy("p-server", report.ByCompany, tally{"CERN": 1}))
	for i := range 600 {
		name := "value-" + strings.Repeat("i", i)
		e := fake.Request([]string{"p-server", "p-agent"}[i%2], 1+i%20)
		e.Version, e.Platform, e.Arch, e.Client, e.Country = name, name, name, name, name
		e.Domain, e.Page, e.NetworkOwner, e.Company, e.NetworkType = name, name, name, name, "business"
		events = append(events, fake.Times(1+1000/(1+i*i), e)...)
	}
	return events
})

// many has a large catalog, long lists and large numbers.
func many(o *fake.World) {
	for i := range 120 {
		o.Store.Must(catalog.Op{Package: &catalog.Package{ID: "m" + strings.Repeat("x", i), Owner: fake.Member, Type: catalog.NPM, Name: "many-" + strings.Repeat("x", i)}})
	}
	with(manyValues, magnified(1e6))(o)
	o.Cluster.Faults = map[string][]problems.Fault{"gw-fra-1": {{Kind: problems.RecordingStopped, Detail: "disk full"}}}
}
