// Package delta keeps the log of a Delta Lake table, which tells Trino, Spark, ClickHouse and others which Parquet files
// belong together. The caller writes and deletes these files.
//
// It follows https://github.com/delta-io/delta/blob/master/PROTOCOL.md for one writer. The log is the
// only state, so a writer that was killed or replaced reads it and continues.
package delta

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
)

// Grace is how long a file must stay after a commit has removed it, for the queries that began earlier.
const Grace = time.Hour

// Folder stores the files of a table.
type Folder interface {
	Read(ctx context.Context, name string) ([]byte, error)
	// List returns the modification times of the files in a subfolder, by name. The names include the subfolder.
	List(ctx context.Context, folder string) (map[string]time.Time, error)
	// Add writes a file atomically, and fails if it exists.
	Add(ctx context.Context, name string, content []byte) error
	Replace(ctx context.Context, name string, content []byte) error
	Remove(ctx context.Context, name string) error
}

// Table is a table in a folder. Call [Table.Load] before each use. It is not safe for concurrent use.
type Table struct {
	Folder     Folder
	Columns    []Column
	Partitions []string // partition columns, which the files don't contain
	TimeColumn string   // the column with statistics in the log, which is never NULL; optional
	Scratch    string   // local directory for temporary files

	log   listing
	state *snapshot // nil: unknown
}

// snapshot is the state of a table at a version.
type snapshot struct {
	version  int64 // noVersion: the table doesn't exist
	protocol *protocol
	metadata *metadata
	files    map[string]*add    // by URI
	removed  map[string]*remove // by URI
}

func (s *snapshot) apply(actions []action) {
	for _, a := range actions {
		switch {
		case a.Protocol != nil:
			s.protocol = a.Protocol
		case a.Metadata != nil:
			s.metadata = a.Metadata
		case a.Add != nil:
			s.files[a.Add.Path] = a.Add
			delete(s.removed, a.Add.Path)
		case a.Remove != nil:
			s.removed[a.Remove.Path] = a.Remove
			delete(s.files, a.Remove.Path)
		}
	}
}

// ErrLog is returned for a log that can't be continued.
var ErrLog = errors.New("the log of the table can't be continued")

// Load reads the log, unless this Table already knows the latest version. It returns [ErrLog] if the log is damaged or its
// protocol is unsupported.
func (t *Table) Load(ctx context.Context) (err error) {
	known := t.state
	t.state = nil
	if t.log, err = listLog(ctx, t.Folder); err != nil {
		return err
	}

	if known == nil || known.version != t.log.latest() {
		if known, err = t.replay(ctx); err != nil {
			return err
		}
	}
	if p := known.protocol; p != nil && !p.isSupported() {
		return fmt.Errorf("%w: another program has raised the version of its protocol", ErrLog)
	}

	t.state = known
	return nil
}

// Loaded reports whether the state of the table is known. The state is unknown after Load fails, or after Commit
// fails to write its commit.
func (t *Table) Loaded() bool { return t.state != nil }

// Has reports whether a file is in the table.
func (t *Table) Has(path string) bool { return t.Loaded() && t.state.files[uri(path)] != nil }

// Needs reports whether a query may still read a file. It returns true while the state of the table is unknown.
func (t *Table) Needs(path string, now time.Time) bool {
	if !t.Loaded() || t.Has(path) {
		return true
	}
	r := t.state.removed[uri(path)]
	return r != nil && !r.isOver(now)
}

// isOver reports whether [Grace] has passed since the removal. A removal time far in the future comes from a
// wrong clock, and counts as over too.
func (r *remove) isOver(now time.Time) bool { return now.Sub(time.UnixMilli(r.Deleted)).Abs() >= Grace }

// Commit atomically replaces the table's content with the given files. For a file that is in the table already, only Path needs
// to be set. If nothing changes, no commit is written.
func (t *Table) Commit(ctx context.Context, files []File, now time.Time) error {
	actions := slices.Concat(t.definition(now), t.changes(files, now))
	if len(actions) > 0 {
		info := action{CommitInfo: &commitInfo{Timestamp: now.UnixMilli(), Operation: "WRITE", Engine: "Tallygate"}}
		version := t.state.version + 1

		if err := t.Folder.Add(ctx, commitName(version), jsonLines(append([]action{info}, actions...))); err != nil {
			t.state = nil // the commit may have been written despite the error
			return fmt.Errorf("write %s: %w", commitName(version), err)
		}
		t.state.apply(actions)
		t.state.version = version
	}

	maps.DeleteFunc(t.state.removed, func(_ string, r *remove) bool { return r.isOver(now) })
	if err := t.checkpoint(ctx); err != nil {
		return err
	}
	return t.removeOldLog(ctx, now)
}

// definition returns the actions that create the table or give it new columns.
func (t *Table) definition(now time.Time) (actions []action) {
	p := t.state.protocol
	if p == nil {
		p = protocolFor(t.Columns)
		actions = append(actions, action{Protocol: p})
	}

	m := metadata{
		ID: uuid.NewString(), Created: now.UnixMilli(), Format: format{Provider: "parquet", Options: map[string]string{}},
		Schema: schemaText(t.Columns, p), Partitions: append([]string{}, t.Partitions...), Configuration: map[string]string{},
	}
	if was := t.state.metadata; was != nil {
		if was.Schema == m.Schema {
			return actions
		}
		m.ID, m.Created = was.ID, was.Created
	}
	return append(actions, action{Metadata: &m})
}

// changes returns the add and remove actions that replace the table's content with the given files.
func (t *Table) changes(files []File, now time.Time) (actions []action) {
	wanted := map[string]bool{}
	for _, f := range files {
		wanted[uri(f.Path)] = true
		if !t.Has(f.Path) {
			actions = append(actions, action{Add: t.newAdd(f, now)})
		}
	}

	for _, path := range slices.Sorted(maps.Keys(t.state.files)) {
		if !wanted[path] {
			actions = append(actions, action{Remove: &remove{Path: path, Deleted: now.UnixMilli(), DataChange: true}})
		}
	}
	return actions
}
