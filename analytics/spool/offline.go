package spool

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// HasStream reports whether the embedded server has files in a spool's directory.
func HasStream(dir string) bool {
	s := &Spool{opts: Options{Dir: dir}}
	_, err := os.Stat(s.storeDir())
	return err == nil
}

// OpenToRead opens the spool of a stopped node. The node's limits are unknown, so it sets limits so high that no message is deleted.
func OpenToRead(ctx context.Context, dir, node string) (*Spool, error) {
	const petabyte, century = 1 << 50, 100 * 365 * 24 * time.Hour

	s, err := Open(Options{Dir: dir, Node: node, MaxBytes: petabyte, MaxAge: century, MinFree: 1})
	if err != nil {
		return nil, err
	}
	if err := s.Writable(); err != nil {
		return nil, errors.Join(err, s.Close(ctx))
	}
	return s, nil
}

// Discard deletes the messages of a spool that isn't open. Its next start begins a new stream, and reports no loss.
func Discard(dir string) error {
	s := &Spool{opts: Options{Dir: dir}}
	discarded := s.discardedDir()
	if err := errors.Join(os.RemoveAll(s.ledgerPath()), os.RemoveAll(discarded)); err != nil {
		return err
	}

	// Rename the directory before deleting it, so that an interruption can't leave a partial stream in place.
	if err := os.Rename(s.storeDir(), discarded); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(discarded), durable.SyncDir(dir))
}

// discardedDir returns the directory to which [Discard] moves the stream before deleting it. After an interruption, [Open] deletes
// the directory.
func (s *Spool) discardedDir() string { return s.storeDir() + ".discarded" }
