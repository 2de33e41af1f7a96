package store

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/tallygate/tallygate/analytics/report"
)

// Totals from before version 14 of the schema lack the digests of pulls. The upgrade lists such days in rollup_lacks_digest.
// A day leaves that list when it gets its digests here, or when it is rolled up again.

// listDaysWithoutDigests fills rollup_lacks_digest during the upgrade to schema version 14.
const listDaysWithoutDigests = `INSERT INTO rollup_lacks_digest
	SELECT DISTINCT day FROM rollup_type WHERE key = 'manifest-fetch' AND day NOT IN (` + expiredDays + `);`

// lacksDigests selects the listed days whose totals are in use, unless they have expired.
const lacksDigests = `FROM rollup_lacks_digest JOIN rolled_days USING (day) WHERE NOT expired`

// fillDigests adds the digests to the days that lack them and have all their rows, newest first.
func (s *Store) fillDigests(ctx context.Context) error {
	db := s.engine.instance()
	if db == nil {
		return ErrUnavailable
	}

	days, err := column[int64](ctx, db, `SELECT (day - DATE '1970-01-01')::BIGINT AS n `+lacksDigests+` ORDER BY n DESC`)
	if err != nil {
		return err
	}

	var first error // a day that fails doesn't hold up the others
	for _, day := range days {
		first = cmp.Or(first, s.fillDigestsOfDay(ctx, day))
	}
	return first
}

// fillDigestsOfDay adds the digests to one day's totals. It also fills image_tags from the day's rows, because the schema upgrade
// doesn't read month files.
func (s *Store) fillDigestsOfDay(ctx context.Context, day int64) error {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if !s.engine.isReady() {
		return ErrUnavailable
	}

	stillListed, err := column[int](ctx, s.engine.writer, "SELECT 1 "+lacksDigests+" AND day = "+dayDate(day))
	if err != nil || len(stillListed) == 0 {
		return err
	}
	isComplete, err := hasAllRows(ctx, s.engine.writer, day)
	if err != nil || !isComplete {
		return err
	}

	ctx = context.WithoutCancel(ctx) // an interrupted transaction would make the store read its state again
	return s.engine.transact(ctx, func(tx *sql.Tx) error {
		rollup := report.DigestRollupStatement(report.RollupDays{day})
		if _, err := tx.ExecContext(ctx, rollup.Text, rollup.Args...); err != nil {
			return err
		}

		rows := "(FROM events_all WHERE time >= " + timestamp(day*microDay) + " AND time < " + timestamp((day+1)*microDay) + ")"
		return run(ctx, tx, addTagsOfRows(rows), "DELETE FROM rollup_lacks_digest WHERE day = "+dayDate(day))
	}, func() {})
}
