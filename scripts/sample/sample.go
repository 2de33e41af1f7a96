// Package sample makes up a year of requests for the demo and the screenshots: a growing project with
// fewer downloads at weekends, a release every six weeks, and one company whose CI began to install the
// Python package some weeks ago.
//
// It writes only what a server sees: an access log and reported events. A node imports them, and decides by its own
// rules what counts, who sent it, and from where. So the demo can't show anything that a real node can't know.
package sample

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// Project has the names of the packages that get requests. They and the pixel must be served at Domain.
type Project struct {
	Owner, Domain string

	Image  string // in the repository OWNER/NAME
	File   string // with a route for /dl/VERSION/PLATFORM.tgz, and a pixel with the ID demo-pixel
	Python string
	Events string // gets the variables instance, status, runner, nodes and seconds
}

// Year is a year of a project's requests. Equal values give equal requests.
type Year struct {
	Project
	End time.Time

	// Sparse is for quick tests. It generates requests only on every 14th day and on the first and last four days, and only a
	// tenth of the usual number.
	Sparse bool
}

// Command runs the binary for a node, and returns its output.
type Command func(ctx context.Context, args ...string) (string, error)

// Import writes the year's files to dir, and imports them into a running node. For countries and companies, the node
// needs the flags of [WriteNetworks].
func (y Year) Import(ctx context.Context, dir string, command Command) error {
	events, log := filepath.Join(dir, "made-up-events.ndjson"), filepath.Join(dir, "made-up-access.log")
	if err := errors.Join(writeFile(events, y.writeEvents), writeFile(log, y.writeLog)); err != nil {
		return fmt.Errorf("write the made-up requests: %w", err)
	}

	for _, file := range []string{events, log} {
		if _, err := command(ctx, "import", file, "--owner", y.Owner); err != nil {
			return fmt.Errorf("load %s: %w", filepath.Base(file), err)
		}
	}
	return nil
}

func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}

	w := bufio.NewWriter(f)
	return errors.Join(write(w), w.Flush(), f.Close())
}
