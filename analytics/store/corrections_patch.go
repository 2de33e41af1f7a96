package store

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// filePatch holds the texts that Go has changed in the rows of a Parquet file, as one line of JSON per row. DuckDB reads the file and
// the patch side by side to write a copy, so all other values pass through untouched.
type filePatch struct {
	path     string // below [Store.ExportDir]
	original string // the SQL table expression for the rows of the file
	rows     int64  // number of rows in the file

	patched map[string]bool // columns that change in any row
	changed int64           // number of rows that change
	days    map[int64]int64 // the same for each day since 1970
	bytes   int64           // total length of the new values
}

// rowPatch maps the changed columns of a row to their new values. An empty string stands for NULL.
type rowPatch map[string]string

// write writes the patch, sliceRows rows at a time. read returns the rows with numbers in [first, end) that may change. change
// changes such a row, and reports whether the patch should include the result.
func (p *filePatch) write(sliceRows int64, read func(first, end int64) ([]Row, error), change func(*Row) bool) error {
	f, err := os.OpenFile(p.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()

	p.patched, p.days = map[string]bool{}, map[int64]int64{}
	buffer := bufio.NewWriter(f)
	lines := json.NewEncoder(buffer)
	for first := int64(0); first < p.rows; first += sliceRows {
		end := min(first+sliceRows, p.rows)
		rows, err := read(first, end)
		if err != nil {
			return err
		}

		patches := slices.Repeat([]rowPatch{{}}, int(end-first))
		before := Row{Event: new(event.Event)}
		for i := range rows {
			r := &rows[i]
			*before.Event, before.recorded, before.order = *r.Event, r.recorded, r.order
			before.Variables = slices.Clone(r.Variables)
			if change(r) {
				patches[r.number-first] = p.add(r, &before)
			}
		}
		for _, patch := range patches {
			if err := lines.Encode(patch); err != nil {
				return err
			}
		}
	}
	return errors.Join(buffer.Flush(), f.Close())
}

// add adds the changes of a row to the counters, and returns them.
func (p *filePatch) add(r, before *Row) rowPatch {
	patch := rowPatch{}
	for i := range tableColumns {
		c := &tableColumns[i]
		if c.textDiffers(r, before) {
			patch[c.Name], _ = c.value(r).(string)
			p.patched[c.Name] = true
			p.bytes += int64(len(patch[c.Name]))
		}
	}

	if len(patch) > 0 {
		p.changed++
		p.days[dayOf(r.order.time)]++
	}
	return patch
}

// textDiffers reports whether the column is written as a text, and that text differs between two rows.
func (c *tableColumn) textDiffers(a, b *Row) bool {
	if c.text != nil {
		return *c.text(a) != *c.text(b)
	}
	return c.fromText != "" && c.write(a) != c.write(b)
}

// patchedColumns returns the columns that change in any row, in order.
func (p *filePatch) patchedColumns() []string { return slices.Sorted(maps.Keys(p.patched)) }

// joined returns a FROM clause, without the keyword, that joins each row f of the file with its patch p.
func (p *filePatch) joined() string {
	types := slicesx.Join(p.patchedColumns(), ", ", func(name string) string { return sqltext.Quote(name) + ": 'VARCHAR'" })

	// If most lines are empty objects, DuckDB would guess that each line is the value of a single column.
	const options = "format = 'newline_delimited', records = true, auto_detect = false, hive_partitioning = false"
	return p.original + " f POSITIONAL JOIN read_json(" + sqltext.Quote(p.path) + ", " + options + ", columns = {" + types + "}) p"
}

// newValue returns the expression for a column of the copy.
func (p *filePatch) newValue(name string) string {
	if !p.patched[name] {
		return "f." + name
	}

	value := "p." + name
	if name == "variables" {
		value = strings.ReplaceAll(variablesFromText, name, value)
	}
	return fmt.Sprintf("CASE WHEN p.%[1]s IS NULL THEN f.%[1]s WHEN p.%[1]s <> '' THEN %s END", name, value)
}

// patchedRows returns a subquery for the rows of the copy, in their original order.
func (p *filePatch) patchedRows(columns []string) string {
	values := slicesx.Join(columns, ", ", func(name string) string { return p.newValue(name) + " AS " + name })
	return "(SELECT " + values + " FROM " + p.joined() + ")"
}

// compare verifies that a copy contains each row of the original at the same position, and that the columns differ only by the patch.
// copied is the SQL table expression for the copy. The columns must include all that the patch changes.
func (p *filePatch) compare(ctx context.Context, conn *sql.Conn, copied string, columns []string) error {
	isChanged := slicesx.Join(columns, " OR ", func(name string) string { return "c." + name + " IS DISTINCT FROM f." + name })
	isWrong := slicesx.Join(columns, " OR ", func(name string) string { return "c." + name + " IS DISTINCT FROM " + p.newValue(name) })
	size := slicesx.Join(p.patchedColumns(), " + ", func(name string) string { return "coalesce(strlen(p." + name + "), 0)" })
	query := fmt.Sprintf("SELECT count(c.time), count(*) FILTER (%s), count(*) FILTER (%s), sum(%s)::BIGINT FROM %s POSITIONAL JOIN %s c",
		isChanged, isWrong, size, p.joined(), copied)

	var rows, changed, wrong, bytes int64
	if err := conn.QueryRowContext(ctx, query).Scan(&rows, &changed, &wrong, &bytes); err != nil {
		return err
	}

	if bytes != p.bytes {
		return fmt.Errorf("the copy has %d bytes of new values, not %d", bytes, p.bytes)
	}
	if rows != p.rows || changed != p.changed || wrong > 0 {
		return fmt.Errorf("the copy has %d of %d rows, %d of %d changes, and %d wrong rows", rows, p.rows, changed, p.changed, wrong)
	}
	return nil
}
