package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/datadir"
	"github.com/tallygate/tallygate/node/datadir/disk"
)

// backups puts the catalog, the salts and the statistics together. It implements [admin.Backups].
type backups struct{ n *adminLayer }

func (b backups) OpenStatistics(ctx context.Context, earlier *status.EarlierBackup) (*peers.Copy, error) {
	copied, err := b.n.analytics.OpenCopy(ctx, earlier)
	switch {
	case ctx.Err() != nil: // the client has given up
	case err != nil:
		b.n.noteHalfBackup(err.Error())
	case copied.Lacks != "":
		b.n.noteHalfBackup("node " + copied.Node + " lacked " + copied.Lacks)
	}
	return copied, err
}

// noteHalfBackup records why a backup couldn't include all statistics. The cause is often a full disk, so the record is also kept
// in memory.
func (n *clusterLayer) noteHalfBackup(cause string) {
	half := status.HalfBackup{Time: time.Now(), Cause: cause}
	n.halfBackup.Store(&half)
	if err := datadir.NoteHalfBackup(n.settings.DataDir, half); err != nil {
		n.logger.Warn("cannot record that a backup lacks statistics", "err", err)
	}
}

// lastHalfBackup returns the latest record of [clusterLayer.noteHalfBackup], even if the node has restarted in the meantime.
func (n *clusterLayer) lastHalfBackup() status.HalfBackup {
	if half := n.halfBackup.Load(); half != nil {
		return *half
	}
	return datadir.LastHalfBackup(n.settings.DataDir)
}

func (b backups) Write(ctx context.Context, w io.Writer, r wire.BackupRequest, statistics *peers.Copy) error {
	o := cluster.BackupOptions{Passphrase: r.Passphrase, NoPassphrase: r.NoPassphrase, Attachments: map[string][]byte{}}
	if !r.NoSalt {
		for month, salt := range b.n.analytics.Salts() {
			o.Attachments[datadir.SaltAttachment+month] = salt
		}
	}

	if statistics != nil {
		return b.writeFull(ctx, w, o, statistics)
	}
	_, err := b.n.cluster.Backup(ctx, w, o)
	return err
}

func (b backups) Saved(ctx context.Context, withStatistics bool, diskID string) (sameDiskAs string) {
	sameDiskAs = b.nodeOnDisk(ctx, diskID)
	b.n.noteCopy(datadir.Copied{Catalog: true, Statistics: withStatistics, Local: sameDiskAs != ""})
	return sameDiskAs
}

// nodeOnDisk returns the name of the node whose data would be lost together with a backup on a disk, or "". This isn't
// necessarily the node that the command contacted.
func (b backups) nodeOnDisk(ctx context.Context, diskID string) string {
	if diskID == "" {
		return ""
	}

	only := problems.OnlyCopy(b.n.operations.Nodes(ctx))
	if only == nil || !disk.Among(only.Disks, diskID) {
		return ""
	}
	return only.Name
}

// writeFull copies the catalog after the statistics, so that the catalog contains the packages of all copied events.
func (b backups) writeFull(ctx context.Context, w io.Writer, o cluster.BackupOptions, statistics *peers.Copy) error {
	var catalog bytes.Buffer
	if _, err := b.n.cluster.Backup(ctx, &catalog, o); err != nil {
		return err
	}
	description, err := json.Marshal(statistics.CopyInfo)
	if err != nil {
		return err
	}
	return backup.WriteFull(w, o.Passphrase, backup.Full{
		Catalog:       catalog.Bytes(),
		Description:   description,
		Database:      statistics,
		HasMonthFiles: statistics.Contents.FilesOffset > 0,
	})
}

// noteCopy records that a backup was written. A full disk must not make the backup fail.
func (n *process) noteCopy(copied datadir.Copied) {
	if err := datadir.NoteBackup(n.settings.DataDir, copied, time.Now()); err != nil {
		n.logger.Warn("cannot record the time of the backup", "err", err)
	}
}

// archiveOptions returns the settings of the continuous backup.
func (n *process) archiveOptions() analytics.Archive {
	s := n.settings
	return analytics.Archive{
		URL:         s.ArchiveURL,
		Credentials: s.ArchiveCredentials,
		Passphrase:  s.ArchivePassphrase,
		Catalog:     archivedCatalog{n},
		IsPaused:    n.isCopy,
		OnRound: func(shortfall status.Shortfall) {
			local := filepath.IsAbs(s.ArchiveURL) && datadir.SameDisk(s.DataDir, s.ArchiveURL)
			n.noteCopy(datadir.Copied{Catalog: s.ArchivePassphrase != "", Statistics: !local && shortfall.Lacks == "", Local: local})
		},
	}
}

// archivedCatalog gives the archive the catalog. It implements [archive.Catalog].
type archivedCatalog struct{ n *process }

// joinTimeout is how long the archive waits for the catalog. The archive starts before the node has joined its cluster.
const joinTimeout = time.Minute

func (a archivedCatalog) State(ctx context.Context) (archive.CatalogState, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()

	hasCatalog := func() bool {
		c := a.n.joined.get()
		return c != nil && c.Known() && c.View().Cluster() != nil
	}
	if loop.Until(ctx, 50*time.Millisecond, hasCatalog) != nil {
		return archive.CatalogState{}, errNotJoined
	}

	view := a.n.joined.get().View()
	return archive.CatalogState{Cluster: view.Cluster().ClusterID, Version: view.Version(), Digest: fmt.Sprintf("%x", view.Digest())}, nil
}

func (a archivedCatalog) Backup(ctx context.Context, w io.Writer, passphrase string) error {
	_, err := a.n.joined.get().Backup(ctx, w, cluster.BackupOptions{Passphrase: passphrase})
	return err
}
