package repository

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// maxControl limits the bytes of a control file.
const maxControl = 32 << 10

// Why a file can't be listed.
var (
	errNoDeb           = errors.New("it is not a Debian package")
	errNoControl       = errors.New("it has no control file")
	errControlTooLarge = errors.New("its control file is larger than 32 KiB")
	errControlTooLate  = errors.New("its control file isn't in the first 4 MiB of its control archive")
)

// debStart matches an ar archive up to the data of its second member, see deb(5). Its groups are the extension and
// the size of that member, the control archive.
var debStart = regexp.MustCompile("^!<arch>\ndebian-binary.{45}`\n2\\.0\ncontrol\\.tar(.{5}).{32}(.{10})`\n")

// controlEnd returns how many bytes of the file are needed to read its control file, or 0 if the file isn't a Debian package.
func (h *head) controlEnd() int {
	m := debStart.FindSubmatch(h.data)
	if m == nil {
		return 0
	}

	size, err := strconv.ParseUint(strings.TrimSpace(string(m[2])), 10, 64)
	if err != nil {
		return maxHead
	}
	return int(min(uint64(len(m[0]))+size, maxHead))
}

// control returns the control file of a .deb.
func (h *head) control() ([]byte, error) {
	m := debStart.FindSubmatch(h.data)
	if m == nil {
		return nil, errNoDeb
	}
	extension, packed := strings.TrimRight(string(m[1]), " /"), h.data[len(m[0]):h.available()]

	unpacked, err := unpack(extension, packed)
	if err != nil {
		return nil, err
	}

	limited := &io.LimitedReader{R: unpacked, N: maxHead}
	control, err := findControl(tar.NewReader(limited))
	switch isCut := limited.N == 0 || h.available() == maxHead; {
	case err == nil, errors.Is(err, errControlTooLarge):
		return control, err
	case isCut:
		return nil, errControlTooLate
	case errors.Is(err, io.EOF):
		return nil, errNoControl
	}
	return nil, damaged(err)
}

// available returns where the control archive ends in h.data.
func (h *head) available() int { return min(len(h.data), h.controlEnd()) }

func damaged(err error) error { return fmt.Errorf("its control archive is damaged: %w", err) }

// unpack decompresses a control archive. The extension determines the compression format.
func unpack(extension string, packed []byte) (r io.Reader, err error) {
	r = bytes.NewReader(packed)
	switch extension {
	case "":
	case ".gz":
		r, err = gzip.NewReader(r)
	case ".xz":
		r, err = xz.NewReader(r)
	case ".zst": // without concurrency, there is nothing to close
		r, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
	default:
		return nil, fmt.Errorf("its control archive is compressed as %q, but only gz, xz and zst are supported", extension)
	}

	if err != nil {
		return nil, damaged(err)
	}
	return r, nil
}

// findControl returns the control file in an archive, or [io.EOF] if the archive has no control file.
func findControl(files *tar.Reader) ([]byte, error) {
	for {
		f, err := files.Next()
		switch {
		case err != nil:
			return nil, err
		case path.Clean(f.Name) != "control":
		case f.Size > maxControl:
			return nil, errControlTooLarge
		default:
			return io.ReadAll(files)
		}
	}
}

func (apt) headEnd(h *head) int { return h.controlEnd() }

func (apt) read(h *head, sha256 string) Content {
	control, err := h.control()
	if err != nil {
		return Content{SHA256: sha256, Invalid: err.Error()}
	}
	return describe(string(control), sha256, h.size)
}
