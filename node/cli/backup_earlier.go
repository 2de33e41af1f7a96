package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/keys"
)

// lastCompleteBackup returns the newest backup with complete statistics among the files that [seriesOf] finds, or nil.
func lastCompleteBackup(file, secret string) *status.EarlierBackup {
	for _, info := range seriesOf(file) {
		path := filepath.Join(filepath.Dir(file), info.Name())
		copied, err := statisticsIn(path, secret)

		isComplete := err == nil && copied.Lacks == "" && len(copied.Longer) == 0
		if isComplete && copied.History != nil {
			return &status.EarlierBackup{Name: path, History: copied.History}
		}
	}
	return nil
}

// checkOldest returns an error if the oldest backup in a file's series uses a different passphrase. A script would delete that
// backup next, and without the passphrase we can't check that the new backup contains its events. This happens if a lost server
// is set up again before its backup is restored.
func checkOldest(file, secret string) error {
	series := seriesOf(file)
	if len(series) == 0 {
		return nil
	}

	path := filepath.Join(filepath.Dir(file), series[len(series)-1].Name())
	_, err := statisticsIn(path, secret)
	if errors.Is(err, keys.ErrPassphrase) || errors.Is(err, backup.ErrUnsealed) {
		return fmt.Errorf("the backup was saved, but it may lack events of %s, which has another passphrase; "+
			"restore the earlier backups if you need them, and move them to another folder", path)
	}
	return nil
}

var digitRuns = regexp.MustCompile(`[0-9]+`)

// seriesOf returns the files in the same folder as the given file whose names differ from its name only in their digits, newest
// first.
func seriesOf(file string) (series []fs.FileInfo) {
	pattern := func(name string) string { return digitRuns.ReplaceAllString(name, "0") }

	entries, _ := os.ReadDir(filepath.Dir(file)) // a script that can't list backups can't find old ones to delete either
	for _, entry := range entries {
		if !entry.Type().IsRegular() || pattern(entry.Name()) != pattern(filepath.Base(file)) {
			continue
		}
		if info, err := entry.Info(); err == nil {
			series = append(series, info)
		}
	}

	slices.SortFunc(series, func(a, b fs.FileInfo) int {
		return cmp.Or(b.ModTime().Compare(a.ModTime()), cmp.Compare(b.Name(), a.Name()))
	})
	return series
}

// statisticsIn reads the beginning of a backup. copied is zero if it has no statistics.
func statisticsIn(path, secret string) (copied status.CopyInfo, err error) {
	f, err := os.Open(path)
	if err != nil {
		return copied, err
	}
	defer f.Close()

	r := bufio.NewReader(f)
	if !backup.IsFull(r) {
		return copied, nil
	}
	full, err := backup.OpenFull(r, secret)
	if err != nil {
		return copied, err
	}

	err = json.Unmarshal(full.Description, &copied)
	return copied, err
}
