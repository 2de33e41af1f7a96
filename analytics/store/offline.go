package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// A restore works on the directories of stores that no node has open.

// ErrUnreadable is returned by [AddTo] if the store can't be opened, or its rows can't be read.
var ErrUnreadable = errors.New("the event database can't be read")

// withStore opens a store, calls f, and closes the store. Unlike [Open], it fails if the database isn't available.
func withStore(ctx context.Context, o Options, f func(*Store) error) error {
	s, err := Open(o)
	if err != nil {
		return err
	}

	if s.Err() != nil {
		_ = s.verify(ctx, s.folder.allFiles(), false) // a damaged month file may prevent a healthy database from opening
	}
	err = s.Err()
	if err == nil {
		err = f(s)
	}
	return errors.Join(err, s.Close(context.WithoutCancel(ctx)))
}

// Create makes an empty store in o.Dir.
func Create(ctx context.Context, o Options) error {
	return withStore(ctx, o, func(*Store) error { return nil })
}

// Unpack verifies and upgrades a snapshot, and installs it as the store in o.Dir. The directory must not contain a database yet.
func Unpack(ctx context.Context, o Options, snapshot io.Reader, expected status.Contents) error {
	err := withStore(ctx, o, func(s *Store) error { return s.receiveStore(ctx, snapshot, expected) })
	if err == nil {
		err = Install(o.incomingDir(), o.Dir)
	}
	return errors.Join(err, os.RemoveAll(o.incomingDir()))
}

// AddTo merges the store in o.Dir into the store that [Unpack] or [Rebuild] has created in the directory "other". Both
// directories must be on the same file system. If a day has expired in either store, the version with more events is kept. After
// an error other than [ErrUnreadable], the store in the directory "other" is lost.
func AddTo(ctx context.Context, o Options, other string) error {
	// Use the shortest retention, and, further down, stop holding rows for the archive. Otherwise, the merge would keep this
	// store's rows even on days for which the other store's totals are greater.
	o.Retention = time.Nanosecond

	isReadable := false
	err := withStore(ctx, o, func(s *Store) error {
		if err := s.verify(ctx, s.folder.allFiles(), false); err != nil {
			return err
		}
		if _, err := s.Hash(ctx); err != nil { // reads every row
			return fileError("check database", s.Path(), err)
		}
		isReadable = true
		s.holding.Store(false)

		if err := errors.Join(os.RemoveAll(s.IncomingDir()), os.Mkdir(s.IncomingDir(), 0o700)); err != nil {
			return fmt.Errorf("prepare the merge: %w", err)
		}
		if err := moveStore(other, s.IncomingDir()); err != nil {
			return fmt.Errorf("prepare the merge: %w", err)
		}
		if err := s.Merge(ctx, filepath.Join(s.IncomingDir(), DatabaseFile)); err != nil {
			return err
		}
		if err := errors.Join(moveStore(s.IncomingDir(), other), os.RemoveAll(s.IncomingDir())); err != nil {
			return fmt.Errorf("move the merged database: %w", err)
		}
		return nil
	})
	if err == nil || isReadable {
		return err
	}

	isDamaged := ctx.Err() == nil && mayBeDamage(err) && !errors.Is(err, ErrVersion)
	if isDamaged {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return err
}

// Loss describes the events in a store's missing month files that a restore can't bring back.
type Loss struct {
	// Events is the number of lost events per month, such as 2026-03. Each number is a lower bound, because only row counts are
	// compared. Months with expired days in either store are left out.
	Events map[string]int64
	// Files are the paths of month files that may hold the only copy of some events. They include damaged files, and all files of
	// a month in which the other store's totals won because rows were missing.
	Files []string
	// LacksFiles reports whether any month file was missing, even if the other store seems to have its events.
	LacksFiles bool
}

// GivenUp returns the events that were in the missing month files of o.Dir, and that the store in the directory "other" still
// lacks. Call it after [AddTo].
func GivenUp(ctx context.Context, o Options, other string) (loss Loss, err error) {
	var expected map[ownerMonth]int64
	var files []file
	var locate func(path string) string
	err = withStore(ctx, o, func(s *Store) (err error) {
		files, locate = s.folder.allFiles(), s.folder.fileName
		expected, err = s.expectedRows(ctx)
		return fileError("read database", s.Path(), err)
	})
	if err != nil || !slices.ContainsFunc(files, func(f file) bool { return f.missing }) {
		return loss, err
	}

	loss.Events, loss.LacksFiles = map[string]int64{}, true
	isReplaced, lostToTotals := map[ownerMonth]bool{}, map[int64]bool{}
	o.Dir = other
	err = withStore(ctx, o, func(s *Store) error {
		for p, want := range expected {
			got, err := s.countRows(ctx, p)
			switch {
			case err != nil:
				return fileError("read database", s.Path(), err)
			case got >= want:
				isReplaced[p] = true
			case s.folder.hasExpiredDays(p.month):
				lostToTotals[p.month] = true
			default:
				loss.Events[monthName(p.month)] += want - got
			}
		}
		return nil
	})

	for _, f := range files {
		isOnlyCopy := lostToTotals[f.month] || (f.missing && !isReplaced[ownerMonth{f.owner, f.month}])
		if isOnlyCopy && fileSize(locate(f.path)) > 0 {
			loss.Files = append(loss.Files, locate(f.path))
		}
	}
	return loss, err
}

// moveStore moves a database and its month files to a directory that has neither.
func moveStore(from, to string) error {
	move := func(name string) error { return os.Rename(filepath.Join(from, name), filepath.Join(to, name)) }
	return errors.Join(move(DatabaseFile), move(monthFilesFolder))
}

// Correct judges the rows of the store in o.Dir by a catalog, as a node would in the background.
func Correct(ctx context.Context, o Options, view *catalog.View) error {
	return withStore(ctx, o, func(s *Store) error {
		s.Identify(view, nil)
		s.SetRules(corrections.New(view))
		for {
			more, err := s.Rejudge(ctx)
			if err != nil {
				return err
			}
			if !more {
				return s.loadChangedFiles(ctx)
			}
		}
	})
}

// Summarize returns the [Store.Summary] of the store in o.Dir.
func Summarize(ctx context.Context, o Options) (summary status.Summary, err error) {
	err = withStore(ctx, o, func(s *Store) error {
		summary, err = s.Summary(ctx)
		return err
	})
	return summary, err
}

// PositionsOf returns the positions of the store in o.Dir.
func PositionsOf(ctx context.Context, o Options) (positions []Position, err error) {
	err = withStore(ctx, o, func(s *Store) error {
		positions, err = s.Positions(ctx)
		return err
	})
	return positions, err
}
