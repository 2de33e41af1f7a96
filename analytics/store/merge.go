package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Before a copy of another node's database replaces the local database, a merge adds everything to the copy that exists only
// locally. Rows are compared by their position in a stream, so the result doesn't depend on what either store claims to cover.
// Missing rows are written like late events, so pulls, unique IDs and totals are decided again.
//
// Totals can't be merged. If a day has expired in either database, the version of the day with more events is kept, counting excluded
// events too. In a tie, the version that was judged by the newer catalog is kept. Rows within this store's retention are never deleted.

const (
	mergedName = "merged" // the name under which the copy is attached
	mergeBatch = 10_000   // rows in one transaction
)

// Merge adds the rows, totals and positions of this store to a verified copy, for [Store.Restore]. The caller
// must not write to the store in between. After an error, the copy is useless and the store unchanged.
func (s *Store) Merge(ctx context.Context, path string) error {
	ctx, done := s.Disposable(ctx)
	defer done()

	if err := s.mergeInto(ctx, path); err != nil {
		return fmt.Errorf("merge databases: %w", errors.Join(err, context.Cause(ctx), os.RemoveAll(s.IncomingDir())))
	}
	return nil
}

func (s *Store) mergeInto(ctx context.Context, path string) error {
	if err := s.addTo(ctx, path); err != nil {
		return fileError("fill database", path, err)
	}
	if err := s.finishCopy(ctx, path); err != nil {
		return fileError("finish database", path, err)
	}

	if _, err := os.Stat(path + ".wal"); err == nil {
		return errors.New("the copy has changes outside its file")
	}
	return nil
}

// addTo adds this store's data to the copy at path. Rows that the copy lacks only go into its table "surplus", from which
// finishCopy writes them.
func (s *Store) addTo(ctx context.Context, path string) error {
	conn, err := s.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := run(ctx, conn, "ATTACH "+sqltext.Quote(path)+" AS "+mergedName); err != nil {
		return err
	}

	err = s.engine.inTransaction(ctx, func(conn *sql.Conn) error { return s.addTables(ctx, conn, filepath.Dir(path)) })
	if err == nil {
		err = run(ctx, conn, "CHECKPOINT "+mergedName)
	}
	return errors.Join(err, run(context.WithoutCancel(ctx), conn, "DETACH "+mergedName))
}

func (s *Store) addTables(ctx context.Context, conn *sql.Conn, dir string) error {
	if err := viewMergedRows(ctx, conn, dir); err != nil {
		return err
	}
	if err := s.chooseExpiredDays(ctx, conn); err != nil {
		return err
	}
	if err := s.findSurplus(ctx, conn); err != nil {
		return err
	}

	return run(ctx, conn,
		`CREATE TABLE merged.twin_lines AS `+twinLines("merged.surplus", "merged_events", "events_all"),

		// Each stream continues at the further of its two positions.
		`CREATE TEMP TABLE furthest AS SELECT node, incarnation, max(sequence) AS sequence, max(updated) AS updated
			FROM (FROM offsets UNION ALL FROM merged.offsets) GROUP BY ALL`,
		`DELETE FROM merged.offsets`,
		`INSERT INTO merged.offsets FROM furthest`,

		`INSERT INTO merged.unreadable FROM unreadable ANTI JOIN merged.unreadable o USING (incarnation, sequence)`,
		`INSERT INTO merged.imports FROM imports ANTI JOIN merged.imports o USING (id, updated)`,
		dropOutdatedImports("merged.imports"),
		`INSERT INTO merged.image_tags FROM image_tags EXCEPT FROM merged.image_tags`,

		// The added rows were judged by this store's rules, so the copy must judge the scopes of these rules again.
		`INSERT INTO merged.unjudged FROM (FROM judged_by UNION FROM unjudged) EXCEPT FROM merged.unjudged`,

		// Add this store's names, so that deleted packages keep their last names. Skip that if the copy has events but an empty
		// table "names": readNames fills that table from the rows and totals later, but only if it is still empty.
		`INSERT INTO merged.names FROM names n WHERE (EXISTS (FROM merged.names) OR NOT (
				EXISTS (FROM merged.events_raw) OR EXISTS (FROM merged.archive_files) OR EXISTS (FROM merged.rollup_package)))
			AND NOT EXISTS (FROM merged.names o
			WHERE (o.owner, o.package_id, o.package, o.pixel_id, o.pixel) IS NOT DISTINCT FROM (n.owner, n.package_id, n.package, n.pixel_id, n.pixel))`)
}

// chooseExpiredDays decides which version to keep of each day that has expired in either database. Where this store's version
// wins, it deletes the day from the copy. If the day has expired here, it also adds this store's totals to the copy.
func (s *Store) chooseExpiredDays(ctx context.Context, conn *sql.Conn) error {
	if err := compareExpiredDays(ctx, conn); err != nil {
		return err
	}

	// Rows within the retention stay, even if the copy has greater totals.
	limit := s.firstDayKeptInMerge()
	kept, err := column[string](ctx, conn, `UPDATE choices SET ours = true WHERE NOT ours AND NOT expired AND day > `+timestamp(limit.UnixMicro())+` RETURNING day::VARCHAR`)
	if err != nil {
		return err
	}
	if len(kept) > 0 {
		s.log.Warn("another node has greater totals of days whose events it has deleted; this node keeps its events and its lower totals", "days", kept)
	}

	chosen, err := column[int](ctx, conn, `SELECT 1 FROM choices WHERE ours LIMIT 1`)
	if err != nil || len(chosen) == 0 {
		return err
	}
	return replaceChosenDays(ctx, conn)
}

// compareExpiredDays creates the temporary table "choices", with a row for each day of this store that has expired in either
// database. The column "expired" is true if the day has expired here, and the column "ours" is true if this store's version wins.
// In the statements, o is this store and t is the copy.
func compareExpiredDays(ctx context.Context, conn *sql.Conn) error {
	// events returns a query for one database's number of events, including excluded events, on each day in expired_days.
	events := func(prefix, rows string) string {
		return fmt.Sprintf(`SELECT day, true AS expired, coalesce(judged, 0) AS judged, coalesce(sum(downloads + views + events), 0) + coalesce(excluded, 0) AS n
			FROM %[1]srolled_days LEFT JOIN %[1]srollup_owner_hours USING (day) WHERE expired GROUP BY day, judged, excluded
			UNION ALL SELECT time::DATE, false, NULL, count(*) FILTER (counted) FROM %[2]s
			WHERE time < (SELECT max(day) + 1 FROM expired_days) AND time::DATE IN (FROM expired_days) GROUP BY 1`, prefix, rows)
	}

	const (
		hasMoreEvents   = `o.n > coalesce(t.n, 0)`
		copyLacksTotals = `(o.expired AND t.n IS NULL)`
		isJudgedLater   = `(NOT o.expired OR coalesce(o.judged > t.judged, false))` // rows can still be judged, so they are newer than any totals
		isEqualAndNewer = `(o.n = coalesce(t.n, 0) AND ` + isJudgedLater + `)`
	)
	return run(ctx, conn,
		`CREATE TEMP TABLE expired_days AS SELECT day FROM rolled_days WHERE expired UNION SELECT day FROM merged.rolled_days WHERE expired`,
		`CREATE TEMP TABLE choices AS SELECT day, o.expired, `+hasMoreEvents+` OR `+copyLacksTotals+` OR `+isEqualAndNewer+` AS ours
			FROM (`+events("", "events_all")+`) o LEFT JOIN (`+events("merged.", "merged_events")+`) t USING (day)`)
}

// firstDayKeptInMerge returns [Store.RetainsFrom] for the current time, or the zero time while this store may delete no rows.
func (s *Store) firstDayKeptInMerge() time.Time {
	if s.retention() <= 0 || s.awaitsArchive(time.Now()) {
		return time.Time{}
	}

	now, err := s.opts.Clock(time.Now())
	if err != nil {
		return time.Time{}
	}
	return s.RetainsFrom(now)
}

// replaceChosenDays deletes from the copy each day for which this store's version wins. If such a day has expired here, it inserts
// this store's totals instead.
func replaceChosenDays(ctx context.Context, conn *sql.Conn) error {
	tables, err := dayTables(ctx, conn)
	if err != nil {
		return err
	}

	const ours = "SELECT day FROM choices WHERE ours"
	statements := []string{
		"DELETE FROM merged.events_raw WHERE time::DATE IN (" + ours + ")", // loadChangedFiles drops the rows in month files
		"DELETE FROM merged.rolled_months WHERE month IN (SELECT date_trunc('month', day) FROM (" + ours + "))",
	}
	for _, table := range tables {
		statements = append(statements,
			"DELETE FROM merged."+table+" WHERE day IN ("+ours+")",
			"INSERT INTO merged."+table+" BY NAME FROM "+table+" WHERE day IN ("+ours+" AND expired)")
	}
	return run(ctx, conn, statements...)
}

// findSurplus puts the local rows that the copy lacks into the copy's table "surplus". To save memory, it compares one period at
// a time, and skips periods whose hashes match.
func (s *Store) findSurplus(ctx context.Context, conn *sql.Conn) error {
	periods, err := s.comparePeriods(ctx, conn)
	if err != nil {
		return err
	}

	statements := []string{"CREATE TABLE merged.surplus AS FROM events_all WHERE false"}
	for _, p := range periods {
		if !p.differs {
			continue
		}

		within := " WHERE time >= " + timestamp(p.from) + " AND time < " + timestamp(p.to)
		statements = append(statements, "INSERT INTO merged.surplus FROM (FROM events_all"+within+
			") ANTI JOIN (FROM merged_events"+within+") USING (incarnation, sequence, position)")
	}
	return run(ctx, conn, statements...)
}

// comparedPeriod is a range of hours whose rows findSurplus compares in one statement.
type comparedPeriod struct {
	from, to int64 // microseconds, [from, to)
	rows     int64 // in both databases together
	differs  bool
}

// comparePeriods compares this store with the copy by the count and hash of each hour's rows. It groups the hours into periods of
// up to [Options.RollRows] rows.
func (s *Store) comparePeriods(ctx context.Context, conn *sql.Conn) (periods []comparedPeriod, err error) {
	const hours = `SELECT epoch_us(date_trunc('hour', time)) AS hour, count(*) AS n, sum(hash(incarnation, sequence, position)) AS hash FROM `
	const query = `SELECT hour, o.n + coalesce(t.n, 0), o.n IS DISTINCT FROM t.n OR o.hash IS DISTINCT FROM t.hash
		FROM (` + hours + `events_all GROUP BY 1) o LEFT JOIN (` + hours + `merged_events GROUP BY 1) t USING (hour) ORDER BY hour`

	err = each(ctx, conn, query, func(rows *sql.Rows) error {
		var hour comparedPeriod
		if err := rows.Scan(&hour.from, &hour.rows, &hour.differs); err != nil {
			return err
		}
		hour.to = hour.from + time.Hour.Microseconds()

		fitsIntoLast := len(periods) > 0 && periods[len(periods)-1].rows+hour.rows <= s.opts.RollRows
		if !fitsIntoLast {
			periods = append(periods, hour)
			return nil
		}

		last := &periods[len(periods)-1]
		last.to = hour.to
		last.rows += hour.rows
		last.differs = last.differs || hour.differs
		return nil
	})
	return periods, err
}

// finishCopy opens the copy as a store, and writes the rows that addTo has found.
func (s *Store) finishCopy(ctx context.Context, path string) error {
	o := Options{Dir: filepath.Dir(path), MemoryLimit: s.opts.MemoryLimit, Threads: s.opts.Threads}
	return withStore(ctx, o, func(merged *Store) error {
		// The merged store is opened without rules, so writing to it moves all scopes from judged_by to unjudged.
		if err := merged.writeSurplus(ctx); err != nil {
			return err
		}

		return run(ctx, merged.engine.instance(),
			// Delete the unreadable messages that the other database had stored as rows. Reading them again would count their
			// events twice.
			"DELETE FROM unreadable USING events_all e WHERE e.incarnation = unreadable.incarnation AND e.sequence = unreadable.sequence",
			"CHECKPOINT")
	})
}

// writeSurplus writes the rows of the table "surplus" like late events, and then drops the table.
func (s *Store) writeSurplus(ctx context.Context) error {
	err := s.applySurplus(ctx, func(w *write, rows []Row) {
		w.result.Rows = rows
		for i := range rows {
			w.rows = append(w.rows, &rows[i])
		}
	})
	if err != nil {
		return err
	}

	if err := s.removeImportedTwins(ctx); err != nil {
		return err
	}
	if err := s.loadChangedFiles(ctx); err != nil {
		return err
	}
	return run(ctx, s.engine.instance(), "DROP TABLE surplus")
}

// applySurplus calls [Store.apply] for each batch of rows in the table "surplus".
func (s *Store) applySurplus(ctx context.Context, fill func(*write, []Row)) error {
	db := s.engine.instance()
	var end int64
	if err := db.QueryRowContext(ctx, `SELECT coalesce(max(rowid) + 1, 0) FROM surplus`).Scan(&end); err != nil {
		return err
	}

	for first := int64(0); first < end; first += mergeBatch {
		rows, err := readRows(ctx, db, "rowid", fmt.Sprintf("surplus WHERE rowid >= %d AND rowid < %d", first, first+mergeBatch))
		if err != nil {
			return err
		}
		if _, err := s.apply(ctx, func(w *write) { fill(w, rows) }); err != nil {
			return err
		}
	}
	return nil
}
