// Package imports imports past events in bulk, from a body in which each line becomes one
// event. It reads the body as it arrives, uses a fixed amount of memory, and passes batches to
// a function that stores them.
//
// A [Decoder] interprets the lines. No later step sees a line's raw data about the client, and the lines themselves are not kept. The
// state of an import, which outlives the process, consists of its ID, its spans, and error messages that quote no input.
//
// # Terms
//
//   - A run is one attempt at an import.
//   - A series is an ID that, together with a line number, forms the unique ID of a line that doesn't state one.
//   - A [Span] is a range of lines in one series. Its mark is a keyed hash of the body up to the span's end.
//   - The head of an import is its first spans, by which a repeated body is recognized.
//   - A cut is an incomplete last record, which may change when the file grows.
//   - The base of an import is the finished import of the same file before the file grew.
//
// # The rule
//
// A line is skipped, or replaces a stored event, only if the body up to the end of the line's [Span] matches that span's mark.
// Every other line gets a unique ID that was never used before. If a body turns out to differ after lines were skipped, it is
// refused. Access logs need none of this: see [Manager.RunStream].
//
// # A repeated import
//
// keys.go derives an import's ID from its key, content.go finds the key of a body that has none, resume.go finds the earlier import of
// the same body, and skip.go applies the rule to its lines. stored.go handles lines that another import has already stored.
// analytics/DESIGN.md describes the whole design.
package imports

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/routing/event"
)

// Status is the stage of an import: running, finished or aborted.
type Status string

// The states of an import.
const (
	Importing Status = "importing"
	Done      Status = "done"
	Aborted   Status = "aborted" // by its owner, or because the client, the body or the node failed
)

// Errors that callers decide on.
var (
	// ErrTooMany: the limit of concurrent imports is reached (HTTP 422, as documented).
	ErrTooMany = errors.New("too many active imports")
	// ErrNotFound: the owner has no such import on this node.
	ErrNotFound = errors.New("import not found")
	// ErrRunning: an import with the same key or the same first lines is running (HTTP 409).
	ErrRunning = errors.New("this import is already running")
	// ErrOtherBody: the key belongs to an import of another body (HTTP 422).
	ErrOtherBody = errors.New("this key was already used to import another file")
	// ErrDiverged: the body begins with the same lines as an earlier import, but then differs or ends before that
	// import's last line (HTTP 422).
	ErrDiverged = errors.New("this file begins like the file of an earlier import, but then differs or is shorter")
	// ErrBody: the body is truncated or unreadable. The lines before the error are stored.
	ErrBody    = errors.New("the request body is incomplete or damaged")
	errShorter = fmt.Errorf("%w: it is shorter than what was already imported", ErrBody)
	// ErrAborted: somebody ended the import.
	ErrAborted = errors.New("the import was aborted")
	// ErrAway: a node that may know an earlier import of the body doesn't respond, so its events might
	// count twice (HTTP 503).
	ErrAway = fmt.Errorf("a node that may know this import is not responding: %w", event.ErrUnavailable)
	// ErrNoStore: no complete store is available to look up the lines, so they might count twice (HTTP 503).
	ErrNoStore = fmt.Errorf("no analytics node can say which lines are stored: %w", event.ErrUnavailable)
	// ErrStopped: the node is shutting down. The body may be sent again, to any node (HTTP 503).
	ErrStopped = fmt.Errorf("the node stops: %w", event.ErrUnavailable)
)

// MissingMonthError is returned for a line in one of [Request.MissingMonths] (HTTP 503).
type MissingMonthError struct{ Month time.Time }

func (e *MissingMonthError) Error() string {
	return "an analytics node lacks a file with the events of " + e.Month.UTC().Format("January 2006") +
		", so lines of that month might count twice; put the file back (see tallygate status)"
}

func (*MissingMonthError) Unwrap() error { return event.ErrUnavailable }

// Import is the state of one import.
type Import struct {
	ID     string `json:"id"`
	Owner  string `json:"owner"`
	Target string `json:"target,omitempty"` // "package ID", "pixel ID", or empty if each line names its own target
	Status Status `json:"status"`

	// RecordedAs is the [event.Event.ImportID] of the import's events. It equals ID, unless the import took over
	// an interrupted import. It then keeps the first attempt's value, so that one exclusion undoes all attempts.
	// It is empty if the events carry no import ID.
	RecordedAs string `json:"recorded_as,omitempty"`

	// KeyID identifies the import's key, independently of the owner. A request without a key has one only when it has finished, and
	// not in states of 0.9.0 and older. It is always empty in states of 0.4.0 and older.
	KeyID string `json:"key_id,omitempty"`

	// Parts holds the counts for each package and pixel in the import, by [event.Event.Subject].
	Parts map[string]Part `json:"parts,omitempty"`

	// Checked is the value of [Request.Checked] when the import's lines were last known to count.
	Checked string `json:"checked,omitempty"`

	// Reimported is true if the body is an export with events that were first imported from other files.
	Reimported bool `json:"reimported,omitempty"`

	Total    int64 `json:"total"`    // lines processed, without empty lines
	Imported int64 `json:"imported"` // events that are durable
	Failed   int64 `json:"failed"`   // lines without an event
	Lines    int64 `json:"lines"`    // lines up to which all events are durable, including empty lines
	Size     int64 `json:"size"`     // bytes of the whole body, decompressed; 0: unknown

	// AccessLog is true for an import that has no spans: see [Manager.RunStream].
	AccessLog bool `json:"access_log,omitempty"`
	// First is the unique ID of an access log's first event. It identifies the log when it is sent again.
	First string `json:"first,omitempty"`

	// Summary is nil until the import has ended. After an interruption, it covers only the lines of the last attempt.
	Summary *Summary `json:"summary,omitempty"`

	// Missing is the number of lines whose package or pixel didn't exist, and Artifacts is the value of [Request.Artifacts] at
	// that time. A request with a different value reads these lines again.
	Missing   int64  `json:"missing,omitempty"`
	Artifacts string `json:"artifacts,omitempty"`

	// Spans cover the lines that are or may be stored, in ascending order. Series is the series for lines after the last span.
	// Marked is false if 0.2.0 or older wrote the state: see [Match.earlierSpans].
	Spans  []Span `json:"shared,omitempty"`
	Series string `json:"series,omitempty"`
	Marked bool   `json:"marked,omitempty"`

	// OtherSeries lists the series under which earlier imports stored some of this import's lines.
	OtherSeries []string `json:"other_series,omitempty"`

	// Extends is the ID of the base: the finished import whose body is the beginning of this import's body. From is the number
	// of lines that the base covers. The first Settled lines are never read again, because none of their packages was missing.
	Extends string `json:"extends,omitempty"`
	From    int64  `json:"from,omitempty"`
	Settled int64  `json:"settled,omitempty"`
	// Follows is the [Import.position] of the interrupted import whose spans this one took over.
	Follows string `json:"follows,omitempty"`

	Errors   []Log `json:"errors,omitempty"`   // only the first few
	Warnings []Log `json:"warnings,omitempty"` // only the first few
	Logged   int   `json:"logged"`             // number of log entries

	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`

	// Tag is 16 bits of a keyed hash of the body's first record.
	Tag  uint16 `json:"tag"`
	tags []byte // see [Match.Tags]

	// LatestTag is the tag of the last record with the time [Summary.To], or nil if that is unknown.
	LatestTag *uint16 `json:"latest_tag,omitempty"`

	shared bool // this state was written to the spool: see share.go
}

// outdated reports whether lines must be read again because the owner's packages or pixels have changed. A package that was
// missing may exist now, and a package that an interrupted import used may have been replaced.
func (i *Import) outdated(q *Request) bool {
	return i.Artifacts != q.Artifacts && (i.Missing > 0 || i.Status != Done)
}

// Decoder decodes lines into events.
type Decoder interface {
	// Decode returns the event of one line, or a log entry that explains why the line failed. It returns [Skip] for a line that
	// isn't meant to be an event. Neither the decoder nor the log entry may retain any part of the line.
	Decode(line []byte) (*event.Event, *Log)
}

// Skip is returned for a line that isn't an event, such as an empty row.
var Skip = &Log{}

// Summarizer is a [Decoder] that returns warnings about the body as a whole, after the last line.
type Summarizer interface {
	Summary() []Log
}

// Records splits a body into records. Each becomes one event. See [Lines] and [Rows].
type Records interface {
	// Next returns the next record and its line number, starting with 1. The record is valid until the next call. After an
	// error that satisfies [IsTooLong], reading continues with the following record.
	Next() (record []byte, line int64, err error)
	// Cut reports whether the record that Next last returned may change if the body grows. If so, all later records may change too.
	Cut() bool
	// Heading returns the text that gives the records their meaning: the header of a table.
	Heading() string
}

// Request describes an import.
type Request struct {
	Owner  string
	Former []string `json:",omitempty"` // the owner's earlier names, so that an import can continue after a rename
	Target string   // "package ID", "pixel ID", or empty if each line names its own target

	// Since records when the owner acquired a name, for each of its names that belonged to somebody else before.
	Since map[string]time.Time `json:",omitempty"`

	// Key identifies the body for the client, and may be empty. Requests with the same key,
	// owner and target are the same import: a finished one isn't repeated, and an aborted one
	// continues after the lines that are already stored. A new key begins a new import, unless it
	// is a [ContentKey].
	Key string

	// Continues lists the keys of earlier bodies that are a prefix of this body, such as a log before it grew. The run skips
	// the lines of the longest such body that was imported. A key ends with [CutLine] if the last line of its body was
	// incomplete, because the states of 0.2.0 and older don't record this.
	Continues []string `json:",omitempty"`

	// Artifacts identifies the owner's packages and pixels at this time: it changes when one is
	// created, renamed or deleted.
	Artifacts string `json:",omitempty"`

	// Undone lists the [Import.RecordedAs] of imports that are wholly or partly excluded. The run doesn't follow these imports.
	Undone []string `json:"-"`

	// Rules decides which events are excluded. It may be nil if there are no exclusions.
	Rules Rules `json:"-"`

	// Store contains all events that were recorded before the request. It is nil if the cluster has no store. Records are the
	// import states that the store holds for the owner's packages.
	Store   lookup.Store `json:"-"`
	Records []Match      `json:"-"`

	// Checked is a token that changes whenever stored lines may have stopped counting: when the undone imports change, or the
	// store's database is replaced.
	Checked string `json:"-"`

	// MissingMonths are the months for which a store lacks a month file. A line in such a month ends the import
	// with a [MissingMonthError].
	MissingMonths []lookup.Period `json:"-"`

	// AccessLog is true if the body for [Manager.RunStream] is an access log.
	AccessLog bool `json:"-"`

	// Appends is the ID of the import to which a stream adds its lines. Any node may have begun that import. If the import was
	// undone, the stream begins a new import.
	Appends string `json:"-"`

	// IsTransferred reports whether a package has another owner than Owner. It may be nil.
	IsTransferred func(packageID string) bool `json:"-"`

	// DryRun makes a stream store nothing.
	DryRun bool `json:"-"`

	// RetainsFrom is the first day within the retention, or zero. Warn is called before the first older event is
	// stored. Warn may be nil.
	RetainsFrom time.Time            `json:"-"`
	Warn        func(message string) `json:"-"`

	// Size returns how many bytes of the body were read, decompressed; nil: unknown.
	Size func() int64 `json:"-"`

	// ContentKey returns the [ContentKey] of a body without a key, when all of it was read. If it is nil, the body
	// gets no key, and isn't compared with finished imports.
	ContentKey func() string `json:"-"`

	// IsPipe is true for a body that a shell may have joined from several files. Reread returns its lines once more, after it was held
	// because of a [NeedsKeyError]. It is nil otherwise.
	IsPipe bool          `json:"-"`
	Reread func() Stream `json:"-"`

	// FindServed is [lookup.Store.FindServed] for the lines of an access log, and may change its argument. It may be nil.
	FindServed func(ctx context.Context, events []*event.Event) (uniqueIDs []string, err error) `json:"-"`

	// Interrupt ends a blocked read of the body. It may be nil.
	Interrupt func() `json:"-"`
}

// Rules are the exclusions of the catalog. Their methods don't change the event.
type Rules interface {
	// Excludes reports whether any exclusion covers an event. IsUndone considers only exclusions that undo an import.
	Excludes(e *event.Event) bool
	IsUndone(e *event.Event) bool
}

// ContentKey is the prefix of keys that are a hash of the body. Such a key changes when a log grows.
const ContentKey = "sha256:"

// CutLine is the suffix of a key in [Request.Continues] whose body ended with an incomplete line.
const CutLine = ";cut"
