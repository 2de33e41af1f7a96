package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/store"
)

// Rebuild makes a store from the files of events and totals, below the empty directory o.Dir. It returns the
// directory of the store.
func (b *Backup) Rebuild(ctx context.Context, o store.Options) (dir string, err error) {
	root := o.Dir
	storeOf := func(name string) string { return filepath.Join(root, b.storeOf(name)) }
	local := func(name string) string {
		return filepath.Join(storeOf(name), store.IncomingFolder, filepath.FromSlash(name))
	}
	if err := b.fetch(ctx, func(name string, write func(io.Writer) error) error { return createFile(local(name), write) }); err != nil {
		return "", err
	}

	// Each database that has written to the archive becomes a store of its own.
	events, sizes := map[string][]string{}, map[string]int64{}
	for name, f := range b.fetched {
		if b.list.isKeptBesideSeal(name) {
			continue
		}

		dir := storeOf(name)
		if !totalsFile.MatchString(name) {
			events[dir] = append(events[dir], name)
		} else if dir, err = placeTotals(local(name), dir); err != nil {
			return "", err
		}
		sizes[dir] += f.Bytes
		b.taken[name] = f.SHA256
	}
	largestFirst := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Compare(sizes[b], sizes[a]) })
	if len(largestFirst) == 0 {
		return "", fmt.Errorf("%w: it has no file of events", ErrDamaged)
	}

	for _, o.Dir = range largestFirst {
		var until []store.Position
		if b.StreamsExist && o.Dir == filepath.Join(root, "database"+b.list.Suffix) {
			until = b.list.Positions
		}
		if err := b.rebuildOne(ctx, o, events[o.Dir], until); err != nil {
			return "", err
		}
	}

	// Adding rows to a store is slow, so the smaller stores are merged into the largest.
	for _, o.Dir = range largestFirst[1:] {
		if err := errors.Join(store.AddTo(ctx, o, largestFirst[0]), os.RemoveAll(o.Dir)); err != nil {
			return "", fmt.Errorf("merge the archive's databases: %w", err)
		}
	}
	return largestFirst[0], nil
}

// storeOf returns the name of the temporary store into which a file is read. A store rejects rows for its expired days, so kept files
// go into a separate store without totals. The merge of the two stores then prefers the rows, unless the totals are greater.
func (b *Backup) storeOf(name string) string {
	if slices.Contains(b.list.Kept, name) {
		return "kept" + suffixOf(name)
	}
	return "database" + suffixOf(name)
}

// placeTotals moves a totals file into dir as the store's database, and returns the directory that it used. An interrupted
// round may have left a second totals file, which gets a directory of its own.
func placeTotals(file, dir string) (string, error) {
	if _, err := os.Stat(filepath.Join(dir, store.DatabaseFile)); err == nil {
		dir += "-" + filepath.Base(file)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return "", err
		}
	}
	return dir, os.Rename(file, filepath.Join(dir, store.DatabaseFile))
}

// rebuildOne builds a store from the downloaded files of one database, and then deletes the downloads.
func (b *Backup) rebuildOne(ctx context.Context, o store.Options, names []string, until []store.Position) error {
	slices.SortFunc(names, compareFiles)

	done := 0
	read := func(name string, leftOut []store.Position, damage error) error {
		done++
		b.progress("storing events", done, len(names))

		if len(leftOut) > 0 {
			b.leftOut[name] = leftOut
		}
		if damage != nil {
			delete(b.taken, name)
			return b.damaged(fmt.Errorf("%s can't be read: %w", name, damage))
		}
		return nil
	}
	err := store.Rebuild(ctx, o, store.Copies{Paths: names, IsMonth: monthFile.MatchString, Until: until, Read: read})
	return errors.Join(err, os.RemoveAll(filepath.Join(o.Dir, store.IncomingFolder)))
}

// compareFiles orders the files of a month so that the newest version of a row comes first. The order is: day files that
// correct month files, month files from newest to oldest, and all other day files.
func compareFiles(a, b string) int {
	rank := func(name string) int {
		return slices.IndexFunc([]string{restoreDir, "owner=", recentDir}, func(dir string) bool { return strings.HasPrefix(name, dir) })
	}
	byName := strings.Compare(filepath.Base(a), filepath.Base(b))
	if monthFile.MatchString(a) {
		byName = -byName // the name begins with the time of writing
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), byName)
}

func createFile(path string, write func(io.Writer) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}
