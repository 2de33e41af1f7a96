package imports

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// headerLines is how many lines are searched for the header, which can have a title above it.
const headerLines = 10

// separators are the characters that can separate fields.
const separators = ",;\t|"

// Buffer is the minimum buffer size of a reader for [NewRows]: a row must fit into it.
const Buffer = MaxRecord + 1

// Rows reads the rows of a table: CSV according to RFC 4180, also with other separators. Quotes
// inside an unquoted field, and quotes that are never closed, are text.
type Rows struct {
	Header []string // names of the columns
	Line   int64    // first line of the current row, starting with 1

	r        *bufio.Reader
	next     int64 // line after the current row
	size     int   // size of the current row in bytes, with its line break
	cut      bool  // the current row has no line break
	unclosed bool  // the current row contains a quote that is never closed
	open     bool  // this row or an earlier one was read up to the end of the body
	split    splitter
}

// NewRows searches the first lines for the header, and returns the rows below it. If it finds no header, it
// returns nil and consumes no input.
func NewRows(r *bufio.Reader, isHeader func(fields []string) bool) *Rows {
	begin := 0
	for line := int64(1); line <= headerLines; line++ {
		text, whole := peekLine(r, begin)
		for i := range separators {
			s := splitter{separator: separators[i]}
			s.finish(text)
			header := s.fields(string(text), nil)
			if isHeader(header) {
				_, _ = r.Discard(min(begin+len(text)+1, r.Buffered())) // never fails: it is in the buffer
				return &Rows{Header: header, r: r, next: line + 1, split: splitter{separator: separators[i]}}
			}
		}

		if !whole {
			break
		}
		begin += len(text) + 1
	}
	return nil
}

// peekLine returns the line that begins at an offset, and whether it ends with a line break.
func peekLine(r *bufio.Reader, begin int) (line []byte, whole bool) {
	for n := begin; ; {
		window, err := r.Peek(max(n+1, r.Buffered()))
		if n < len(window) {
			i := bytes.IndexByte(window[n:], '\n')
			if i >= 0 {
				return window[begin : n+i], true
			}
			n = len(window)
		}
		if err != nil {
			return window[min(begin, len(window)):], false
		}
	}
}

// Next implements [Records].
func (c *Rows) Next() ([]byte, int64, error) {
	for {
		_, _ = c.r.Discard(c.size) // never fails: it is in the buffer
		c.Line = c.next
		row, err := c.read()
		if err != nil || len(bytes.TrimSpace(row)) > 0 {
			return row, c.Line, err
		}
	}
}

// Cut implements [Records].
func (c *Rows) Cut() bool { return c.open }

// Heading implements [Records].
func (c *Rows) Heading() string { return fmt.Sprintf("%c%q", c.split.separator, c.Header) }

// read returns the next row, which stays in the buffer.
func (c *Rows) read() ([]byte, error) {
	c.split.reset()
	c.size, c.cut, c.unclosed = 0, false, false
	for {
		window, err := c.r.Peek(max(c.split.at+1, c.r.Buffered()))
		if c.split.scan(window) {
			c.size = c.split.at + 1
			c.next += int64(bytes.Count(window[:c.size], []byte{'\n'}))
			return window[:c.split.at], nil
		}

		atEnd := errors.Is(err, io.EOF)
		bufferFull := errors.Is(err, bufio.ErrBufferFull)
		c.open = c.open || atEnd
		switch {
		case err == nil: // the rest of the row is yet to arrive
		case !atEnd && !bufferFull:
			return nil, err
		case c.split.state == quoted && bytes.IndexByte(window[c.split.begin():], '\n') >= 0:
			// A stray quote would swallow all later rows. Take it as text, so that the row ends at the next line break.
			c.unclosed = true
			c.split.unquote()
		case bufferFull:
			return nil, c.skipLine()
		case len(window) == 0:
			c.Line--
			return nil, err
		default: // a last row without a line break
			c.size = len(window)
			c.cut = true
			c.unclosed = c.unclosed || c.split.state == quoted
			c.next++
			c.split.finish(window)
			return window, nil
		}
	}
}

// skipLine skips a line that is too long.
func (c *Rows) skipLine() error {
	c.next++
	for n := 0; n <= maxEndless; {
		part, err := c.r.ReadSlice('\n')
		n += len(part)

		if err == nil || errors.Is(err, io.EOF) {
			c.open = c.open || err != nil
			return &tooLong{"the row"}
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
	}
	return errEndless
}

// Fields returns the fields of the current row, in the given slice if it is large enough. complete
// is false if the body seems to end within the row.
func (c *Rows) Fields(row []byte, into []string) (fields []string, complete bool) {
	fields = c.split.fields(string(row), into)

	// Missing fields, a missing line break and an unclosed quote each occur in complete files too. Any two of them together
	// mean that the row is truncated.
	short := len(fields) < len(c.Header)
	endsInQuotes := c.cut && c.unclosed
	endsEarly := short && (c.cut || c.unclosed)
	return fields, !endsInQuotes && !endsEarly
}

// Quoted reports whether a field of the current row was in quotes.
func (c *Rows) Quoted(field int) bool { return c.split.ended[field].quoted }

// splitter divides a row into fields, also while the row is still being read.
type splitter struct {
	separator byte
	at        int // bytes that were scanned
	ended     []field
	state     state // state of the current field
}

type field struct {
	end    int
	quoted bool
}

type state int

const (
	blank  state = iota // only spaces so far
	plain               // without quotes
	quoted              // between quotes
	closed              // after the closing quote, or after the first quote of an escaped pair
)

func (s *splitter) reset() { s.at, s.ended, s.state = 0, s.ended[:0], blank }

// begin returns the start of the current field.
func (s *splitter) begin() int {
	if len(s.ended) == 0 {
		return 0
	}
	return s.ended[len(s.ended)-1].end + 1
}

// unquote scans the current field again, with its quotes as text.
func (s *splitter) unquote() { s.at, s.state = s.begin(), plain }

// scan continues to scan text, which must start at the beginning of the row. It reports whether the row ends within text. If
// so, s.at is the offset of the line break.
func (s *splitter) scan(text []byte) bool {
	for ; s.at < len(text); s.at++ {
		b := text[s.at]
		switch {
		case s.state == quoted:
			if b == '"' {
				s.state = closed
			}
		case b == s.separator, b == '\n':
			s.ended = append(s.ended, field{s.at, s.state == closed})
			s.state = blank
			if b == '\n' {
				return true
			}
		case s.state == plain, b == ' ', b == '\t':
		case b == '"':
			s.state = quoted
		case s.state == closed: // text after the closing quote
			s.unquote()
			s.at--
		default:
			s.state = plain
		}
	}
	return false
}

// finish scans a row that has no line break.
func (s *splitter) finish(row []byte) {
	s.scan(row)
	for s.state == quoted { // the quote is never closed
		s.unquote()
		s.scan(row)
	}
	s.ended = append(s.ended, field{len(row), s.state == closed})
}

// fields returns the fields of a row that was scanned, without quotes and outer spaces.
func (s *splitter) fields(row string, into []string) []string {
	into = into[:0]
	begin := 0
	for _, f := range s.ended {
		text := strings.TrimSpace(row[begin:f.end])
		if f.quoted {
			text = strings.ReplaceAll(text[1:len(text)-1], `""`, `"`)
		}
		into = append(into, text)
		begin = f.end + 1
	}
	return into
}
