package store

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
)

// Totals from before schema version 13 lack the unique sources of downloads. For such days, only the unique counts are computed
// again. A full rollup would take the day's totals out of use meanwhile, and would lower them if a month file is lost.

// lacksDownloadSources selects the unexpired days whose totals lack the unique sources of downloads.
const lacksDownloadSources = `FROM rollup_uniques JOIN rolled_days USING (day) WHERE download_origins IS NULL AND NOT expired`

// fillDownloadSources adds the sources of downloads to the days that lack them and have all their rows, newest first.
func (s *Store) fillDownloadSources(ctx context.Context) error {
	db := s.engine.instance()
	if db == nil {
		return ErrUnavailable
	}

	days, err := column[int64](ctx, db, `SELECT DISTINCT (day - DATE '1970-01-01')::BIGINT AS n `+lacksDownloadSources+` ORDER BY n DESC`)
	if err != nil {
		return err
	}

	var first error // a day that fails doesn't hold up the others
	for _, day := range days {
		var list [][]driver.Value
		err := s.read(ctx, func(conn *sql.Conn) (err error) {
			list, err = uniquesOfCompleteDay(ctx, conn, day)
			return err
		})
		if err == nil && len(list) > 0 {
			err = s.replaceUniques(ctx, db, day, list)
		}
		first = cmp.Or(first, err)
	}
	return first
}

// uniquesOfCompleteDay is [uniquesOfDays] for one day. It returns nothing if the day's rows don't add up to its totals.
func uniquesOfCompleteDay(ctx context.Context, conn *sql.Conn, day int64) ([][]driver.Value, error) {
	isComplete, err := hasAllRows(ctx, conn, day)
	if err != nil || !isComplete {
		return nil, err
	}
	return uniquesOfDays(ctx, conn, []int64{day})
}

// hasAllRows reports whether the rows of a day add up to its totals.
func hasAllRows(ctx context.Context, conn *sql.Conn, day int64) (isComplete bool, err error) {
	query := fmt.Sprintf(`SELECT count(*) IS NOT DISTINCT FROM (SELECT sum(downloads + views + events) FROM rollup_owner_hours WHERE day = %s)
		FROM events_all WHERE counted AND exclusion IS NULL AND time >= %s AND time < %s`,
		dayDate(day), timestamp(day*microDay), timestamp((day+1)*microDay))

	err = conn.QueryRowContext(ctx, query).Scan(&isComplete)
	return isComplete, err
}

// replaceUniques replaces the unique counts of a day with list, which was computed from db. It skips a day that has changed
// meanwhile, because the day's next rollup computes all counts anyway.
func (s *Store) replaceUniques(ctx context.Context, db *sql.DB, day int64, list [][]driver.Value) error {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if !s.engine.writerIsReady() || s.engine.instance() != db {
		return ErrUnavailable
	}

	unchanged, err := column[int](ctx, s.engine.writer, "SELECT 1 "+lacksDownloadSources+" AND day = "+dayDate(day))
	if err != nil || len(unchanged) == 0 {
		return err
	}

	month := monthOf(day * microDay)
	return s.engine.transact(ctx, func(tx *sql.Tx) error {
		err := run(ctx, tx, "DELETE FROM rollup_uniques WHERE day = "+dayDate(day), "DELETE FROM rolled_months WHERE month = "+monthDate(month))
		if err != nil {
			return err
		}
		return appendUniques(s.engine.writer, "rollup_uniques", list)
	}, func() {
		s.running.noteChange(day)
		delete(s.days.months, month)
	})
}
