package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/store"
)

// A node's whole state can go back in time, for example when a disk image is restored. The archive then holds the only copy of
// the later events, under the file names that the node is about to write. So the rolled-back database takes a new ID, and the
// newer files are treated like the files of a lost database.

// reach is how far a database has read the streams.
type reach struct {
	Positions []store.Position `json:"positions"`
	Gaps      []ingest.Gap     `json:"gaps,omitempty"`
}

func (r reach) coverage() peers.Coverage { return peers.Coverage{Positions: r.Positions, Gaps: r.Gaps} }

func (r *round) reach(ctx context.Context) (own reach, err error) {
	own.Positions, err = r.opts.Store.Positions(ctx) // read these first: a gap is saved before the positions move past it
	if r.opts.Gaps != nil {
		own.Gaps = r.opts.Gaps()
	}
	return own, err
}

// errCatchingUp postpones a round while the store is behind the archive, but may still get the missing events from other nodes.
var errCatchingUp = errors.New("the store is still getting events from other nodes")

// catchUpTime is how long after the archive's start rounds may be postponed with errCatchingUp.
const catchUpTime = time.Hour

// yieldToNewerFiles gives the database a new ID if, even after reading the spools, it lacks events that were
// archived under its current ID.
func (r *round) yieldToNewerFiles(ctx context.Context) error {
	isBehind, err := r.isBehind(ctx)
	if err != nil || !isBehind {
		return err
	}

	isIncomplete := r.await(ctx).Lacks != ""
	isBehind, err = r.isBehind(ctx)
	if err != nil || !isBehind {
		return err
	}
	if isIncomplete && time.Since(r.started) < catchUpTime {
		return errCatchingUp
	}

	id, err := NewDatabaseID(r.opts.Dir)
	if err != nil {
		return err
	}
	r.opts.Database, r.suffix = id, "-"+id
	r.wentBack = true
	clear(r.known)
	r.log.Warn("the event database is older than its archive, which keeps the newer files; merge them with `tallygate restore --statistics-only`")
	return nil
}

// isBehind reports whether the store lacks events that may have been archived under its database ID.
func (r *round) isBehind(ctx context.Context) (bool, error) {
	own, err := r.reach(ctx)
	if err != nil {
		return false, fmt.Errorf("compare the database with the archive: %w", err)
	}

	if r.list.Written == nil { // 0.5.0 and older list only the positions of their last round
		r.list.Written = map[string]reach{r.earlier.Suffix: {Positions: r.earlier.Positions, Gaps: own.Gaps}}
	}
	return own.coverage().IsBehind(r.list.Written[r.suffix].coverage()), nil
}

// noteReach records in list.Written how far the store has read the streams. The positions from the start of the round aren't
// enough, because files may contain later events. noteReach drops the entries of other databases that have no listed files.
func (r *round) noteReach(ctx context.Context, list *fileList) error {
	own, err := r.reach(ctx)
	if err != nil {
		return fmt.Errorf("compare the database with the archive: %w", err)
	}

	names := slices.Collect(maps.Keys(list.Files))
	written := map[string]reach{}
	for suffix, reached := range list.Written {
		if slices.ContainsFunc(names, func(name string) bool { return suffixOf(name) == suffix }) {
			written[suffix] = reached
		}
	}
	written[r.suffix] = own
	list.Written = written
	return nil
}

// keepNewerCatalog copies the archive's catalog to another name if the node is about to overwrite it with a catalog that may be older.
func (r *round) keepNewerCatalog(ctx context.Context, name string, own CatalogState) error {
	_, exists := r.present[name]
	differs := exists && r.earlier.Catalog == name && r.earlier.CatalogDigest != own.Digest
	// After a rollback, versions prove nothing: new changes may have raised the version of the node's old catalog.
	mayHaveMore := r.earlier.CatalogVersion >= own.Version || r.wentBack
	if !differs || !mayHaveMore {
		return nil
	}

	var content bytes.Buffer
	if err := r.opts.Destination.Get(ctx, name, &content); err != nil {
		return fileError("read", name, err)
	}

	// Never overwrite an existing copy. An interrupted round made it, and may have replaced the original with the older catalog since.
	kept := strings.TrimSuffix(name, catalogSuffix) + r.earlier.CatalogTime.Format("-20060102T150405Z") + catalogSuffix
	err := r.opts.Destination.Add(ctx, kept, bytes.NewReader(content.Bytes()), int64(content.Len()))
	if err != nil && !errors.Is(err, ErrExists) {
		return fileError("write", kept, err)
	}
	r.present[kept] = Object{Size: int64(content.Len())}
	r.log.Warn("the archive had a newer catalog than this node, and keeps it", "file", kept)
	return nil
}

// newerCatalog returns the name of the latest copy that [round.keepNewerCatalog] made for this cluster, or "". Once the copy is
// restored, it is no longer returned: a restore creates a new cluster, whose catalog files have other names.
func (r *round) newerCatalog() (latest string) {
	prefix := strings.TrimSuffix(r.list.Catalog, catalogSuffix) + "-"
	for name := range r.present {
		if strings.HasPrefix(name, prefix) && catalogFile.MatchString(name) {
			latest = max(latest, name)
		}
	}
	return latest
}
