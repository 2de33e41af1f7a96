package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// The files of a finished day never change, but those below _recent are replaced. If they came from another cluster or
// database, they may be the only copy of events that this one lacks, as after a restore.

const (
	// writerPrefix, followed by a cluster's ID, is the name of the file that says who wrote the recent files. The ID is in the name,
	// because the export's keys may be unable to read.
	writerPrefix = listDir + "written-by-"

	// databasePrefix, followed by a [DatabaseID], names a file for each database whose node has written them.
	databasePrefix = listDir + "written-from-"

	asideDir = "_set-aside/"
)

// takeOver copies others' recent files to asideDir, and then marks them as this cluster's. lists are the files of listDir.
func (e *Export) takeOver(ctx context.Context, lists map[string]Object) error {
	if e.opts.Cluster == nil {
		return nil
	}
	to := e.opts.Destination
	own, created := e.opts.Cluster()

	markers := []string{writerPrefix + own}
	if e.opts.Database != "" {
		markers = append(markers, databasePrefix+e.opts.Database)
	}
	markers = slices.DeleteFunc(markers, func(name string) bool { _, exists := lists[name]; return exists })

	var others []string
	isNewDatabase := false
	for name := range lists {
		if id, ok := strings.CutPrefix(name, writerPrefix); ok && id != own {
			others = append(others, id)
		}
		isNewDatabase = isNewDatabase || strings.HasPrefix(name, databasePrefix) && slices.Contains(markers, databasePrefix+e.opts.Database)
	}
	if len(markers)+len(others) == 0 {
		return nil
	}

	recent, err := to.List(ctx, recentDir)
	if err != nil {
		return fmt.Errorf("list recent events: %w", err)
	}

	// Each takeover has its own folder, because a cluster may lose events between two of them.
	folder := asideDir + e.opts.Now().UTC().Format("20060102T150405Z") + "/"
	for name, file := range recent {
		isForeign := len(others) > 0 || file.Modified.Before(created) // 0.9.0 didn't say who wrote them
		if !isForeign && !isNewDatabase || strings.HasSuffix(name, planSuffix) {
			continue
		}

		// A new database is usually just that of the next leader, so keys that can't read don't stop the export for it.
		err := e.setAside(ctx, name, folder+strings.TrimPrefix(name, recentDir))
		if err != nil && (isForeign || !errors.Is(err, fs.ErrPermission)) {
			return err
		}
	}

	const text = "This file tells Tallygate who writes _recent.\n"
	for _, name := range markers {
		if err := to.Replace(ctx, name, strings.NewReader(text), int64(len(text))); err != nil {
			return fileError("write", name, err)
		}
	}
	for _, id := range others {
		if err := to.Remove(ctx, writerPrefix+id); err != nil {
			return fileError("delete", writerPrefix+id, err)
		}
	}
	return nil
}

func (e *Export) setAside(ctx context.Context, name, aside string) error {
	to := e.opts.Destination
	_, _, err := put(ctx, to.Replace, e.opts.Dir, aside, func(f *os.File) (int64, error) { return 1, to.Get(ctx, name, f) })

	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s may have events that this node lacks, and can't be copied: %w; let the export's keys read it, or move %s away", name, err, recentDir)
	case err != nil:
		return fileError("set aside", name, err)
	}
	e.log.Warn("an earlier export was set aside; import it if this node lacks its events", "file", aside)
	return nil
}
