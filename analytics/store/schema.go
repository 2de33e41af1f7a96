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
func text(s string) driver.Value {
	if s == "" {
		return nil
	}
	return clean(s)
}

// packed returns a pseudonym as it is stored. To DuckDB, a UUID is a number: if the first half is
// zero instead of the second, it takes 8 bytes.
func packed(id [16]byte) [16]byte {
	if [8]byte(id[8:]) == [8]byte{} {
		copy(id[8:], id[:8])
		clear(id[:8])
	}
	return id
}

// variablesColumn is the position of the column variables in events_raw.
const variablesColumn = 21

// write writes the columns of events_raw, in their order.
func (r *Row) write(to *rowWriter) {
	e := r.Event
	located := (e.Latitude != 0 || e.Longitude != 0) && math.Abs(e.Latitude) <= 90 && math.Abs(e.Longitude) <= 180
	to.begin()
	put(to, hugeint(e.ID), e.ID != [16]byte{})
	put(to, r.order.time, true)
	to.text(e.Type, e.Owner, e.PackageID, e.Package, e.PackageType, e.PixelID, e.Pixel,
		e.Domain, e.Path, e.Reference, e.Version, e.Digest,
		e.Platform, e.Arch, e.Client, e.ClientVersion, e.UserAgent, e.Referer, e.Page)
	to.variables(e.Variables)
	put(to, hugeint(e.SourceID), e.SourceID != [16]byte{})
	put(to, hugeint(e.EndpointID), e.EndpointID != [16]byte{})
	to.text(e.Country, e.State, e.City)
	put(to, e.Latitude, located)
	put(to, e.Longitude, located)
	to.text(e.NetworkType)
	put(to, e.ASN, e.ASN != 0)
	to.text(e.Company, e.CompanyDomain, e.Confidence)
	put(to, e.Bot, true)
	put(to, r.Counted, true)
	put(to, int32(e.Status), e.Status != 0)
	to.text(e.Node, e.Region, e.UniqueID, e.OriginHost, e.ClientClass)
	put(to, e.Countable, true)
	to.text(r.order.node)
	put(to, hugeint(r.order.incarnation), true)
	put(to, r.order.sequence, true)
	put(to, r.order.position, true)
	to.text(e.NetworkOwner, e.Sender, e.Uncounted)
}

// pull returns the image and source of a pull. ok is false if the row isn't part of a pull.
func (r *Row) pull() (key pullKey, ok bool) {
	e := r.Event
	if e.Type != event.ManifestFetch || !e.Countable || e.PackageID == "" || e.SourceID == [16]byte{} {
		return pullKey{}, false
	}
	return newPullKey(e.PackageID, e.SourceID), true
}
