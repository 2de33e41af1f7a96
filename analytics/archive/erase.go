package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Eraser removes erased values from local event files. store.FileEraser implements it.
type Eraser interface {
	// Erase returns how many rows of the source file contain erased values. If there are such rows and the destination path "to"
	// isn't empty, Erase writes a verified copy without these values to that path.
	Erase(ctx context.Context, from, to string) (changed int64, err error)
}

// EraseSealed rewrites the sealed and spare files (see seal.go) and the kept files (see kept.go) that contain erased values. A
// dry run only counts these files. In both cases, a round runs first.
//
// Nothing records which erasures were applied to a file. Each call reads all these files, so an interrupted call can simply be
// repeated. A file that is damaged or can't be rewritten is skipped.
func (a *Archive) EraseSealed(ctx context.Context, eraser Eraser, dryRun bool) (status.SealedErasure, error) {
	a.turn.Lock()
	defer a.turn.Unlock()

	x := &sealedErasure{archive: a, eraser: eraser, dryRun: dryRun}
	err := x.run(ctx)

	slices.Sort(x.result.Months)
	x.result.Months = slices.Compact(x.result.Months)
	return x.result, err
}

// sealedErasure is one call of [Archive.EraseSealed].
type sealedErasure struct {
	archive *Archive
	eraser  Eraser
	dryRun  bool

	round  *round // the latest complete round
	result status.SealedErasure
}

func (x *sealedErasure) run(ctx context.Context) error {
	if err := x.nextRound(ctx); err != nil {
		return err
	}
	files := x.round.erasableFiles()
	x.result.Unmerged = x.round.monthsBesides(files)

	for _, name := range slices.Sorted(maps.Keys(files)) {
		// A large archive takes hours, and backups must continue meanwhile.
		if time.Since(x.round.began) > archiveInterval {
			if err := x.nextRound(ctx); err != nil {
				return err
			}
			files = x.round.erasableFiles()
		}

		listed, ok := files[name]
		if !ok {
			continue // its retention has ended meanwhile
		}
		if err := x.eraseFile(ctx, name, listed); err != nil {
			return fileError("erase variables from", name, err)
		}
	}

	if x.dryRun || x.result.Files == 0 {
		return nil
	}
	return x.nextRound(ctx) // commits the new files
}

// nextRound runs a round. It also fails if the round couldn't update the table, because a seal may then be left pending.
func (x *sealedErasure) nextRound(ctx context.Context) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}

	x.round, err = x.archive.runRound(ctx)
	for errors.Is(err, store.ErrMoved) { // happens, for example, while the store applies the same erasure
		if err := loop.Sleep(ctx, firstRetry); err != nil {
			return err
		}
		x.round, err = x.archive.runRound(ctx)
	}

	if err != nil {
		return fmt.Errorf("update the archive: %w", err)
	}
	if x.round.tableErr != nil {
		return fmt.Errorf("update the archive's table: %s", x.round.tableProblem())
	}
	return nil
}

// eraseFile replaces a file if it contains erased values. After an error, the state in x.round may no longer match the archive.
func (x *sealedErasure) eraseFile(ctx context.Context, name string, listed listedFile) (err error) {
	dir, err := os.MkdirTemp(x.archive.opts.Store.ExportDir(), "export-sealed-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	original := filepath.Join(dir, filepath.FromSlash(monthDir(name)), "original.parquet")
	got, err := x.download(ctx, name, original)
	isDamaged := errors.Is(err, syscall.EIO) || err == nil && listed.SHA256 != "" && got != listed
	if isDamaged || errors.Is(err, fs.ErrNotExist) {
		x.result.Skipped = append(x.result.Skipped, name+" is missing or damaged; put an intact copy there")
		return ctx.Err()
	}
	if err != nil {
		return err
	}

	erased := ""
	if !x.dryRun {
		erased = filepath.Join(dir, "erased.parquet")
	}
	changed, err := x.eraser.Erase(ctx, original, erased)
	if err != nil {
		x.result.Skipped = append(x.result.Skipped, fmt.Sprintf("%s can't be rewritten: %v", name, err))
		return ctx.Err()
	}

	x.result.Checked++
	if changed == 0 {
		return nil
	}

	if !x.dryRun {
		if err := x.round.swapFile(ctx, name, got, erased); err != nil {
			return err
		}
		x.archive.log.Info("variables erased from a file of the archive", "file", name, "events", changed)
	}
	x.result.Files++
	x.result.Events += changed
	x.result.Months = append(x.result.Months, monthOf(name))
	return nil
}

// download copies a file of the archive to a local path, and returns its size and checksum.
func (x *sealedErasure) download(ctx context.Context, name, local string) (listedFile, error) {
	err := createFile(local, func(w io.Writer) error { return x.archive.opts.Destination.Get(ctx, name, w) })
	if err != nil {
		return listedFile{}, err
	}
	return describeFile(local)
}

// erasableFiles returns the sealed, spare and kept files, except kept files that still await a merge. These must keep their
// names, because a restore finds the newest version of a row by file name. The store applies the erasures after the merge.
func (r *round) erasableFiles() map[string]listedFile {
	files := map[string]listedFile{}
	unmerged := r.unmergedMonths()
	for _, name := range r.list.Kept {
		if !slices.Contains(unmerged, monthOf(name)) {
			files[name] = r.list.Files[name]
		}
	}

	for _, s := range r.seals.Months {
		for _, f := range s.all() {
			files[f.Name] = listedFile{Bytes: f.Bytes, SHA256: f.SHA256}
		}
	}
	return files
}

// monthsBesides returns the sorted months that an erasure can't fully reach: they contain event files that are neither erasable
// nor current files of the store.
func (r *round) monthsBesides(erasable map[string]listedFile) (months []string) {
	for name := range r.list.Files {
		_, isErasable := erasable[name]
		hasEvents := monthFile.MatchString(name) || dayFile.MatchString(name)
		if hasEvents && !isErasable && !r.current[name] {
			months = append(months, monthOf(name))
		}
	}
	slices.Sort(months)
	return slices.Compact(months)
}

func describeFile(local string) (listedFile, error) {
	f, err := os.Open(local)
	if err != nil {
		return listedFile{}, err
	}
	defer f.Close()
	return describe(copyOf(f))
}
