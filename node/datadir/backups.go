package datadir

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/node/datadir/disk"
)

// These files record when the catalog and the statistics were last backed up.
const (
	lastCatalogFile    = "last-backup"
	lastStatisticsFile = "last-backup-of-statistics"

	localSuffix = "-on-same-disk" // added to both names for backups on the node's own disk
)

// Copied describes a backup.
type Copied struct {
	Catalog, Statistics bool // what it contains
	Local               bool // it is on the same disk as the original
}

// NoteBackup records the time of a backup.
func NoteBackup(dir string, copied Copied, at time.Time) error {
	text := []byte(at.UTC().Format(time.RFC3339Nano) + "\n")
	var errs []error
	for name, has := range map[string]bool{lastCatalogFile: copied.Catalog, lastStatisticsFile: copied.Statistics} {
		if copied.Local {
			name += localSuffix
		}
		if has {
			errs = append(errs, durable.WriteFile(filepath.Join(dir, name), text))
		}
	}
	return errors.Join(errs...)
}

// LastBackup returns the times that [NoteBackup] recorded for backups on other disks. A time is zero if no backup was recorded,
// or the file with the time is damaged.
func LastBackup(dir string) (catalog, statistics time.Time) { return lastCopies(dir, "") }

// LastLocalBackup is like [LastBackup], for backups on the node's own disk.
func LastLocalBackup(dir string) (catalog, statistics time.Time) { return lastCopies(dir, localSuffix) }

func lastCopies(dir, suffix string) (catalog, statistics time.Time) {
	read := func(name string) time.Time {
		text, _ := os.ReadFile(filepath.Join(dir, name+suffix))
		at, _ := time.Parse(time.RFC3339, strings.TrimSpace(string(text)))
		return at
	}
	return read(lastCatalogFile), read(lastStatisticsFile)
}

const halfBackupFile = "last-half-backup.json"

// NoteHalfBackup records a backup that lacks statistics.
func NoteHalfBackup(dir string, half status.HalfBackup) error {
	text, err := json.Marshal(half)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, halfBackupFile), text)
}

// LastHalfBackup returns what [NoteHalfBackup] saved, or the zero value if that file is missing or damaged.
func LastHalfBackup(dir string) (half status.HalfBackup) {
	text, _ := os.ReadFile(filepath.Join(dir, halfBackupFile))
	_ = json.Unmarshal(text, &half)
	return half
}

// Disks returns the [disk.ID] of the data directory's disk, and a second ID if the statistics are on a separate
// disk. Unknown IDs are omitted.
func Disks(dir string) []string {
	ids := slices.Compact([]string{disk.ID(dir), disk.ID(filepath.Join(dir, "analytics"))})
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" })
}

// SameDisk reports whether a path is on one of the node's [Disks]. This also happens when the disk meant for the path isn't mounted.
func SameDisk(dir, path string) bool { return disk.Among(Disks(dir), disk.ID(path)) }
