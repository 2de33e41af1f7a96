package report

import (
	"context"
	"time"
)

// Only the totals of UTC days remain of expired events, and a day in another time zone covers parts of two such days. Reports
// about expired days therefore use the same dates in UTC. The API does so after a report has failed with [ErrExpired]. A page
// decides first, with [NeedsUTC], so that all its panels and files count the same events.

// SameDatesInUTC returns the query for the same dates in UTC; see [UTCDays]. ok is false if the query is in UTC already, or if
// its period doesn't consist of whole days in its zone.
func (q Query) SameDatesInUTC(now time.Time) (inUTC Query, ok bool) {
	if q.Zone == nil || q.Zone == time.UTC || q.From.IsZero() || q.To.IsZero() {
		return q, false
	}

	local := Span{From: q.From.In(q.Zone), To: q.To.In(q.Zone)}
	if local.Days() == 0 {
		return q, false
	}

	q.Zone = time.UTC
	return q.During(UTCDays(local, now)), true
}

// NeedsUTC returns [Query.SameDatesInUTC] if the query's period has expired days. ok is false if it has none, or if the store
// doesn't answer, in which case the reports themselves show the error.
func NeedsUTC(ctx context.Context, c *Client, q Query, now time.Time) (inUTC Query, ok bool) {
	inUTC, ok = q.SameDatesInUTC(now)
	if !ok {
		return q, false
	}

	backlog, err := c.Backlog(ctx, q.OfSubject().During(q.Period()))
	if err != nil || backlog.KeptFrom.IsZero() {
		return q, false
	}
	return inUTC, true
}

// WhyUTC explains that a report uses UTC instead of the requested zone.
func WhyUTC(requested *time.Location) string {
	return "days are in UTC instead of " + requested.String() + ", because older events have expired and only their daily totals in UTC are kept"
}
