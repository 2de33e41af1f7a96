package imports

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

// Size limits for records, in bytes. A record longer than MaxRecord fails, and the import continues. A record longer than maxEndless
// ends the import, because reading on would only waste CPU time: a few kilobytes of gzip can contain gigabytes of spaces.
const (
	MaxRecord  = 256 << 10
	maxEndless = 64 << 20
)

// tooLong is the error of a record that is longer than MaxRecord.
type tooLong struct{ what string }

func (t *tooLong) Error() string {
	return fmt.Sprintf("%s is longer than %d bytes; put each event on a line of its own", t.what, MaxRecord)
}

// IsTooLong reports whether an error of [Records.Next] concerns one record only, so that the next can be read.
func IsTooLong(err error) bool {
	_, ok := errors.AsType[*tooLong](err)
	return ok
}

var errEndless = errors.New("a line without an end")

// StartsWithLongArray reports whether the first line begins a JSON array and is longer than [MaxRecord]. It consumes no input.
// r's buffer size must be [Buffer].
func StartsWithLongArray(r *bufio.Reader) bool {
	line, whole := peekLine(r, 0)
	return !whole && len(line) > MaxRecord && bytes.HasPrefix(bytes.TrimSpace(line), []byte("["))
}

// Lines implements [Records] with one record for each non-empty line.
type Lines struct {
	r     *bufio.Reader
	limit int // bytes of the longest line, with its line break
	line  int64
	buf   []byte
	cut   bool // the last line has no line break
}

// NewLines returns a Lines that reads from r.
func NewLines(r io.Reader) *Lines { return &Lines{r: bufio.NewReaderSize(r, 64<<10), limit: MaxRecord} }

// Next implements [Records].
func (l *Lines) Next() ([]byte, int64, error) {
	for {
		text, long, err := l.read()
		if err != nil {
			return nil, l.line, err
		}
		if long {
			return nil, l.line, &tooLong{"the line"}
		}

		text = bytes.TrimSpace(text)
		if len(text) > 0 {
			return text, l.line, nil
		}
	}
}

// Cut implements [Records].
func (l *Lines) Cut() bool { return l.cut }

// Heading implements [Records].
func (l *Lines) Heading() string { return "" }

// read returns the next line, including its line break. If the line is too long, read discards the rest of it and sets long.
func (l *Lines) read() (text []byte, long bool, err error) {
	l.line++
	l.buf = l.buf[:0]
	n := 0
	for {
		part, err := l.r.ReadSlice('\n')
		n += len(part)
		if n > maxEndless {
			return nil, true, errEndless
		}
		long = n > l.limit
		if !long {
			l.buf = append(l.buf, part...)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err == nil:
		case errors.Is(err, io.EOF) && n > 0: // a last line without a break
			l.cut = true
		default:
			l.line--
			return nil, false, err
		}
		return l.buf, long, nil
	}
}
