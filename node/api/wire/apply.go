package wire

import (
	"bytes"
	"fmt"
	"io"
	"net/http"

	"github.com/tallygate/tallygate/node/api"
)

const (
	// MaxApplyBytes is the maximum size of a catalog file. 100,000 packages take about 30 MB.
	MaxApplyBytes = 512 << 20

	// MaxOwnersBytes is the maximum size of files from users who aren't operators, because
	// applying one needs 50 times its size in memory.
	MaxOwnersBytes = 8 << 20
)

// PartlyApplied is the title of the error for a large file whose first commands were applied before a later command was rejected.
const PartlyApplied = "the first part of the file was applied, and the rest was rejected"

// ProgressHeader shows the progress of long operations, as DONE/TOTAL, in 102 responses (RFC
// 2518, section 10.1) before the final one.
const ProgressHeader = "X-Progress"

// ReadFile reads a file to apply. size is negative if it is unknown. If size already exceeds the limit, the file is refused
// without being read. Errors are of type *api.Error.
func ReadFile(r io.Reader, size, limit int64) ([]byte, error) {
	const partSize = 1 << 20
	var parts [][]byte // a growing buffer would need twice the limit to refuse a file
	for read := int64(0); max(size, read) <= limit; {
		part, err := io.ReadAll(io.LimitReader(r, partSize))
		if err != nil {
			return nil, &api.Error{Status: http.StatusBadRequest, Title: "cannot read the file", Message: err.Error()}
		}

		parts, read = append(parts, part), read+int64(len(part))
		if len(part) < partSize && read <= limit { // a terminal reports the end only once
			return bytes.Join(parts, nil), nil
		}
	}
	return nil, FileTooLarge(limit)
}

// FileTooLarge returns the error for a file to apply that exceeds the limit.
func FileTooLarge(limit int64) *api.Error {
	const split = "split it, and apply each part without --prune"

	// A command can't always find out whether its user is an operator, so the larger limit never stands alone.
	message := fmt.Sprintf("the limit is %d MiB, or for operators %d MiB; %s", MaxOwnersBytes>>20, MaxApplyBytes>>20, split)
	if limit < MaxApplyBytes {
		message = fmt.Sprintf("the limit is %d MiB; %s, or ask an operator to apply it", limit>>20, split)
	}
	return &api.Error{Status: http.StatusRequestEntityTooLarge, Code: "body-too-large", Title: "the file is too large", Message: message}
}
