package imports

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// maxWindow is the memory that a file compressed with zstd may ask for: that of `zstd --long`.
const maxWindow = 128 << 20

// Decompress returns the content of a file that may be compressed with gzip or zstd. If isGzip is set, the file
// is declared as gzip, and is an error otherwise.
func Decompress(r io.Reader, isGzip bool) (*bufio.Reader, error) {
	in := bufio.NewReader(r)
	for range 2 { // a compressed file may be compressed again on its way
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
			// With one decoder, it starts no goroutines and needs no Close.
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

// IsCompressed reports whether the first four bytes of a file are those of gzip or zstd.
func IsCompressed(head []byte) bool { return startsLikeGzip(head) || startsLikeZstd(head) }

func startsLikeGzip(head []byte) bool { return bytes.HasPrefix(head, []byte("\x1f\x8b")) }

// startsLikeZstd also knows the frame to skip with which pzstd begins.
func startsLikeZstd(head []byte) bool {
	return string(head) == "\x28\xb5\x2f\xfd" || string(head) == "\x50\x2a\x4d\x18"
}
