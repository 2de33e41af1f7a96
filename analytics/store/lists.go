package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/duckdb/duckdb-go/v2"
)

// ListFunction is the name of the SQL function that takes an INTEGER, and returns the BIGINT[] which the statement's context has for it.
// With it, a view can fetch data from the program for only those rows that a statement needs.
const ListFunction = "list_of_context"

type listsKey struct{}

// WithLists returns a context for statements that call [ListFunction]. lists returns int64 values, and must be safe for concurrent use.
func WithLists(ctx context.Context, lists func(i int) []any) context.Context {
	return context.WithValue(ctx, listsKey{}, lists)
}

// listFunction implements [ListFunction].
type listFunction struct{ config duckdb.ScalarFuncConfig }

func (f *listFunction) Config() duckdb.ScalarFuncConfig { return f.config }

func (*listFunction) Executor() duckdb.ScalarFuncExecutor {
	return duckdb.ScalarFuncExecutor{RowContextExecutor: func(ctx context.Context, args []driver.Value) (any, error) {
		lists, hasLists := ctx.Value(listsKey{}).(func(int) []any)
		i, isInteger := args[0].(int32)
		if !hasLists || !isInteger {
			return nil, errors.New("the statement has no lists")
		}
		return lists(int(i)), ctx.Err()
	}}
}

// registerListFunction adds [ListFunction] to a database. The driver needs one of its own connections for that.
func registerListFunction(ctx context.Context, connector *duckdb.Connector) error {
	integer, _ := duckdb.NewTypeInfo(duckdb.TYPE_INTEGER) // these types exist
	bigint, _ := duckdb.NewTypeInfo(duckdb.TYPE_BIGINT)
	list, _ := duckdb.NewListInfo(bigint)

	db := sql.OpenDB(struct{ driver.Connector }{connector}) // without its Close, which would close the database
	defer db.Close()                                        //nolint:errcheck // it only closes the connection
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	return duckdb.RegisterScalarUDF(conn, ListFunction, &listFunction{duckdb.ScalarFuncConfig{InputTypeInfos: []duckdb.TypeInfo{integer}, ResultTypeInfo: list}})
}
