package store

import (
	"database/sql/driver"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// tableColumn is a column of events_raw with the accessor for its value in a [Row]. Each column can be written and read without
// the others.
type tableColumn struct {
	*event.Column
	accessor
}

// accessor gets and sets one column's value in a [Row]. Text columns set only the field "text"; all other columns set "write" and
// "read".
type accessor struct {
	text func(*Row) *string

	write func(*Row) driver.Value
	read  func(*Row) any // returns the destination for Scan

	// fromText is set if write returns a string instead of the column's type. It is the SQL expression that converts the string.
	fromText string
}

// tableColumns are the columns of events_raw, in their order.
var tableColumns = slicesx.Map(event.Columns, func(c *event.Column) tableColumn {
	if c.Text == nil {
		return tableColumn{c, accessors[c.Name]}
	}
	return tableColumn{c, accessor{text: func(r *Row) *string { return c.Text(r.Event) }}}
})

// value returns what is stored for a row; nil is NULL.
func (a accessor) value(r *Row) driver.Value {
	if a.text != nil {
		return orNull(*a.text(r))
	}
	return a.write(r)
}

// destination returns the argument with which Scan reads the column into a row.
func (a accessor) destination(r *Row) any {
	if a.text != nil {
		return field(a.text(r))
	}
	return a.read(r)
}

// accessors maps column names to accessors, for all columns that aren't string fields of an event.
var accessors = map[string]accessor{
	"stream":   {text: func(r *Row) *string { return &r.order.node }},
	"recorded": {text: func(r *Row) *string { return &r.recorded }},

	"id":          optional(func(r *Row) *duckdb.UUID { return (*duckdb.UUID)(&r.ID) }),
	"origin_id":   optional(func(r *Row) *duckdb.UUID { return (*duckdb.UUID)(&r.SourceID) }),
	"endpoint_id": optional(func(r *Row) *duckdb.UUID { return (*duckdb.UUID)(&r.EndpointID) }),
	"asn":         optional(func(r *Row) *uint32 { return &r.ASN }),

	"bot":         required(func(r *Row) *bool { return &r.Bot }),
	"counted":     required(func(r *Row) *bool { return &r.Counted }),
	"countable":   required(func(r *Row) *bool { return &r.Countable }),
	"incarnation": required(func(r *Row) *duckdb.UUID { return (*duckdb.UUID)(&r.order.incarnation) }),
	"sequence":    required(func(r *Row) *uint64 { return &r.order.sequence }),
	"position":    required(func(r *Row) *int32 { return &r.order.position }),

	"time": {
		write: func(r *Row) driver.Value { return time.UnixMicro(r.order.time).UTC() },
		read:  func(r *Row) any { return &r.Time },
	},
	"variables": {
		write:    func(r *Row) driver.Value { return variablesAsText(r.Variables) },
		fromText: variablesFromText,
		read:     func(r *Row) any { return (*scannedVariables)(&r.Variables) },
	},
	"latitude": {
		write: func(r *Row) driver.Value { return r.coordinate(r.Latitude) },
		read:  func(r *Row) any { return field(&r.Latitude) },
	},
	"longitude": {
		write: func(r *Row) driver.Value { return r.coordinate(r.Longitude) },
		read:  func(r *Row) any { return field(&r.Longitude) },
	},
	"status": {
		write: func(r *Row) driver.Value { return orNull(int32(r.Status)) },
		read:  func(r *Row) any { return field(&r.Status) },
	},
}

// optional returns the accessor for a field whose zero value is stored as NULL.
func optional[T comparable](of func(*Row) *T) accessor {
	return accessor{
		write: func(r *Row) driver.Value { return orNull(*of(r)) },
		read:  func(r *Row) any { return field(of(r)) },
	}
}

// required returns the accessor for a field that is stored as it is.
func required[T any](of func(*Row) *T) accessor {
	return accessor{
		write: func(r *Row) driver.Value { return *of(r) },
		read:  func(r *Row) any { return of(r) },
	}
}
