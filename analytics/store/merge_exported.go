package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tallygate/tallygate/routing/event"
)

// A server is lost, and its last hours are imported from an export. Then its disk or a newer backup turns up, and is merged.
// The importer couldn't find these events, so the merge removes the imported ones.

// importedTwins selects the rows from exports whose originals are stored too.
const importedTwins = `SELECT i.rowid FROM events_raw i SEMI JOIN events_raw o
	ON o.id = i.id AND o.package_id IS NOT DISTINCT FROM i.package_id AND o.pixel_id IS NOT DISTINCT FROM i.pixel_id
		AND o.unique_id IS DISTINCT FROM i.unique_id
	WHERE i.unique_id = '` + event.RowPrefix + `' || i.id::VARCHAR`

// removeImportedTwins removes them from a store without files.
func (s *Store) removeImportedTwins(ctx context.Context) error {
	for {
		twins, err := readRows(ctx, s.instance(), "0", fmt.Sprintf("events_raw WHERE rowid IN (%s LIMIT %d)", importedTwins, mergeBatch))
		if err != nil || len(twins) == 0 {
			return err
		}
		if _, err := s.apply(ctx, func(w *write) { w.twins = twins }); err != nil {
			return err
		}
	}
}

// removeTwins removes those of the write. It adds the chains of pulls that they leave to touched.
func (w *write) removeTwins(ctx context.Context, tx *sql.Tx, touched map[pullKey]*span) error {
	var gone []storedRow
	for _, r := range w.twins {
		gone = append(gone, storedRow{order: r.order})
		if chain, ok := r.pull(); ok {
			touch(touched, chain, r.order.time)
		}
	}
	return w.remove(ctx, tx, gone)
}
