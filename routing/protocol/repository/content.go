package repository

import "errors"

// Content is the metadata that is read from a package file.
type Content struct {
	SHA256  string `json:"sha256,omitempty"`
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
	Arch    string `json:"arch,omitempty"`
	Stanza  string `json:"stanza,omitempty"`  // the file's entry in a list of packages; ends with an empty line
	Invalid string `json:"invalid,omitempty"` // the reason why the file has no stanza
}

// Limits in bytes.
const (
	maxFile = 4 << 30 // a file must be smaller, or the leader can't check its digest
	maxHead = 4 << 20 // how far into a file, or into its unpacked control archive, metadata is searched for
)

var errFileTooLarge = errors.New("it has 4 GiB or more, which is too large to check")

// head is an [io.Writer] that keeps the first maxHead bytes of a file, and counts the file's total size.
type head struct {
	data []byte
	size int64
}

func (h *head) Write(p []byte) (int, error) {
	h.data = append(h.data, p[:min(len(p), maxHead-len(h.data))]...)
	h.size += int64(len(p))
	return len(p), nil
}
