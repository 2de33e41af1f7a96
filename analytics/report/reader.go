package report

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ErrDisabled is returned by every method of a [Reader] on a node without a store.
var ErrDisabled = errors.New("analytics is disabled on this node")

// ErrUnreachable is returned if other nodes have to answer a report, and none of them can be
// reached.
var ErrUnreachable = errors.New("no analytics node can be reached")

// ErrBehind is returned instead of incomplete figures while a node catches up.
var ErrBehind = errors.New("the analytics node is still reading the events that were recorded while it was away; try again in a minute")

// Querier runs read-only SQL on the views of the store. *store.Store and *sql.DB implement it. If
// it is also a [Connector], reports read rollups and rows in one transaction. Otherwise, they only
// read rows.
type Querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// Reader returns statistics. It is safe for concurrent use.
type Reader struct{ db Querier }

// New returns a reader for db. If db is nil, the reader returns [ErrDisabled].
func New(db Querier) *Reader { return &Reader{db: db} }

// names returns the renames and transfers that apply to the store's rows, or nil.
func (r *Reader) names(ctx context.Context) *Names {
	db, ok := r.db.(interface{ Names(context.Context) *Names })
	if !ok {
		return nil
	}
	return db.Names(ctx)
}

// catalog returns the catalog that the store knows, or nil.
func (r *Reader) catalog() *catalog.View {
	db, ok := r.db.(interface{ Catalog() *catalog.View })
	if !ok {
		return nil
	}
	return db.Catalog()
}

// maxRows is the maximum length of a list.
const maxRows = 10_000

// rowLimit clamps a requested list length to the range from 0 to maxRows.
func rowLimit(limit int) int { return min(max(limit, 0), maxRows) }

// latestWindows are the periods in which Latest searches, one after the other, until it has enough events. So it only sorts the
// whole table if there are very few events. Zero is the whole period of the query.
var latestWindows = []time.Duration{time.Hour, 24 * time.Hour, 30 * 24 * time.Hour, 0}

// Latest returns at most limit recent events, newest first. It includes events that don't count.
func (r *Reader) Latest(ctx context.Context, q Query, limit int) (list []Latest, err error) {
	q.names = r.names(ctx)
	q.WithExcluded = true
	limit = rowLimit(limit)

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

// noneExpired returns [ErrExpired] if the query would have listed events that have expired.
func (r *Reader) noneExpired(ctx context.Context, q Query) error {
	return r.planned(ctx, q, noSummaries, func(*plan) error { return nil })
}

// newest runs the callback for longer and longer periods, until the callback finds limit rows or has searched the query's whole
// period.
func (r *Reader) newest(ctx context.Context, q Query, limit int, read func(p *plan, q Query) (int, error)) error {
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

// ErrMemory is returned for a query that needs more memory than the store has. Its text is
// for users.
var ErrMemory = errors.New("this needs more memory than the node has for analytics: choose a shorter period or fewer columns, or ask an operator to increase --analytics-memory")

// MemoryLimited is a [Querier] that can run out of memory. *store.Store implements it. Only the driver's error type identifies
// that failure, and this package doesn't import the driver, because API clients use this package's types too.
type MemoryLimited interface {
	// MemoryError returns err, marked as [ErrMemory] if the database ran out of memory.
	MemoryError(err error) error
}

// memoryError returns err, marked as [ErrMemory] if the database ran out of memory.
func (r *Reader) memoryError(err error) error {
	if db, ok := r.db.(MemoryLimited); ok {
		return db.MemoryError(err)
	}
	return err
}

// ReadOnly runs f with a connection in a read-only transaction.
func ReadOnly(ctx context.Context, db Connector, f func(*sql.Conn) error) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	defer func() {
		// Roll back even if ctx has ended. If that fails, discard the connection instead of returning it to the pool.
		if _, err := conn.ExecContext(context.WithoutCancel(ctx), "ROLLBACK"); err != nil {
			_ = conn.Raw(func(any) error { return driver.ErrBadConn })
		}
	}()
	if _, err := conn.ExecContext(ctx, "BEGIN TRANSACTION READ ONLY"); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	return f(conn)
}

// Connector opens connections to the database. *store.Store and *sql.DB implement it.
type Connector interface {
	Conn(ctx context.Context) (*sql.Conn, error)
}
