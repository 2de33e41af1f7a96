package store

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

// schemaVersion is the version of the schema below. To change the schema, increase it and add a
// step to upgrade, because existing databases are never recreated.
const schemaVersion = 10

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
	network_owner VARCHAR, sender VARCHAR, uncounted VARCHAR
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
		statements = schema + namedTable + unrolledTable + report.RollupTables()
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
	default: // reload creates the table unique_ids
		// A day whose events have moved away may still have outdated rollups. readDays adds the days of archive files.
		statements += unrolledTable + `INSERT INTO unrolled_days
			FROM (SELECT time::DATE FROM events_raw UNION SELECT day FROM rollup_hours) EXCEPT SELECT day FROM rolled_days;`
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("migrate from %d: %w", version, err)
	}
	_, err = tx.ExecContext(ctx, statements)
	if err == nil {
		_, err = tx.ExecContext(ctx, `INSERT INTO schema_migrations VALUES (?, now()::TIMESTAMP)`, schemaVersion)
	}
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

// Message is one message of a stream.
type Message struct {
	Node        string // ID of the node that owns the stream
	Incarnation [16]byte
	Sequence    uint64
	Events      []*event.Event

	// Unreadable is a payload that can't be decoded, which is saved for later, and Reason is the
	// error.
	Unreadable []byte
	Reason     string
}

// Row is a stored event.
type Row struct {
	*event.Event
	Counted bool // a later row may change it

	order order
}

// Stream is the node whose stream the row came from.
func (r *Row) Stream() string { return r.order.node }

// order is the position of a row among all: by time, then by its position in the streams. The
// order is total, because an incarnation belongs to a single stream.
type order struct {
	time        int64 // microseconds since 1970
	node        string
	incarnation [16]byte
	sequence    uint64
	position    int32
}

func (o order) compare(p order) int {
	if c := cmp.Compare(o.time, p.time); c != 0 {
		return c
	}
	return o.place(p)
}

// place compares the positions without the time.
func (o order) place(p order) int {
	if c := strings.Compare(o.node, p.node); c != 0 {
		return c
	}
	for i := range o.incarnation {
		if c := cmp.Compare(o.incarnation[i], p.incarnation[i]); c != 0 {
			return c
		}
	}
	if c := cmp.Compare(o.sequence, p.sequence); c != 0 {
		return c
	}
	return cmp.Compare(o.position, p.position)
}

// The earliest and latest times that can be stored.
var (
	minTime = time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	maxTime = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC).UnixMicro()
)

func micros(t time.Time) int64 { return min(max(t.UnixMicro(), minTime), maxTime) }

// clean returns valid UTF-8 without NUL, which some tools can't read.
func clean(s string) string {
	if !utf8.ValidString(s) {
		s = strings.ToValidUTF8(s, "\uFFFD")
	}
	if strings.IndexByte(s, 0) >= 0 {
		s = strings.ReplaceAll(s, "\x00", "\uFFFD")
	}
	return s
}

// text returns the value of a column for a string: NULL if it is empty.
func text(s string) driver.Value { return orNull(clean(s)) }

// packed returns a pseudonym as it is stored. To DuckDB, a UUID is a number: if the first half is
// zero instead of the second, it takes 8 bytes.
func packed(id [16]byte) [16]byte {
	if [8]byte(id[8:]) == [8]byte{} {
		copy(id[8:], id[:8])
		clear(id[:8])
	}
	return id
}

// appendValues appends the columns of events_raw, in their order.
func (r *Row) appendValues(values []driver.Value) []driver.Value {
	e := r.Event
	var latitude, longitude driver.Value
	if (e.Latitude != 0 || e.Longitude != 0) && math.Abs(e.Latitude) <= 90 && math.Abs(e.Longitude) <= 180 {
		latitude, longitude = e.Latitude, e.Longitude
	}
	return append(values,
		orNull(duckdb.UUID(e.ID)), time.UnixMicro(r.order.time).UTC(), text(e.Type), text(e.Owner),
		text(e.PackageID), text(e.Package), text(e.PackageType), text(e.PixelID), text(e.Pixel),
		text(e.Domain), text(e.Path), text(e.Reference), text(e.Version), text(e.Digest),
		text(e.Platform), text(e.Arch), text(e.Client), text(e.ClientVersion),
		text(e.UserAgent), text(e.Referer), text(e.Page), variables(e.Variables),
		orNull(duckdb.UUID(e.SourceID)), orNull(duckdb.UUID(e.EndpointID)),
		text(e.Country), text(e.State), text(e.City), latitude, longitude,
		text(e.NetworkType), orNull(e.ASN), text(e.Company), text(e.CompanyDomain), text(e.Confidence),
		e.Bot, r.Counted, orNull(int32(e.Status)), text(e.Node), text(e.Region),
		text(e.UniqueID), text(e.OriginHost), text(e.ClientClass),
		e.Countable,
		text(r.order.node), duckdb.UUID(r.order.incarnation), r.order.sequence, r.order.position,
		text(e.NetworkOwner), text(e.Sender), text(e.Uncounted))
}

// variables returns the value of the column variables. Of a repeated name, the last value is kept.
func variables(list []event.Variable) driver.Value {
	if len(list) == 0 {
		return nil
	}
	var m duckdb.OrderedMap
	for _, v := range list {
		m.Set(clean(v.Name), clean(v.Value))
	}
	return m
}

// orNull returns the value of a column: NULL for the zero value.
func orNull[T comparable](value T) driver.Value {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

// pull returns the image and source of a pull. ok is false if the row isn't part of a pull.
func (r *Row) pull() (key pullKey, ok bool) {
	e := r.Event
	if e.Type != event.ManifestFetch || !e.Countable || e.PackageID == "" || e.SourceID == [16]byte{} {
		return pullKey{}, false
	}
	return newPullKey(e.PackageID, e.SourceID), true
}
