package report

import (
	"context"
	"errors"
	"time"
)

// TopWithinRetention is like [Client.Top], for a query that daily totals can't answer. If some days of the period have expired, the result
// covers the remaining days, and the returned time is the first of those days. It returns [ErrExpired] if no day remains.
func TopWithinRetention(ctx context.Context, c *Client, q Query, by Dimension, limit int) (rows []Row, from time.Time, err error) {
	rows, topErr := c.Top(ctx, q, by, limit)
	if !errors.Is(topErr, ErrExpired) {
		return rows, time.Time{}, topErr
	}

	backlog, err := c.Backlog(ctx, q)
	if err != nil {
		return nil, time.Time{}, err
	}
	hasKeptDays := !backlog.KeptFrom.IsZero() && (q.To.IsZero() || backlog.KeptFrom.Before(q.To))
	if !hasKeptDays {
		return nil, time.Time{}, topErr
	}

	q.From = backlog.KeptFrom
	rows, err = c.Top(ctx, q, by, limit)
	return rows, q.From, err
}
