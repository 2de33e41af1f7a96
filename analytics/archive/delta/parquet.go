package delta

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"

	_ "github.com/duckdb/duckdb-go/v2" // the driver

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Parquet encodes a few rows as a Parquet file. The JSON field names of the rows must match the column names. scratch is a
// directory for temporary files.
func Parquet[T any](ctx context.Context, scratch string, columns []Column, rows []T) ([]byte, error) {
	types := slicesx.Join(columns, ", ", func(c Column) string { return sqltext.Quote(c.Name) + ": " + sqltext.Quote(c.Type) })
	return convert(ctx, scratch, jsonLines(rows),
		"COPY (FROM read_json($in, format = 'newline_delimited', hive_partitioning = false, columns = {"+types+"})) TO $out (FORMAT parquet)")
}

// convert runs a statement that reads content from the file $in, and returns what it writes to the file $out. It uses a
// database of its own, so that it neither waits for reports nor takes their memory.
func convert(ctx context.Context, scratch string, content []byte, statement string) (_ []byte, err error) {
	dir, err := os.MkdirTemp(scratch, "export-table-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	in, out := filepath.Join(dir, "in"), filepath.Join(dir, "out")
	if err := os.WriteFile(in, content, 0o600); err != nil {
		return nil, err
	}

	db, err := sql.Open("duckdb", "?threads=1&memory_limit=256MB&autoinstall_known_extensions=false")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	if _, err := db.ExecContext(ctx, strings.NewReplacer("$in", sqltext.Quote(in), "$out", sqltext.Quote(out)).Replace(statement)); err != nil {
		return nil, err
	}
	return os.ReadFile(out)
}
