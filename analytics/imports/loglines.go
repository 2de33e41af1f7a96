package imports

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/accesslog"
)

// OpenLog returns the text of an access log that may be compressed.
func OpenLog(r io.Reader) (*bufio.Reader, error) {
	in, err := Decompress(r, false)
	if err != nil {
		return nil, err
	}

	SkipHole(in)
	decoded, err := text.NewReader(in, "")
	return bufio.NewReaderSize(decoded, Buffer), err
}

// SkipHole skips the zero bytes with which a file begins if it was truncated while a server was writing to it.
func SkipHole(in *bufio.Reader) {
	if head, _ := in.Peek(4); string(head) != "\x00\x00\x00\x00" { // the next read returns the same error
		return
	}

	for {
		_, err := in.Peek(1)
		buffered, _ := in.Peek(in.Buffered())
		rest := bytes.TrimLeft(buffered, "\x00")
		_, _ = in.Discard(len(buffered) - len(rest)) // never fails: it is in the buffer
		if err != nil || len(rest) > 0 {
			return
		}
	}
}

// LogLine returns a line of an access log without the leading zero bytes that a crash leaves. By this point, [text.NewReader]
// has replaced them with 0xFF.
func LogLine(line []byte) string {
	for len(line) > 0 && line[0] == 0xFF {
		line = line[1:]
	}
	return strings.TrimSpace(string(line))
}

// ErrEncoding is the error for a line of text in another encoding.
var ErrEncoding = errors.New(text.Undecodable + "; " + text.SaveAsUTF8)

// HasZeroBytes reports whether a result of [LogLine] had zero bytes after its start, as UTF-16 without a byte order mark does.
func HasZeroBytes(line string) bool { return strings.Contains(line, "\xFF") }

// DetectLog passes the first lines of r to a format detector, without consuming them. r's buffer size must be [Buffer].
func DetectLog(r *bufio.Reader, format accesslog.Format) *accesslog.Detector {
	d := accesslog.NewDetector(format)
	for begin := 0; ; {
		raw, whole := peekLine(r, begin)
		line := LogLine(raw)
		if line != "" && d.Add(line) || !whole {
			return d
		}
		begin += len(raw) + 1
	}
}
