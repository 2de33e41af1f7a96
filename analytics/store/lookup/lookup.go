// Package lookup defines what an import asks a store: which imports came before, and which of its lines are stored. It doesn't
// import DuckDB, so the client can use this package without linking DuckDB.
package lookup

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// Store answers the questions of imports.
type Store interface {
	// ImportRecords returns the records that a query selects, in no order.
	ImportRecords(ctx context.Context, q Query) (Records, error)

	// FindRows returns the stored rows that may come from the same lines as the events. A row matches an event of the same package
	// or pixel if they share the unique ID, the event ID, or both time and line number.
	FindRows(ctx context.Context, events []*event.Event) ([]Row, error)

	// FindServed returns the unique IDs of those events of an access log that a gateway has recorded itself. Each recorded request
	// stands for one line. There must be at least one event.
	FindServed(ctx context.Context, events []*event.Event) (uniqueIDs []string, err error)

	// CountImported returns the number of an import's rows, by [event.Event.Subject].
	CountImported(ctx context.Context, importID string) (map[string]int64, error)
}

// ServedWithin is how far the time in a proxy's log may be from the time at which the gateway recorded the same request.
const ServedWithin = 5 * time.Second

// Query selects the imports that an owner has made, and all imports into the packages and pixels that belong to the owner today.
type Query struct {
	Owners []string `json:"owners"` // the owner's current name, then its former names

	// Target, if set, leaves out the imports into other targets. ID, if set, selects only that import.
	Target string `json:"target,omitempty"`
	ID     string `json:"id,omitempty"`

	// KeyID selects the imports with this key even if they aren't among the [Newest].
	KeyID string `json:"key_id,omitempty"`
}

// Newest is the number of imports with one owner and target that a [Query] selects.
const Newest = 1000

// Records is the result of a [Query].
type Records struct {
	States [][]byte `json:"states"` // see [Record.State]

	// Database identifies the database that answered. A lost or restored one gets a new ID.
	Database string `json:"database"`
}

// Row is what an import needs to know of a stored row.
type Row struct {
	Event int `json:"event"` // index of the event that this row matches

	ID       [16]byte  `json:"id"`
	Time     time.Time `json:"time"`
	UniqueID string    `json:"unique_id"`
	ImportID string    `json:"import_id"`
	Imported string    `json:"imported"`

	Differs   bool `json:"differs"`    // the event's content differs from the row's
	Served    bool `json:"served"`     // the row is a request that a gateway or a web server has answered
	ByAddress bool `json:"by_address"` // the row is excluded permanently: see [event.ByCIDR]
}

// TellsFilesApart reports whether t is precise enough to identify a file: two lines with this time, the same line number and the
// same request then come from the same file. A time on the full hour isn't precise enough, because the files of two mirrors may
// differ only in addresses, which aren't stored.
func TellsFilesApart(t time.Time) bool { return !t.Equal(t.Truncate(time.Hour)) }

// Period is a span of time, [From, To).
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Contains reports whether a time is in the period.
func (p Period) Contains(t time.Time) bool { return !t.Before(p.From) && t.Before(p.To) }
