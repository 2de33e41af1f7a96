package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/duckdb/duckdb-go/v2"
)

// pullsRecounted is a marker in schema_migrations, not a real version. It records that all pulls were counted by the present rule
// (see pullWindow), and doesn't affect which releases can open the database.
const pullsRecounted = 0

// RecountPulls counts stored pulls by the present rule, once for each database, and returns how many
// it has corrected. The first release counted one pull of an image and source within a minute, whatever
// its version. During an upgrade, nodes of both releases store the same events, so their figures would
// differ otherwise.
func (s *Store) RecountPulls(ctx context.Context) (corrected int, err error) {
	db := s.engine.instance()
	if db == nil {
		return 0, ErrUnavailable
	}
	done, err := column[int](ctx, db, fmt.Sprintf(`SELECT version FROM schema_migrations WHERE version = %d`, pullsRecounted))
	if err != nil || len(done) > 0 {
		return 0, err
	}

	// Hold the rewrite slot to prevent moves to month files: while a move's transaction is open, DuckDB keeps all changed rows in
	// memory.
	err = s.engine.admit(ctx, needsRewrite, func() (err error) {
		corrected, err = s.recountDays(ctx, db)
		return err
	})
	return corrected, err
}

func (s *Store) recountDays(ctx context.Context, db *sql.DB) (corrected int, err error) {
	days, err := column[int64](ctx, db, `SELECT DISTINCT epoch_us(date_trunc('day', e.time)) FROM events_all e WHERE NOT e.counted AND e.version IS NOT NULL AND `+isPull)
	if err != nil {
		return 0, err
	}
	for _, day := range days { // one day at a time, to save memory
		err := s.engine.admit(ctx, needsBulk, func() error {
			s.engine.checkpointIfDue(ctx)

			n, err := s.recountDay(ctx, day)
			corrected += n
			return err
		})
		if err != nil {
			return corrected, err
		}
	}

	return corrected, s.markRecounted(ctx)
}

// markRecounted records [pullsRecounted].
func (s *Store) markRecounted(ctx context.Context) error {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if err := s.engine.ensureOpen(ctx); err != nil {
		return err
	}

	return s.engine.transact(ctx, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `INSERT INTO schema_migrations VALUES (?, now()::TIMESTAMP)`, pullsRecounted)
		return err
	}, func() {})
}

// recountDay recounts each chain in which a row is uncounted although no counted row of the same version precedes it within
// pullWindow. The argument is the start of the day, in microseconds since 1970.
func (s *Store) recountDay(ctx context.Context, day int64) (corrected int, err error) {
	end := day + microDay
	query := fmt.Sprintf(`SELECT package_id, origin_id, epoch_us(min(time)), epoch_us(max(time)) FROM (
			SELECT e.package_id, e.origin_id, e.time, e.counted,
				max(CASE WHEN e.counted THEN e.time END) OVER (PARTITION BY e.package_id, e.origin_id, e.version ORDER BY e.time) AS before
			FROM events_all e WHERE `+isPull+` AND e.version IS NOT NULL AND e.time >= %s AND e.time < %s)
		WHERE NOT counted AND time >= %s AND (before IS NULL OR epoch_us(time) - epoch_us(before) > %d)
		GROUP BY ALL`, timestamp(day-pullWindow), timestamp(end), timestamp(day), pullWindow)

	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if err := s.engine.ensureOpen(ctx); err != nil {
		return 0, err
	}

	spans := map[pullKey]*span{}
	err = each(ctx, s.engine.writer, query, func(rows *sql.Rows) error {
		var image string
		var source duckdb.UUID
		sp := new(span)
		err := rows.Scan(&image, &source, &sp.lo, &sp.hi)
		spans[newPullKey(image, source)] = sp
		return err
	})
	if err != nil || len(spans) == 0 {
		return 0, err
	}

	if err := s.opts.reach("recounting"); err != nil {
		return 0, err
	}

	w := &write{store: s, touched: map[int64]bool{}, monthFiles: s.folder.monthFiles.Load()}
	err = s.engine.transact(ctx, func(tx *sql.Tx) error {
		if err := w.countFromDatabase(ctx, tx, spans); err != nil {
			return err
		}
		if err := w.recountStored(ctx, tx); err != nil {
			return err
		}
		return w.markDays(ctx, tx)
	}, w.updateCaches)
	if err != nil {
		return 0, fmt.Errorf("recount pulls: %w", err)
	}
	return len(w.changed), nil
}
