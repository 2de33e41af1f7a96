package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"syscall"

	"github.com/tallygate/tallygate/analytics/store"
)

// Both the store and the archive hold a copy of each month file. If one copy is damaged, it is repaired from the other.

// damagedObject marks a file with a wrong checksum. The round treats it like any file of the wrong size: it writes the file again if
// the store still holds the content, and otherwise reports the file as lost. A file is never deleted for being damaged.
var damagedObject = Object{Size: -1}

// verifyFiles reads back the files that the previous round found damaged. In the first round, and then once a day, it also
// reads back the next share of all files; see [store.NextToVerify].
func (r *round) verifyFiles(ctx context.Context) error {
	expected := r.checksums()
	due := slices.Clone(r.earlier.Damaged)

	r.verifies = r.opts.Now().Sub(r.verified).Abs() >= store.VerifyInterval
	if r.verifies {
		if r.directory != "" {
			r.directory.removeUnfinished(r.opts.Now().Add(-clockSkew))
		}

		sizes := map[string]int64{}
		for name, f := range expected {
			sizes[name] = f.Bytes
		}
		for _, name := range store.NextToVerify(sizes, r.earlier.Verified) {
			due = append(due, name)
			r.list.Verified = name
		}
	}

	r.list.Damaged = nil
	for _, name := range due {
		if !expected[name].matches(r.present[name]) {
			continue
		}

		r.verifyCopy(ctx, name, expected[name])
		err := r.verifyFile(ctx, name, expected[name])
		switch {
		case err == nil || errors.Is(err, errChecksum):
		case ctx.Err() != nil || slices.Contains(r.earlier.Damaged, name):
			return err
		default: // an old file mustn't hold up the backup of new events
			r.log.Warn("cannot verify a file in the archive", "err", err)
		}
	}
	return nil
}

// checksums returns the expected size and checksum of all listed and sealed files, by name.
func (r *round) checksums() map[string]listedFile {
	all := map[string]listedFile{}
	maps.Copy(all, r.earlier.Files)
	for _, s := range r.seals.Months {
		for _, f := range s.all() {
			all[f.Name] = listedFile{Bytes: f.Bytes, SHA256: f.SHA256}
		}
	}
	return all
}

var errChecksum = errors.New("has a wrong checksum")

// verifyFile reads a file back. If the file is damaged, verifyFile marks it for this round and the next, and returns errChecksum.
func (r *round) verifyFile(ctx context.Context, name string, want listedFile) error {
	got, err := describe(func(w io.Writer) error { return r.opts.Destination.Get(ctx, name, w) })
	isBadSector := errors.Is(err, syscall.EIO)
	if err != nil && !isBadSector {
		return fileError("read", name, err)
	}
	if got == want {
		return nil
	}

	r.log.Warn("a file in the archive is damaged", "file", name)
	r.present[name] = damagedObject
	r.list.Damaged = append(r.list.Damaged, name)
	return fmt.Errorf("%s %w", name, errChecksum)
}

// verifyCopy reads back the table's copy of a day file, if the copy exists. It marks a damaged or unreadable copy, so that the
// round writes it again.
func (r *round) verifyCopy(ctx context.Context, day string, want listedFile) {
	name := copyName(day, want)
	if _, exists := r.copies[name]; !exists {
		return
	}

	got, _ := describe(func(w io.Writer) error { return r.opts.Destination.Get(ctx, name, w) })
	if got != want {
		r.copies[name] = damagedObject
	}
}

// healMonth restores a month file that the store has lost, if the archive contains an intact copy. The copy may
// come from an earlier database.
func (r *round) healMonth(ctx context.Context, f store.MonthFile) {
	for name, listed := range r.checksums() {
		isCopy := name == withSuffix(f.Path, r.suffix) || (f.SHA256 != "" && listed.SHA256 == f.SHA256)
		if !isCopy || r.present[name].Size != f.Bytes {
			continue
		}

		err := r.opts.Store.HealFile(ctx, f.Path, func(w io.Writer) error { return r.opts.Destination.Get(ctx, name, w) })
		if err == nil {
			return
		}
		if errors.Is(err, store.ErrDamaged) {
			r.present[name] = damagedObject
		}
		r.log.Warn("cannot get a month file back from the archive", "file", name, "err", err)
	}
}
