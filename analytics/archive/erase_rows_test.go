package archive

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// askFiles runs a statement with one value as its result.
func askFiles(t *testing.T, format string, args ...any) (result string) {
	t.Helper()
	db, err := sql.Open("duckdb", "?threads=1")
	require.NoError(t, err)
	defer db.Close()

	require.NoError(t, db.QueryRow(fmt.Sprintf(format, args...)).Scan(&result))
	return result
}

// inSchema writes the only day of a history to a file with the columns of a version of the schema.
func inSchema(t *testing.T, h *history, version int64) string {
	t.Helper()
	days, err := h.RecentDays(t.Context())
	require.NoError(t, err)
	dir, err := os.MkdirTemp(h.ExportDir(), "")
	require.NoError(t, err)

	whole, file := filepath.Join(dir, "whole.parquet"), filepath.Join(dir, days[0].Path)
	_, err = h.WriteDay(t.Context(), days[0], whole)
	require.NoError(t, err)

	columns := slices.DeleteFunc(store.FileColumns(), func(c store.FileColumn) bool { return c.Name == "owner" || event.ColumnNamed(c.Name).Since > version })
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
	askFiles(t, "COPY (SELECT %s FROM '%s') TO '%s'", slicesx.Join(columns, ", ", func(c store.FileColumn) string { return c.Name }), whole, file)
	return file
}

func TestFilesOfEachSchemaAreErasedLikeTheStore(t *testing.T) {
	email, other := event.Variable{Name: "email", Value: erasedValue}, event.Variable{Name: "note", Value: "\"ü\"\n"}
	h := newHistory(t, "n1", store.Options{JudgeRows: 2})
	for i, e := range []event.Event{
		{PackageID: "p"},
		{PackageID: "p", Variables: []event.Variable{email}, Version: erasedValue, UniqueID: "of " + erasedValue},
		{PackageID: "p", Variables: []event.Variable{email, other, {Name: "void"}}, UserAgent: "tool (" + erasedValue + ")", Path: "/beat/" + erasedValue},
		{PackageID: "p", Referer: "https://a.example/email", Variables: []event.Variable{other}},
		{PackageID: "p", Referer: "https://a.example/?email=kim&tab=2", ASN: 4_200_000_000, Latitude: 1.5},
		{PackageID: "q", Variables: []event.Variable{email}},
	} {
		e.Time = daysAgo(2).Add(time.Duration(i) * time.Microsecond)
		h.record(e)
	}

	originals := map[int64]string{}
	for _, c := range event.Columns {
		if originals[c.Since] == "" {
			originals[c.Since] = inSchema(t, h, c.Since)
		}
	}
	h.apply(erasingEmail()...)

	const rowsWithTypes = "SELECT any_value(typeof(f)) || string_agg(f::VARCHAR, chr(10)) FROM read_parquet('%s', hive_partitioning = false) f"
	for version, original := range originals {
		changed, err := h.eraser().Erase(t.Context(), original, original+".new")
		require.NoError(t, err)

		got, want := askFiles(t, rowsWithTypes, original+".new"), askFiles(t, rowsWithTypes, inSchema(t, h, version))
		assert.Equal(t, want, got, "schema version %d: rows of the erased file", version)
		assert.EqualValues(t, 3, changed, "schema version %d: changed rows", version)
	}
}

func TestFewRowsOfALargeFileAreErased(t *testing.T) {
	rows := int64(1_000_000) // as a node with much more memory writes them
	if testing.Short() {
		rows = 5_000
	}

	h := newHistory(t, "n1", store.Options{})
	h.personalDownload(daysAgo(2))
	one := inSchema(t, h, event.Columns[len(event.Columns)-1].Since)

	askFiles(t, `COPY (SELECT f.* REPLACE (i AS sequence, uuid()::BLOB AS id, repeat(md5(i::VARCHAR), 3) AS user_agent, if(i %% 50 = 0, 'p', 'q') AS package_id)
		FROM read_parquet('%[1]s', hive_partitioning = false) f, range(%[2]d) r(i)) TO '%[1]s.full' (FORMAT parquet)`, one, rows)
	changed, err := h.eraser().Erase(t.Context(), one+".full", one+".new")
	require.NoError(t, err)
	require.Equal(t, rows/50, changed, "changed rows")

	if wrong := askFiles(t, "SELECT count(*) FROM read_parquet('%s.new') WHERE (package_id = 'p') <> (variables IS NULL)", one); wrong != "0" {
		t.Errorf("%s rows have the changes of others", wrong)
	}
}
