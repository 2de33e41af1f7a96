package sql

import (
	"bufio"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/sheet"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Format is the format of a result.
type Format string

// The formats.
const (
	Table   Format = "table"   // aligned text for people
	JSON    Format = "json"    // one array of objects
	NDJSON  Format = "ndjson"  // one object a line
	CSV     Format = "csv"     // with a header, and without formulas; NULL is empty, "" is quoted
	Parquet Format = "parquet" // one file
)

var contentTypes = map[Format]string{
	Table:   "text/plain; charset=utf-8",
	JSON:    "application/json",
	NDJSON:  "application/x-ndjson",
	CSV:     "text/csv; charset=utf-8; header=present",
	Parquet: "application/vnd.apache.parquet",
}

// ErrFormat is returned by [ParseFormat].
var ErrFormat = errors.New("unknown format")

// ParseFormat returns the format with the given name. The empty name is [Table].
func ParseFormat(name string) (Format, error) {
	if name == "" {
		return Table, nil
	}
	if _, ok := contentTypes[Format(name)]; !ok {
		return "", fmt.Errorf("%w %q: table, json, ndjson, csv or parquet", ErrFormat, name)
	}
	return Format(name), nil
}

// ContentType returns the media type of the format.
func (f Format) ContentType() string { return contentTypes[f] }

// Encoder writes a result row by row. Each value is either as the database driver returned it, or encoded JSON.
type Encoder interface {
	Begin(columns []Column) error
	Row(values []any) error
	End() error // writes what is buffered
}

// NewEncoder returns an encoder for a format other than [Parquet].
func NewEncoder(f Format, w io.Writer) (Encoder, error) {
	out := bufio.NewWriterSize(w, 64<<10)
	switch f {
	case Table, "":
		return &tableEncoder{out: out}, nil
	case JSON, NDJSON:
		return &jsonEncoder{out: out, lines: f == NDJSON}, nil
	case CSV:
		return &csvEncoder{out: out}, nil
	}
	return nil, fmt.Errorf("%w %q", ErrFormat, f)
}

// jsonEncoder writes objects, as an array or one per line.
type jsonEncoder struct {
	out     *bufio.Writer
	lines   bool
	columns []Column
	keys    [][]byte // with quotes and colon
	buf     []byte
	rows    int
}

func (e *jsonEncoder) Begin(columns []Column) error {
	e.columns = columns
	for _, c := range columns {
		e.keys = append(e.keys, append(appendString(nil, c.Name), ':'))
	}
	if e.lines {
		return nil
	}
	return e.out.WriteByte('[')
}

func (e *jsonEncoder) Row(values []any) error {
	e.buf = e.buf[:0]
	switch {
	case e.lines:
	case e.rows > 0:
		e.buf = append(e.buf, ",\n"...)
	default:
		e.buf = append(e.buf, '\n')
	}
	e.rows++
	e.buf = append(e.buf, '{')
	for i, v := range values {
		if i > 0 {
			e.buf = append(e.buf, ',')
		}
		e.buf = append(e.buf, e.keys[i]...)
		e.buf = appendJSON(e.buf, v, e.columns[i].Type)
	}
	e.buf = append(e.buf, '}')
	if e.lines {
		e.buf = append(e.buf, '\n')
	}
	_, err := e.out.Write(e.buf)
	return err
}

func (e *jsonEncoder) End() error {
	switch { // the writer keeps its first error
	case e.lines:
	case e.rows == 0:
		_, _ = e.out.WriteString("]\n")
	default:
		_, _ = e.out.WriteString("\n]\n")
	}
	return e.out.Flush()
}

type csvEncoder struct {
	out     *bufio.Writer
	columns []Column
	row     []sheet.Field
}

func (e *csvEncoder) Begin(columns []Column) error {
	e.columns = columns
	for _, c := range columns {
		e.row = append(e.row, sheet.Value(c.Name))
	}
	return sheet.WriteRow(e.out, e.row)
}

func (e *csvEncoder) Row(values []any) error {
	for i, v := range values {
		e.row[i] = sheet.Value(cell(v, e.columns[i].Type))
		if e.row[i] == "" && v != nil {
			e.row[i] = sheet.Empty
		}
	}
	return sheet.WriteRow(e.out, e.row)
}

func (e *csvEncoder) End() error { return e.out.Flush() }

// tableEncoder aligns columns by the first rows. Wider values in later rows break the alignment.
type tableEncoder struct {
	out     *bufio.Writer
	columns []Column
	widths  []int
	first   [][]string // nil once written
	rows    int
}

const tableSample = 500

func (e *tableEncoder) Begin(columns []Column) error {
	e.columns = columns
	e.first = [][]string{}
	e.widths = make([]int, len(columns))
	for i, c := range columns {
		e.widths[i] = utf8.RuneCountInString(c.Name)
	}
	return nil
}

func (e *tableEncoder) Row(values []any) error {
	e.rows++
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = "NULL"
		if v != nil {
			cells[i] = oneLine(cell(v, e.columns[i].Type))
		}
	}
	if e.first == nil {
		return e.line(cells)
	}
	for i, c := range cells {
		e.widths[i] = max(e.widths[i], utf8.RuneCountInString(c))
	}
	if e.first = append(e.first, cells); len(e.first) < tableSample {
		return nil
	}
	return e.flushFirst()
}

// oneLine replaces line breaks and control characters, which a terminal would interpret.
func oneLine(s string) string {
	return text.ReplaceFunc(s, unicode.IsControl, '\uFFFD')
}

func (e *tableEncoder) flushFirst() error {
	head, rule := make([]string, len(e.columns)), make([]string, len(e.columns))
	for i, c := range e.columns {
		head[i], rule[i] = c.Name, strings.Repeat("-", e.widths[i])
	}
	lines := append([][]string{head, rule}, e.first...)
	e.first = nil
	for _, l := range lines {
		if err := e.line(l); err != nil {
			return err
		}
	}
	return nil
}

func (e *tableEncoder) line(cells []string) error {
	for i, c := range cells {
		if i > 0 {
			_, _ = e.out.WriteString("  ")
		}
		pad := strings.Repeat(" ", max(0, e.widths[i]-utf8.RuneCountInString(c)))
		switch {
		case Numeric(e.columns[i].Type):
			c = pad + c
		case i < len(cells)-1:
			c += pad
		}
		_, _ = e.out.WriteString(c) // the writer keeps its first error
	}
	return e.out.WriteByte('\n')
}

// Numeric reports whether a type of DuckDB is a single number.
func Numeric(kind string) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(kind, "U"), "(")
	return !strings.Contains(kind, "[") && slices.Contains([]string{"TINYINT", "SMALLINT", "INTEGER", "BIGINT", "HUGEINT", "FLOAT", "DOUBLE", "DECIMAL"}, name)
}

func (e *tableEncoder) End() error {
	if e.first != nil {
		if err := e.flushFirst(); err != nil {
			return err
		}
	}
	if _, err := fmt.Fprintf(e.out, "(%s)\n", text.Count(e.rows, "row", "rows")); err != nil {
		return err
	}
	return e.out.Flush()
}

// pageEncoder collects rows as text.
type pageEncoder struct{ page Page }

func (e *pageEncoder) Begin(columns []Column) error {
	e.page.Columns = columns
	e.page.Rows = [][]*string{}
	return nil
}

func (e *pageEncoder) Row(values []any) error {
	row := make([]*string, len(values))
	for i, v := range values {
		if v != nil {
			text := cell(v, e.page.Columns[i].Type)
			row[i] = &text
		}
	}
	e.page.Rows = append(e.page.Rows, row)
	return nil
}

func (e *pageEncoder) End() error { return nil }

// Order says whether a file keeps the order of its rows.
type Order bool

// The orders. Keeping one takes three times as long, and holds many rows in memory.
const (
	InOrder  Order = true
	AnyOrder Order = false
)

// CopyParquet writes the rows of a statement to w as Parquet. DuckDB writes them to a temporary file in dir first; the callback
// must execute the COPY statement that it is given.
func CopyParquet(w io.Writer, dir, statement string, order Order, run func(text string) (sql.Result, error)) (rows int64, err error) {
	path := filepath.Join(dir, uuid.NewString()+".parquet")
	defer func() { _ = os.Remove(path) }() // if this fails, the next start removes the file
	options := fmt.Sprintf("FORMAT parquet, COMPRESSION zstd, ROW_GROUP_SIZE 20480, PRESERVE_ORDER %t", order)
	res, err := run("COPY (" + statement + ") TO " + sqltext.Quote(path) + " (" + options + ")")
	if err != nil {
		return 0, err
	}
	if rows, err = res.RowsAffected(); err != nil {
		return 0, fmt.Errorf("write parquet: %w", err)
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, fmt.Errorf("write parquet: %w", err)
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return rows, err
}
