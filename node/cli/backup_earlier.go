package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/backup"
)

// lastCompleteBackup returns the newest backup of a file's series that has all statistics, or nil.
func lastCompleteBackup(file, secret string) *status.EarlierBackup {
	for _, info := range seriesOf(file) {
		path := filepath.Join(filepath.Dir(file), info.Name())
		copied, ok := statisticsIn(path, secret)

		isComplete := ok && copied.Lacks == "" && len(copied.Longer) == 0
		if isComplete && copied.History != nil {
			return &status.EarlierBackup{Name: path, History: copied.History}
		}
	}
	return nil
}

var digitRuns = regexp.MustCompile(`[0-9]+`)

// seriesOf returns the files in a file's folder whose names differ from its name only in their numbers, newest first.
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

// statisticsIn reads the beginning of a backup. ok is false if it has no statistics, is damaged, or has another passphrase.
func statisticsIn(path, secret string) (copied status.CopyInfo, ok bool) {
	f, err := os.Open(path)
	if err != nil {
		return copied, false
	}
	defer f.Close()

	r := bufio.NewReader(f)
	if !backup.IsFull(r) {
		return copied, false
	}
	full, err := backup.OpenFull(r, secret)
	if err != nil {
		return copied, false
	}

	err = json.Unmarshal(full.Description, &copied)
	return copied, err == nil
}
