package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// DuckDB opens a database whose write-ahead log ends early, but refuses a log with wrong bytes, which a power failure can leave
// behind. The log contains rows together with their stream positions. So the store can safely cut off the damaged end: ingest
// reads the lost events again, from the last positions that remain.

// connectOrRepair opens the database. If only its log prevents that, it keeps a copy of the log, and
// continues with the part before the damage.
func (e *engine) connectOrRepair(ctx context.Context) (*sql.DB, error) {
	db, damage := e.opts.connect(ctx, e.opts.databasePath(), e.hooks.onError)
	if damage == nil || fileSize(e.opts.logPath()) == 0 || !mayBeDamage(damage) {
		return db, damage
	}

	aside := e.opts.logPath() + ".damaged-" + time.Now().UTC().Format("20060102T150405.000Z")
	if err := os.Rename(e.opts.logPath(), aside); err != nil {
		return nil, errors.Join(damage, err)
	}

	length, err := e.intactLength(aside)
	if err == nil {
		err = copyBeginning(aside, e.opts.logPath(), length)
	}
	if err == nil {
		db, err = e.opts.connect(ctx, e.opts.databasePath(), e.hooks.onError)
	}
	if err != nil {
		// The log wasn't the cause. Put it back, because it may be needed once the real cause is fixed.
		return nil, errors.Join(damage, os.Rename(aside, e.opts.logPath()))
	}

	e.log.Error("moved the damaged log of the event database aside; its last events are read again from the spools",
		"file", aside, "bytes", fileSize(aside), "kept_bytes", length, "err", damage)
	return db, nil
}

// intactLength returns the length of the longest prefix of a damaged log with which the database opens. DuckDB doesn't always
// report where the damage is, so this is a binary search. It fails if the database doesn't open even without the log.
func (e *engine) intactLength(log string) (int64, error) {
	try := func(length int64) error {
		if err := copyBeginning(log, e.opts.logPath(), length); err != nil {
			return err
		}
		// For reading only, so that DuckDB doesn't merge the log.
		connector, err := duckdb.NewConnector(e.opts.dsn(e.opts.databasePath())+"&access_mode=read_only", nil)
		if err != nil {
			return err
		}
		return connector.Close()
	}
	if err := try(0); err != nil {
		return 0, err
	}

	intact, damaged := int64(0), fileSize(log)
	for damaged-intact > 1 {
		middle := (intact + damaged) / 2
		err := try(middle)
		switch {
		case err == nil:
			intact = middle
		case mayBeDamage(err):
			damaged = middle
		default:
			return 0, err
		}
	}
	return intact, nil
}

// transientCauses are parts of error messages that point to the environment, not to a damaged file.
var transientCauses = []string{
	"Out of Memory", "Cannot allocate memory", "No space left", "Disk quota exceeded", "Too many open files",
	"Permission denied", "Read-only file system", "Could not set lock", "configure database",
}

// mayBeDamage reports whether an error may come from the content of a file. DuckDB has no
// type for such errors, and doesn't always name the log in them.
func mayBeDamage(err error) bool {
	for _, cause := range transientCauses {
		if strings.Contains(err.Error(), cause) {
			return false
		}
	}
	return true
}

// copyBeginning replaces the file at to with the first length bytes of the file at from. If length is zero, it deletes the destination.
func copyBeginning(from, to string, length int64) error {
	if length == 0 {
		return durable.Remove(to)
	}

	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()

	if err := writeSynced(to, io.LimitReader(in, length)); err != nil {
		return fmt.Errorf("copy the intact part of the log: %w", err)
	}
	return durable.SyncDir(filepath.Dir(to))
}

// writeSynced creates or replaces a file, and syncs it.
func writeSynced(path string, from io.Reader) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	return errors.Join(err, f.Sync(), f.Close())
}
