package bucket

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog/text"
	"github.com/tallygate/tallygate/cluster/keys"
)

var (
	// ErrFormat is returned for an archive of a newer version.
	ErrFormat = errors.New("the archive was written by a newer version")
	// ErrDamaged is returned for an archive that lacks a file, or has a damaged one.
	ErrDamaged = errors.New("the archive is damaged or incomplete")
)

// Backup reads what an [Archive] has written. It changes nothing there, and the node may still be writing.
type Backup struct {
	// SkipDamaged leaves out files of events and totals that are missing or damaged, and adds them to Skipped.
	// Otherwise they are an [ErrDamaged].
	SkipDamaged bool
	Skipped     []error

	// Progress gets the number of files that a step has done. It may be nil.
	Progress func(step string, done, total int)

	from    Destination
	claim   claim
	list    *fileList
	fetched map[string]listedFile
}

// OpenBackup reads the list of the archive at an address; see [Open].
func OpenBackup(ctx context.Context, address, credentialsFile string) (*Backup, error) {
	b := &Backup{from: directory(address), fetched: map[string]listedFile{}}
	if !filepath.IsAbs(address) {
		bucket, err := openBucket(address, credentialsFile)
		if err != nil {
			return nil, err
		}
		b.from = bucket
	}

	// A list is enough, so that a damaged claim costs nothing.
	var claimErr, err error
	b.claim, claimErr = readClaim(ctx, b.from)
	b.list, err = b.readList(ctx)
	switch {
	case err == nil:
		return b, nil
	case errors.Is(err, fs.ErrNotExist) && errors.Is(claimErr, fs.ErrNotExist):
		return nil, fmt.Errorf("there is no archive: %s is missing; use the directory or URL that the node had in --archive-url", claimFile)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%w: %s is missing, so it was removed, or the node never finished its first copy", ErrDamaged, listFile)
	case errors.Is(err, errListDamaged):
		return nil, fmt.Errorf("%w: %w; if its node still runs, that writes it again within 20 minutes", ErrDamaged, err)
	case errors.Is(err, fs.ErrPermission) && !filepath.IsAbs(address):
		return nil, fmt.Errorf("read the archive: %w; set --archive-credentials to a file with keys that may read and list it", err)
	}
	return nil, fmt.Errorf("read the archive: %w", err)
}

// readList returns the list, with the files that a round has left outside it. In the archive of an
// earlier release, these are all.
func (b *Backup) readList(ctx context.Context) (*fileList, error) {
	list, err := readList(ctx, b.from)
	earlierRelease := b.claim.Node != "" && !b.claim.Listed
	if errors.Is(err, fs.ErrNotExist) && earlierRelease {
		list, err = &fileList{Files: map[string]listedFile{}}, nil
	}
	if err != nil {
		return nil, err
	}

	objects, err := listObjects(ctx, b.from)
	if err != nil {
		return nil, err
	}
	for name := range objects {
		if _, listed := list.Files[name]; !listed && isListable(name) {
			list.Files[name] = listedFile{}
		}
	}
	return list, nil
}

// Time returns up to when the archive has all events. It is zero if the archive is from an earlier release, which
// kept neither a list nor the totals of expired days.
func (b *Backup) Time() time.Time { return b.list.Time }

// Summary returns what the node had at that time.
func (b *Backup) Summary() store.Summary { return b.list.Summary }

// Catalog returns the backup of the catalog, and when it was last up to date. It is nil if the archive has none.
func (b *Backup) Catalog(ctx context.Context) ([]byte, time.Time, error) {
	if b.list.Catalog == "" {
		return nil, time.Time{}, nil
	}
	var content bytes.Buffer
	err := b.from.Get(ctx, b.list.Catalog, &content)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %s is missing; --statistics-only restores the rest", ErrDamaged, b.list.Catalog)
	}
	return content.Bytes(), b.list.CatalogTime, err
}

// Salts returns the salts that the archive has, by month. The passphrase must have opened the catalog.
func (b *Backup) Salts(ctx context.Context, passphrase string) (map[string][]byte, error) {
	objects, err := b.from.List(ctx, restoreDir)
	if err != nil {
		return nil, fmt.Errorf("list the archive: %w", err)
	}

	salts := map[string][]byte{}
	for name := range objects {
		month, ok := strings.CutPrefix(name, saltPrefix)
		if !ok {
			continue
		}
		sealed, err := b.from.Read(ctx, name)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}

		salt, err := keys.OpenWithPassphrase(passphrase, name, sealed)
		if err != nil {
			if err := b.damaged(fmt.Errorf("%s can't be decrypted", name)); err != nil {
				return nil, err
			}
			continue
		}
		salts[month] = salt
	}
	return salts, nil
}

// Succession returns what the node needs that gets the result of [Backup.Rebuild], except the ID of its database.
func (b *Backup) Succession() Succession {
	s := Succession{Files: map[string]string{}}
	if b.claim.Node != "" {
		s.Nodes = []string{b.claim.Node}
	}
	for name, f := range b.fetched {
		s.Files[name] = f.SHA256
	}
	return s
}

// Check reads all files of events and totals, and compares them with the list.
func (b *Backup) Check(ctx context.Context) error {
	return b.fetch(ctx, func(_ string, write func(io.Writer) error) error { return write(io.Discard) })
}

// Rebuild makes a store from the files of events and totals, below the empty directory o.Dir. It returns the
// directory of the store.
func (b *Backup) Rebuild(ctx context.Context, o store.Options) (dir string, err error) {
	root := o.Dir
	storeOf := func(name string) string { return filepath.Join(root, "database"+suffixOf(name)) }
	local := func(name string) string {
		return filepath.Join(storeOf(name), store.IncomingFolder, filepath.FromSlash(name))
	}
	if err := b.fetch(ctx, func(name string, write func(io.Writer) error) error { return createFile(local(name), write) }); err != nil {
		return "", err
	}

	// Each database that has written to the archive becomes a store of its own.
	events, sizes := map[string][]string{}, map[string]int64{}
	for name, f := range b.fetched {
		dir := storeOf(name)
		if !totalsFile.MatchString(name) {
			events[dir] = append(events[dir], name)
		} else if dir, err = placeTotals(local(name), dir); err != nil {
			return "", err
		}
		sizes[dir] += f.Bytes
	}
	largestFirst := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int { return cmp.Compare(sizes[b], sizes[a]) })
	if len(largestFirst) == 0 {
		return "", fmt.Errorf("%w: it has no file of events", ErrDamaged)
	}

	for _, o.Dir = range largestFirst {
		if err := b.rebuildOne(ctx, o, events[o.Dir]); err != nil {
			return "", err
		}
	}

	// Adding rows to a store is slow, so the others are added to the largest.
	for _, o.Dir = range largestFirst[1:] {
		if err := errors.Join(store.AddTo(ctx, o, largestFirst[0]), os.RemoveAll(o.Dir)); err != nil {
			return "", err
		}
	}
	return largestFirst[0], nil
}

// placeTotals makes a file of totals the database in a directory, and returns that. An interrupted round may have
// left a second one, which gets a directory of its own.
func placeTotals(file, dir string) (string, error) {
	if _, err := os.Stat(filepath.Join(dir, store.DatabaseFile)); err == nil {
		dir += "-" + filepath.Base(file)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return "", err
		}
	}
	return dir, os.Rename(file, filepath.Join(dir, store.DatabaseFile))
}

// rebuildOne makes a store from the files of one database, and removes them.
func (b *Backup) rebuildOne(ctx context.Context, o store.Options, names []string) error {
	// By month, so that reports can skip most of the table. A month's file is newer than those of its days.
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(strings.Compare(filepath.Base(monthDir(a)), filepath.Base(monthDir(b))), compareFiles(a, b))
	})

	done := 0
	err := store.Rebuild(ctx, o, names, func(name string, damage error) error {
		done++
		b.progress("storing events", done, len(names))
		if damage == nil {
			return nil
		}
		delete(b.fetched, name)
		return b.damaged(fmt.Errorf("%s can't be read: %w", name, damage))
	})
	return errors.Join(err, os.RemoveAll(filepath.Join(o.Dir, store.IncomingFolder)))
}

// compareFiles orders the files of a month: those of the whole month, newest first, then the days in their order.
func compareFiles(a, b string) int {
	if dayFile.MatchString(a) && dayFile.MatchString(b) {
		return strings.Compare(filepath.Base(a), filepath.Base(b))
	}
	return strings.Compare(b, a) // owner= is after _recent, and names of months begin with their time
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

// keeper stores what write writes.
type keeper func(name string, write func(io.Writer) error) error

// fetch reads the listed files. If the list has changed meanwhile, its node still runs, and may have replaced
// or deleted files. Then it reads those of the new list that it lacks.
func (b *Backup) fetch(ctx context.Context, keep keeper) error {
	for {
		damage, err := b.fetchListed(ctx, keep)
		if err != nil {
			return err
		}

		again, err := b.readList(ctx)
		if err != nil {
			return fmt.Errorf("read the archive: %w", err)
		}
		unchanged := again.Time.Equal(b.list.Time) && maps.Equal(again.Files, b.list.Files)
		if unchanged {
			return b.damaged(damage...)
		}
		b.list = again
	}
}

// fetchListed reads the listed files that aren't fetched yet, and returns what is wrong with them.
func (b *Backup) fetchListed(ctx context.Context, keep keeper) (damage []error, err error) {
	maps.DeleteFunc(b.fetched, func(name string, f listedFile) bool { return b.list.Files[name] != f })

	for i, name := range slices.Sorted(maps.Keys(b.list.Files)) {
		b.progress("reading files", i, len(b.list.Files))
		if _, ok := b.fetched[name]; ok {
			continue
		}

		var got listedFile
		var end lastBytes
		err := keep(name, func(to io.Writer) (err error) {
			got, err = describe(func(sum io.Writer) error { return b.from.Get(ctx, name, io.MultiWriter(to, sum, &end)) })
			return err
		})

		want := b.list.Files[name]
		switch {
		case errors.Is(err, fs.ErrNotExist):
			damage = append(damage, fmt.Errorf("%s is missing", name))
		case err != nil:
			return nil, fmt.Errorf("read %s: %w", name, err)
		case want.SHA256 != "" && got.Bytes != want.Bytes:
			damage = append(damage, fmt.Errorf("%s has %d bytes, not %d", name, got.Bytes, want.Bytes))
		case want.SHA256 != "" && got != want:
			damage = append(damage, fmt.Errorf("%s has a wrong checksum", name))
		case !totalsFile.MatchString(name) && string(end) != parquetEnd:
			damage = append(damage, fmt.Errorf("%s is cut off", name))
		default:
			b.fetched[name] = got
		}
	}
	return damage, ctx.Err()
}

const parquetEnd = "PAR1"

// lastBytes keeps the end of what is written to it.
type lastBytes []byte

func (l *lastBytes) Write(b []byte) (int, error) {
	const n = len(parquetEnd)
	*l = append(*l, b[max(0, len(b)-n):]...)
	*l = (*l)[max(0, len(*l)-n):]
	return len(b), nil
}

// damaged returns the error for damaged files, or nil if there are none or they are skipped.
func (b *Backup) damaged(damage ...error) error {
	if len(damage) == 0 || b.SkipDamaged {
		b.Skipped = append(b.Skipped, damage...)
		return nil
	}
	others := ""
	if len(damage) > 1 {
		others = ", and " + text.Count(len(damage)-1, "other file is", "other files are") + " missing or damaged"
	}
	return fmt.Errorf("%w: %w%s; put intact copies there, or restore the rest with --skip-damaged", ErrDamaged, damage[0], others)
}

func (b *Backup) progress(step string, done, total int) {
	if b.Progress != nil {
		b.Progress(step, done, total)
	}
}
