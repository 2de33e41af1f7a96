package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tallygate/tallygate/routing/event"
)

// Twins are two rows with different unique IDs for the same event. They arise when a server is lost, its last hours are imported
// again, and its disk or a newer backup is merged later: the importer couldn't know about the original rows. The merge removes one
// row of each pair.

// exportedTwins selects the rows from exports whose originals are stored too.
const exportedTwins = `SELECT i.incarnation, i.sequence, i.position FROM events_all i SEMI JOIN events_all o
	ON o.id = i.id AND o.package_id IS NOT DISTINCT FROM i.package_id AND o.pixel_id IS NOT DISTINCT FROM i.pixel_id
		AND o.unique_id IS DISTINCT FROM i.unique_id
	WHERE starts_with(i.unique_id, '` + event.RowPrefix + `') AND i.unique_id = '` + event.RowPrefix + `' || i.id::VARCHAR`

// twinLines returns a query for imported lines that are in both of the tables "surplus" and "theirs", but under different series
// (see [event.LineID]). From each pair, the query selects the row that was received first. It ignores rows in "theirs" that are
// also in the table allOurs.
//
// Two series count as the same file if a matching line has a precise time (see [lookup.TellsFilesApart]), and most lines in their
// common range match. Lines still match if some variables were erased from one of them.
func twinLines(surplus, theirs, allOurs string) string {
	return `WITH ours AS NOT MATERIALIZED (` + linesIn(surplus) + `),
	theirs AS NOT MATERIALIZED (` + linesIn(theirs) + `),
	bounds AS (SELECT series, min(line) AS low, max(line) AS high FROM (FROM ours UNION ALL FROM theirs) GROUP BY series),
	only_theirs AS (FROM theirs SEMI JOIN ours USING (time, line) ANTI JOIN ` + allOurs + ` USING (time, incarnation, sequence, position))
	SELECT unnest(least(o.place, t.place))
	FROM ours o JOIN only_theirs t USING (time, line, request) JOIN bounds a ON a.series = o.series JOIN bounds b ON b.series = t.series
	WHERE o.series <> t.series AND (list_has_all(o.hashes, t.hashes) OR list_has_all(t.hashes, o.hashes))
	WINDOW pair AS (PARTITION BY o.series, t.series)
	QUALIFY bool_or(o.time <> date_trunc('hour', o.time)) OVER pair
		AND 2 * count(*) OVER pair > least(a.high, b.high) - greatest(a.low, b.low) + 1`
}

// linesIn returns a query for the rows of a table whose unique ID is an [event.LineID]. It ignores the parameters of
// referrers, because 0.5.0 and older kept more of them.
func linesIn(table string) string {
	return `SELECT time, incarnation, sequence, position, struct_pack(id, incarnation, sequence, position) AS place,
			split_part(unique_id, ':', 1) AS series, try_cast(split_part(unique_id, ':', 2) AS BIGINT) AS line,
			coalesce([hash(v) FOR v IN map_entries(variables)], []) AS hashes,
			hash(package_id, pixel_id, type, domain, version, platform, arch, user_agent, regexp_replace(referer, '[?#].*', '')) AS request
		FROM ` + table + ` WHERE regexp_full_match(unique_id, '[0-9a-f-]{36}:[0-9]+')`
}

// removeImportedTwins removes the rows that the table twin_lines lists or [exportedTwins] selects.
func (s *Store) removeImportedTwins(ctx context.Context) error {
	err := run(ctx, s.engine.instance(),
		// The table is missing in a rebuild from the archive, where there is no second database to compare with.
		"CREATE TABLE IF NOT EXISTS twin_lines AS SELECT incarnation, sequence, position FROM events_raw WHERE false",
		"INSERT INTO twin_lines BY NAME "+exportedTwins)
	if err != nil {
		return err
	}

	var found int
	if err := s.engine.instance().QueryRowContext(ctx, "SELECT count(*) FROM twin_lines").Scan(&found); err != nil {
		return err
	}

	batches := (found + mergeBatch - 1) / mergeBatch
	for range batches {
		twins, err := readRows(ctx, s.engine.instance(), "0", fmt.Sprintf("events_all SEMI JOIN twin_lines USING (incarnation, sequence, position) LIMIT %d", mergeBatch))
		if err != nil {
			return err
		}
		if _, err := s.apply(ctx, func(w *write) { w.twins = twins }); err != nil {
			return err
		}
	}
	return run(ctx, s.engine.instance(), "DROP TABLE twin_lines")
}

// removeTwins removes the rows in w.twins. If a row belongs to a chain of pulls, it adds the chain to the map "touched".
func (w *write) removeTwins(ctx context.Context, tx *sql.Tx, touched map[pullKey]*span) error {
	var gone []storedRow
	for _, r := range w.twins {
		gone = append(gone, storedRow{order: r.order})
		if chain, ok := r.pull(); ok {
			touch(touched, chain, r.order.time)
		}
	}
	return w.remove(ctx, tx, gone)
}
