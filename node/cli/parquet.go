package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/tallygate/tallygate/routing/event"
)

// A Parquet file can only be read from its end, but nodes read the body of an import as a stream. So
// the command sends its rows as lines of JSON.

// sniffParquet reports whether a body begins like Parquet, and returns a reader of all of it. file is the same
// body, or nil for a pipe.
func sniffParquet(file *io.SectionReader, body io.Reader) (bool, io.Reader) {
	const magic = "PAR1"
	// An error will occur again when the body is sent.
	if file != nil {
		start := make([]byte, len(magic))
		_, _ = file.ReadAt(start, 0)
		return string(start) == magic, body
	}
	pipe := bufio.NewReader(body)
	start, _ := pipe.Peek(len(magic))
	return string(start) == magic, pipe
}

// parquetLines are the rows of a Parquet file, as one JSON object on each line.
type parquetLines struct {
	*io.PipeReader
	ended chan struct{}
	err   error // why the file couldn't be read to its end; set before ended is closed
}

// failure returns why the lines have ended early, if that was the file's fault.
func (l *parquetLines) failure() error {
	_ = l.Close() // never fails
	<-l.ended
	if l.err == nil || errors.Is(l.err, io.ErrClosedPipe) {
		return nil
	}
	return damagedParquet(l.err)
}

func damagedParquet(err error) error {
	return fmt.Errorf("the Parquet file is incomplete or damaged (%s); copy or export it again", err.Error())
}

// parquetAsLines converts Parquet to lines of JSON. It reads the regular file or, if the file is nil, a temporary
// copy of the pipe.
func parquetAsLines(file *io.SectionReader, pipe io.Reader) (_ *parquetLines, err error) {
	release := func() {}
	if file == nil {
		if file, release, err = spill(pipe); err != nil {
			return nil, err
		}
	}

	table, err := parquet.OpenFile(file, file.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		release()
		return nil, damagedParquet(err)
	}
	columns, err := parquetColumns(table.Schema())
	if err != nil {
		release()
		return nil, err
	}

	r, w := io.Pipe()
	lines := &parquetLines{PipeReader: r, ended: make(chan struct{})}
	go func() {
		defer close(lines.ended)
		defer release()
		lines.err = writeLines(w, table, columns)
		w.CloseWithError(lines.err)
	}()
	return lines, nil
}

// spill copies a pipe to a file without a name.
func spill(pipe io.Reader) (_ *io.SectionReader, release func(), err error) {
	f, err := os.CreateTemp("", "tallygate-import-")
	if err != nil {
		return nil, nil, err
	}
	size, err := int64(0), os.Remove(f.Name())
	if err == nil {
		size, err = io.Copy(f, pipe)
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return io.NewSectionReader(f, 0, size), func() { f.Close() }, nil
}

// parquetColumn is a leaf of the schema. A map has two: its keys, then its values.
type parquetColumn struct {
	name           string
	isKey, isValue bool
	unit           time.Duration // of a timestamp; else zero
	isText         bool
}

func parquetColumns(schema *parquet.Schema) ([]parquetColumn, error) {
	var columns []parquetColumn
	found := map[string]bool{}
	for _, path := range schema.Columns() {
		c := parquetColumn{name: path[0]}
		inMap := len(path) == 3 && path[1] == "key_value"
		c.isKey, c.isValue = inMap && path[2] == "key", inMap && path[2] == "value"
		if len(path) > 1 && !c.isKey && !c.isValue {
			return nil, fmt.Errorf("the column %s of the Parquet file is a list or a structure, so another program has changed the export; import the original file", c.name)
		}

		leaf, _ := schema.Lookup(path...) // the path comes from the schema, so the lookup succeeds
		if logical := leaf.Node.Type().LogicalType(); logical != nil {
			_, isUUID := logical.Value.(*format.UUIDType)
			c.isText = !isUUID
			if t, ok := logical.Value.(*format.TimestampType); ok && t.Unit.Value != nil {
				c.unit = t.Unit.Value.Duration()
			}
		}
		columns, found[c.name] = append(columns, c), true
	}

	if !found["id"] || !found["time"] {
		return nil, errors.New("the Parquet file is no export of events: it needs the columns id and time. On the page Events, include the column Event ID")
	}
	return columns, nil
}

func writeLines(w io.Writer, table *parquet.File, columns []parquetColumn) (err error) {
	defer func() {
		if failure := recover(); failure != nil { // the library trusts the lengths in a file
			err = fmt.Errorf("%v", failure)
		}
	}()

	out := bufio.NewWriterSize(w, 64<<10)
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	for _, group := range table.RowGroups() {
		if err := writeGroup(lines, group, columns); err != nil {
			return err
		}
	}
	return out.Flush()
}

func writeGroup(lines *json.Encoder, group parquet.RowGroup, columns []parquetColumn) error {
	rows := group.Rows()
	defer rows.Close()

	batch := make([]parquet.Row, 256)
	for left := group.NumRows(); left > 0; {
		n, err := rows.ReadRows(batch)
		for _, row := range batch[:n] {
			if err := lines.Encode(parquetObject(row, columns)); err != nil {
				return err
			}
		}
		left -= int64(n)
		if err != nil && (left > 0 || !errors.Is(err, io.EOF)) {
			return fmt.Errorf("%d rows can't be read: %s", left, err.Error())
		}
	}
	return nil
}

// parquetObject returns a row with all its columns, including those that are NULL.
func parquetObject(row parquet.Row, columns []parquetColumn) map[string]any {
	object := make(map[string]any, len(columns))
	var keys []parquet.Value
	row.Range(func(i int, values []parquet.Value) bool {
		switch c := columns[i]; {
		case c.isKey:
			keys = values
		case c.isValue:
			entries := map[string]any{}
			for j, key := range keys {
				if !key.IsNull() {
					entries[key.String()] = c.value(values[j])
				}
			}
			object[c.name] = entries
		default:
			object[c.name] = c.value(values[0])
		}
		return true
	})
	return object
}

// value returns a value for JSON.
func (c parquetColumn) value(v parquet.Value) any {
	const idBytes = 16
	kind := v.Kind()
	isBytes := kind == parquet.ByteArray || kind == parquet.FixedLenByteArray

	switch {
	case v.IsNull():
		return nil
	case c.unit != 0:
		perSecond := int64(time.Second / c.unit)
		return time.Unix(v.Int64()/perSecond, v.Int64()%perSecond*int64(c.unit)).UTC().Format(time.RFC3339Nano)
	case kind == parquet.Int96: // Spark's times: the nanoseconds of the day, and the Julian day
		const julian1970 = 2_440_588
		parts := v.Int96()
		nanos := int64(parts[1])<<32 | int64(parts[0])
		return time.Unix(0, nanos).UTC().AddDate(0, 0, int(parts[2])-julian1970).Format(time.RFC3339Nano)
	case kind == parquet.Boolean:
		return v.Boolean()
	case kind == parquet.Int32:
		return v.Uint32() // no column of events is negative, and asn needs all bits
	case kind == parquet.Int64:
		return v.Int64()
	case kind == parquet.Double && !math.IsNaN(v.Double()) && !math.IsInf(v.Double(), 0):
		return v.Double()
	case isBytes && !c.isText && len(v.ByteArray()) == idBytes:
		return event.FormatID([idBytes]byte(v.ByteArray()))
	}
	return v.String()
}
