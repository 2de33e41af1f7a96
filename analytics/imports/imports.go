// Package imports imports past events in bulk, from a body in which each line becomes one
// event. It reads the body as it arrives, uses a fixed amount of memory, and passes batches to
// a function that stores them.
//
// A [Decoder] interprets the lines, and is the last to see what a line says about its client.
// The lines themselves are not kept. The state of an import, which outlives the process,
// consists of its ID, its spans, and error messages that quote no input.
//
// # The rule
//
// A line is skipped, or replaces a stored event, only if the body up to the end of the line's [Span] has
// that span's mark. Every other line gets a unique ID that no other line has had. If a body turns out to
// differ after lines were skipped, it is refused. Access logs need none of this: see [Manager.RunStream].
//
// # A repeated import
//
// keys.go derives an import's ID from the client's key, resume.go finds the earlier import of the same body, and skip.go
// applies the rule to its lines. stored.go has the rule for lines that another import has brought, and
// analytics/DESIGN.md the whole design.
package imports

import (
	"errors"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/routing/event"
)

// Status is how far an import is.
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
	// ErrDiverged: the body begins like that of another import, but differs or ends within the lines of that
	// import (HTTP 422).
	ErrDiverged = errors.New("this file begins like that of an earlier import, but then differs or is shorter")
	// ErrBody: the body broke off or can't be read on; what came before is stored.
	ErrBody    = errors.New("the request body is incomplete or damaged")
	errShorter = fmt.Errorf("%w: it is shorter than what was already imported", ErrBody)
	// ErrAborted: somebody ended the import.
	ErrAborted = errors.New("the import was aborted")
	// ErrAway: a node that may know an earlier import of the body doesn't respond, so its events might
	// count twice (HTTP 503).
	ErrAway = fmt.Errorf("a node that may know this import is not responding: %w", event.ErrUnavailable)
	// ErrNoStore: no complete store says which lines exist, so they might count twice (HTTP 503).
	ErrNoStore = fmt.Errorf("no analytics node can say which lines are stored: %w", event.ErrUnavailable)
	// ErrStopped: the node stops; the body may be sent again, to any node (HTTP 503).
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
	Target string `json:"target,omitempty"` // "package ID", "pixel ID", or empty if each line contains it
	Status Status `json:"status"`

	// RecordedAs is the [event.Event.ImportID] of its events. It is that of the first attempt, so that one exclusion undoes
	// all of them. It is ID, unless the import took over an interrupted one. Empty: they have none.
	RecordedAs string `json:"recorded_as,omitempty"`

	// KeyID identifies its key, whoever the owner is. It is empty without a key, and in states of earlier releases.
	KeyID string `json:"key_id,omitempty"`

	// Parts has the packages and pixels of its lines, by [event.Event.Subject].
	Parts map[string]Part `json:"parts,omitempty"`

	// Checked is the [Request.Checked] under which its lines were last known to count.
	Checked string `json:"checked,omitempty"`

	// Reimported is true if the body is an export with lines of other files.
	Reimported bool `json:"reimported,omitempty"`

	Total    int64 `json:"total"`    // lines that say something
	Imported int64 `json:"imported"` // events that are durable
	Failed   int64 `json:"failed"`   // lines without an event
	Lines    int64 `json:"lines"`    // lines, empty ones too, whose events are durable
	Size     int64 `json:"size"`     // bytes of the whole body, decompressed; 0: unknown

	// AccessLog is true for an import that has no spans: see [Manager.RunStream].
	AccessLog bool `json:"access_log,omitempty"`
	// First is the unique ID of such an import's first event, by which a repetition is recognized.
	First string `json:"first,omitempty"`

	// Summary is nil until the import has ended. After an interruption, it has only the lines of the last attempt.
	Summary *Summary `json:"summary,omitempty"`

	// Missing is the number of lines whose package or pixel did not exist, and Artifacts is
	// [Request.Artifacts] of that time. When it has changed, these lines are read again.
	Missing   int64  `json:"missing,omitempty"`
	Artifacts string `json:"artifacts,omitempty"`

	// Spans are the lines that are or may be stored, in ascending order. Series is that of further lines.
	// Marked is false if an earlier release wrote the state: see [Match.earlierSpans].
	Spans  []Span `json:"shared,omitempty"`
	Series string `json:"series,omitempty"`
	Marked bool   `json:"marked,omitempty"`

	// OtherSeries has the series under which earlier imports had stored some of these lines.
	OtherSeries []string `json:"other_series,omitempty"`

	// Extends is the ID of the finished import with whose body this one begins, and From the number of
	// these lines. The first Settled ones are never read again, because none of their packages was missing.
	Extends string `json:"extends,omitempty"`
	From    int64  `json:"from,omitempty"`
	Settled int64  `json:"settled,omitempty"`
	// Follows is the [Import.position] of the interrupted import whose spans this one took over.
	Follows string `json:"follows,omitempty"`

	Errors   []Log `json:"errors,omitempty"`   // the first ones
	Warnings []Log `json:"warnings,omitempty"` // the first ones
	Logged   int   `json:"logged"`             // entries of the log

	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`

	// Tag is 16 bits of a keyed hash of the body's first record.
	Tag  uint16 `json:"tag"`
	tags []byte // see [Match.Tags]

	shared bool // the spool has this state: see share.go
}

// outdated reports whether the lines are read again because packages or pixels have changed: one that was missing
// may exist now, and one that an interrupted import used may have been replaced.
func (i *Import) outdated(q *Request) bool {
	return i.Artifacts != q.Artifacts && (i.Missing > 0 || i.Status != Done)
}

// Decoder decodes lines into events.
type Decoder interface {
	// Decode returns the event of one line, or the reason why there is none; [Skip] if none was
	// expected. Neither the decoder nor the log entry may retain any of the line.
	Decode(line []byte) (*event.Event, *Log)
}

// Skip is returned for a line that isn't an event, such as an empty row.
var Skip = &Log{}

// Summarizer is a [Decoder] that warns about all of a body, once it was read to its end.
type Summarizer interface {
	Summary() []Log
}

// Records splits a body into records. Each becomes one event. See [Lines] and [Rows].
type Records interface {
	// Next returns the next record and its line number, starting with 1. The record is valid until
	// the next call. After errTooLong, reading continues with the following record.
	Next() (record []byte, line int64, err error)
	// Cut reports whether the last record may change if the body grows. If so, all later ones may, too.
	Cut() bool
	// Heading returns the text that gives the records their meaning: the header of a table.
	Heading() string
}

// Request describes an import.
type Request struct {
	Owner  string
	Former []string `json:",omitempty"` // earlier names of the owner, so that an import started under one can continue
	Target string   // "package ID", "pixel ID", or empty if each line contains it

	// Since has the times at which the owner got those of its names that other people had before.
	Since map[string]time.Time `json:",omitempty"`

	// Key identifies the body for the client, and may be empty. Requests with the same key,
	// owner and target are the same import: a finished one isn't repeated, and an aborted one
	// continues after the lines that are already stored. A new key begins a new import, unless it
	// is a [ContentKey].
	Key string

	// Continues has the keys of earlier bodies with which this one begins, such as a log before it
	// grew. Lines of the longest one that was imported are skipped. A key ends with [CutLine] if the
	// last line of that body was incomplete, which the states of earlier releases don't say.
	Continues []string `json:",omitempty"`

	// Artifacts identifies the owner's packages and pixels at this time: it changes when one is
	// created, renamed or deleted.
	Artifacts string `json:",omitempty"`

	// Undone has the [Import.RecordedAs] of imports that are excluded, at least in part. The run doesn't follow them.
	Undone []string `json:"-"`

	// Rules says which events are excluded. It may be nil if none are.
	Rules Rules `json:"-"`

	// Store has all events that were recorded before the request. It is nil if the cluster has none. Records
	// are its states of the imports into the owner's packages.
	Store   lookup.Store `json:"-"`
	Records []Match      `json:"-"`

	// Checked changes whenever stored lines may have stopped counting: with the undos, and with the store's database.
	Checked string `json:"-"`

	// MissingMonths are those of which a store lacks a file. They take no lines.
	MissingMonths []lookup.Period `json:"-"`

	// AccessLog is true if a stream is one.
	AccessLog bool `json:"-"`

	// Appends is the ID of an import that a stream adds its lines to, on any node. If that was undone, a new one begins.
	Appends string `json:"-"`

	// IsTransferred reports whether a package has another owner than Owner. It may be nil.
	IsTransferred func(packageID string) bool `json:"-"`

	// DryRun makes a stream store nothing.
	DryRun bool `json:"-"`

	// RetainsFrom is the first day within the retention, or zero. Warn gets a message before an earlier event is
	// stored. It may be nil.
	RetainsFrom time.Time            `json:"-"`
	Warn        func(message string) `json:"-"`

	// Untraced is set while some nodes can't store the import of an event. The import then can't be undone.
	Untraced bool `json:"-"`

	// Size returns how many bytes of the body were read, decompressed; nil: unknown.
	Size func() int64 `json:"-"`

	// Interrupt ends a blocked read of the body. It may be nil.
	Interrupt func() `json:"-"`
}

// Rules are the exclusions of the catalog. Their methods don't change the event.
type Rules interface {
	// Excludes reports whether any exclusion covers an event, and IsUndone whether that of an import does.
	Excludes(e *event.Event) bool
	IsUndone(e *event.Event) bool
}

// ContentKey begins keys that are a hash of the body. Such a key changes when a log grows.
const ContentKey = "sha256:"

// CutLine ends some keys of [Request.Continues].
const CutLine = ";cut"
