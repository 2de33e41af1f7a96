package sql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// PublicCounts returns the node's catalog, and the counters of its packages.
type PublicCounts func() (*catalog.View, publiccounts.Counters, error)

// publicCounts is the only view that the store doesn't have. Its rows come from the catalog.
var publicCounts = View{
	Name: "public_counts",
	Doc: "One row for each package, source and day, as counted by a service such as GitHub or PyPI. A day whose whole count isn't known has no row. " +
		"Services count different things, so never add up different sources, or a source and the gateway's downloads. " +
		"Packages that have the same source repeat its rows.",
	Example: "SELECT package, source, sum(downloads) AS downloads FROM public_counts WHERE day >= current_date - 28 GROUP BY package_id, package, source ORDER BY 3 DESC",
	Columns: []Column{
		{"day", "DATE", "The day, in UTC."},
		{"owner", "VARCHAR", "The organization or user that owns the package."},
		{"package_id", "VARCHAR", "The ID of the package."},
		{"package", "VARCHAR", "The name of the package."},
		{"source", "VARCHAR", "What is counted, such as github:acme/rocket."},
		{"service", "VARCHAR", "The name of the channel, such as GitHub releases."},
		{"downloads", "BIGINT", "The downloads that the service counted on this day."},
		{"estimated", "BOOLEAN", "Whether the count is an estimate, because one reading was spread over several days."},
	},
}

// fillPublicCounts creates [publicCounts] as a temporary table with the rows of a scope. The end of the transaction removes it.
func (r *Runner) fillPublicCounts(ctx context.Context, conn *sql.Conn, scope Scope) error {
	columns := slicesx.Join(publicCounts.Columns, ", ", func(c Column) string { return `"` + c.Name + `" ` + c.Type })
	if _, err := conn.ExecContext(ctx, "CREATE TEMP TABLE "+publicCounts.Name+" ("+columns+")"); err != nil {
		return fmt.Errorf("create %s: %w", publicCounts.Name, err)
	}
	if r.opts.PublicCounts == nil {
		return nil
	}

	view, counters, err := r.opts.PublicCounts()
	if err != nil {
		return err
	}

	for p := range scope.packagesIn(view) {
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, c := range counters.Shown(p) {
			if err := appendDays(conn, p, c); err != nil {
				return err
			}
		}
	}
	return nil
}

func appendDays(conn *sql.Conn, p *catalog.Package, c publiccounts.Counter) error {
	source, days := c.ID(), slices.Collect(c.DaysIn(report.Span{}))
	return store.AppendTemporary(conn, publicCounts.Name, len(days), func(i int, buf []driver.Value) []driver.Value {
		d := days[i]
		return append(buf, d.Date, p.Owner, p.ID, p.Name, source, c.Name, d.Downloads, d.Estimated)
	})
}
