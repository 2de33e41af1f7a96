package exports

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	query "github.com/tallygate/tallygate/analytics/sql"
)

// Table is a small table whose data the caller supplies. It is sent to a store because only DuckDB can write it as Parquet.
type Table struct {
	Columns []TableColumn `json:"columns"`
	Rows    [][]string    `json:"rows"` // one text for each column; empty if unknown
}

// TableColumn is a column of a [Table].
type TableColumn struct {
	Name string `json:"name"` // consists of a-z, 0-9 and _
	Type string `json:"type"` // VARCHAR, BIGINT, DOUBLE, DATE or TIMESTAMP
}

// maxTableRows is the maximum number of rows in a table. Reports don't have more.
const maxTableRows = 100_000

var columnName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,62}$`)

// table writes a table as Parquet.
func (x *export) table(ctx context.Context) error {
	t := x.q.Table
	if t == nil || len(t.Columns) == 0 || len(t.Rows) > maxTableRows {
		return fmt.Errorf("%w: no table, or one with more than %d rows", ErrQuery, maxTableRows)
	}
	var s statement
	s.Add("SELECT ")
	for i, c := range t.Columns {
		if !slices.Contains([]string{"VARCHAR", "BIGINT", "DOUBLE", "DATE", "TIMESTAMP"}, c.Type) {
			return fmt.Errorf("%w: type %q", ErrQuery, c.Type)
		}
		if !columnName.MatchString(c.Name) {
			return fmt.Errorf("%w: column %q", ErrQuery, c.Name)
		}
		if i > 0 {
			s.Add(", ")
		}
		s.Add(fmt.Sprintf("nullif(r[%d], '')::%s AS %s", i+1, c.Type, c.Name))
	}
	text, err := json.Marshal(append([][]string{}, t.Rows...)) // never null
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	s.Add(` FROM (SELECT unnest(from_json(?, '[["VARCHAR"]]')) AS r)`, string(text))
	return x.copyParquet(ctx, &s, query.InOrder)
}

// copyParquet writes the rows of a statement as Parquet.
func (x *export) copyParquet(ctx context.Context, s *statement, order query.Order) (err error) {
	x.rows, err = query.CopyParquet(x.w, x.opts.Dir, s.Text, order, func(text string) (sql.Result, error) { return x.exec(ctx, text, s.Args) })
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return nil
}
