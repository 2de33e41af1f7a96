package store

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store/lookup"
)

// The record of an import follows the import's events through the same stream. So if a store contains the record, it also contains
// the events, and every copy of the store includes both.

// importsTable creates the table "imports", with a column for each field of [lookup.Record].
const importsTable = `CREATE TABLE IF NOT EXISTS imports (id VARCHAR NOT NULL, owner VARCHAR NOT NULL, target VARCHAR NOT NULL,
	key_id VARCHAR, subjects VARCHAR[] NOT NULL, updated TIMESTAMP NOT NULL, finished BOOLEAN NOT NULL, resumable BOOLEAN NOT NULL, state VARCHAR NOT NULL);
`

// amongNewestImports is a QUALIFY condition that keeps the [lookup.Newest] latest imports of each owner and target. Resumable
// imports and other imports are ranked separately.
var amongNewestImports = `row_number() OVER (PARTITION BY owner, target, resumable ORDER BY updated DESC, id) <= ` + strconv.Itoa(lookup.Newest)

// dropOutdatedImports returns a statement that deletes all but the latest record of each import from a table.
func dropOutdatedImports(table string) string {
	return `DELETE FROM ` + table + ` WHERE rowid IN (SELECT rowid FROM ` + table + ` QUALIFY row_number() OVER (PARTITION BY id ORDER BY updated DESC) > 1)`
}

// collectImports adds the records in a message to the write.
func (w *write) collectImports(m Message) {
	records, err := lookup.RecordsIn(m.Events)
	if err != nil {
		w.store.log.Error("cannot read the record of an import; only its node recognizes the file", "node", m.Node, "err", err)
	}
	w.imports = append(w.imports, records...)
}

// storeImports stores the records of the write.
func (w *write) storeImports(ctx context.Context, tx *sql.Tx) error {
	if len(w.imports) == 0 {
		return nil
	}

	for _, r := range w.imports {
		_, err := tx.ExecContext(ctx, `INSERT INTO imports VALUES (?, ?, ?, ?, string_split(?, ' '), ?, ?, ?, ?)`,
			r.ID, r.Owner, r.Target, text(r.KeyID), strings.Join(r.Subjects, " "), r.Updated.UTC(), r.Finished, r.Resumable, string(r.State))
		if err != nil {
			return err
		}
	}

	// Keep only the newest records of imports that can't be resumed, because a program may upload a few events every second. These
	// records only serve the list of imports; undoing an import doesn't need its record.
	return run(ctx, tx, dropOutdatedImports("imports"),
		`DELETE FROM imports WHERE rowid IN (SELECT rowid FROM imports WHERE NOT resumable QUALIFY NOT `+amongNewestImports+`)`)
}

// announceImports calls [Options.OnImport] for the finished imports of a committed write.
func (w *write) announceImports() {
	for _, r := range w.imports {
		if r.Finished && w.store.opts.OnImport != nil {
			w.store.opts.OnImport(r.Updated)
		}
	}
}

// ImportRecords implements [lookup.Store].
func (s *Store) ImportRecords(ctx context.Context, q lookup.Query) (lookup.Records, error) {
	var selected report.Statement
	selected.Add(`SELECT rowid FROM imports WHERE (list_contains(?::VARCHAR[], owner) OR target = nullif(?, '') OR id IN (
		SELECT id FROM (SELECT id, unnest(subjects) AS subject FROM imports)
		WHERE subject IN (SELECT coalesce(package_id, pixel_id) FROM names WHERE list_contains(?::VARCHAR[], owner_today))))`, q.Owners, q.Target, q.Owners)
	if q.Target != "" {
		selected.Add(` AND target IN ('', ?)`, q.Target)
	}
	if q.ID != "" {
		selected.Add(` AND id = ?`, q.ID)
	}
	selected.Add(` QUALIFY key_id = ? OR `+amongNewestImports, q.KeyID)

	found := lookup.Records{Database: s.opts.ID}
	err := report.ReadOnly(ctx, s, func(conn *sql.Conn) (err error) {
		found.States, err = column[[]byte](ctx, conn, `SELECT state FROM imports WHERE rowid IN (`+selected.Text+`)`, selected.Args...)
		return err
	})
	if err != nil {
		return found, fmt.Errorf("read the records of imports: %w", err)
	}
	return found, nil
}

// CountImported implements [lookup.Store].
func (s *Store) CountImported(ctx context.Context, importID string) (map[string]int64, error) {
	counts := map[string]int64{}
	add := func(rows *sql.Rows) error {
		var subject string
		var n int64
		err := rows.Scan(&subject, &n)
		counts[subject] = n
		return err
	}

	err := report.ReadOnly(ctx, s, func(conn *sql.Conn) error {
		return each(ctx, conn, `SELECT coalesce(package_id, pixel_id, ''), count(*) FROM events_all WHERE `+report.OfImport+` GROUP BY 1`, add, importID)
	})
	if err != nil {
		return nil, fmt.Errorf("count the events of an import: %w", err)
	}
	return counts, nil
}
