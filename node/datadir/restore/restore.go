// Package restore checks backups, and brings them into the data directory of a stopped node. A backup is a file of
// `tallygate backup`, or the archive of --archive-url.
//
// The whole backup is first read and checked in a staging folder, so a backup that is refused changes nothing.
package restore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/enrich"
	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/node/datadir"
)

// Target is the data directory into which a backup is restored.
type Target struct {
	Dir     string
	Replace bool  // replace an existing catalog; see [cluster.RestoreOptions]
	Memory  int64 // memory limit for restoring the statistics, in bytes; zero: the store's default

	DiscardDecisions bool // also undo what was withdrawn, revoked, closed, disabled or removed after the backup
	Resume           bool // don't pause the restored cluster, even if it may be a copy
}

// Result describes a finished restore.
type Result struct {
	Contents // the backup's contents, except that the statistics' summary describes the merged store

	Lost        []string // secrets that can't be decrypted, with the consequence and the remedy
	Corrections []string // notes for the operator on what became of the directory's erasures and exclusions
	Histories   []string // notes for the operator on which package histories were joined, and which stay apart
	Decisions   []string // notes for the operator on the later decisions that were kept
	KnowsLater  bool     // the directory's current catalog was a later state of the backup's, and its decisions were kept
	HasSalt     bool     // this month's visitors will be recognized
	HasStore    bool     // the directory has statistics, from the backup or from before
	Merged      bool     // the directory's earlier statistics were merged in
	SetAside    string   // the folder to which an unreadable database was moved, or ""
	HasCatalog  bool     // the directory has a catalog, from the backup or from before

	// Paused is the reason why the restored cluster is a paused copy, or empty; see [catalog.Setup.Paused].
	Paused string

	Retention *time.Duration // the retention saved in the directory; zero: forever; nil: unknown

	// ArchiveToMerge is the URL of the archive that is configured in a backup file's catalog, or "". That archive may contain
	// events that are newer than the backup.
	ArchiveToMerge string

	// GivenUp counts the events that were in the directory's missing or damaged month files, and that the backup lacks too. Its
	// keys are months such as 2026-03.
	GivenUp map[string]int64
	// DamagedFiles is the folder in which these damaged month files were set aside, or "" if none of them existed any more.
	DamagedFiles string
}

// stagingFolder is where a restore unpacks its backup. It is created in storeFolder if that folder exists, and otherwise
// directly in the data directory.
const stagingFolder = "restore.tmp"

// Folders of a data directory.
const (
	storeFolder = "analytics"
	spoolFolder = "spool"
)

// CheckFinished returns an error if a restore into a new data directory was interrupted. The node must not start then, because
// it would create an empty cluster in place of the restored cluster. Otherwise, CheckFinished deletes leftover staging folders.
func CheckFinished(dir string) error {
	hasNode := datadir.HasNodeID(dir) && cluster.HasCatalog(dir) // a restore saves the ID before the catalog
	for _, staging := range []string{filepath.Join(dir, stagingFolder), filepath.Join(dir, storeFolder, stagingFolder)} {
		if exists(staging) && !hasNode {
			return fmt.Errorf("restoring a backup into %s was interrupted; run `tallygate restore` again, or remove %s to start without the backup", dir, staging)
		}
	}

	if err := removeStaging(dir); err != nil {
		return fmt.Errorf("clean up after a restore: %w", err)
	}
	return nil
}

// removeStaging deletes the unpacked backup data that an interrupted restore has left. This data may contain
// values that were erased later.
func removeStaging(dir string) error {
	return errors.Join(
		os.RemoveAll(filepath.Join(dir, stagingFolder)),
		os.RemoveAll(filepath.Join(dir, storeFolder, stagingFolder)),
		os.RemoveAll(filepath.Join(dir, storeFolder, store.IncomingFolder)), // used by [store.AddTo] during a merge
	)
}

// Run restores a backup. The backup's catalog begins a new cluster, and the backup's statistics are merged with the statistics
// in the data directory. An interrupted run can be repeated.
func Run(ctx context.Context, from Source, to Target) (*Result, error) {
	b, err := from.open(ctx)
	if err != nil {
		return nil, err
	}
	defer b.close() //nolint:errcheck // it was only read

	r := &run{
		backup:   b,
		Target:   to,
		storeDir: filepath.Join(to.Dir, storeFolder),
		staging:  filepath.Join(to.Dir, stagingFolder),
		local:    datadir.HasNodeID(to.Dir) && datadir.SameDisk(to.Dir, from.Location),
	}
	if exists(r.storeDir) {
		r.staging = filepath.Join(r.storeDir, stagingFolder) // the store may be on another disk than the data directory
	}
	if err := datadir.Change(to.Dir, func() error { return r.restore(ctx) }); err != nil {
		return nil, err
	}

	r.result.Contents = b.Contents
	r.result.HasStore = exists(filepath.Join(r.storeDir, store.DatabaseFile))
	r.result.HasCatalog = cluster.CheckRestore(to.Dir, false) != nil
	if from.StatisticsOnly {
		r.result.Catalog = nil
	}
	return &r.result, nil
}

// run is one restore.
type run struct {
	Target
	backup            *opened
	storeDir, staging string

	// local is true if an existing node restores a backup from its own disk, which doesn't prove that a copy exists elsewhere.
	// It is false on a new server, where the backup must have come from elsewhere.
	local bool

	// Only a [Recovery] sets these; see [cluster.RestoreOptions].
	lostVoter string
	adapt     func(*catalog.View, *keys.Sealer) (*catalog.View, error)

	former          *catalog.View    // the data directory's catalog before the restore
	formerIsDamaged bool             // former is only the part that could be read
	later           *catalog.View    // the catalog whose decisions are kept; may be nil
	pairs           []pair           // packages whose histories are joined
	spoolIsStaged   bool             // the staged store contains all events of the spool
	gaps            []ingest.Gap     // gaps found while reading the spool
	staged          string           // directory of the store that replaces the one in storeDir; empty: none
	positions       []store.Position // the backup's stream positions; set only if the store in storeDir has gaps
	storeIsWhole    bool             // the store in storeDir lacks no month file, and the restore keeps all its events
	isOnlyServer    bool             // the restored catalog takes the place of one that ran on this node alone, and wasn't paused
	unreadable      bool             // the store in storeDir can't be read
	damaged         []string         // damaged month files to set aside; see [store.Loss]
	result          Result
}

func (r *run) replacesCatalog() bool { return r.backup.Catalog != nil && !r.backup.StatisticsOnly }

// continuesDatabase reports whether the restored store has all that the node has archived, so that it may replace those files. If the
// node itself was behind its archive, it notices that when it starts.
func (r *run) continuesDatabase() bool {
	return r.isOnlyServer && r.storeIsWhole && r.backup.archive == nil
}

// storeIn returns the options for the store in a directory.
func (r *run) storeIn(dir string) store.Options {
	return store.Options{Dir: dir, MemoryLimit: r.Memory}
}

func (r *run) restore(ctx context.Context) (err error) {
	withCatalog := r.replacesCatalog()
	if withCatalog {
		if err := cluster.CheckRestore(r.Dir, r.Replace); err != nil {
			return err
		}
	}

	if err := errors.Join(removeStaging(r.Dir), os.Mkdir(r.staging, 0o700)); err != nil {
		return fmt.Errorf("prepare a folder for the restore: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.staging), durable.SyncDir(r.Dir)) }()

	r.readFormerCatalog()
	if withCatalog {
		r.findPairs()
		r.noteEndedExclusions()
	}
	if withCatalog && !r.DiscardDecisions {
		r.later, r.result.KnowsLater = r.laterCatalog()
	}
	erasing, err := r.findErasures()
	if err != nil {
		return err
	}

	hasStore := exists(filepath.Join(r.storeDir, store.DatabaseFile))
	joinsEvents := len(r.pairs) > 0 && (hasStore || spool.HasStream(filepath.Join(r.Dir, spoolFolder)))
	if joinsEvents && !hasStore {
		r.noteHistory("the spool's events move into a new database; run this node without --no-analytics, at least until another node has copied them")
	}

	switch {
	case r.backup.Statistics != nil || joinsEvents:
		if err := r.stageStatistics(ctx, erasing); err != nil {
			return err
		}
	case hasStore && withCatalog:
		r.storeIsWhole = true
		r.checkKeptStore(ctx)
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	if err := r.keepRetention(); err != nil {
		return fmt.Errorf("save the retention: %w", err)
	}
	if !withCatalog {
		return errors.Join(r.pauseNewCluster(), r.installStatistics())
	}
	if err := r.installAll(); err != nil {
		return err
	}
	return r.noteBackup(datadir.Copied{Catalog: true, Local: r.local}, r.backup.CatalogTime)
}

func (r *run) noteBackup(copied datadir.Copied, made time.Time) error {
	if err := datadir.NoteBackup(r.Dir, copied, made); err != nil {
		return fmt.Errorf("record the time of the backup: %w", err)
	}
	return nil
}

// stageStatistics builds a store in the staging folder that merges the backup's statistics with the data directory's statistics.
// If the parameter "erasing" isn't nil, that catalog's erasures are applied to that store.
func (r *run) stageStatistics(ctx context.Context, erasing *catalog.View) (err error) {
	b := r.backup

	r.staged = r.staging
	switch {
	case b.archive != nil:
		b.archive.StreamsExist = exists(filepath.Join(r.Dir, spoolFolder))
		r.staged, err = b.archive.Rebuild(ctx, r.storeIn(r.staging))
		b.describeArchive()
	case b.database != nil:
		err = store.Unpack(ctx, r.storeIn(r.staged), b.database, b.copied.Contents)
	default:
		err = store.Create(ctx, r.storeIn(r.staged))
	}
	if err != nil {
		return fmt.Errorf("unpack the statistics: %w", err)
	}

	if exists(filepath.Join(r.storeDir, peers.GapsFile)) {
		if r.positions, err = store.PositionsOf(ctx, r.storeIn(r.staged)); err != nil {
			return fmt.Errorf("find the gaps that the backup fills: %w", err)
		}
	}

	if exists(r.storeDir) {
		b.Progress("merging with the events in "+r.Dir, 0, -1, false)
		hadStore := exists(filepath.Join(r.storeDir, store.DatabaseFile))
		err := store.AddTo(ctx, r.storeIn(r.storeDir), r.staged)
		r.result.Merged = hadStore && err == nil
		r.unreadable = errors.Is(err, store.ErrUnreadable)
		if err != nil && !r.unreadable {
			return fmt.Errorf("merge the backup with the node's events: %w", err)
		}
	}
	if r.result.Merged {
		loss, err := store.GivenUp(ctx, r.storeIn(r.storeDir), r.staged)
		if err != nil {
			return fmt.Errorf("compare the backup with missing month files: %w", err)
		}
		r.result.GivenUp, r.damaged, r.storeIsWhole = loss.Events, loss.Files, !loss.LacksFiles
	}

	if err := r.joinHistories(ctx); err != nil {
		return fmt.Errorf("join the histories of packages: %w", err)
	}

	if erasing != nil {
		b.Progress("erasing variables", 0, -1, false)
		if err := store.Correct(ctx, r.storeIn(r.staged), erasing); err != nil {
			return fmt.Errorf("erase variables from the restored events: %w", err)
		}
	}

	if b.Statistics == nil {
		return nil
	}
	b.Statistics.MayHaveMore = false
	b.Statistics.Summary, err = store.Summarize(ctx, r.storeIn(r.staged))
	if err != nil {
		return fmt.Errorf("check the restored statistics: %w", err)
	}
	return nil
}

// keepRetention saves the longer of the data directory's retention and the backup's retention. It must run before any rows are
// installed, so that a shorter retention can't delete them.
func (r *run) keepRetention() (err error) {
	var reported, ofBackup *time.Duration
	if r.backup.Statistics != nil {
		ofBackup = r.backup.Statistics.Retention
	}
	if datadir.HasNodeID(r.Dir) {
		id, err := datadir.NodeID(r.Dir)
		if err != nil {
			return err
		}
		reported = spool.SavedRetention(filepath.Join(r.Dir, spoolFolder), id)
	}

	if err := os.MkdirAll(r.storeDir, 0o700); err != nil {
		return err
	}
	r.result.Retention, err = retention.Restore(r.storeDir, reported, ofBackup)
	return err
}

// installAll creates the restored cluster, and installs the salts and the statistics. A node can't start until
// all of them are in place.
func (r *run) installAll() error {
	id, err := datadir.NodeID(r.Dir)
	if err != nil {
		return err
	}

	b := r.backup
	made, err := cluster.Restore(cluster.RestoreOptions{
		Dir:        r.Dir,
		NodeID:     id,
		Backup:     bytes.NewReader(b.catalog),
		Passphrase: b.Passphrase,
		OldKeyFile: b.OldKeyFile,
		Replace:    r.Replace,
		Former:     r.former,
		LostVoter:  r.lostVoter,
		Adapt: func(view *catalog.View, sealer *keys.Sealer) (*catalog.View, error) {
			return r.onCatalog(view, sealer, id)
		},
		Attachments: func(map[string][]byte) (err error) {
			// Forget the spool's readers, or the spool would keep events for the nodes of the old cluster.
			if err := os.RemoveAll(filepath.Join(r.Dir, spoolFolder, "readers.json")); err != nil {
				return fmt.Errorf("reset the spool's readers: %w", err)
			}
			if r.result.HasSalt, err = enrich.RestoreSalts(filepath.Join(r.Dir, "salts"), b.Salts, time.Now()); err != nil {
				return fmt.Errorf("restore the salts: %w", err)
			}
			return r.installStatistics()
		},
	})
	if err != nil {
		return fmt.Errorf("create the restored cluster: %w", err)
	}

	r.result.Lost = made.Lost
	return nil
}

// installStatistics puts the staged store in place, if there is one, and lets the node continue the archive.
func (r *run) installStatistics() (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("install the statistics: %w", err)
		}
	}()

	succession := r.succession()
	if r.unreadable {
		if err := r.setStoreAside(); err != nil {
			return fmt.Errorf("set the unreadable database aside: %w", err)
		}
	}
	if archive := r.backup.archive; archive != nil && archive.KeepsLonger() {
		if err := store.Hold(r.storeDir, archive.ID()); err != nil {
			return fmt.Errorf("hold old events for the archive: %w", err)
		}
	}
	if r.staged == "" {
		return succession.Save(r.storeDir)
	}

	if err := r.keepDamagedFiles(); err != nil {
		return fmt.Errorf("set damaged month files aside: %w", err)
	}
	if err := r.recordGaps(); err != nil {
		return err
	}

	// The archive may contain events that are newer than the backup. With a new database ID, the node won't overwrite their files.
	if !r.continuesDatabase() {
		if succession.Database, err = archive.NewDatabaseID(r.storeDir); err != nil {
			return err
		}
	}
	if err := store.Install(r.staged, r.storeDir); err != nil {
		return err
	}
	if err := succession.Save(r.storeDir); err != nil {
		return err
	}
	if err := r.discardSpool(); err != nil {
		return fmt.Errorf("empty the spool: %w", err)
	}

	if r.backup.Statistics == nil {
		return nil
	}
	if err := r.fillGaps(); err != nil {
		return err
	}
	if err := archive.NoteMerged(r.storeDir, archive.Place(r.backup.Location)); err != nil {
		return err
	}

	if made := r.backup.Statistics.Time; !made.IsZero() {
		return r.noteBackup(datadir.Copied{Statistics: true, Local: r.local}, made)
	}
	return nil
}

// fillGaps removes the store's recorded gaps that the backup has filled. It ignores an incomplete backup, which may have the
// same gaps despite its positions.
func (r *run) fillGaps() error {
	path := filepath.Join(r.storeDir, peers.GapsFile)
	if !exists(path) || r.backup.Statistics.Lacks != "" {
		return nil
	}

	gaps, err := peers.OpenGaps(path)
	if err != nil {
		return err
	}
	return gaps.Fill(r.positions)
}

const asidePrefix = "damaged-"

func (r *run) asideFolder() string {
	return filepath.Join(r.storeDir, asidePrefix+time.Now().UTC().Format("20060102T150405Z"))
}

// keepDamagedFiles sets aside the damaged month files that the backup doesn't replace. Most of their rows may still be readable.
func (r *run) keepDamagedFiles() error {
	for _, name := range r.damaged {
		r.result.DamagedFiles = cmp.Or(r.result.DamagedFiles, r.asideFolder())

		month := filepath.Dir(name)
		dir := filepath.Join(r.result.DamagedFiles, filepath.Base(filepath.Dir(month)), filepath.Base(month))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}

		// A hard link leaves the former store intact if the restore is interrupted. On file systems without hard links, move the file.
		kept := filepath.Join(dir, filepath.Base(name))
		err := os.Link(name, kept)
		if err != nil {
			err = os.Rename(name, kept)
		}
		if err := errors.Join(err, durable.SyncDir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// notSetAside lists the entries of the store's directory that don't belong to the unreadable database. Without the retention and
// the hold, the node could delete restored rows. Only root may move the lost+found of a mount point.
var notSetAside = []string{stagingFolder, retention.File, store.HoldFile, archive.LeftoversFile, "lost+found"}

// setStoreAside moves the store's files into a new subfolder. It doesn't rename the store's directory, which may be a mount point.
func (r *run) setStoreAside() error {
	entries, err := os.ReadDir(r.storeDir)
	if err != nil {
		return err
	}
	r.result.SetAside = r.asideFolder()
	if err := os.Mkdir(r.result.SetAside, 0o700); err != nil {
		return err
	}

	for _, e := range entries {
		if slices.Contains(notSetAside, e.Name()) || strings.HasPrefix(e.Name(), asidePrefix) {
			continue
		}
		if err := os.Rename(filepath.Join(r.storeDir, e.Name()), filepath.Join(r.result.SetAside, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
