package report

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// menuOrder puts related columns next to each other. Those that it doesn't name come last.
var menuOrder = []string{
	"time", "type", "owner", "package", "package_type", "package_id", "pixel", "version", "reference", "digest", "platform", "arch",
	"client", "client_version", "client_class", "user_agent", "referer", "page", "variables", "country", "state", "city",
	"network_type", "asn", "network_owner", "company", "company_domain", "confidence", "bot", "counted", "uncounted", "sender",
	"domain", "path", "status", "origin_host", "region", "node", "id",
}

// eventColumns lists the columns of the "events" view that are available when single events are shown or exported.
var eventColumns = func() []string {
	names := slices.Clone(menuOrder)
	for _, c := range event.Columns {
		if !slices.Contains(names, c.Name) {
			names = append(names, c.Name)
		}
	}

	return slices.DeleteFunc(names, func(name string) bool { return event.ColumnNamed(name).Visibility != event.Everywhere })
}()

// EventColumns returns the columns of single events, in the order of menus.
func EventColumns() []string { return slices.Clone(eventColumns) }

// EventText returns the expression for one of [EventColumns] as text. NULL means unknown.
func EventText(column string) (string, error) {
	switch {
	case !slices.Contains(eventColumns, column):
		return "", fmt.Errorf("%w: column %q", ErrQuery, column)
	case column == "time":
		return "strftime(time, '%Y-%m-%d %H:%M:%S.%f')", nil
	case column == "counted":
		return Counted + "::VARCHAR", nil
	case column == "uncounted":
		return Uncounted, nil
	case column == "variables":
		return "CASE WHEN cardinality(variables) > 0 THEN to_json(variables)::VARCHAR END", nil
	}
	return column + "::VARCHAR", nil
}

// Event is a single event as a page shows it.
type Event struct {
	ID      string    `json:"id"`
	Time    time.Time `json:"time"`
	Counted bool      `json:"counted"`
	Values  []string  `json:"values"` // of the requested columns; empty if unknown
}

// Cursor is the position directly before the event with this time and ID. The zero value is the position after the newest event.
type Cursor struct {
	Time time.Time `json:"time,omitzero"`
	ID   string    `json:"id,omitempty"`
}

// Events returns at most limit events before a cursor, newest first. It includes events that don't
// count.
func (c *Client) Events(ctx context.Context, q Query, columns []string, before Cursor, limit int) ([]Event, error) {
	return c.run(ctx, EventsKind, q, EventsArgs{Columns: columns, Before: before, Limit: limit})
}

// EventsKind declares [Client.Events].
var EventsKind = define("events", (*reader).events)

// EventsArgs are the arguments of [Client.Events].
type EventsArgs struct {
	Columns []string `json:"columns"`
	Before  Cursor   `json:"before"`
	Limit   int      `json:"limit"`
}

func (r *reader) events(ctx context.Context, q Query, args EventsArgs) (list []Event, err error) {
	q.WithExcluded = true
	limit := rowLimit(args.Limit)

	expressions := make([]string, len(args.Columns))
	for i, c := range args.Columns {
		expressions[i], err = EventText(c)
		if err != nil {
			return nil, err
		}
	}

	if !args.Before.Time.IsZero() {
		// Include the cursor's own microsecond, because other events may have the same time.
		end := args.Before.Time.Add(time.Microsecond)
		if q.To.IsZero() || end.Before(q.To) {
			q.To = end
		}
	}

	err = r.newest(ctx, q, limit, func(p *plan, q Query) (int, error) {
		list, err = p.events(ctx, q, expressions, args.Before, limit)
		return len(list), err
	})
	if err == nil && len(list) == 0 {
		err = r.noneExpired(ctx, q)
	}
	return list, err
}

func (p *plan) events(ctx context.Context, q Query, expressions []string, before Cursor, limit int) ([]Event, error) {
	const order = " ORDER BY time DESC, coalesce(id::VARCHAR, '') DESC"

	var found Statement
	found.Add("(SELECT *")
	found.from(p, q)
	if q.OnlyFailed {
		found.Add(" AND uncounted IN (?, ?, ?)", event.Failed, event.Missing, event.Withdrawn)
	}
	if !before.Time.IsZero() {
		found.Add(" AND (time < make_timestamp(?::BIGINT) OR coalesce(id::VARCHAR, '') < ?)", before.Time.UnixMicro(), before.ID)
	}
	found.Add(order+" LIMIT ?)", limit)

	var s Statement
	s.Add("SELECT coalesce(id::VARCHAR, ''), epoch_us(time), "+Counted+", ["+strings.Join(expressions, ", ")+"]::VARCHAR[] FROM "+
		q.names.Today(found.Text, "package", "pixel")+order, found.Args...)

	list := []Event{}
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var e Event
		var us int64
		var values []any
		if err := rows.Scan(&e.ID, &us, &e.Counted, &values); err != nil {
			return err
		}

		e.Time = time.UnixMicro(us).UTC()
		e.Values = make([]string, len(values))
		for i, v := range values {
			e.Values[i], _ = v.(string)
		}
		list = append(list, e)
		return nil
	})
	return list, err
}

// Where returns filters as a condition on rows of the "events" view, with its parameters. Exports use it to select the rows that
// reports count. The condition starts with " AND ", or is empty.
func Where(filters []Filter, types PackageTypes) (condition string, args []any, err error) {
	var s Statement
	for _, f := range filters {
		s.filter(f, knownSpellings{types: types})
	}
	return s.Text, s.Args, check(filters)
}
