package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/replication"
)

// RestoreOptions describe a backup and the node on which it is restored.
type RestoreOptions struct {
	Dir        string // data directory of the node
	NodeID     string
	Backup     io.Reader
	Passphrase string
	Replace    bool         // move an existing catalog and keys to Dir/replaced-TIME, instead of refusing to restore
	OldKeyFile string       // of the original cluster, for a backup without a passphrase; may be empty
	Logger     *slog.Logger // nil: discarded

	// Former is the [StoredCatalog], whose erasures are kept. It may be nil.
	Former *catalog.View

	// LostVoter is the name of [Survivor.Voter] if [BackUpSurvivor] made the backup.
	LostVoter string

	// Adapt changes the restored catalog before the new cluster begins with it. It may be nil.
	Adapt func(*catalog.View, *keys.Sealer) (*catalog.View, error)

	// Attachments restores the backup's attachments. If it is nil, they are ignored. After an
	// error, the restore is incomplete and can be repeated.
	Attachments func(map[string][]byte) error
}

// Restored is the result of a restore.
type Restored struct {
	backup.Header
	Lost []string // secrets that can't be decrypted, with the consequence and the remedy
}

// restoringFileName is the name of a file that exists during a restore. A node that is started
// after an interrupted restore would otherwise create an empty cluster.
const restoringFileName = "restoring"

// interruptedRestore returns the *[member.Refusal] for a data directory in which a restore was interrupted.
func interruptedRestore(dir string) error {
	if exists(filepath.Join(dir, survivorFolder, survivorBackup)) {
		return &member.Refusal{Reason: fmt.Sprintf("the recovery of %s was interrupted; run `tallygate recover` again before you start the node", dir)}
	}
	return &member.Refusal{Reason: fmt.Sprintf("restoring a backup into %s was interrupted; run `tallygate restore` again before you start the node", dir)}
}

// replacedPrefix is the name prefix of the directories to which restores move the replaced files.
const replacedPrefix = "replaced-"

// restoredFileName is the name of a file that lists the IDs of the clusters that were restored or replaced, one per line. The
// operator's key file may still belong to such a cluster.
const restoredFileName = "restored"

func restoredFrom(dir string) []string {
	b, _ := os.ReadFile(filepath.Join(dir, restoredFileName)) // usually missing
	return strings.Fields(string(b))
}

// noteRestored adds two IDs to the file restoredFileName: the backup's cluster, and the cluster that the restore replaces.
func noteRestored(dir, clusterID string) error {
	ids := append(restoredFrom(dir), clusterID)
	if key, err := keys.ReadKey(filepath.Join(dir, keyFileName)); err == nil {
		ids = append(ids, key.ClusterID)
	}

	slices.Sort(ids)
	lines := strings.Join(slices.Compact(ids), "\n") + "\n"
	return durable.WriteFile(filepath.Join(dir, restoredFileName), []byte(lines))
}

// catalogFiles are the files and directories in a data directory that belong to its cluster.
var catalogFiles = []string{"raft", "keys", keyFileName, "replica"}

// HasCatalog reports whether a data directory contains a catalog or its keys.
func HasCatalog(dir string) bool {
	return slices.ContainsFunc(catalogFiles, func(name string) bool { return exists(filepath.Join(dir, name)) })
}

// CheckRestore returns the *[member.Refusal] that [Restore] would return for a data directory, without changing it.
func CheckRestore(dir string, replace bool) error {
	if replace || exists(filepath.Join(dir, restoringFileName)) {
		return nil
	}

	for _, name := range catalogFiles {
		if exists(filepath.Join(dir, name)) {
			return &member.Refusal{Reason: fmt.Sprintf("%s already contains the data of a node (%s); to keep its events and replace its catalog, add --replace, otherwise restore into an empty --data-dir", dir, name)}
		}
	}
	return nil
}

// StoredCatalog returns the catalog that a stopped node served last, or that a restore installed afterwards. The view is
// empty if no catalog is stored. With an error, StoredCatalog returns what it could read.
//
// After an interrupted restore, it returns the catalog that was moved aside, because the statistics may still belong to
// that catalog.
func StoredCatalog(dir string) (*catalog.View, error) {
	for view, err := range StoredCatalogs(dir) {
		return view, err
	}
	return catalog.NewStore().View(), nil
}

// StoredCatalogs yields the [StoredCatalog], and then the catalogs that earlier restores have replaced, the latest first.
func StoredCatalogs(dir string) iter.Seq2[*catalog.View, error] {
	var places []string
	aside, err := os.ReadFile(filepath.Join(dir, restoringFileName))
	leftOver := err == nil && len(aside) == 0
	if !leftOver {
		places = append(places, dir)
	}

	entries, _ := os.ReadDir(dir) // a new directory has none
	for _, e := range slices.Backward(entries) {
		if strings.HasPrefix(e.Name(), replacedPrefix) {
			places = append(places, filepath.Join(dir, e.Name()))
		}
	}

	return func(yield func(*catalog.View, error) bool) {
		for _, place := range places {
			view, err := catalogIn(place)
			if (err != nil || view.Version() > 0) && !yield(view, err) {
				return
			}
		}
	}
}

// catalogIn reads the catalogFiles in a directory. A restored node has no replica until it runs.
func catalogIn(dir string) (*catalog.View, error) {
	if exists(filepath.Join(dir, "replica")) {
		view, err := replication.ReadStored(dir)
		if err != nil || view.Version() > 0 {
			return view, err
		}
	}
	return consensus.ReadBeginning(dir)
}

// Restore creates a new cluster from a backup in a data directory. The node must not run, and is then started normally. An
// interrupted restore can be repeated. Errors: a *[member.Refusal] if the directory contains a catalog and Replace is not set, and any
// error from reading the backup.
func Restore(o RestoreOptions) (*Restored, error) {
	restoring := filepath.Join(o.Dir, restoringFileName)
	// While the former files are being moved aside, the marker file names their destination. Once the marker is empty, any
	// catalog files in the directory are left over from the interrupted restore.
	aside, err := os.ReadFile(restoring)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := CheckRestore(o.Dir, o.Replace); err != nil {
		return nil, err
	}

	leftOver := err == nil && len(aside) == 0
	replaced, err := filesToReplace(o.Dir, leftOver)
	if err != nil {
		return nil, err
	}
	b, err := o.readBackup()
	if err != nil {
		return nil, err
	}

	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, err
	}
	if err := noteRestored(o.Dir, b.ClusterID); err != nil {
		return nil, err
	}
	if len(replaced) > 0 {
		if len(aside) == 0 {
			aside = []byte(replacedPrefix + time.Now().UTC().Format("20060102T150405.000Z"))
		}
		if err := moveAside(o.Dir, string(aside), replaced); err != nil {
			return nil, err
		}
	}

	if err := durable.WriteFile(restoring, nil); err != nil {
		return nil, err
	}
	if err := noteLostVoter(o.Dir, o.LostVoter); err != nil {
		return nil, err
	}
	lost, err := o.createCluster(b)
	if err != nil {
		return nil, err
	}
	if o.Attachments != nil {
		if err := o.Attachments(b.Attachments); err != nil {
			return nil, err
		}
	}
	if err := durable.Remove(restoring); err != nil {
		return nil, err
	}
	return &Restored{Header: b.Header, Lost: lost}, nil
}

// filesToReplace returns the catalogFiles that exist in a data directory. If they are left over from an
// interrupted restore, it deletes them instead.
func filesToReplace(dir string, leftOver bool) (names []string, err error) {
	for _, name := range catalogFiles {
		if leftOver {
			if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
				return nil, err
			}
		}
		if exists(filepath.Join(dir, name)) {
			names = append(names, name)
		}
	}
	return names, nil
}

// readBackup reads the backup, and unlocks it with the original cluster's key if that is given.
func (o RestoreOptions) readBackup() (*backup.Backup, error) {
	b, err := backup.Read(o.Backup, o.Passphrase)
	if err != nil || o.OldKeyFile == "" {
		return b, err
	}

	key, err := keys.ReadKey(o.OldKeyFile)
	if err != nil {
		return nil, err
	}
	return b, b.Unlock(key)
}

// createCluster writes new keys, and a log with the backup's catalog. It returns [Restored.Lost].
func (o RestoreOptions) createCluster(b *backup.Backup) (lost []string, err error) {
	logger := o.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{opts: Options{Dir: o.Dir, NodeID: o.NodeID, Logger: logger}, log: logger}

	if err := c.newKeys(); err != nil {
		return nil, err
	}
	// With a certificate, the node starts as a member of its new cluster, even if its settings have
	// --join.
	if err := c.signSelf(); err != nil {
		return nil, err
	}

	sealer := keys.NewSealer(c.ring)
	made, err := b.Restore(sealer)
	if err != nil {
		return nil, err
	}
	if o.Former != nil {
		made.View, _ = made.View.WithErasuresOf(o.Former)
	}
	if o.Adapt != nil {
		made.View, err = o.Adapt(made.View, sealer)
		if err != nil {
			return nil, err
		}
	}
	return made.Lost, consensus.Begin(o.Dir, o.NodeID, o.NodeID, made.View, logger)
}

// moveAside moves files from the data directory to the subdirectory named by "aside". If the move is interrupted, the node
// refuses to start, and the next restore completes the move.
func moveAside(dir, aside string, files []string) error {
	if err := durable.WriteFile(filepath.Join(dir, restoringFileName), []byte(aside)); err != nil {
		return err
	}

	if err := os.MkdirAll(filepath.Join(dir, aside), 0o700); err != nil {
		return err
	}
	for _, name := range files {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(dir, aside, name)); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(filepath.Join(dir, aside)), durable.SyncDir(dir))
}
