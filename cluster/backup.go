package cluster

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/member"
)

// BackupOptions configure a backup.
type BackupOptions struct {
	Passphrase   string
	NoPassphrase bool // the backup then doesn't contain the keys of its secrets

	// Attachments are secrets outside the catalog, by name; see [backup.Options].
	Attachments map[string][]byte
}

// backupWait is how long a backup waits for the leader's newest changes.
const backupWait = 10 * time.Second

// Backup writes a backup of the catalog with all acknowledged changes. If no leader responds, it backs up the catalog that this
// node serves. Errors: [member.ErrNotJoined], and any error of [backup.Write].
func (c *Cluster) Backup(ctx context.Context, w io.Writer, o BackupOptions) (backup.Header, error) {
	if !c.Known() {
		return backup.Header{}, fmt.Errorf("%w, so it has no catalog; back up another node", member.ErrNotJoined)
	}
	if err := c.refreshForBackup(ctx); err != nil {
		c.log.Warn("cannot get the leader's newest changes; the backup has the catalog of this node", "version", c.View().Version(), "err", err)
	}

	return backup.Write(w, c.View(), c.sealer, backup.Options{
		Passphrase:   o.Passphrase,
		NoPassphrase: o.NoPassphrase,
		Attachments:  o.Attachments,
		Now:          time.Now(),
		Build:        c.opts.Version,
	})
}

// refreshForBackup repeats [Cluster.Refresh] during an election, and until a node without a vote has heard of the leader.
func (c *Cluster) refreshForBackup(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, backupWait)
	defer cancel()
	ctx, cancel = c.whileElectable(ctx)
	defer cancel()

	for {
		err := c.Refresh(ctx)
		if err == nil || !retryable(err) {
			return err
		}
		if loop.Sleep(ctx, retryMax) != nil {
			return err
		}
	}
}
