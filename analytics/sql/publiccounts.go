package sql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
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

// createPublicCounts makes [publicCounts] from a table with one row for each package and source. DuckDB expands its lists much
// faster than Go can append a row for each day.
const createPublicCounts = `
CREATE TEMP TABLE public_histories (
	owner VARCHAR, package_id VARCHAR, package VARCHAR, source VARCHAR, service VARCHAR,
	days INTEGER[], downloads BIGINT[], estimated BOOLEAN[]);
CREATE TEMP VIEW public_counts AS
	SELECT DATE '1970-01-01' + unnest(days) AS day, owner, package_id, package, source, service,
		unnest(downloads) AS downloads, unnest(estimated) AS estimated
	FROM public_histories`

// fillPublicCounts creates [publicCounts] with the rows of a scope. The end of the transaction removes it.
func (r *Runner) fillPublicCounts(ctx context.Context, conn *sql.Conn, scope Scope) error {
	if _, err := conn.ExecContext(ctx, createPublicCounts); err != nil {
		return fmt.Errorf("create %s: %w", publicCounts.Name, err)
	}
	if r.opts.PublicCounts == nil {
		return nil
	}

	view, counters, err := r.opts.PublicCounts()
	if err != nil {
		return err
	}

	var histories []history
	for p := range scope.packagesIn(view) {
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, c := range counters.Shown(p) {
			histories = append(histories, history{p, c})
		}
	}
	return store.AppendTemporary(conn, "public_histories", len(histories), func(i int, buf []driver.Value) []driver.Value {
		return histories[i].appendTo(buf)
	})
}

// history is a row of public_histories.
type history struct {
	pkg *catalog.Package
	publiccounts.Counter
}

func (h history) appendTo(row []driver.Value) []driver.Value {
	const secondsPerDay = 24 * 60 * 60

	var days, downloads, estimated []any
	for d := range h.DaysIn(report.Span{}) {
		days, downloads, estimated = append(days, d.Date.Unix()/secondsPerDay), append(downloads, d.Downloads), append(estimated, d.Estimated)
	}
	return append(row, h.pkg.Owner, h.pkg.ID, h.pkg.Name, h.ID(), h.Name, days, downloads, estimated)
}
