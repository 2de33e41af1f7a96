package replication

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ReadStored returns the catalog in the data directory of a stopped node, and changes no file. With an error, it
// returns the state before the damage, which may be empty.
func ReadStored(root string) (*catalog.View, error) {
	d := &disk{dir: filepath.Join(root, "replica"), view: catalog.NewStore().View()}
	entries, err := os.ReadDir(d.dir) // sorted by name, and so by version
	errs := []error{err}

	for _, e := range slices.Backward(entries) {
		if !isSnapshot(e.Name()) {
			continue
		}
		err := d.readSnapshot(e.Name())
		if err == nil {
			break
		}
		errs = append(errs, fmt.Errorf("%s: %w", d.path(e.Name()), err))
	}

	for _, e := range entries {
		if !d.continuesWith(e.Name()) {
			continue
		}
		_, err := d.replay(e.Name(), NewLog(0, 0))
		leftByCrash := errors.Is(err, errTorn) || errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && !leftByCrash {
			errs = append(errs, fmt.Errorf("%s: %w", d.path(e.Name()), err))
		}
	}
	return d.view, errors.Join(errs...)
}

func isSnapshot(name string) bool {
	return strings.HasPrefix(name, snapshotPrefix) && !strings.HasSuffix(name, ".tmp")
}

// continuesWith reports whether a file is a log that isn't older than the state.
func (d *disk) continuesWith(name string) bool {
	return strings.HasPrefix(name, logPrefix) && name >= logName(d.view.Version())
}
