package compare

import (
	"bufio"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/tallygate/tallygate/routing/accesslog"
)

// ErrNotCSV is returned by [Comparison.AddCSV] for a list or a log.
var ErrNotCSV = errors.New("not a CSV file with a heading")

var (
	errNoURL     = errors.New("has no URL or path")
	errBareQuote = errors.New(`a cell has a quote inside; put the cell in quotes, and write "" for that quote`)
)

// separators are the cell separators that spreadsheets write, depending on their language.
const separators = ",;\t"

// AddCSV adds the rows of a CSV file with a heading. If it returns [ErrNotCSV], it has consumed no input, and the caller should
// pass the file's lines to [Comparison.AddLine].
func (c *Comparison) AddCSV(ctx context.Context, file *bufio.Reader) error {
	if c.opts.Format.Given() {
		return ErrNotCSV
	}

	head, _ := file.Peek(file.Size()) // the next read returns the same error
	cols, err := c.findColumns(string(head))
	if err != nil {
		return err
	}

	if cols.isList {
		c.listHeading, c.hasColumns = cols, true
		return ErrNotCSV
	}

	_, _ = file.Discard(cols.end) // never fails: it is in the buffer
	return c.addRows(ctx, cols, newCSVReader(file, cols.separator))
}

func (c *Comparison) addRows(ctx context.Context, cols *columns, rows *csv.Reader) error {
	for ctx.Err() == nil {
		cells, err := rows.Read()
		syntax, isSyntax := errors.AsType[*csv.ParseError](err)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, csv.ErrBareQuote):
			c.addLostRow(cols.line+syntax.StartLine, errBareQuote)
			continue
		case isSyntax: // the cell may have swallowed any number of rows
			return fmt.Errorf("%s:%d: %w; correct the row's quotes", c.file, cols.line+syntax.StartLine, syntax.Err)
		case err != nil:
			return fmt.Errorf("read %s: %w", c.file, err)
		}

		number, _ := rows.FieldPos(0)
		l, d, err := c.parseRow(cols, trimCells(cells))
		switch {
		case errors.Is(err, accesslog.ErrNoRequest):
			continue
		case errors.Is(err, errNoURL): // such as "(not set)"
			c.AddUnreadable(int64(cols.line+number), err)
			continue
		case err != nil:
			c.addLostRow(cols.line+number, err)
			continue
		}

		if d.lacksCount {
			c.addWithoutCount(cols.whyNoCount(c.file, cols.line+number))
		}

		c.countLine()
		if err := c.add(ctx, l, d); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// addLostRow counts an unreadable row that may have a request.
func (c *Comparison) addLostRow(number int, err error) {
	c.AddUnreadable(int64(number), err)
	c.report.FirstLostRow = cmp.Or(c.report.FirstLostRow, fmt.Sprintf("%s:%d: %v", c.file, number, err))
}

// parseRow is [Comparison.parse] for a row under a heading.
func (c *Comparison) parseRow(cols *columns, cells []string) (line, details, error) {
	if cols.hasNoRequest(cells) {
		return line{}, details{}, accesslog.ErrNoRequest
	}

	if len(cells) > cols.width {
		return line{}, details{}, fmt.Errorf("the row has %d cells, but the heading has %d; put cells with %q in quotes", len(cells), cols.width, cols.separator)
	}

	address, ok := c.urlInCell(cell(cells, cols.url), cell(cells, cols.host))
	if !ok {
		return line{}, details{}, fmt.Errorf("column %d %w", cols.url+1, errNoURL)
	}

	if query := cell(cells, cols.query); query != "" && !strings.Contains(address, "?") {
		address += "?" + spaceEscaper.Replace(strings.TrimPrefix(query, "?"))
	}

	l, d, err := c.listedLine(address, cell(cells, cols.count))
	l.Method = cmp.Or(strings.ToUpper(cell(cells, cols.method)), l.Method)
	return l, d, err
}

// anyFileName matches a bucket's object key, which may contain almost any character. Only a CSV cell can delimit such a key.
var anyFileName = regexp.MustCompile(`^[^:\n]+\.\pL\w*$`)

var spaceEscaper = strings.NewReplacer(" ", "%20", "\t", "%09", "\n", "%0A")

// urlInCell is [Comparison.listedURL] for a cell, which may contain spaces. host may be empty.
func (c *Comparison) urlInCell(content, host string) (address string, ok bool) {
	hasHost := withHost.MatchString(host)
	switch {
	case strings.HasPrefix(content, "./"):
	case isURL(spaceEscaper.Replace(content)):
		content = spaceEscaper.Replace(content)
	case !strings.ContainsFunc(content, unicode.IsLetter): // a number or a date
		return "", false
	case hasHost, anyFileName.MatchString(content) && !withHost.MatchString(content):
		content = "./" + content
	}

	address, ok = c.listedURL(content)
	if path, lacksHost := strings.CutPrefix(address, "https:///"); lacksHost && hasHost {
		return c.listedURL(host + "/" + path)
	}
	return address, ok
}

// wholeNumber matches an integer in the formats that spreadsheets use. A count of requests can't be fractional, so 1.200 and 1,200
// both mean 1200.
var (
	wholeNumber = regexp.MustCompile(`^(\d{1,12}|[1-9]\d{0,2}(?:[,.'’\p{Zs}]\d{2,3}){0,2}[,.'’\p{Zs}]\d{3})(?:[.,]00?)?$`)
	nonDigit    = regexp.MustCompile(`\D`)
)

// parseCount parses a whole number. It returns zero for anything else, such as 1.2k.
func parseCount(content string) int64 {
	m := wholeNumber.FindStringSubmatch(content)
	if m == nil {
		return 0
	}

	requests, _ := strconv.ParseInt(nonDigit.ReplaceAllString(m[1], ""), 10, 64) // at most 12 digits
	return requests
}

// looksLikeRow reports whether a line could be a row of a table that is wider than a list.
func looksLikeRow(content string) bool {
	cells, err := newCSVReader(strings.NewReader(content), ',').Read()
	return err == nil && len(cells) > 2
}

func newCSVReader(from io.Reader, separator rune) *csv.Reader {
	r := csv.NewReader(from)
	r.Comma = separator
	r.FieldsPerRecord = -1
	r.TrimLeadingSpace = separator != '\t' // with tabs, trimming would skip empty cells
	return r
}

// trimCells removes the spaces around cells, and the empty cells at the end of a row.
func trimCells(cells []string) []string {
	end := 0
	for i := range cells {
		cells[i] = strings.TrimSpace(cells[i])
		if cells[i] != "" {
			end = i + 1
		}
	}
	return cells[:end]
}

// cell returns the cell of a column, or "" if the row has none. Logs write "-" for none.
func cell(cells []string, column int) string {
	if column < 0 || column >= len(cells) || cells[column] == "-" {
		return ""
	}
	return cells[column]
}
