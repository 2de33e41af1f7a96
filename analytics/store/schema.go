package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tallygate/tallygate/analytics/report"
)

// schemaVersion is the version of the schema below. To change the schema, increase it and add a
// step to upgrade, because existing databases are never recreated.
const schemaVersion = 12

// schema creates missing tables: for events, positions in the streams, unreadable messages, archive
// files and expired rows. Package report defines the tables for rollups. The views are created at
// each start (views.go).
const schema = `CREATE TABLE IF NOT EXISTS events_raw (
	id UUID, time TIMESTAMP NOT NULL, type VARCHAR, owner VARCHAR,
	package_id VARCHAR, package VARCHAR, package_type VARCHAR, pixel_id VARCHAR, pixel VARCHAR,
	domain VARCHAR, path VARCHAR, reference VARCHAR, version VARCHAR, digest VARCHAR,
	platform VARCHAR, arch VARCHAR, client VARCHAR, client_version VARCHAR,
	user_agent VARCHAR, referer VARCHAR, page VARCHAR, variables MAP(VARCHAR, VARCHAR),
	origin_id UUID, endpoint_id UUID,
	country VARCHAR, state VARCHAR, city VARCHAR, latitude DOUBLE, longitude DOUBLE,
	network_type VARCHAR, asn UINTEGER, company VARCHAR, company_domain VARCHAR, confidence VARCHAR,
	bot BOOLEAN NOT NULL, counted BOOLEAN NOT NULL, status INTEGER, node VARCHAR, region VARCHAR,
	unique_id VARCHAR, origin_host VARCHAR, client_class VARCHAR,
	countable BOOLEAN NOT NULL,
	stream VARCHAR NOT NULL, incarnation UUID NOT NULL, sequence UBIGINT NOT NULL, position INTEGER NOT NULL,
	network_owner VARCHAR, sender VARCHAR, uncounted VARCHAR,
	network_source VARCHAR, exclusion VARCHAR, import_id VARCHAR, imported VARCHAR, recorded VARCHAR
);
CREATE TABLE IF NOT EXISTS offsets (node VARCHAR NOT NULL, incarnation UUID NOT NULL, sequence UBIGINT NOT NULL, updated TIMESTAMP NOT NULL);
CREATE TABLE IF NOT EXISTS unreadable (node VARCHAR NOT NULL, incarnation UUID NOT NULL, sequence UBIGINT NOT NULL, received TIMESTAMP NOT NULL, reason VARCHAR, payload BLOB);
CREATE TABLE IF NOT EXISTS archive_files (file VARCHAR NOT NULL, owner VARCHAR, oldest TIMESTAMP NOT NULL, newest TIMESTAMP NOT NULL,
	rows BIGINT NOT NULL, bytes BIGINT NOT NULL, created TIMESTAMP NOT NULL, version INTEGER);
CREATE TABLE IF NOT EXISTS archive_gone (file VARCHAR NOT NULL, row BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS fold_edges (day DATE NOT NULL, package_id VARCHAR, origin_id UUID, time TIMESTAMP, stream VARCHAR,
	incarnation UUID, sequence UBIGINT, position INTEGER, counted BOOLEAN, version VARCHAR);
CREATE TABLE IF NOT EXISTS unique_ids (hash UINTEGER, day DATE);
`

// unrolledTable creates the list of days with rows but without rollups. Each write and rollup updates
// it, so programs that insert rows themselves must add their days.
const unrolledTable = `CREATE TABLE IF NOT EXISTS unrolled_days (day DATE NOT NULL);`

// EventColumns are the columns of the view events: first the documented ones in a fixed order, then
// later additions.
var EventColumns = []string{
	"id", "time", "type", "owner", "package_id", "package", "package_type", "pixel_id", "pixel",
	"domain", "path", "reference", "version", "digest", "platform", "arch", "client", "client_version",
	"user_agent", "referer", "page", "variables", "origin_id", "endpoint_id",
	"country", "state", "city", "latitude", "longitude", "network_type", "asn",
	"company", "company_domain", "confidence", "bot", "counted", "status", "node", "region", "unique_id",
	"origin_host", "client_class", "network_owner", "sender", "uncounted",
}

// migrate upgrades the database. It rejects databases of newer versions, because an older program
// would write rows without the data that newer versions need.
func migrate(ctx context.Context, db *sql.DB) error {
	if _, err := db.ExecContext(ctx, `CREATE TABLE IF NOT EXISTS schema_migrations (version INTEGER NOT NULL, applied TIMESTAMP NOT NULL)`); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	var version int
	if err := db.QueryRowContext(ctx, `SELECT coalesce(max(version), 0) FROM schema_migrations`).Scan(&version); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	var statements string
	switch {
	case version == schemaVersion:
		return nil
	case version > schemaVersion:
		return fmt.Errorf("%w: install that version again (the database has format %d, and this version reads up to %d)", ErrVersion, version, schemaVersion)
	case version == 0:
		statements = schema + namedTable + unrolledTable + judgingTables + companiesTable + importsTable + report.RollupTables()
	case version < 7:
		return fmt.Errorf("%w: version %d was never released", ErrVersion, version)
	case version == 7:
		statements = `ALTER TABLE events_raw ADD COLUMN sender VARCHAR;
			ALTER TABLE events_raw ADD COLUMN uncounted VARCHAR;
			ALTER TABLE archive_files ADD COLUMN version INTEGER;` + report.AddSender()
		fallthrough
	case version == 8:
		statements += `ALTER TABLE fold_edges ADD COLUMN version VARCHAR;` + namedTable + report.RerollEvents + report.RerollUniques
		fallthrough
	case version == 9: // reload creates the table unique_ids
		// A day whose events have moved away may still have outdated rollups. readDays adds the days of archive files.
		statements += unrolledTable + `INSERT INTO unrolled_days
			FROM (SELECT time::DATE FROM events_raw UNION SELECT day FROM rollup_hours) EXCEPT SELECT day FROM rolled_days;`
		fallthrough
	case version == 10:
		for _, column := range judgingColumns {
			statements += `ALTER TABLE events_raw ADD COLUMN ` + column + ` VARCHAR;`
		}
		// This comes first, because DuckDB can't alter a table whose rows the transaction has changed.
		statements = `ALTER TABLE rolled_days ADD COLUMN excluded BIGINT; ALTER TABLE rolled_days ADD COLUMN judged UBIGINT;` + statements + judgingTables + companiesTable
		fallthrough
	default:
		statements += importsTable
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("migrate from %d: %w", version, err)
	}
	err = run(ctx, tx, statements, fmt.Sprintf(`INSERT INTO schema_migrations VALUES (%d, now()::TIMESTAMP)`, schemaVersion))
	if err == nil {
		err = tx.Commit()
	} else {
		_ = tx.Rollback() // the first error is more useful
	}
	if err != nil {
		return fmt.Errorf("migrate from %d: %w", version, err)
	}
	return nil
}
