package imports

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// headerLines is how many lines are searched for the header, which can have a title above it.
const headerLines = 10

// separators are the characters that can separate fields.
const separators = ",;\t|"

// Buffer is the minimum buffer size of a reader for [NewRows]: the header must fit into it.
const Buffer = MaxRecord + 1

// QuoteError reports a field that begins with a quote but doesn't end with one. It ends the import, because nothing shows where the
// next row begins.
type QuoteError struct {
	Line int64 // first line of the row
}

func (e *QuoteError) Error() string {
	return fmt.Sprintf("the row in line %d has a broken quote, or is cut off: a value that begins with a quote must end with one, "+
		"without a space before the separator or the line's end, and quotes inside it must be doubled; correct the file and import it again", e.Line)
}

// Rows reads the rows of a table: CSV according to RFC 4180, also with other separators. Quotes inside an unquoted field are text.
//
// A record is the row as the file spells it, with LF for line breaks and without the last one. Stored imports are recognized by a hash
// of their heading, records and line numbers, so these must not change between releases.
type Rows struct {
	Header []string // names of the columns
	Line   int64    // first line of the current row, starting with 1

	csv    *csv.Reader
	text   rowText
	fields []string
	quoted []bool // for each field
	err    error  // of the header
}

// NewRows searches the first lines for the header, and returns the rows below it. If it finds no header, it
// returns nil and consumes no input.
func NewRows(r *bufio.Reader, isHeader func(fields []string) bool) *Rows {
	begin := 0
	for line := int64(1); line <= headerLines; line++ {
		text, whole := peekLine(r, begin)
		begin += len(text) + 1

		for _, separator := range separators {
			first := newRows(bufio.NewReader(bytes.NewReader(text)), separator, line)
			_, _, err := first.Next()
			if err != nil { // find the header anyway, so that the error names its quote
				first.fields = slicesx.Map(strings.Split(string(text), string(separator)), func(name string) string { return strings.Trim(name, `" `) })
			}

			if len(first.fields) > 0 && isHeader(first.fields) {
				_, _ = r.Discard(min(begin, r.Buffered())) // never fails: it is in the buffer
				rows := newRows(r, separator, line+1)
				rows.Header, rows.Line, rows.err = first.fields, line, err
				return rows
			}
		}

		if !whole {
			break
		}
	}
	return nil
}

// newRows returns the rows of r, whose first line has the given number.
func newRows(r *bufio.Reader, separator rune, line int64) *Rows {
	c := &Rows{text: rowText{lines: &Lines{r: r, limit: Buffer, line: line - 1}}}

	c.csv = csv.NewReader(&c.text)
	c.csv.Comma = separator
	c.csv.FieldsPerRecord = -1
	c.csv.ReuseRecord = true
	c.csv.LazyQuotes = true                    // databases write JSON without quotes around it, and spreadsheets ="1.10"
	c.csv.TrimLeadingSpace = separator != '\t' // it would trim tabs too, and so drop empty fields
	return c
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

// Next implements [Records]. It returns a [*QuoteError] for a broken quote.
func (c *Rows) Next() ([]byte, int64, error) {
	if c.err != nil {
		return nil, c.Line, c.err
	}

	err := c.text.startRow()
	c.Line = c.text.lines.line
	if err != nil {
		return nil, c.Line, err
	}

	c.fields, err = c.csv.Read()
	if err != nil && !IsTooLong(err) {
		return nil, c.Line, err
	}

	// A row that outgrows the limit after its first line has a quote that is still open.
	if err != nil || !c.checkFields() {
		return nil, c.Line, &QuoteError{c.Line}
	}
	return bytes.TrimSuffix(c.text.row, []byte("\n")), c.Line, nil
}

// checkFields notes which fields are in quotes, and trims the others. It reports whether all quoted fields are well-formed. With
// LazyQuotes, encoding/csv doesn't check that, and a quote that isn't closed would silently swallow the following rows.
func (c *Rows) checkFields() bool {
	c.quoted = c.quoted[:0]
	firstLine, _ := c.csv.FieldPos(0)

	for i, value := range c.fields {
		line, column := c.csv.FieldPos(i)
		rest, quoted := bytes.CutPrefix(c.text.row[c.text.starts[line-firstLine]+column-1:], []byte(`"`))
		c.quoted = append(c.quoted, quoted)

		switch {
		case !quoted:
			c.fields[i] = strings.TrimSpace(value)
			if strings.HasPrefix(c.fields[i], `"`) { // after a tab and a space
				return false
			}
		case !bytes.HasPrefix(rest, []byte(strings.ReplaceAll(value, `"`, `""`)+`"`)):
			return false
		}
	}
	return true
}

// Cut implements [Records].
func (c *Rows) Cut() bool { return c.text.lines.Cut() }

// Heading implements [Records].
func (c *Rows) Heading() string { return fmt.Sprintf("%c%q", c.csv.Comma, c.Header) }

// Fields returns the fields of the current row, without quotes and outer spaces. They are valid until the next call of Next.
// complete is false if the body seems to end within the row.
func (c *Rows) Fields() (fields []string, complete bool) {
	// Missing fields and a missing line break each occur in complete files too, but not together.
	truncated := len(c.fields) < len(c.Header) && c.Cut()
	return c.fields, !truncated
}

// Quoted reports whether a field of the current row was in quotes.
func (c *Rows) Quoted(field int) bool { return c.quoted[field] }

// rowText passes lines to a [csv.Reader], and keeps those of the current row. It passes one line at a time, so that the reader never
// reads ahead. It also limits the size of a row, which the reader doesn't.
type rowText struct {
	lines  *Lines
	row    []byte
	starts []int // offset of each line in row
	passed int   // bytes of row
}

// startRow reads the first line of the next row, and skips empty lines.
func (t *rowText) startRow() error {
	for {
		t.row, t.starts, t.passed = t.row[:0], t.starts[:0], 0
		if err := t.addLine(); err != nil || len(bytes.TrimSpace(t.row)) > 0 {
			return err
		}
	}
}

// addLine appends the next line to the row.
func (t *rowText) addLine() error {
	line, long, err := t.lines.read()
	if err != nil {
		return err
	}

	t.starts = append(t.starts, len(t.row))
	t.row = append(t.row, bytes.TrimRight(line, "\r\n")...)
	if long || len(t.row) > MaxRecord {
		return &tooLong{"the row"}
	}
	t.row = append(t.row, '\n')
	return nil
}

func (t *rowText) Read(p []byte) (int, error) {
	if t.passed == len(t.row) {
		if err := t.addLine(); err != nil {
			return 0, err
		}
	}

	n := copy(p, t.row[t.passed:])
	t.passed += n
	return n, nil
}
