package store

import (
	"bytes"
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

// group identifies the events that a unique count covers: all events, an owner's, or a package's. An owner's events that have no
// package are treated as one package with an empty ID.
type group struct{ name, owner, packageID string }

// groupUniques collects the unique sources and endpoints of a group on one day.
type groupUniques struct{ sources, endpoints, downloadSources *report.DayUniques }

// uniquesByGroup holds the groups of one day. Groups that have the same events share their entry.
type uniquesByGroup map[group]*groupUniques

// of returns the entry of a group, and adds it if necessary.
func (groups uniquesByGroup) of(g group) *groupUniques {
	u := groups[g]
	if u == nil {
		u = &groupUniques{new(report.DayUniques), new(report.DayUniques), new(report.DayUniques)}
		groups[g] = u
	}
	return u
}

// combined returns the larger groups to which these groups belong.
func (groups uniquesByGroup) combined(larger func(group) group) uniquesByGroup {
	parts := map[group][]*groupUniques{}
	for g, u := range groups {
		parts[larger(g)] = append(parts[larger(g)], u)
	}

	result := uniquesByGroup{}
	for g, list := range parts {
		result[g] = unionOf(list)
	}
	return result
}

// unionOf returns the IDs of all parts. A single part is its own union.
func unionOf(parts []*groupUniques) *groupUniques {
	if len(parts) == 1 {
		return parts[0]
	}

	var sources, endpoints, downloadSources []*report.DayUniques
	for _, u := range parts {
		sources = append(sources, u.sources)
		endpoints = append(endpoints, u.endpoints)
		downloadSources = append(downloadSources, u.downloadSources)
	}
	return &groupUniques{report.UnionOf(sources), report.UnionOf(endpoints), report.UnionOf(downloadSources)}
}

// rollUniques counts the unique sources and endpoints of each of the days, and creates their sketches.
func rollUniques(ctx context.Context, conn *sql.Conn, days report.RollupDays) error {
	list, err := uniquesOfDays(ctx, conn, days)
	if err != nil {
		return err
	}
	return appendUniques(conn, "rollup_uniques", list)
}

func appendUniques(conn *sql.Conn, table string, list [][]driver.Value) error {
	return appendTo(conn, "", table, len(list), func(i int, _ []driver.Value) []driver.Value { return list[i] })
}

// uniquesOfDays returns the rows of the table rollup_uniques for some days.
func uniquesOfDays(ctx context.Context, conn *sql.Conn, days report.RollupDays) ([][]driver.Value, error) {
	byDay, err := readPackageUniques(ctx, conn, days)
	if err != nil {
		return nil, err
	}

	// Sorted, so that DuckDB can skip the days that a report doesn't need.
	var list [][]driver.Value
	for _, day := range slices.Sorted(maps.Keys(byDay)) {
		rows, err := uniquesOfDay(day, byDay[day])
		if err != nil {
			return nil, err
		}
		list = append(list, rows...)
		delete(byDay, day) // to free its memory
	}
	return list, nil
}

// uniquesOfDay returns the rows of a day's packages, of their owners, and of all events.
func uniquesOfDay(day int64, packages uniquesByGroup) ([][]driver.Value, error) {
	owners := packages.combined(func(g group) group { return group{name: "owner", owner: g.owner} })
	everything := owners.combined(func(group) group { return group{name: "all"} })

	// Building a sketch takes up to 40 ms, so groups that share their IDs also share their columns.
	columnsOf := map[*groupUniques][]driver.Value{}
	var list [][]driver.Value
	for _, groups := range []uniquesByGroup{packages, owners, everything} {
		for g, u := range groups {
			if columnsOf[u] == nil {
				columns, err := uniqueColumns(u.sources, u.endpoints, u.downloadSources)
				if err != nil {
					return nil, err
				}
				columnsOf[u] = columns
			}
			list = append(list, g.row(day*microDay, columnsOf[u]))
		}
	}
	return list, nil
}

// readPackageUniques returns the sources and endpoints of each package, for each of the days.
func readPackageUniques(ctx context.Context, conn *sql.Conn, days report.RollupDays) (map[int64]uniquesByGroup, error) {
	byDay := map[int64]uniquesByGroup{}

	var day int64
	var owner, packageID sql.NullString
	var source, endpoint sql.Null[duckdb.UUID]
	var isDownload bool
	add := func(rows *sql.Rows) error {
		if err := rows.Scan(&day, &owner, &packageID, &source, &endpoint, &isDownload); err != nil {
			return err
		}

		if byDay[day] == nil {
			byDay[day] = uniquesByGroup{}
		}
		u := byDay[day].of(group{name: "package", owner: owner.String, packageID: packageID.String})

		if source.Valid {
			u.sources.Add(source.V)
		}
		if source.Valid && isDownload {
			u.downloadSources.Add(source.V)
		}
		if endpoint.Valid {
			u.endpoints.Add(endpoint.V)
		}
		return nil
	}

	stmt := report.UniquesStatement(days)
	err := each(ctx, conn, stmt.Text, add, stmt.Args...)
	return byDay, err
}

// uniques is a [report.DayUniques] or a [report.Uniques].
type uniques interface {
	Count() (n int64, exact bool)
	Encode() ([]byte, error)
}

// row returns a row of the tables with unique counts, for the day or month that starts at a time in microseconds. The columns
// come from [uniqueColumns].
func (g group) row(start int64, columns []driver.Value) []driver.Value {
	return append([]driver.Value{time.UnixMicro(start).UTC(), g.name, text(g.owner), text(g.packageID)}, columns...)
}

// uniqueColumns returns the numbers and the stored IDs of a group.
func uniqueColumns(sources, endpoints, downloadSources uniques) ([]driver.Value, error) {
	sourceIDs, sourcesErr := sources.Encode()
	endpointIDs, endpointsErr := endpoints.Encode()
	nSources, _ := sources.Count()
	nEndpoints, _ := endpoints.Count()
	nDownloadSources, _ := downloadSources.Count()
	downloadIDs, downloadsErr := ownDownloadIDs(downloadSources, nSources, sourceIDs)

	columns := []driver.Value{nSources, nEndpoints, sourceIDs, endpointIDs, nDownloadSources, downloadIDs}
	return columns, errors.Join(sourcesErr, endpointsErr, downloadsErr)
}

// ownDownloadIDs returns the stored IDs of the sources of downloads, or nil if all sources have downloaded. See
// report.DownloadSourceIDs.
func ownDownloadIDs(downloadSources uniques, nSources int64, sourceIDs []byte) (driver.Value, error) {
	n, isExact := downloadSources.Count()
	if isExact && n == nSources {
		return nil, nil
	}

	// Equal estimates prove nothing, but equal sketches give the same results.
	ids, err := downloadSources.Encode()
	if n == nSources && bytes.Equal(ids, sourceIDs) {
		return nil, err
	}
	return ids, err
}
