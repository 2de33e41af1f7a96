package exports

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	query "github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// sortKey is an expression for a string that sorts events by time and then by ID. At equal times, events without an ID come last.
const sortKey = "strftime(time, '%Y%m%d%H%M%S%f') || coalesce(id::VARCHAR, '~')"

// events writes single events, ordered by time.
func (x *export) events(ctx context.Context) error {
	columns, err := x.columns()
	if err != nil {
		return err
	}
	passes, err := x.passes(ctx)
	if err != nil {
		return err
	}
	enc, err := query.NewEncoder(x.q.Format, x.w)
	if err != nil {
		return err
	}
	expressions, names := make([]string, len(columns)), make([]query.Column, len(columns))
	for i, c := range columns {
		expressions[i], names[i].Name = c.expression, c.name
	}
	if err := enc.Begin(names); err != nil {
		return err
	}
	cells := make([]any, len(columns))
	for _, sp := range passes {
		q := *x.q
		q.From, q.To = sp.from, sp.to
		var s statement
		s.Add("SELECT " + sortKey + ", " + strings.Join(expressions, ", "))
		s.from(&q)
		err := x.eachSorted(ctx, &s, func(values []sql.NullString) error {
			x.rows++
			for i, v := range values[1:] {
				switch {
				case !v.Valid:
					cells[i] = nil
				case x.q.Format == NDJSON && columns[i].json:
					cells[i] = json.RawMessage(v.String)
				default:
					cells[i] = x.text(v.String)
				}
			}
			return enc.Row(cells)
		})
		if err != nil {
			return err
		}
	}
	return enc.End()
}

// span is a period, [from, to).
type span struct{ from, to time.Time }

// A pass sorts up to passWindows windows of [Options.Rows] rows, or 1/passShare of the export if that is more. The second limit
// keeps the number of passes low, because each pass may have to read all rows.
const (
	passWindows = 100
	passShare   = 8
)

// passes divides the query's period into spans of whole days that are sorted one after the other. So a
// large export starts to send early, and needs less disk space.
func (x *export) passes(ctx context.Context) (passes []span, err error) {
	var s statement
	s.Add("SELECT date_trunc('day', time)::TIMESTAMP AS day, count(*), (sum(count(*)) OVER ())::BIGINT FROM events_recorded")
	s.where(x.q)
	s.Add(" GROUP BY day ORDER BY day")
	var held int64 // rows of the last pass
	err = x.each(ctx, &s, func(rows *sql.Rows) error {
		var day time.Time
		var n, total int64
		if err := rows.Scan(&day, &n, &total); err != nil {
			return fmt.Errorf("export: %w", err)
		}
		if len(passes) == 0 {
			passes = append(passes, span{x.q.From, x.q.To})
		} else if held+n > max(passWindows*x.opts.Rows, total/passShare) {
			passes[len(passes)-1].to = day
			passes, held = append(passes, span{day, x.q.To}), 0
		}
		held += n
		return nil
	})
	return passes, err
}

// parquet writes the events in no particular order. Sorting would need memory for all rows.
func (x *export) parquet(ctx context.Context) error {
	columns, err := x.columns()
	if err != nil {
		return err
	}
	var s statement
	s.Add("SELECT " + slicesx.Join(columns, ", ", func(c column) string { return cmp.Or(c.raw, c.expression) + " AS " + c.name }))
	s.from(x.q)
	return x.copyParquet(ctx, &s, query.AnyOrder)
}

// columns returns the columns that the query names. The default is the hosted service's columns followed by ownColumns. CSV omits
// ownColumns, because its consumers load columns by position.
func (x *export) columns() ([]column, error) {
	if len(x.q.Columns) == 0 && x.q.Format == CSV {
		return eventColumns, nil
	}
	if len(x.q.Columns) == 0 {
		return slices.Concat(eventColumns, ownColumns), nil
	}

	columns := make([]column, len(x.q.Columns))
	for i, name := range x.q.Columns {
		text, err := report.EventText(name)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrQuery, err)
		}
		if name == "uncounted" { // the view has computed it
			text = name
		}
		columns[i] = column{name: name, expression: text, raw: name, json: name == "variables"}
	}
	return columns, nil
}
