package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// coordinate returns the value of the column latitude or longitude: NULL unless the row has a valid pair.
func (r *Row) coordinate(degrees float64) driver.Value {
	known := r.Latitude != 0 || r.Longitude != 0
	valid := math.Abs(r.Latitude) <= 90 && math.Abs(r.Longitude) <= 180
	if !known || !valid {
		return nil
	}
	return degrees
}

// variablesFromText converts the result of variablesAsText to a MAP. Passing a MAP directly is slow, because the driver allocates
// a Go map for each entry.
const variablesFromText = `map(string_split(variables, chr(0))[1:-1:2], string_split(variables, chr(0))[2:-1:2])`

// variablesAsText returns names and values in turn, separated by NUL, which no [clean] text contains. It returns nil for an empty
// list. If a name is repeated, the last value is kept.
func variablesAsText(list []event.Variable) driver.Value {
	if len(list) == 0 {
		return nil
	}

	texts := make([]string, 0, 32)
	for i, v := range list {
		isRepeated := slices.ContainsFunc(list[i+1:], func(later event.Variable) bool { return later.Name == v.Name })
		if !isRepeated {
			texts = append(texts, v.Name, v.Value)
		}
	}
	return strings.Join(texts, "\x00")
}

// orNull returns the value of a column: NULL for the zero value.
func orNull[T comparable](value T) driver.Value {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

// text returns the value of a column for a string: NULL if it is empty.
func text(s string) driver.Value { return orNull(clean(s)) }

// clean returns valid UTF-8 without NUL, which some tools can't read.
func clean(s string) string {
	if s == "" { // fast path: half of an event's texts are empty
		return s
	}
	if !utf8.ValidString(s) {
		s = strings.ToValidUTF8(s, "\uFFFD")
	}
	if strings.IndexByte(s, 0) >= 0 {
		s = strings.ReplaceAll(s, "\x00", "\uFFFD")
	}
	return s
}

// packed returns a pseudonym as it is stored: if the second half is zero, the halves are swapped. DuckDB compresses a UUID like a
// number, so with leading zeros, the value takes only 8 bytes.
func packed(id [16]byte) [16]byte {
	if [8]byte(id[8:]) == [8]byte{} {
		copy(id[8:], id[:8])
		clear(id[:8])
	}
	return id
}

// readRows is the reverse of [insertRows]. from is a FROM clause without the keyword, and args are its parameters. number is the
// SQL expression for [Row.number].
func readRows(ctx context.Context, db database, number, from string, args ...any) (list []Row, err error) {
	scanned := Row{Event: new(event.Event)}
	destinations := slicesx.Map(tableColumns, func(c tableColumn) any { return c.destination(&scanned) })
	destinations = append(destinations, &scanned.number)

	err = each(ctx, db, "SELECT "+columnNames(event.Columns)+", "+number+" FROM "+from, func(rows *sql.Rows) error {
		if err := rows.Scan(destinations...); err != nil {
			return err
		}

		row := scanned
		row.Event = new(*scanned.Event)
		row.order.time = row.Time.UnixMicro()
		list = append(list, row)
		return nil
	}, args...)
	return list, err
}

// scannedVariables scans the column variables into a new slice.
type scannedVariables []event.Variable

func (v *scannedVariables) Scan(value any) error {
	pairs, isMap := value.(duckdb.OrderedMap)
	if !isMap && value != nil {
		return fmt.Errorf("variables are a %T, not a map", value)
	}

	*v = nil
	values := pairs.Values()
	for i, name := range pairs.Keys() {
		*v = append(*v, event.Variable{Name: fmt.Sprint(name), Value: fmt.Sprint(values[i])})
	}
	return nil
}

// nullable scans NULL as the zero value.
type nullable[T any] struct{ to *T }

func field[T any](to *T) sql.Scanner { return nullable[T]{to} }

func (n nullable[T]) Scan(value any) error {
	// Nearly all values need no conversion, which would allocate.
	if v, ok := value.(T); ok || value == nil {
		*n.to = v
		return nil
	}

	var v sql.Null[T]
	err := v.Scan(value)
	*n.to = v.V
	return err
}
