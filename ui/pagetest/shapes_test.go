package pagetest

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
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
	reports := fake.SampleReports()
	reports.OnTop = func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
		var rows []report.Row
		for i, name := range nasty {
			rows = append(rows, report.Row{Key: name, Label: name, Count: int64(100 - i)}, report.Row{Key: "id" + name, Label: name, Count: int64(100 - i)})
		}
		return rows, nil
	}
	reports.OnLatest = func(context.Context, report.Query, int) ([]report.Latest, error) {
		var rows []report.Latest
		for _, name := range nasty {
			rows = append(rows, report.Latest{
				ID: name, Time: fake.Now, Type: name, Owner: name, PackageID: "id" + name, Package: name, Version: name,
				Platform: name, Client: name, Country: name, Domain: name, Path: name, Status: 302,
			})
		}
		return rows, nil
	}
	o.Figures.Reports = reports
	hostileCluster(o)
	o.Credits = func() []geo.Credit { return []geo.Credit{{Text: nasty[0], URL: "javascript:alert(1)"}} }
}

var errDisk = errors.New("disk I/O error")

// failing makes every report fail with err.
func failing(err error) func(*fake.World) {
	return func(o *fake.World) {
		o.Figures.Reports = &fake.Reports{
			OnTotals: func(context.Context, report.Query) (report.Totals, error) { return report.Totals{}, err },
			OnSeries: func(context.Context, report.Query, report.Bucket) ([]report.Point, error) { return nil, err },
			OnTop: func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
				return nil, err
			},
			OnLatest: func(context.Context, report.Query, int) ([]report.Latest, error) { return nil, err },
		}
	}
}

// slow makes every report block until its context ends.
func slow(o *fake.World) {
	o.Figures.Budget = 1 // one nanosecond
	o.Manage.ReportsWait = 1
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	o.Figures.Reports = &fake.Reports{
		OnTotals: func(ctx context.Context, _ report.Query) (report.Totals, error) { return report.Totals{}, hang(ctx) },
		OnSeries: func(ctx context.Context, _ report.Query, _ report.Bucket) ([]report.Point, error) {
			return nil, hang(ctx)
		},
		OnTop: func(ctx context.Context, _ report.Query, _ report.Dimension, _ int) ([]report.Row, error) {
			return nil, hang(ctx)
		},
		OnLatest: func(ctx context.Context, _ report.Query, _ int) ([]report.Latest, error) { return nil, hang(ctx) },
	}
}

// silent has packages but no events.
func silent(o *fake.World) { o.Figures.Reports = &fake.Reports{} }

// bare has neither packages nor events.
func bare(o *fake.World) {
	silent(o)
	o.Store.Clear()
}

// single has exactly one result in each report.
func single(o *fake.World) {
	o.Figures.Reports = &fake.Reports{
		OnTotals: func(context.Context, report.Query) (report.Totals, error) {
			return report.Totals{Downloads: 1, UniqueSources: 1}, nil
		},
		OnSeries: func(_ context.Context, q report.Query, _ report.Bucket) ([]report.Point, error) {
			return []report.Point{{Time: q.From, Count: 1}}, nil
		},
		OnTop: func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
			return []report.Row{{Key: "", Count: 1, Unique: 1}}, nil
		},
		OnLatest: func(context.Context, report.Query, int) ([]report.Latest, error) {
			return []report.Latest{fake.SampleEvent(0)}, nil
		},
	}
}

// many has a large catalog, long lists and large numbers.
func many(o *fake.World) {
	for i := range 120 {
		o.Store.Must(catalog.Op{Package: &catalog.Package{ID: "m" + strings.Repeat("x", i), Owner: fake.Member, Type: catalog.NPM, Name: "many-" + strings.Repeat("x", i)}})
	}
	reports := fake.SampleReports()
	reports.OnTop = func(_ context.Context, _ report.Query, _ report.Dimension, limit int) ([]report.Row, error) {
		var rows []report.Row
		for i := range min(limit, 1000) {
			key := "value-" + strings.Repeat("i", i)
			rows = append(rows, report.Row{Key: key, Label: key, Count: 9_876_543_210 - int64(i), Unique: 1_234_567})
		}
		return rows, nil
	}
	o.Figures.Reports = reports
	o.Cluster.Faults = map[string][]problems.Fault{"gw-fra-1": {{Kind: problems.RecordingStopped, Detail: "disk full"}}}
}
