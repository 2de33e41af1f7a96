package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

// Summary tells people what a store, or a copy of it, has.
type Summary struct {
	Events    int64 `json:"events"`    // rows
	Downloads int64 `json:"downloads"` // as reports count them, with those of expired days

	// First and Last are the first and last day with events or totals, or zero.
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`

	ExpiredDays int64 `json:"expired_days,omitempty"` // of which only totals are left
}

// knownDays selects the days with events or totals.
const knownDays = `SELECT day FROM rolled_days UNION ALL SELECT day FROM unrolled_days`

// Summary returns what the store has now.
func (s *Store) Summary(ctx context.Context) (summary Summary, err error) {
	err = s.read(ctx, func(conn *sql.Conn) error {
		summary, err = summarize(ctx, conn)
		return err
	})
	return summary, err
}

func summarize(ctx context.Context, db database) (s Summary, err error) {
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
