package store

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/analytics/report"
)

// group selects unique counts: of all events, of an owner, or of a package. An owner's events
// without a package belong to a package without an ID.
type group struct{ name, owner, packageID string }

// rollUniques counts the unique sources and endpoints of each day in [first, end), and creates their
// sketches.
func rollUniques(ctx context.Context, conn *sql.Conn, first, end int64) error {
	type dayGroup struct {
		day int64
		group
	}
	type pair struct{ sources, endpoints report.DayUniques }
	groups := map[dayGroup]*pair{}
	of := func(key dayGroup) *pair {
		p := groups[key]
		if p == nil {
			p = &pair{}
			groups[key] = p
		}
		return p
	}
	stmt := report.UniquesStatement(first, end)
	var day int64
	var owner, packageID sql.NullString
	var source, endpoint sql.Null[duckdb.UUID]
	err := each(ctx, conn, stmt.Text, func(rows *sql.Rows) error {
		if err := rows.Scan(&day, &owner, &packageID, &source, &endpoint); err != nil {
			return err
		}
		p := of(dayGroup{day, group{"package", owner.String, packageID.String}})
		if source.Valid {
			p.sources.Add(source.V)
		}
		if endpoint.Valid {
			p.endpoints.Add(endpoint.V)
		}
		return nil
	}, stmt.Args...)
	if err != nil {
		return err
	}
	for key, p := range maps.Clone(groups) {
		for _, wider := range [...]group{{"all", "", ""}, {"owner", key.owner, ""}} {
			sum := of(dayGroup{key.day, wider})
			sum.sources.Include(&p.sources)
			sum.endpoints.Include(&p.endpoints)
		}
	}
	var list [][]driver.Value
	// Sorted, so that DuckDB can skip the days that a report doesn't need.
	for _, key := range slices.SortedFunc(maps.Keys(groups), func(a, b dayGroup) int { return cmp.Compare(a.day, b.day) }) {
		p := groups[key]
		row, err := key.row(key.day*microDay, &p.sources, &p.endpoints)
		if err != nil {
			return err
		}
		list = append(list, row)
		delete(groups, key) // to free its memory
	}
	return appendTo(conn, "", "rollup_uniques", len(list), func(i int, _ []driver.Value) []driver.Value { return list[i] })
}

// uniques is a [report.DayUniques] or a [report.Uniques].
type uniques interface {
	Count() (n int64, exact bool)
	Encode() ([]byte, error)
}

// row returns a row of the tables with unique counts, for the day or month that starts at a time
// in microseconds.
func (g group) row(start int64, sources, endpoints uniques) ([]driver.Value, error) {
	sourceIDs, failed := sources.Encode()
	endpointIDs, failedToo := endpoints.Encode()
	nSources, _ := sources.Count()
	nEndpoints, _ := endpoints.Count()
	return []driver.Value{
		time.UnixMicro(start).UTC(), g.name, text(g.owner), text(g.packageID), nSources, nEndpoints, sourceIDs, endpointIDs,
	}, errors.Join(failed, failedToo)
}
