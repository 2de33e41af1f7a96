package archive

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/google/uuid"
)

// A sealed or kept file is the only copy of its rows, and query engines fail if a file changes. So its replacement gets a new name:
//
//  1. The list marks the new name as retired, and also the old name if the old file is sealed. A retired file isn't deleted
//     while a seal names it.
//  2. The new file is written, and read back.
//  3. A single write replaces the old name with the new name: in the seals for a sealed file, in the list for a kept file.
//  4. The next round updates the table. The old file is deleted like any other retired file.
//
// At whatever step the node dies, one of the two files is in use, and later rounds delete the other. Without step 1, rounds
// would keep both files, because both contain rows that the node has deleted.

// swapFile performs steps 1 to 3 above. The round must be complete. The parameter "was" holds the old file's size and checksum,
// and "local" is the path of its replacement.
func (r *round) swapFile(ctx context.Context, old string, was listedFile, local string) error {
	id, err := uuid.NewV7()
	if err != nil {
		return err
	}
	// A day file has only one valid name, so even a day's replacement is named like a month file.
	name := withSuffix(monthDir(old)+"/"+id.String()+".parquet", suffixOf(old))
	isSealed := r.seals.has(old)

	retired := r.list.Retired
	r.list.Retired = withNames(retired, name)
	if isSealed {
		r.list.Retired = withNames(retired, name, old)
	}
	if err := r.saveList(ctx); err != nil {
		return err
	}

	content, err := r.uploadAndReadBack(ctx, name, local)
	if err != nil {
		return err
	}

	if isSealed {
		r.swapSealed(old, name, content)
	} else if err := r.swapKept(old, was, name, content); err != nil {
		return err
	}
	delete(r.list.Files, old)
	r.list.Retired = withNames(retired, old)
	return r.saveSealsAndList(ctx)
}

// withNames returns a sorted copy of a list with further names.
func withNames(list []string, names ...string) []string {
	return slices.Sorted(slices.Values(slices.Concat(list, names)))
}

func (r *round) uploadAndReadBack(ctx context.Context, name, local string) (listedFile, error) {
	content, err := r.upload(ctx, name, local)
	if err != nil {
		return content, fileError("write", name, err)
	}

	got, err := describe(func(w io.Writer) error { return r.opts.Destination.Get(ctx, name, w) })
	if err != nil {
		return content, fileError("read", name, err)
	}
	if got != content {
		return content, fmt.Errorf("its replacement %s has a wrong checksum in the archive, and isn't used", name)
	}
	return content, nil
}

// swapSealed replaces the old file with the new one in their month's seal. It changes a copy of the seal, because the status and
// r.savedSeals still point to the original.
func (r *round) swapSealed(old, name string, content listedFile) {
	s := *r.seals.Months[monthOf(old)]
	s.Files, s.Spares = slices.Clone(s.Files), slices.Clone(s.Spares)

	for _, files := range [][]tableFile{s.Files, s.Spares} {
		for i := range files {
			if files[i].Name == old {
				files[i].Name, files[i].Bytes, files[i].SHA256 = name, content.Bytes, content.SHA256
			}
		}
	}
	r.seals.Months[monthOf(old)] = &s
}

// swapKept replaces an old kept file with the new one in r.list. If a restore has read the old file, the new file is recorded as
// read too, so that the node doesn't ask the operator for another merge.
func (r *round) swapKept(old string, was listedFile, name string, content listedFile) error {
	r.list.Files[name] = content
	r.list.Kept = slices.DeleteFunc(withNames(r.list.Kept, name), func(kept string) bool { return kept == old })

	if !r.wasRead(old) || r.succession.Files[old] != was.SHA256 {
		return nil
	}

	r.succession.Files[name] = content.SHA256
	if leftOut, ok := r.succession.LeftOut[old]; ok {
		r.succession.LeftOut[name] = leftOut
	}
	return r.succession.Save(r.opts.Dir)
}
