package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
)

// Occupant describes the node that has claimed an archive, and what it has left there.
type Occupant struct {
	Node       string // the node's ID; empty if the claim is damaged
	HasCatalog bool
	ListErr    error // why the file list can't be read; [ErrDamaged] if a restore would fail too
}

// FindOccupant returns the node that has claimed the archive at an address (see [Open]), or nil if the archive is unclaimed. It
// writes nothing, and returns when the context ends, even if a mounted directory hangs.
func FindOccupant(ctx context.Context, address, credentialsFile string) (*Occupant, error) {
	from, err := openForReading(address, credentialsFile)
	if err != nil {
		return nil, err
	}

	c, claimErr := readOrAbandon(ctx, from, readClaim)
	if errors.Is(claimErr, fs.ErrNotExist) {
		return nil, nil
	}
	if claimErr != nil && !errors.Is(claimErr, ErrOther) {
		return nil, claimErr
	}

	list, err := readOrAbandon(ctx, from, readList)
	switch {
	case err == nil:
		return &Occupant{Node: c.Node, HasCatalog: list.Catalog != ""}, nil
	case claimErr != nil: // a proxy's error page looks like a damaged claim, too
		return nil, fmt.Errorf("%s there has no node ID", claimFile)
	case errors.Is(err, fs.ErrNotExist) && !c.Listed: // 0.3.0 and older wrote neither a list nor a catalog
		err = nil
	case errors.Is(err, fs.ErrNotExist):
		err = fmt.Errorf("%w: %s is missing", ErrDamaged, listFile)
	case errors.Is(err, errListDamaged):
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return &Occupant{Node: c.Node, ListErr: err}, nil
}

// openForReading is [Open] without creating a directory.
func openForReading(address, credentialsFile string) (Destination, error) {
	if filepath.IsAbs(address) {
		return directory(address), nil
	}
	return openBucket(address, credentialsFile)
}

// readOrAbandon calls read, and waits for the result until the context ends. Reading a file can't be interrupted, so the
// goroutine may keep running after that.
func readOrAbandon[T any](ctx context.Context, from Destination, read func(context.Context, Destination) (T, error)) (T, error) {
	var value, zero T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read(ctx, from)
		done <- err
	}()

	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
