package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tallygate/tallygate/analytics/status"
)

// knownDays selects the days with events or totals.
const knownDays = `SELECT day FROM rolled_days UNION ALL SELECT day FROM unrolled_days`

// Summary returns the store's numbers of events, downloads and expired days, and its first and last day.
func (s *Store) Summary(ctx context.Context) (summary status.Summary, err error) {
	err = s.read(ctx, func(conn *sql.Conn) error {
		summary, err = summarize(ctx, conn)
		return err
	})
	return summary, err
}

func summarize(ctx context.Context, db database) (s status.Summary, err error) {
	var first, last sql.NullTime
	err = db.QueryRowContext(ctx, `SELECT
			(SELECT count(*) FROM events_all),
			(SELECT coalesce(sum(downloads), 0)::BIGINT FROM daily),
			min(day), max(day),
			(SELECT count(*) FROM rolled_days WHERE expired)
		FROM (`+knownDays+`)`).Scan(&s.Events, &s.Downloads, &first, &last, &s.ExpiredDays)
	if err != nil {
		return s, fmt.Errorf("count events and downloads: %w", err)
	}

	s.First, s.Last = first.Time, last.Time
	return s, nil
}
