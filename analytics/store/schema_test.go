package store

import (
	"database/sql"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// testdata/schema-7.sql has the tables of the first release. They have no column for the sender or
// for the reason why a row isn't counted. The upgrade keeps the column counted.
func TestStoresOfTheFirstReleaseAreUpgraded(t *testing.T) {
	dir := t.TempDir()
	schema, err := os.ReadFile("testdata/schema-7.sql")
	require.NoError(t, err)
	db, err := sql.Open("duckdb", filepath.Join(dir, "events.duckdb"))
	require.NoError(t, err)
	const path = "owner=acme/month=2026-03/0.parquet"
	file := filepath.Join(dir, "parquet", filepath.FromSlash(path))
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
	row := func(at, kind string, bot, counted, countable bool, position int) string {
		return fmt.Sprintf(`INSERT INTO events_raw (time, type, owner, package_id, bot, counted, countable, stream, incarnation, sequence, position)
			VALUES ('%s', '%s', 'acme', 'p1', %v, %v, %v, 'n', '0198c5a8-0000-7000-8000-000000000001', 1, %d)`, at, kind, bot, counted, countable, position)
	}
	const columns = `* EXCLUDE (owner) REPLACE (id::BLOB AS id, origin_id::BLOB AS origin_id, endpoint_id::BLOB AS endpoint_id,
		incarnation::BLOB AS incarnation, asn::BIGINT AS asn, sequence::BIGINT AS sequence)`
	size := "(SELECT size FROM read_blob(" + sqltext.Quote(file) + "))"
	for _, statement := range []string{
		string(schema),
		`CREATE TABLE IF NOT EXISTS schema_migrations (version INTEGER NOT NULL, applied TIMESTAMP NOT NULL)`,
		`INSERT INTO schema_migrations VALUES (7, now()::TIMESTAMP)`,
		row("2026-03-01", "binary-download", false, true, true, 0),
		"COPY (SELECT " + columns + " FROM events_raw) TO " + sqltext.Quote(file) + " (FORMAT parquet)",
		"INSERT INTO archive_files VALUES (" + sqltext.Quote(path) + ", 'acme', '2026-03-01', '2026-03-01', 1, " + size + ", now()::TIMESTAMP)",
		`DELETE FROM events_raw`,
		row("2026-11-01", "manifest-fetch", false, true, true, 1),
		row("2026-11-02", "manifest-fetch", false, false, true, 2),
		row("2026-11-03", "binary-download", false, false, false, 3),
		row("2026-11-04", "blob-fetch", false, false, false, 4),
		row("2026-11-05", "binary-download", true, true, true, 5),
		`INSERT INTO rolled_days VALUES ('2026-01-01', now()::TIMESTAMP, true)`,
		`INSERT INTO rollup_type VALUES ('2026-01-01', 'file', NULL, NULL, 'acme', 'p1', NULL, false, 3, 0, 0)`,
		`INSERT INTO rolled_days VALUES ('2026-11-01', now()::TIMESTAMP, false), ('2026-11-02', now()::TIMESTAMP, false)`,
		`INSERT INTO rollup_type VALUES ('2026-11-01', 'pixel-fetch', NULL, NULL, 'acme', NULL, 'x1', false, 0, 1, 0)`,
	} {
		if _, err := db.ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("%v\n%s", err, statement)
		}
	}
	require.NoError(t, db.Close())

	s := open(t, Options{Dir: dir})
	got := query(t, s, `SELECT time::DATE::VARCHAR, counted, uncounted, sender FROM events ORDER BY time`)
	want := "2026-03-01,true,NULL,NULL; 2026-11-01,true,NULL,NULL; 2026-11-02,false,same-pull,NULL; 2026-11-03,false,head,NULL; " +
		"2026-11-04,false,blob,NULL; 2026-11-05,true,NULL,NULL"
	assert.Equal(t, want, got, "events")
	expectRows(t, s, `SELECT sum(downloads) FROM daily WHERE day = '2026-01-01'`, "3")
	// 2026-11-01 lacks uniques outside of packages.
	expectRows(t, s, `SELECT day::VARCHAR FROM rolled_days ORDER BY day`, "2026-01-01; 2026-11-02")
	if got, want := query(t, s, `SELECT day::VARCHAR FROM unrolled_days ORDER BY day`), "2026-03-01; 2026-11-01; 2026-11-03; 2026-11-04; 2026-11-05"; got != want {
		t.Errorf("days without rollups: %s, want %s", got, want)
	}
	expectRows(t, s, `SELECT owner, package_id, owner_today FROM names`, "acme,p1,acme")
	const tables = `SELECT table_name, column_name, data_type, is_nullable FROM duckdb_columns() WHERE NOT internal ORDER BY table_name, column_index`
	got, want = query(t, s, tables), query(t, open(t, Options{}), tables)
	assert.Equal(t, want, got, "tables")
}

func TestOnlyAStartThatConvertsAnnouncesIt(t *testing.T) {
	var log strings.Builder
	s := open(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	downgradeTo12(t, s)
	mustClose(t, restart(t, restart(t, s)))

	got := log.String()
	assert.Equal(t, 1, strings.Count(got, "way_back"), "announcements of a conversion in the log:\n%s", got)
	assert.Contains(t, got, "from=12", "log")
}

func TestUpgradeFromVersion9(t *testing.T) {
	s := open(t, Options{})
	named := pullOf("named", 1, time.Now())
	named.UniqueID = "é"
	mustWrite(t, s, message(1, pullOf("gone", 1, time.Now().AddDate(0, 0, -5)), named))
	repeat(t, s.Roll, time.Now())
	// The only event of a day was replaced, and the day has outdated rollups.
	mustExec(t, s, `DELETE FROM events_raw WHERE package_id = 'gone'; DELETE FROM rolled_days`)
	for _, c := range event.Columns {
		if c.Since > 9 {
			mustExec(t, s, `ALTER TABLE events_raw DROP COLUMN `+c.Name)
		}
	}
	mustExec(t, s, `ALTER TABLE rolled_days DROP COLUMN excluded; ALTER TABLE rolled_days DROP COLUMN judged`)
	downgradeTo12(t, s)
	mustExec(t, s, `DROP TABLE unique_ids; DROP TABLE unrolled_days; UPDATE schema_migrations SET version = 9`)
	s = restart(t, s)
	repeat(t, s.Roll, time.Now())
	expectRows(t, s, "SELECT count(*) FROM rollup_hours", "0")
	if r := mustWrite(t, s, message(2, named)); r.Replaced != 1 {
		t.Errorf("%d events replaced, want 1", r.Replaced)
	}
}
