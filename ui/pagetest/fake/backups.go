package fake

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/node/api/wire"
)

// Backups is a fake admin.Backups that can simulate faults. scripts/e2e/golive restores a real backup from the page.
type Backups struct {
	Lacks   string // the events that the statistics lack
	Failure error  // after a part was written
}

// OpenStatistics implements admin.Backups.
func (b Backups) OpenStatistics(context.Context, *status.EarlierBackup) (*peers.Copy, error) {
	return &peers.Copy{Lacks: b.Lacks, ReadCloser: http.NoBody}, nil
}

// Write implements admin.Backups.
func (b Backups) Write(_ context.Context, w io.Writer, _ wire.BackupRequest, _ *peers.Copy) error {
	_, err := w.Write(make([]byte, 64<<10))
	return errors.Join(err, b.Failure)
}

// Saved implements admin.Backups.
func (Backups) Saved(context.Context, bool, string) string { return "" }
