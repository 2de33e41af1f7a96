package importexport

import (
	"bytes"
	"context"
	"io"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// maxRewind is how much of a body can be read again, in bytes. It exceeds what an import reads before it asks for a key.
const maxRewind = 8 << 20

// keyless is the decompressed body of an upload without a key. It computes the body's key, and keeps the body's beginning.
type keyless struct {
	from      io.Reader
	hash      imports.ContentHash
	beginning []byte
	tooLong   bool // beginning was dropped
}

func (k *keyless) Read(b []byte) (int, error) {
	n, err := k.from.Read(b)
	k.hash.Write(b[:n])

	if k.tooLong = k.tooLong || len(k.beginning)+n > maxRewind; k.tooLong {
		k.beginning = nil
	} else {
		k.beginning = append(k.beginning, b[:n]...)
	}
	return n, err
}

// runAsFile imports an upload as `tallygate import` would import its file, after the first attempt has asked for a key. It
// replaces *in.
func (h *Handler) runAsFile(
	ctx context.Context, q imports.Request, in *upload, need *imports.NeedsKeyError, view *catalog.View, to artifact,
) (imports.Import, error) {
	held, err := h.opts.Imports.Hold(io.MultiReader(bytes.NewReader(in.keyless.beginning), in.keyless.from))
	if err != nil {
		return imports.Import{}, err
	}
	defer held.Close() //nolint:errcheck // the file has no name, and was only read

	if q.Key, q.Continues, err = imports.ContentKeys(held.Open(), need.Sizes); err != nil {
		return imports.Import{}, err
	}

	charset := in.charset
	reopen := func() *upload {
		return &upload{from: held.Open(), charset: charset, lines: h.newLines(q.Owner, to, h.newClosedDays(ctx))}
	}
	if q.IsPipe {
		q.Reread = func() imports.Stream {
			again := reopen()
			_ = again.open() // the import has opened the same text
			return imports.Decoded(again, again)
		}
	}
	*in = *reopen()
	return h.run(ctx, q, in, view, to)
}
