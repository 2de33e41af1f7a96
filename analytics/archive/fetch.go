package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
)

// keeper receives a fetched file. It calls write with the writer that should get the file's content.
type keeper func(name string, write func(io.Writer) error) error

// fetch reads the files in the archive's file list, and passes each to the keep callback. If that list has changed meanwhile, the
// archive's node is still running, and may have replaced or deleted files. fetch then reads the new and changed files, until the
// list stays the same.
func (b *Backup) fetch(ctx context.Context, keep keeper) error {
	for {
		damage, err := b.fetchListed(ctx, keep)
		if err != nil {
			return err
		}

		again, err := b.readList(ctx)
		if err != nil {
			return fmt.Errorf("check the archive for changes: %w", err)
		}
		unchanged := again.Time.Equal(b.list.Time) && maps.Equal(again.Files, b.list.Files)
		if unchanged {
			return b.damaged(damage...)
		}
		b.list = again
	}
}

// fetchListed reads the listed files that aren't fetched yet. The first result contains an error for each missing or damaged file.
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
			return nil, fileError("read", name, err)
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
