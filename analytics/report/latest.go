package report

import (
	"context"
	"database/sql"
	"time"
)

// latestWindows are the periods in which Latest searches, one after the other, until it has enough events. So it only sorts the
// whole table if there are very few events. Zero is the whole period of the query.
var latestWindows = []time.Duration{time.Hour, 24 * time.Hour, 30 * 24 * time.Hour, 0}

// Latest returns at most limit recent events, newest first. It includes events that don't count.
func (c *Client) Latest(ctx context.Context, q Query, limit int) ([]Latest, error) {
	return c.run(ctx, LatestKind, q, LimitArgs{Limit: limit})
}

// LatestKind declares [Client.Latest].
var LatestKind = define("latest", (*reader).latest)

func (r *reader) latest(ctx context.Context, q Query, args LimitArgs) (list []Latest, err error) {
	q.WithExcluded = true
	limit := rowLimit(args.Limit)

	err = r.newest(ctx, q, limit, func(p *plan, q Query) (int, error) {
		list, err = p.latest(ctx, q, limit)
		return len(list), err
	})
	if err != nil || len(list) > 0 {
		return list, err
	}

	periodIsOver := !q.To.IsZero() && q.To.Before(time.Now())
	if !periodIsOver {
		return list, nil // new events may still come
	}
	return list, r.noneExpired(ctx, q)
}

// newest runs the callback for longer and longer periods, until the callback finds limit rows or has searched the query's whole
// period.
func (r *reader) newest(ctx context.Context, q Query, limit int, read func(p *plan, q Query) (int, error)) error {
	from, to := q.From, q.To
	if to.IsZero() {
		to = time.Now()
	}

	return r.planned(ctx, q, singleEvents, func(p *plan) error {
		for _, window := range latestWindows {
			q.From = to.Add(-window)
			isWholePeriod := window == 0 || !q.From.After(from)
			if isWholePeriod {
				q.From = from
			}

			found, err := read(p.withoutRollups(q), q)
			if err != nil || isWholePeriod || found >= limit {
				return err
			}
		}
		return nil
	})
}

func (p *plan) latest(ctx context.Context, q Query, limit int) ([]Latest, error) {
	var found Statement
	found.Add("(SELECT *")
	found.from(p, q)
	found.Add(" ORDER BY time DESC, id DESC LIMIT ?)", limit)

	var s Statement
	s.Add(`SELECT coalesce(id::VARCHAR, ''), epoch_us(time), coalesce(type, ''), coalesce(owner, ''), coalesce(package_id, ''),
		coalesce(package, ''), coalesce(pixel, ''), coalesce(version, ''), coalesce(platform, ''), coalesce(client, ''), coalesce(country, ''),
		coalesce(domain, ''), coalesce(path, ''), coalesce(status, 0), `+Counted+`, coalesce(bot, false)
		FROM `+q.names.Today(found.Text, "package", "pixel")+" ORDER BY time DESC, id DESC", found.Args...)

	list := []Latest{}
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var l Latest
		var us int64
		err := rows.Scan(&l.ID, &us, &l.Type, &l.Owner, &l.PackageID, &l.Package, &l.Pixel, &l.Version,
			&l.Platform, &l.Client, &l.Country, &l.Domain, &l.Path, &l.Status, &l.Counted, &l.Bot)
		l.Time = time.UnixMicro(us).UTC()
		list = append(list, l)
		return err
	})
	return list, err
}
