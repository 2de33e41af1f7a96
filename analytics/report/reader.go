package report

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ErrDisabled is returned by every report on a node without a store.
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

// reader reads reports from a store. It is safe for concurrent use.
type reader struct{ db Querier }

// names returns the renames and transfers that apply to the store's rows, or nil.
func (r *reader) names(ctx context.Context) *Names {
	db, ok := r.db.(interface{ Names(context.Context) *Names })
	if !ok {
		return nil
	}
	return db.Names(ctx)
}

// catalog returns the catalog that the store knows, or nil.
func (r *reader) catalog() *catalog.View {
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

// noneExpired returns [ErrExpired] if the query would have listed events that have expired.
func (r *reader) noneExpired(ctx context.Context, q Query) error {
	return r.planned(ctx, q, noSummaries, func(*plan) error { return nil })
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
func (r *reader) memoryError(err error) error {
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
