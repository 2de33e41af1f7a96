package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/scripts/sample"
)

// project names the packages of the demo's catalog.
var project = sample.Project{Owner: "demo", Domain: demoHost, Image: "hello", File: "hello-cli", Python: "demo-hello", Events: "hello-events"}

// madeUpFile marks a data directory with made-up events. The file contains the time at which these events end.
const madeUpFile = "MADE-UP-EVENTS"

// madeUpUntil returns the end of the made-up events in a data directory, or the zero time if it has none.
func madeUpUntil(dataDir string) time.Time {
	text, _ := os.ReadFile(filepath.Join(dataDir, madeUpFile))
	until, _ := time.Parse(time.RFC3339, firstLine(string(text)))
	return until
}

// forgetLastRun keeps the time between two runs of the demo from counting as an outage. A directory without made-up events
// may be a real node's, and stays as it is.
func forgetLastRun(dataDir string) error {
	if madeUpUntil(dataDir).IsZero() {
		return nil
	}
	return os.RemoveAll(filepath.Join(dataDir, "uptime", "last-ran"))
}

// isNew reports whether a file or directory doesn't exist yet.
func isNew(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// createWithEvents creates a data directory with the demo's catalog and made-up events. If this fails or is
// interrupted, the directory is removed, so that the next start begins again.
func createWithEvents(ctx context.Context, n *node, origin string, until time.Time) (err error) {
	if err := os.Mkdir(n.dataDir, 0o700); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(n.dataDir))
		}
	}()

	if err := importYear(ctx, n, origin, until); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(n.dataDir, madeUpFile), []byte(until.Format(time.RFC3339)+"\nAll events before this time are made up.\n"), 0o600)
}

// importYear starts the node, imports the made-up requests, and stops it.
//
// The node uses the database of made-up networks only during the import. That database covers no real client, and it would keep
// `tallygate geo update` from installing the real databases.
func importYear(ctx context.Context, n *node, origin string, until time.Time) error {
	files, err := os.MkdirTemp(n.dataDir, "made-up-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(files)

	networks, err := sample.WriteNetworks(files)
	if err != nil {
		return err
	}

	// Don't use the demo's ports, so that no real download is recorded during the import.
	if err := n.start(aloneAt(anyPort, anyPort), networks...); err != nil {
		return err
	}
	defer n.stop()

	if err := createPackages(ctx, n, origin, until); err != nil {
		return err
	}
	return sample.Year{Project: project, End: until, Sparse: n.sparse}.Import(ctx, files, n.command)
}

// createPackages applies the catalog, and marks its charts as made up.
func createPackages(ctx context.Context, n *node, origin string, until time.Time) error {
	if _, err := n.waitReady(ctx); err != nil {
		return err
	}
	if err := n.applyCatalog(ctx, origin, true); err != nil {
		return err
	}

	// Charts end with the last whole day.
	yesterday := until.UTC().AddDate(0, 0, -1).Format(time.DateOnly)
	_, err := n.command(ctx, "create", "organization-note", project.Owner, "date="+yesterday, "shared=true",
		"text=These downloads and companies are made up")
	return err
}
