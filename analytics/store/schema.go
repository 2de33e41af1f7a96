package store

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/conversion"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// schemaVersion is the version of the schema below. To change the schema, increase it and add a
// step to [upgradeFrom], because existing databases are never recreated.
const schemaVersion = 14

// eventsTable returns the statement that creates the table of events.
func eventsTable() string {
	definition := func(c *event.Column) string {
		if c.NotNull {
			return c.Name + " " + c.Type + " NOT NULL"
		}
		return c.Name + " " + c.Type
	}
	return "CREATE TABLE IF NOT EXISTS events_raw (" + slicesx.Join(event.Columns, ", ", definition) + ");"
}

// schema creates missing tables: for positions in the streams, unreadable messages, month
// files and expired rows. Package report defines the tables for rollups. The views are created at
// each start (views.go).
//
// In the names of tables and views, "archive" refers to month files, not to the continuous backup.
const schema = `CREATE TABLE IF NOT EXISTS offsets (node VARCHAR NOT NULL, incarnation UUID NOT NULL, sequence UBIGINT NOT NULL, updated TIMESTAMP NOT NULL);
CREATE TABLE IF NOT EXISTS unreadable (node VARCHAR NOT NULL, incarnation UUID NOT NULL, sequence UBIGINT NOT NULL, received TIMESTAMP NOT NULL, reason VARCHAR, payload BLOB);
CREATE TABLE IF NOT EXISTS archive_files (file VARCHAR NOT NULL, owner VARCHAR, oldest TIMESTAMP NOT NULL, newest TIMESTAMP NOT NULL,
	rows BIGINT NOT NULL, bytes BIGINT NOT NULL, created TIMESTAMP NOT NULL, version INTEGER, sha256 VARCHAR);
CREATE TABLE IF NOT EXISTS archive_gone (file VARCHAR NOT NULL, row BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS fold_edges (day DATE NOT NULL, package_id VARCHAR, origin_id UUID, time TIMESTAMP, stream VARCHAR,
	incarnation UUID, sequence UBIGINT, position INTEGER, counted BOOLEAN, version VARCHAR);
CREATE TABLE IF NOT EXISTS unique_ids (kind UTINYINT, hash UBIGINT, day DATE);
`

// unrolledTable creates the list of days with rows but without rollups. Each write and rollup updates
// it, so programs that insert rows themselves must add their days.
const unrolledTable = `CREATE TABLE IF NOT EXISTS unrolled_days (day DATE NOT NULL);`

// migrate upgrades the database. It rejects databases of newer versions, because an older program would write rows without the
// data that newer versions need. log announces the upgrade. It is nil when upgrading a copy, because the original stays unchanged.
func migrate(ctx context.Context, db *sql.DB, log *slog.Logger) error {
	version, err := readSchemaVersion(ctx, db)
	if err != nil {
		return fmt.Errorf("migrate: %w", err)
	}

	var statements string
	switch {
	case version == schemaVersion:
		return nil
	case version > schemaVersion:
		return fmt.Errorf("%w: install that version again (the database has format %d, and this version reads up to %d)", ErrVersion, version, schemaVersion)
	case version == 0:
		statements = eventsTable() + schema + namesTable + unrolledTable + judgingTables + companiesTable + importsTable + imageTagsTable + report.RollupTables()
	case version < 7:
		return fmt.Errorf("%w: version %d was never released", ErrVersion, version)
	default:
		if log != nil {
			conversion.Announce(log, "analytics database", version, schemaVersion)
		}
		statements = upgradeFrom(version)
	}

	if err := applyMigration(ctx, db, statements); err != nil {
		return fmt.Errorf("migrate from %d: %w", version, err)
	}
	return nil
}

// readSchemaVersion returns the version of a database, or 0 for a new one.
func readSchemaVersion(ctx context.Context, db *sql.DB) (version int, err error) {
	if err := run(ctx, db, `CREATE TABLE IF NOT EXISTS schema_migrations (version INTEGER NOT NULL, applied TIMESTAMP NOT NULL)`); err != nil {
		return 0, err
	}

	err = db.QueryRowContext(ctx, `SELECT coalesce(max(version), 0) FROM schema_migrations`).Scan(&version)
	return version, err
}

// applyMigration runs statements and records [schemaVersion] in one transaction.
func applyMigration(ctx context.Context, db *sql.DB, statements string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}

	recordVersion := fmt.Sprintf(`INSERT INTO schema_migrations VALUES (%d, now()::TIMESTAMP)`, schemaVersion)
	if err := run(ctx, tx, statements, recordVersion); err != nil {
		_ = tx.Rollback() // the first error is more useful
		return err
	}
	return tx.Commit()
}

// upgradeFrom returns the statements that bring a database of any older schema to [schemaVersion]. The steps don't
// use [event.Columns], because a released step must never change.
func upgradeFrom(version int) (statements string) {
	switch version {
	case 7:
		statements = `ALTER TABLE events_raw ADD COLUMN sender VARCHAR;
			ALTER TABLE events_raw ADD COLUMN uncounted VARCHAR;
			ALTER TABLE archive_files ADD COLUMN version INTEGER;` + report.AddSender()
		fallthrough
	case 8:
		statements += `ALTER TABLE fold_edges ADD COLUMN version VARCHAR;` + namesTable + report.RerollEvents + report.RerollUniques
		fallthrough
	case 9:
		// A day whose events have moved away may still have outdated rollups. readDays adds the days of month files.
		statements += unrolledTable + `INSERT INTO unrolled_days
			FROM (SELECT time::DATE FROM events_raw UNION SELECT day FROM rollup_hours) EXCEPT SELECT day FROM rolled_days;`
		fallthrough
	case 10:
		for _, column := range []string{"network_source", "exclusion", "import_id", "imported", "recorded"} {
			statements += `ALTER TABLE events_raw ADD COLUMN ` + column + ` VARCHAR;`
		}
		// This comes first, because DuckDB can't alter a table whose rows the transaction has changed.
		statements = `ALTER TABLE rolled_days ADD COLUMN excluded BIGINT; ALTER TABLE rolled_days ADD COLUMN judged UBIGINT;` + statements + judgingTables + companiesTable
		fallthrough
	case 11: // completeUniques makes the table unique_ids
		statements += importsTable
		fallthrough
	case 12:
		statements = report.AddDownloadSources + statements + report.DeriveDownloadSources
		statements += `ALTER TABLE archive_files ADD COLUMN sha256 VARCHAR;`
		fallthrough
	case 13:
		statements += imageTagsTable + addTagsOfRows("events_raw") + report.DigestRollupTables + listDaysWithoutDigests
	}
	return statements
}
