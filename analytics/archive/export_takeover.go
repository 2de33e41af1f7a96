package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// The files of a finished day never change, but those below _recent are replaced. If another cluster wrote them, they may be the
// only copy of events that this one lacks, as after a restore.

const (
	// writerPrefix, followed by a cluster's ID, is the name of the file that says who wrote the recent files. The ID is in the name,
	// because the export's keys may be unable to read.
	writerPrefix = listDir + "written-by-"

	asideDir = "_set-aside/"
)

// takeOver copies another cluster's recent files to asideDir, and then marks them as this cluster's. lists are the files of listDir.
func (e *Export) takeOver(ctx context.Context, lists map[string]Object) error {
	if e.opts.Cluster == nil {
		return nil
	}
	to := e.opts.Destination
	own, created := e.opts.Cluster()

	var others []string
	for name := range lists {
		if id, ok := strings.CutPrefix(name, writerPrefix); ok && id != own {
			others = append(others, id)
		}
	}
	if _, isOurs := lists[writerPrefix+own]; isOurs && len(others) == 0 {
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
		if isForeign && !strings.HasSuffix(name, planSuffix) {
			if err := e.setAside(ctx, name, folder+strings.TrimPrefix(name, recentDir)); err != nil {
				return err
			}
		}
	}

	const text = "This file tells Tallygate which cluster writes _recent.\n"
	if err := to.Replace(ctx, writerPrefix+own, strings.NewReader(text), int64(len(text))); err != nil {
		return fileError("write", writerPrefix+own, err)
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
		return fmt.Errorf("%s is another cluster's, and can't be copied: %w; let the export's keys read it, or move %s away", name, err, recentDir)
	case err != nil:
		return fileError("set aside", name, err)
	}
	e.log.Warn("another cluster's export was set aside; import it if this node lacks its events", "file", aside)
	return nil
}
