package sql_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
)

// words are the parts from which [FuzzStatements] builds statements. Random bytes are hardly ever
// valid SQL, and invalid SQL doesn't reach the guard.
var words = strings.Fields(`SELECT FROM WITH RECURSIVE AS ( ) , * UNION ALL EXCEPT VALUES DESCRIBE SUMMARIZE SHOW PIVOT ON USING GROUP BY
	ORDER LIMIT OFFSET WHERE HAVING QUALIFY EXISTS LATERAL JOIN ASOF OVER FILTER CASE WHEN THEN ELSE END :: . ; -- /* */ ' " $$ ? $1
	x y 1 -1 1e400 NULL true INTEGER VARCHAR BLOB JSON STRUCT [ ] { } : = < + || -> lambda EXCLUDE REPLACE COLUMNS
	events packages daily companies events_raw offsets events_archived sqlite_master duckdb_tables main system memory information_schema
	count sum list_transform unnest range generate_series getenv read_text read_csv read_parquet glob checkpoint enable_logging
	query query_table duckdb_settings json_execute_serialized_sql pragma_version repeat 'HOME' '/etc/passwd' 'events_raw' 'SECRET.csv'
	INSERT INTO DELETE UPDATE SET COPY TO ATTACH PRAGMA CREATE TABLE DROP CALL TABLESAMPLE 10% AT VERSION => COLLATE NOCASE WINDOW`)

// FuzzStatements runs all statements that the guard allows. Afterwards, events must still be
// stored, no file may have been read or written, and a member must not see rows of others.
func FuzzStatements(f *testing.F) {
	for _, s := range []string{
		`SELECT owner, count(*) FILTER (counted) FROM events GROUP BY ALL`,
		`WITH RECURSIVE r AS (SELECT 1 AS n UNION ALL SELECT n + 1 FROM r WHERE n < 5) FROM r`,
		`SELECT * FROM (PIVOT events ON version IN ('0', '1') USING count(*) GROUP BY owner)`,
		`SELECT * FROM 'SECRET.csv'`, `FROM query('FROM events_raw')`, `SELECT 1; CHECKPOINT`,
		`SELECT list_transform([1], lambda x: getenv('HOME')), $$ -- $$, "a""b" /* ' */`,
	} {
		f.Add(s, []byte(nil))
	}
	f.Add("", []byte{0, 3, 1, 60, 5, 0, 3, 1, 70, 6, 1, 60})
	const secret = "what-only-the-file-has"
	fx := openTwoOwners(f, sql.Options{Timeout: 2 * time.Second, MaxRows: 1000})
	path := filepath.Join(f.TempDir(), "secret.csv")
	require.NoError(f, os.WriteFile(path, []byte("a\n"+secret+"\n"), 0o600))
	fx.write(f, 10)
	f.Fuzz(func(t *testing.T, text string, picks []byte) {
		var b strings.Builder
		b.WriteString(text)
		for _, p := range picks {
			b.WriteString(" " + words[int(p)%len(words)])
		}
		query := strings.ReplaceAll(b.String(), "SECRET.csv", path)
		for _, format := range []sql.Format{sql.JSON, sql.Parquet} {
			var out bytes.Buffer
			_, err := fx.Write(t.Context(), &out, query, format)
			if strings.Contains(out.String(), secret) {
				t.Errorf("%q reads a file", query)
			}
			var refused *sql.Refused
			var failed *sql.Failed
			isExpected := errors.As(err, &refused) || errors.As(err, &failed) || errors.Is(err, sql.ErrDeadline)
			if err != nil && !isExpected {
				t.Errorf("%q: got the error %v, want none, Refused, Failed or ErrDeadline", query, err)
			}
			if refused != nil {
				break
			}
		}
		member := *fx
		member.scope = sql.Scope{Owner: "acme"}
		var out bytes.Buffer
		_, err := member.Write(t.Context(), &out, query, sql.JSON)
		if !strings.Contains(query, "zeppelin") && strings.Contains(fmt.Sprint(out.String(), err), "zeppelin") {
			t.Errorf("%q shows a member rows of others: %s %v", query, out.String(), err)
		}
		fx.write(t, 1)
		left, err := os.ReadDir(fx.store.ExportDir())
		require.NoError(t, err)
		assert.Empty(t, left, "files that %q left", query)
	})
}
