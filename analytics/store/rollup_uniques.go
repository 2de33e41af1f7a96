package store

import (
	"bytes"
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

// group identifies the events that a unique count covers: all events, an owner's, or a package's. An owner's events that have no
// package are treated as one package with an empty ID.
type group struct{ name, owner, packageID string }

// dayGroup is a group on one day.
type dayGroup struct {
	day int64
	group
}

// groupUniques collects the unique sources and endpoints of a [dayGroup].
type groupUniques struct{ sources, endpoints, downloadSources report.DayUniques }

type uniquesByGroup map[dayGroup]*groupUniques

// of returns the entry of a group, and adds it if necessary.
func (groups uniquesByGroup) of(key dayGroup) *groupUniques {
	u := groups[key]
	if u == nil {
		u = &groupUniques{}
		groups[key] = u
	}
	return u
}

// rollUniques counts the unique sources and endpoints of each day in [first, end), and creates their
// sketches.
func rollUniques(ctx context.Context, conn *sql.Conn, first, end int64) error {
	list, err := uniquesOfDays(ctx, conn, first, end)
	if err != nil {
		return err
	}
	return appendUniques(conn, "rollup_uniques", list)
}

func appendUniques(conn *sql.Conn, table string, list [][]driver.Value) error {
	return appendTo(conn, "", table, len(list), func(i int, _ []driver.Value) []driver.Value { return list[i] })
}

// uniquesOfDays returns the rows of the table rollup_uniques for the days [first, end).
func uniquesOfDays(ctx context.Context, conn *sql.Conn, first, end int64) ([][]driver.Value, error) {
	packages, err := readPackageUniques(ctx, conn, first, end)
	if err != nil {
		return nil, err
	}

	// Each package also counts for its owner and for all events.
	packagesOf := map[dayGroup][]*groupUniques{}
	for key, u := range packages {
		for _, g := range [...]group{key.group, {name: "owner", owner: key.owner}, {name: "all"}} {
			onDay := dayGroup{key.day, g}
			packagesOf[onDay] = append(packagesOf[onDay], u)
		}
	}

	// Sorted, so that DuckDB can skip the days that a report doesn't need.
	keys := slices.SortedFunc(maps.Keys(packagesOf), func(a, b dayGroup) int { return cmp.Compare(a.day, b.day) })
	var list [][]driver.Value
	for _, key := range keys {
		row, err := key.rowOfPackages(packagesOf[key])
		if err != nil {
			return nil, err
		}
		list = append(list, row)
		delete(packagesOf, key) // to free its memory
	}
	return list, nil
}

// rowOfPackages returns the group's row of the table rollup_uniques, from the packages that count for it.
func (g dayGroup) rowOfPackages(packages []*groupUniques) ([]driver.Value, error) {
	var sources, endpoints, downloadSources []*report.DayUniques
	for _, u := range packages {
		sources = append(sources, &u.sources)
		endpoints = append(endpoints, &u.endpoints)
		downloadSources = append(downloadSources, &u.downloadSources)
	}
	return g.row(g.day*microDay, report.UnionOf(sources), report.UnionOf(endpoints), report.UnionOf(downloadSources))
}

// readPackageUniques returns the sources and endpoints of each package on each day in [first, end).
func readPackageUniques(ctx context.Context, conn *sql.Conn, first, end int64) (uniquesByGroup, error) {
	groups := uniquesByGroup{}

	var day int64
	var owner, packageID sql.NullString
	var source, endpoint sql.Null[duckdb.UUID]
	var isDownload bool
	add := func(rows *sql.Rows) error {
		if err := rows.Scan(&day, &owner, &packageID, &source, &endpoint, &isDownload); err != nil {
			return err
		}

		u := groups.of(dayGroup{day, group{name: "package", owner: owner.String, packageID: packageID.String}})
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

	stmt := report.UniquesStatement(first, end)
	err := each(ctx, conn, stmt.Text, add, stmt.Args...)
	return groups, err
}

// uniques is a [report.DayUniques] or a [report.Uniques].
type uniques interface {
	Count() (n int64, exact bool)
	Encode() ([]byte, error)
}

// row returns a row of the tables with unique counts, for the day or month that starts at a time
// in microseconds.
func (g group) row(start int64, sources, endpoints, downloadSources uniques) ([]driver.Value, error) {
	sourceIDs, sourcesErr := sources.Encode()
	endpointIDs, endpointsErr := endpoints.Encode()
	downloadIDs, downloadsErr := downloadSources.Encode()
	nSources, _ := sources.Count()
	nEndpoints, _ := endpoints.Count()
	nDownloadSources, isExact := downloadSources.Count()

	var ownDownloadIDs driver.Value // see report.DownloadSourceIDs
	allHaveDownloaded := nDownloadSources == nSources && (isExact || bytes.Equal(downloadIDs, sourceIDs))
	if !allHaveDownloaded {
		ownDownloadIDs = downloadIDs
	}

	row := []driver.Value{
		time.UnixMicro(start).UTC(), g.name, text(g.owner), text(g.packageID),
		nSources, nEndpoints, sourceIDs, endpointIDs, nDownloadSources, ownDownloadIDs,
	}
	return row, errors.Join(sourcesErr, endpointsErr, downloadsErr)
}
