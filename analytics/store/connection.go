package store

import (
	"context"
	"database/sql/driver"

	"github.com/duckdb/duckdb-go/v2"
)

// If a context ends between the planning of a statement and its execution, the driver leaves the statement pending, until
// the connection runs another. Closed in that state, the connection may never free the database. Opening the file again
// then spins forever inside DuckDB. See https://github.com/duckdb/duckdb/issues/25965.

// tidyConnector opens connections that leave no statement pending.
type tidyConnector struct {
	*duckdb.Connector
	onError func(error) // gets the result of each statement
}

func (c tidyConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return tidyConn{conn.(*duckdb.Conn), c.onError}, nil
}

type tidyConn struct {
	*duckdb.Conn
	onError func(error)
}

func (c tidyConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	result, err := c.Conn.ExecContext(ctx, query, args)
	c.onError(err)
	return result, err
}

func (c tidyConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := c.Conn.QueryContext(ctx, query, args)
	c.onError(err)
	return rows, err
}

func (c tidyConn) Close() error {
	if lostErr() == nil { // otherwise any statement may block
		_, _ = c.ExecContext(context.Background(), "SELECT 1", nil) // this ends a pending statement, even if it fails
	}
	return c.Conn.Close()
}
