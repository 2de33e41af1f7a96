package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/scripts/sample"
)

// project has the packages of the demo's catalog.
var project = sample.Project{Owner: "demo", Image: "hello", File: "hello-cli", Python: "demo-hello", Events: "hello-events"}

// madeUpFile marks a data directory with made-up events. It has the time at which they end.
const madeUpFile = "MADE-UP-EVENTS"

// madeUpUntil returns the end of the made-up events in a data directory, or the zero time if it has none.
func madeUpUntil(dataDir string) time.Time {
	text, _ := os.ReadFile(filepath.Join(dataDir, madeUpFile))
	until, _ := time.Parse(time.RFC3339, firstLine(string(text)))
	return until
}

// isNew reports whether a directory doesn't exist yet.
func isNew(dir string) bool {
	_, err := os.Lstat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

// createWithEvents creates a data directory with the demo's catalog and made-up events. The node creates
// the database, and must be stopped while that is filled. If this fails or is interrupted, the directory is
// removed, so that the next start begins again.
func createWithEvents(ctx context.Context, n *node, origin string, until time.Time) (err error) {
	if err := os.Mkdir(n.dataDir, 0o700); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(n.dataDir))
		}
	}()
	// Other ports than the demo's, so that no real download is recorded meanwhile.
	if err := n.start("127.0.0.1:0", "127.0.0.1:0"); err != nil {
		return err
	}
	ids, err := createPackages(ctx, n, origin, until)
	n.stop()
	if err != nil {
		return err
	}
	if err := project.Insert(ctx, n.dataDir, ids, until); err != nil {
		return fmt.Errorf("make up events: %w", err)
	}
	return os.WriteFile(filepath.Join(n.dataDir, madeUpFile), []byte(until.Format(time.RFC3339)+"\nAll events before this time are made up.\n"), 0o600)
}

// createPackages applies the catalog, marks its charts as made up, and returns the IDs of the packages.
func createPackages(ctx context.Context, n *node, origin string, until time.Time) (map[string]string, error) {
	if _, err := n.waitReady(ctx); err != nil {
		return nil, err
	}
	if err := n.applyCatalog(ctx, origin, true); err != nil {
		return nil, err
	}
	// Charts end with the last whole day.
	if _, err := n.command(ctx, "create", "organization-note", project.Owner, "date="+until.UTC().AddDate(0, 0, -1).Format(time.DateOnly), "shared=true",
		"text=These downloads and companies are made up"); err != nil {
		return nil, err
	}
	packages, err := n.command(ctx, "get", "package", project.Owner, "--output", "json")
	if err != nil {
		return nil, err
	}
	return sample.IDs(packages)
}
