package wire

import (
	"bytes"
	"fmt"
	"io"
	"net/http"

	"github.com/tallygate/tallygate/node/api"
)

const (
	// MaxApplyBytes is the maximum size of a catalog file on any node. 100,000 packages take about 30 MB.
	MaxApplyBytes = 512 << 20

	// MaxOwnersBytes is the maximum size of files from users who aren't operators, because
	// applying one needs up to 50 times its size in memory.
	MaxOwnersBytes = 8 << 20

	// memoryPerByte is how many bytes of memory a node must have for each byte of a file.
	memoryPerByte = 64
)

// Limit is the maximum size of the files of one request, with the message for larger ones.
type Limit struct {
	Bytes   int64
	message string
}

const split = "split it, and apply each part without --prune"

// The limits on a node with enough memory. A command can't always find out whether its user is an operator, so the larger limit never
// stands alone.
var (
	OwnersLimit    = Limit{MaxOwnersBytes, fmt.Sprintf("the limit is %d MiB; %s, or ask an operator to apply it", MaxOwnersBytes>>20, split)}
	OperatorsLimit = Limit{MaxApplyBytes, fmt.Sprintf("the limit is %d MiB, or for operators up to %d MiB; %s", MaxOwnersBytes>>20, MaxApplyBytes>>20, split)}
)

// ApplyLimit returns the limit on a node with so many bytes of memory. Zero means that they are unknown.
func ApplyLimit(memory int64, isOperator bool) Limit {
	limit := OwnersLimit
	if isOperator {
		limit = OperatorsLimit
	}

	mebibytes := max(memory/memoryPerByte>>20, 1)
	if memory == 0 || mebibytes<<20 >= limit.Bytes {
		return limit
	}
	return Limit{mebibytes << 20, fmt.Sprintf("this node's memory allows %d MiB; %s, or give the node more memory", mebibytes, split)}
}

// Exceeded returns the error for files that are larger.
func (l Limit) Exceeded() *api.Error {
	return &api.Error{Status: http.StatusRequestEntityTooLarge, Code: "body-too-large", Title: "the file is too large", Message: l.message}
}

// PartlyApplied is the title of the error for a large file whose first commands were applied before a later command was rejected.
const PartlyApplied = "the first part of the file was applied, and the rest was rejected"

// ProgressHeader shows the progress of long operations, as DONE/TOTAL, in 102 responses (RFC
// 2518, section 10.1) before the final one.
const ProgressHeader = "X-Progress"

// ReadFile reads a file to apply. size is negative if it is unknown. If size already exceeds the limit, the file is refused
// without being read. Errors are of type *api.Error.
func ReadFile(r io.Reader, size int64, limit Limit) ([]byte, error) {
	const partSize = 1 << 20
	var parts [][]byte // a growing buffer would need twice the limit to refuse a file
	for read := int64(0); max(size, read) <= limit.Bytes; {
		part, err := io.ReadAll(io.LimitReader(r, partSize))
		if err != nil {
			return nil, &api.Error{Status: http.StatusBadRequest, Title: "cannot read the file", Message: err.Error()}
		}

		parts, read = append(parts, part), read+int64(len(part))
		if len(part) < partSize && read <= limit.Bytes { // a terminal reports the end only once
			return bytes.Join(parts, nil), nil
		}
	}
	return nil, limit.Exceeded()
}
