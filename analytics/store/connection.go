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
type tidyConnector struct{ *duckdb.Connector }

func (c tidyConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return tidyConn{conn.(*duckdb.Conn)}, nil
}

type tidyConn struct{ *duckdb.Conn }

func (c tidyConn) Close() error {
	if lostErr() == nil { // otherwise any statement may block
		_, _ = c.ExecContext(context.Background(), "SELECT 1", nil) // it ends the pending one, even if it fails
	}
	return c.Conn.Close()
}
