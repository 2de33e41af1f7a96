package pagetest

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// reading returns a change that replaces the sample's reports with r.
func reading(r *report.Client) func(*fake.World) {
	return func(o *fake.World) { *o.Reports = *r }
}

// having replaces the sample's events. All uses of the result share one store.
func having(events ...[]event.Event) func(*fake.World) {
	return havingAll(func() []event.Event { return slices.Concat(events...) })
}

// havingAll is [having] for events that are made when a test needs them.
func havingAll(events func() []event.Event) func(*fake.World) { return reading(fake.Record(events)) }

// longAgo is an old download of a package. With it, pages compare later periods.
func longAgo(packageID string) []event.Event { return fake.Times(1, fake.Request(packageID, 250)) }

// tally has numbers of events by value.
type tally map[string]int

// downloadsBy returns downloads of a package, three days ago, with values of a dimension.
func downloadsBy(packageID string, d report.Dimension, counts tally) (events []event.Event) {
	for _, value := range slices.Sorted(maps.Keys(counts)) {
		events = append(events, fake.Times(counts[value], fake.Request(packageID, 3), valued(d, value))...)
	}
	return events
}

// listing has only downloads of acme/server, with values of a dimension.
func listing(d report.Dimension, counts tally) func(*fake.World) {
	return having(longAgo("p-server"), downloadsBy("p-server", d, counts))
}

// valued returns an edit that gives an event a value of a dimension.
func valued(d report.Dimension, value string) func(*event.Event) {
	return func(e *event.Event) {
		fields := map[report.Dimension]*string{
			report.ByVersion: &e.Version, report.ByPlatform: &e.Platform, report.ByClient: &e.Client, report.ByCountry: &e.Country,
			report.BySender: &e.Sender, report.ByCompany: &e.Company, report.ByNetworkOwner: &e.NetworkOwner,
		}
		*fields[d] = value
		if d == report.ByCompany {
			e.NetworkType = "business"
		}
	}
}

// failedPulls returns pulls that an origin has just failed to serve, after all changes to the catalog.
func failedPulls(n int, e event.Event, origin string) []event.Event {
	e.Time, e.Type, e.OriginHost = fake.Now.Add(30*time.Second), event.ManifestFetch, origin
	e.Status, e.Countable, e.Uncounted = http.StatusBadGateway, false, event.Failed
	return fake.Times(n, e)
}

// beforeReports calls hook before each report of the pages. See [fake.Before].
func beforeReports(hook func(context.Context, report.Request) error) func(*fake.World) {
	return func(o *fake.World) { o.Figures.Reports = fake.Before(o.Figures.Reports, hook) }
}

// beforeReport is [beforeReports] for the report with a name.
func beforeReport(name string, hook func(context.Context, report.Query) error) func(*fake.World) {
	return beforeReports(func(ctx context.Context, c report.Request) error {
		if c.Name != name {
			return nil
		}
		return hook(ctx, c.Query)
	})
}

// afterReports edits each answer to the pages. See [fake.After].
func afterReports(edit func(answer any) any) func(*fake.World) {
	return func(o *fake.World) { o.Figures.Reports = fake.After(o.Figures.Reports, edit) }
}

// delayedTotals returns the reports of a store that hasn't finished the totals of some days.
func delayedTotals(reports *report.Client, backlog report.Backlog) *report.Client {
	return reports.Override(report.BacklogKind, func(context.Context, report.Query, report.NoArgs) (report.Backlog, error) { return backlog, nil })
}

// magnified multiplies some counts, for figures that are too large to record.
func magnified(factor int64) func(*fake.World) {
	return afterReports(func(answer any) any {
		switch a := answer.(type) {
		case report.Totals:
			a.Downloads *= factor
			a.Events *= factor
			return a
		case map[report.Dimension]report.Changes:
			for _, list := range a {
				for i := range list.Rows {
					list.Rows[i].Count *= factor
					list.Rows[i].Before *= factor
				}
			}
		case []report.ValueSeries:
			for _, series := range a {
				for i := range series.Counts {
					series.Counts[i] *= factor
				}
			}
		}
		return answer
	})
}

// sourcesExpired reports the numbers of sources as unknown, as a store does after their events have expired.
var sourcesExpired = afterReports(func(answer any) any {
	switch a := answer.(type) {
	case report.Totals:
		a.UniqueSources = report.Unknown
		return a
	case []report.Row:
		for i := range a {
			a[i].Unique = report.Unknown
		}
	}
	return answer
})
