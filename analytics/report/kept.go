package report

import (
	"context"
	"errors"
	"time"
)

// KeptLists is the part of a [Reader] that [TopOfKept] needs.
type KeptLists interface {
	Backlogs
	Top(ctx context.Context, q Query, by Dimension, limit int) ([]Row, error)
}

// TopOfKept is like [Reader.Top], for a query that daily totals can't answer. If some days of the period have expired, the result
// covers the remaining days, and the returned time is the first of those days. It returns [ErrExpired] if no day remains, or if
// the node that answers is too old to report the first remaining day.
func TopOfKept(ctx context.Context, r KeptLists, q Query, by Dimension, limit int) (rows []Row, from time.Time, err error) {
	rows, topErr := r.Top(ctx, q, by, limit)
	if !errors.Is(topErr, ErrExpired) {
		return rows, time.Time{}, topErr
	}

	backlog, err := r.Backlog(ctx, q)
	if err != nil {
		return nil, time.Time{}, err
	}
	hasKeptDays := !backlog.KeptFrom.IsZero() && (q.To.IsZero() || backlog.KeptFrom.Before(q.To))
	if !hasKeptDays {
		return nil, time.Time{}, topErr
	}

	q.From = backlog.KeptFrom
	rows, err = r.Top(ctx, q, by, limit)
	return rows, q.From, err
}
