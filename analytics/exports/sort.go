package exports

import (
	"bufio"
	"bytes"
	"container/heap"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Rows aren't stored by time: imports come in any order, and month files are sorted by package. A
// statement for each window of time would read all of them again and again. ORDER BY would take the
// memory that DuckDB needs for writes and reports, and the driver keeps a whole result in memory. So
// this is an external merge sort: DuckDB writes the rows to a CSV file in the order in which they are
// stored, each window of that file is sorted in place, and the windows are merged.

// windowBuffer is the size of each window's read buffer during the merge, in bytes.
const windowBuffer = 16 << 10

// eachSorted runs a statement and calls f for each row, in the order of the first column. That column must be text that needs no
// quotes in CSV. The slice is valid until f returns.
func (x *export) eachSorted(ctx context.Context, s *statement, f func([]sql.NullString) error) (err error) {
	file, err := os.CreateTemp(x.opts.Dir, "sort-*")
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	_, err = x.exec(ctx, "COPY ("+s.Text+") TO "+sqltext.Quote(file.Name())+
		" (FORMAT csv, HEADER false, PRESERVE_ORDER false, USE_TMP_FILE false)", s.Args)
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	open, err := sortWindows(ctx, file, x.opts.Rows)
	if err != nil {
		return fmt.Errorf("sort export: %w", err)
	}
	var values []sql.NullString
	for heap.Init(&open); len(open) > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		w := open[0]
		values = appendFields(values[:0], string(w.record))
		if err := f(values); err != nil {
			return err
		}
		switch w.record, err = appendRecord(w.record[:0], w.rest); {
		case errors.Is(err, io.EOF):
			heap.Pop(&open)
		case err != nil:
			return fmt.Errorf("sort export: %w", err)
		default:
			heap.Fix(&open, 0)
		}
	}
	return nil
}

// window is a sorted part of a file.
type window struct {
	record []byte // the window's next record to merge
	rest   *bufio.Reader
}

// windows implements [heap.Interface].
type windows []*window

func (h windows) Len() int           { return len(h) }
func (h windows) Less(i, j int) bool { return bytes.Compare(h[i].record, h[j].record) < 0 }
func (h windows) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *windows) Push(w any)        { *h = append(*h, w.(*window)) }

func (h *windows) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// sortWindows divides a CSV file into windows of the given number of records, and sorts each in place.
func sortWindows(ctx context.Context, file *os.File, rows int64) (sorted windows, err error) {
	in, out := bufio.NewReaderSize(file, 256<<10), bufio.NewWriterSize(io.NewOffsetWriter(file, 0), 256<<10)
	var text []byte      // the content of the current window
	var records [][2]int // the start and end of each record in text
	for offset := int64(0); ; offset += int64(len(text)) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for text, records = text[:0], records[:0]; int64(len(records)) < rows; {
			start := len(text)
			if text, err = appendRecord(text, in); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				return nil, err
			}
			records = append(records, [2]int{start, len(text)})
		}
		if len(records) == 0 {
			return sorted, out.Flush()
		}
		slices.SortFunc(records, func(a, b [2]int) int { return bytes.Compare(text[a[0]:a[1]], text[b[0]:b[1]]) })
		for _, r := range records {
			if _, err := out.Write(text[r[0]:r[1]]); err != nil {
				return nil, err
			}
		}
		first := bytes.Clone(text[records[0][0]:records[0][1]])
		rest := io.NewSectionReader(file, offset+int64(len(first)), int64(len(text)-len(first)))
		sorted = append(sorted, &window{first, bufio.NewReaderSize(rest, windowBuffer)})
	}
}

// appendRecord appends the next record of a CSV file to b, with its line break. It returns [io.EOF]
// after the last one.
func appendRecord(b []byte, r *bufio.Reader) ([]byte, error) {
	for start, quotes := len(b), 0; ; {
		part, err := r.ReadSlice('\n')
		b, quotes = append(b, part...), quotes+bytes.Count(part, []byte{'"'})
		switch {
		case err == nil && quotes%2 == 0:
			return b, nil
		case errors.Is(err, io.EOF) && len(b) > start:
			return b, io.ErrUnexpectedEOF
		case err != nil && !errors.Is(err, bufio.ErrBufferFull):
			return b, err
		}
	}
}

// appendFields appends the fields of a record from [appendRecord]. An empty field without quotes is NULL. Package encoding/csv
// isn't used because it can't distinguish NULL from "", and changes \r\n in values.
func appendFields(fields []sql.NullString, record string) []sql.NullString {
	start, quoted := 0, false
	for i := range len(record) {
		switch c := record[i]; {
		case c == '"':
			quoted = !quoted
		case !quoted && (c == ',' || c == '\n'):
			value := record[start:i]
			if strings.HasPrefix(value, `"`) {
				value = strings.ReplaceAll(value[1:len(value)-1], `""`, `"`)
			}
			fields = append(fields, sql.NullString{String: value, Valid: i > start})
			start = i + 1
		}
	}
	return fields
}
