package datadir

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// These files have the times at which the node last copied the catalog and the statistics.
const (
	lastCatalogFile    = "last-backup"
	lastStatisticsFile = "last-backup-of-statistics"
)

// Copied describes what a backup contains.
type Copied struct{ Catalog, Statistics bool }

// NoteBackup records the time of a backup.
func NoteBackup(dir string, copied Copied, at time.Time) error {
	text := []byte(at.UTC().Format(time.RFC3339Nano) + "\n")
	var errs []error
	for name, has := range map[string]bool{lastCatalogFile: copied.Catalog, lastStatisticsFile: copied.Statistics} {
		if has {
			errs = append(errs, durable.WriteFile(filepath.Join(dir, name), text))
		}
	}
	return errors.Join(errs...)
}

// LastBackup returns the times of [NoteBackup]. They are zero if there is none, or its file is damaged.
func LastBackup(dir string) (catalog, statistics time.Time) {
	read := func(name string) time.Time {
		text, _ := os.ReadFile(filepath.Join(dir, name))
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

// LastHalfBackup returns what [NoteHalfBackup] saved. It is zero if there is none, or its file is damaged.
func LastHalfBackup(dir string) (half status.HalfBackup) {
	text, _ := os.ReadFile(filepath.Join(dir, halfBackupFile))
	_ = json.Unmarshal(text, &half)
	return half
}

// SameDisk reports whether a directory is on the file system of the statistics, as it is while its own disk isn't mounted.
func SameDisk(dir, other string) bool {
	var ours, theirs syscall.Stat_t
	return syscall.Stat(filepath.Join(dir, "analytics"), &ours) == nil && syscall.Stat(other, &theirs) == nil && ours.Dev == theirs.Dev
}
