package store

import (
	"cmp"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// The driver makes one call into C for each value, even for NULL. But most text columns have the same value in all rows of a
// write, so these values are written into the statement as constants.

// insertion is a statement that adds rows to events_raw, with the columns that it reads from the appender.
type insertion struct {
	selected []string // an SQL expression for each column of the table
	passed   []tableColumn
}

func planInsertion(rows []*Row) (in insertion) {
	for _, c := range tableColumns {
		if c.text != nil && !c.variesIn(rows) {
			in.selected = append(in.selected, textLiteral(*c.text(rows[0])))
			continue
		}

		in.passed = append(in.passed, c)
		in.selected = append(in.selected, cmp.Or(c.fromText, c.Name))
	}
	return in
}

// variesIn reports whether a text column has several values.
func (c tableColumn) variesIn(rows []*Row) bool {
	first := *c.text(rows[0])
	return slices.ContainsFunc(rows, func(r *Row) bool { return *c.text(r) != first })
}

func textLiteral(s string) string {
	if s == "" {
		return "NULL"
	}
	return sqltext.Quote(s)
}

// driverTypes maps the SQL type of a column to the driver's constant.
var driverTypes = map[string]duckdb.Type{
	"BOOLEAN":   duckdb.TYPE_BOOLEAN,
	"DOUBLE":    duckdb.TYPE_DOUBLE,
	"INTEGER":   duckdb.TYPE_INTEGER,
	"TIMESTAMP": duckdb.TYPE_TIMESTAMP,
	"UBIGINT":   duckdb.TYPE_UBIGINT,
	"UINTEGER":  duckdb.TYPE_UINTEGER,
	"UUID":      duckdb.TYPE_UUID,
	"VARCHAR":   duckdb.TYPE_VARCHAR,
}

func (in insertion) newAppender(conn driver.Conn) (*duckdb.Appender, error) {
	var names []string
	var types []duckdb.TypeInfo
	for _, c := range in.passed {
		passedAs := driverTypes[c.Type]
		if c.fromText != "" {
			passedAs = duckdb.TYPE_VARCHAR
		}

		info, err := duckdb.NewTypeInfo(passedAs)
		if err != nil {
			return nil, fmt.Errorf("column %s: add its type to driverTypes: %w", c.Name, err)
		}
		names = append(names, c.Name)
		types = append(types, info)
	}

	statement := "INSERT INTO events_raw SELECT " + strings.Join(in.selected, ", ") + " FROM passed"
	return duckdb.NewQueryAppender(conn, statement, "passed", types, names)
}

// insertRows adds rows to events_raw. Their texts must be [clean].
func insertRows(conn *sql.Conn, rows []*Row) error {
	if len(rows) == 0 {
		return nil
	}

	in := planInsertion(rows)
	err := appendWith(conn, in.newAppender, len(rows), func(i int, buf []driver.Value) []driver.Value {
		for _, c := range in.passed {
			buf = append(buf, c.value(rows[i]))
		}
		return buf
	})
	if err != nil {
		return fmt.Errorf("append to events_raw: %w", err)
	}
	return nil
}

// rowValues appends the values of a row to a buffer.
type rowValues func(i int, buf []driver.Value) []driver.Value

// appendTo adds n rows to a table.
func appendTo(conn *sql.Conn, catalog, table string, n int, values rowValues) error {
	if n == 0 {
		return nil
	}

	open := func(conn driver.Conn) (*duckdb.Appender, error) { return duckdb.NewAppender(conn, catalog, "", table) }
	if err := appendWith(conn, open, n, values); err != nil {
		return fmt.Errorf("append to %s: %w", table, err)
	}
	return nil
}

// AppendTemporary adds n rows to a temporary table of a connection from [Store.Conn]. values appends the values of row i to buf.
func AppendTemporary(conn *sql.Conn, table string, n int, values func(i int, buf []driver.Value) []driver.Value) error {
	return appendTo(conn, "temp", table, n, values)
}

func appendWith(conn *sql.Conn, open func(driver.Conn) (*duckdb.Appender, error), n int, values rowValues) error {
	return conn.Raw(func(conn any) error {
		appender, err := open(conn.(tidyConn).Conn)
		if err != nil {
			return err
		}

		var buf []driver.Value
		for i := 0; i < n && err == nil; i++ {
			buf = values(i, buf[:0])
			err = appender.AppendRow(buf...)
		}
		return errors.Join(err, appender.Close())
	})
}
