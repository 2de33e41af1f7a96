// Package status defines the types in which a node describes its analytics: the state of recording and storage, and the contents
// of a copy of the store. The command line decodes them from responses of the API, so this package must not import DuckDB or NATS.
// Other releases read their JSON.
package status

import (
	"time"

	"github.com/tallygate/tallygate/analytics/enrich"
	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/recorder"
	"github.com/tallygate/tallygate/analytics/retention"
)

// Recording describes recording and storage for operators.
type Recording struct {
	Recorder recorder.Stats    `json:"recorder"`
	Spool    Spool             `json:"spool"`
	Store    *Store            `json:"store,omitempty"` // nil: no store on this node
	Streams  []Stream          `json:"streams,omitempty"`
	Salt     enrich.SaltStatus `json:"salt"`
	Clock    string            `json:"clock,omitempty"`    // why no old data is deleted now
	CatchUp  *CatchUp          `json:"catch_up,omitempty"` // nil: no store, or no other nodes

	Networks []geo.Database `json:"networks,omitempty"` // network databases in use
}

// Store is the state of the database.
type Store struct {
	Events int64     `json:"events"` // rows
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`
	Bytes  int64     `json:"bytes"` // on disk, without files of old events
	Error  string    `json:"error,omitempty"`

	FirstDay time.Time `json:"first_day,omitzero"` // the first day with events or totals

	// The month files, which hold old events. MissingFiles counts those that the database records, but that don't exist or are
	// damaged.
	Files        int   `json:"files,omitempty"`
	FileEvents   int64 `json:"file_events,omitempty"`
	FileBytes    int64 `json:"file_bytes,omitempty"`
	MissingFiles int   `json:"missing_files,omitempty"`

	MissingMonths []string `json:"missing_months,omitempty"` // the months of the missing files, such as 2026-03
	MissingFile   string   `json:"missing_file,omitempty"`   // the path of the first missing file

	Bucket    *Archive `json:"bucket,omitempty"`     // nil: none
	HoldsRows bool     `json:"holds_rows,omitempty"` // events are deleted only once the archive has sealed them

	Retention   time.Duration `json:"retention"` // in force; zero: forever
	Shortenings []Shortening  `json:"shortenings,omitempty"`
}

// Shortening is a shorter retention that is set, but doesn't apply until its delay has passed.
type Shortening struct {
	Setting string `json:"setting"` // retention or archive-retention
	retention.Change

	// Events is the number of events older than Before, which the change will delete. It is -1 if they couldn't be counted.
	Events int64     `json:"events"`
	Before time.Time `json:"before"`
}

// Stream describes how far a stream has been read. Counts are since the start.
type Stream struct {
	Node       string    `json:"node"`
	Sequence   uint64    `json:"sequence"`   // last stored, or the start position
	Pending    uint64    `json:"pending"`    // unread messages when the last one was read
	Events     int64     `json:"events"`     // stored
	Lost       int64     `json:"lost"`       // messages missing from the stream
	Unreadable int64     `json:"unreadable"` // messages set aside because they can't be decoded
	Updated    time.Time `json:"updated,omitzero"`
	Error      string    `json:"error,omitempty"` // why reading has stopped

	// Destroyed counts the messages in Lost and Unreadable that the spool didn't delete on purpose: a damaged file or a power
	// failure destroyed them. DestroyedAt is when the last such message was noticed.
	Destroyed   int64     `json:"destroyed,omitempty"`
	DestroyedAt time.Time `json:"destroyed_at,omitzero"`

	// Segments are the stream's incarnations when it was last opened, or nil if it hasn't been opened yet.
	Segments []Segment `json:"-"`
	// End is the stream's last sequence when it was last opened.
	End uint64 `json:"-"`
}

// HasBacklog reports whether the reader is still working through messages that were waiting when it opened the stream.
func (s Stream) HasBacklog() bool { return s.Error == "" && s.Pending > 0 && s.Sequence < s.End }

// CatchUp describes what a store lacks, and what is done about it.
type CatchUp struct {
	Gaps    int       `json:"gaps"`              // parts of streams that were skipped
	From    string    `json:"from,omitempty"`    // the node whose database is being copied
	Copied  time.Time `json:"copied,omitzero"`   // time of the last copy
	Problem string    `json:"problem,omitempty"` // why missing events can't be copied
	Lacks   string    `json:"lacks,omitempty"`   // events that other nodes have, or may have, and this store doesn't
}

// Archive is the state of the copy of the events in a bucket.
type Archive struct {
	Files   int       `json:"files"`            // complete files of months in the bucket
	Pending int       `json:"pending"`          // month files that aren't in the bucket yet
	Updated time.Time `json:"updated,omitzero"` // when this process last found the archive complete
	Error   string    `json:"error,omitempty"`  // why the last attempt failed

	FailingSince time.Time `json:"failing_since,omitzero"` // start of the current series of failed attempts
	IsPublic     bool      `json:"is_public,omitempty"`    // the attempt failed because anybody can read the bucket

	KeptVersions string `json:"kept_versions,omitempty"` // why the bucket may keep the salts that the node has deleted

	Retention *time.Duration `json:"retention,omitempty"` // set if it is longer than the node's; zero: forever

	TableError string   `json:"table_error,omitempty"`     // why the archive's table wasn't updated in the last complete round
	Sealed     []string `json:"sealed_months,omitempty"`   // months such as 2026-03, whose events only the archive has
	Unmerged   []string `json:"unmerged_months,omitempty"` // months with files that the database and the archive's table lack

	NewerCatalog string `json:"newer_catalog,omitempty"` // file with the catalog from before the node went back to an old disk image
}
