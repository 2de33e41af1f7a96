package life

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	_ "github.com/duckdb/duckdb-go/v2"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// This reader of Delta Lake tables stands in for DuckDB's extension, which would have to be downloaded. It follows
// https://github.com/delta-io/delta/blob/master/PROTOCOL.md and shares no code with the nodes.

// deltaAction is a line of a commit, or a row of a checkpoint.
type deltaAction struct {
	Add, Remove *deltaFile
	MetaData    *struct{ SchemaString string }
}

type deltaFile struct {
	Path            string // a relative URI
	Size            int64
	PartitionValues map[string]*string
	Stats           string
}

var deltaScan = regexp.MustCompile(`delta_scan\('file://([^']+)'\)`)

// openViews returns a database with the views that the product prints for an archive. The caller closes it.
func (w *world) openViews(dir string) *sql.DB {
	db, err := sql.Open("duckdb", "?threads=1&autoinstall_known_extensions=false")
	require.NoError(w.t, err)
	db.SetMaxOpenConns(1) // the time zone is a setting of the connection

	statements := harness.Command(w.t, harness.Binary(), "views", "duckdb", dir)
	statements = strings.Replace(statements, "INSTALL delta;", "", 1)
	statements = deltaScan.ReplaceAllStringFunc(statements, func(call string) string {
		return w.scanTable(db, deltaScan.FindStringSubmatch(call)[1])
	})

	_, err = db.Exec(statements)
	require.NoError(w.t, err)
	return db
}

// scanTable returns a subquery for the rows of a table's latest version.
func (w *world) scanTable(db *sql.DB, dir string) string {
	var schema string
	files := map[string]*deltaFile{}
	for _, a := range w.readLog(db, filepath.Join(dir, "_delta_log")) {
		switch {
		case a.MetaData != nil:
			schema = a.MetaData.SchemaString
		case a.Add != nil:
			files[a.Add.Path] = a.Add
		case a.Remove != nil:
			delete(files, a.Remove.Path)
		}
	}
	if schema == "" {
		w.t.Fatalf("%s has no table", dir)
	}

	// Files may lack columns of the schema, and their other columns are invisible.
	var names, nulls []string
	for name, sqlType := range w.columnTypes(schema) {
		names = append(names, fmt.Sprintf("%q", name))
		nulls = append(nulls, fmt.Sprintf("NULL::%s AS %q", sqlType, name))
	}

	parts := []string{"SELECT " + strings.Join(nulls, ", ") + " WHERE false"}
	for _, f := range files {
		parts = append(parts, w.scanFile(dir, f))
	}
	return "(SELECT " + strings.Join(names, ", ") + " FROM (" + strings.Join(parts, " UNION ALL BY NAME ") + "))"
}

// readLog returns the actions of the last checkpoint, if there is one, and of the commits after it.
func (w *world) readLog(db *sql.DB, dir string) (actions []deltaAction) {
	add := func(text []byte) {
		var a deltaAction
		require.NoError(w.t, json.Unmarshal(text, &a))
		actions = append(actions, a)
	}

	checkpoint := struct{ Version int }{-1}
	if text, ok := w.readIfExists(filepath.Join(dir, "_last_checkpoint")); ok {
		require.NoError(w.t, json.Unmarshal(text, &checkpoint))

		name := filepath.Join(dir, fmt.Sprintf("%020d.checkpoint.parquet", checkpoint.Version))
		w.eachRow(db, "SELECT to_json(c)::VARCHAR FROM read_parquet("+quote(name)+") c", func(rows *sql.Rows) {
			var row []byte
			require.NoError(w.t, rows.Scan(&row))
			add(row)
		})
	}

	for version := checkpoint.Version + 1; ; version++ {
		commit, ok := w.readIfExists(filepath.Join(dir, fmt.Sprintf("%020d.json", version)))
		if !ok {
			return actions
		}
		for line := range bytes.Lines(commit) {
			add(line)
		}
	}
}

// columnTypes returns DuckDB's types for the columns of a schema.
func (w *world) columnTypes(schema string) map[string]string {
	var parsed struct {
		Fields []struct {
			Name string
			Type any // a name, or an object for a map
		}
	}
	require.NoError(w.t, json.Unmarshal([]byte(schema), &parsed))

	types := map[string]string{}
	for _, field := range parsed.Fields {
		name, isPrimitive := field.Type.(string) // DuckDB knows the protocol's names
		if !isPrimitive {
			name = "MAP(VARCHAR, VARCHAR)"
		}
		types[field.Name] = strings.TrimSuffix(name, "_ntz") // its TIMESTAMP has no zone
	}
	return types
}

// scanFile returns a query for the rows of a file. Engines trust the log, so it takes the partition values from
// there, and skips the rows that are outside the file's statistics.
func (w *world) scanFile(dir string, f *deltaFile) string {
	name, err := url.PathUnescape(f.Path)
	require.NoError(w.t, err)
	name = filepath.Join(dir, name)

	info, err := os.Stat(name)
	require.NoError(w.t, err)
	if info.Size() != f.Size {
		w.t.Fatalf("%s has %d bytes, but the log says %d", name, info.Size(), f.Size)
	}

	query := "SELECT *"
	for column, value := range f.PartitionValues {
		if value != nil {
			query += fmt.Sprintf(", %s AS %q", quote(*value), column)
		}
	}
	query += " FROM read_parquet(" + quote(name) + ", hive_partitioning = false)"

	var stats struct{ MinValues, MaxValues struct{ Time string } }
	require.NoError(w.t, json.Unmarshal([]byte(f.Stats), &stats))
	if stats.MinValues.Time != "" {
		query += " WHERE time BETWEEN " + quote(stats.MinValues.Time) + " AND " + quote(stats.MaxValues.Time)
	}
	return query
}

func (w *world) readIfExists(name string) (content []byte, ok bool) {
	content, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false
	}
	require.NoError(w.t, err)
	return content, true
}

func (w *world) eachRow(db *sql.DB, query string, scan func(*sql.Rows)) {
	rows, err := db.Query(query)
	require.NoError(w.t, err)
	defer rows.Close()

	for rows.Next() {
		scan(rows)
	}
	require.NoError(w.t, rows.Err())
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
