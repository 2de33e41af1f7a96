package imports

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// maxWindow limits the memory that a zstd file may demand. It is the window size that `zstd --long` uses.
const maxWindow = 128 << 20

// Decompress returns the content of a file that may be compressed with gzip or zstd. isGzip means that the sender declared the
// file as gzip, so any other content is an error.
func Decompress(r io.Reader, isGzip bool) (*bufio.Reader, error) {
	in := bufio.NewReader(r)
	for range 2 { // a compressed file may be compressed again for transport
		head, err := in.Peek(4)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}

		var plain io.Reader
		switch {
		case len(head) == 0:
			return in, nil
		case isGzip, startsLikeGzip(head):
			plain, err = gzip.NewReader(in)
		case startsLikeZstd(head):
			// With a concurrency of 1, the reader starts no goroutines and needs no Close.
			plain, err = zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		default:
			return in, nil
		}
		if err != nil {
			return nil, err
		}
		in, isGzip = bufio.NewReader(plain), false
	}
	return in, nil
}

// IsCompressed reports whether head, the first four bytes of a file, starts with the magic number of gzip or zstd.
func IsCompressed(head []byte) bool { return startsLikeGzip(head) || startsLikeZstd(head) }

func startsLikeGzip(head []byte) bool { return bytes.HasPrefix(head, []byte("\x1f\x8b")) }

// startsLikeZstd recognizes a zstd frame, and the skippable frame that pzstd writes first.
func startsLikeZstd(head []byte) bool {
	return string(head) == "\x28\xb5\x2f\xfd" || string(head) == "\x50\x2a\x4d\x18"
}
