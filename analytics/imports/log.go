package imports

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/event"
)

// A Log is one entry in the log of an import. It contains no text from the body, except for valid
// artifact IDs.
type Log struct {
	Type    string `json:"type"`
	Class   string `json:"class"`
	File    string `json:"file,omitempty"` // the file's name, if the body contains several files
	Line    int64  `json:"line,omitempty"` // from 1
	Message string `json:"human_friendly_message"`

	PackageID string `json:"package_id,omitempty"`
	PixelID   string `json:"tracking_pixel_id,omitempty"`

	Events *int64 `json:"events_count,omitempty"` // set only in a progress report
	Failed *int64 `json:"failed_events_count,omitempty"`
}

// The types and classes of log entries.
const (
	Progress         = "progress"
	FailedToDecode   = "failed-to-decode"
	ArtifactNotFound = "artifact-not-found"
	Ignored          = "ignored"      // columns or values that were ignored in several lines
	DamagedFile      = "damaged-file" // one of the body's files is damaged
	Retention        = "beyond-retention"

	Info    = "info"
	Warning = "warning"
	Failure = "error"
)

// Limits for saved errors and warnings.
const (
	maxSamples = 10     // entries of each class in the state
	maxLogged  = 10_000 // entries of the log
)

// sample adds an entry to the state, up to the limits. Warnings about the whole body come first.
func (r *run) sample(l Log) {
	switch {
	case l.Class == Failure && len(r.state.Errors) < maxSamples, l.Type == DamagedFile && len(r.state.Errors) < 2*maxSamples:
		r.state.Errors = append(slices.Clip(r.state.Errors), l)
	case l.Class == Warning && (l.Type == Ignored || l.Type == Retention):
		r.state.Warnings = append([]Log{l}, r.state.Warnings...)
	case l.Class == Warning && len(r.state.Warnings) < maxSamples:
		r.state.Warnings = append(slices.Clip(r.state.Warnings), l)
	}
}

// addLog adds an entry to the state and the log, up to the limits.
func (r *run) addLog(l Log) {
	r.sample(l)

	limit := maxLogged
	if l.Type == Progress {
		limit = 2 * maxLogged
	}
	if r.state.Logged >= limit {
		if r.state.Logged != maxLogged {
			return
		}
		l = Log{Type: Progress, Class: Warning, Line: l.Line, Message: "the log is full; further errors are only counted"}
	}

	r.state.Logged++
	r.unsaved = append(r.unsaved, l)
}

func (r *run) addLogs(list []Log) {
	for _, l := range list {
		r.addLog(l)
	}
}

// logProgress adds the counts to the log.
func (r *run) logProgress() {
	i := r.snapshot()
	r.reported = i.UpdatedAt
	r.addLog(Log{
		Type:    Progress,
		Class:   Info,
		Line:    i.Lines,
		Events:  &i.Imported,
		Failed:  &i.Failed,
		Message: fmt.Sprintf("%s imported, %d failed", text.Count(i.Imported, "event", "events"), i.Failed),
	})
}

// The messages for imports that the client can repeat.
const (
	retryAdvice    = "; send the same request again to continue, and no event is counted twice"
	stoppedMessage = "the node was stopped" + retryAdvice
)

// abortReason returns the text for the import's log. The error's own text may contain addresses.
func abortReason(err error) string {
	if missing, ok := errors.AsType[*MissingMonthError](err); ok {
		return missing.Error()
	}
	if quote, ok := errors.AsType[*QuoteError](err); ok {
		return quote.Error()
	}

	switch {
	case errors.Is(err, ErrNoStore):
		return "no analytics node can say which lines are stored" + retryAdvice
	case errors.Is(err, ErrAborted):
		return "the import was aborted"
	case errors.Is(err, ErrStopped):
		return stoppedMessage
	case errors.Is(err, errEndless):
		return (&tooLong{"the line"}).Error()
	case errors.Is(err, ErrBody):
		return "the request body is incomplete, or doesn't match its headers" + retryAdvice
	case errors.Is(err, event.ErrUnavailable):
		return "events can't be stored right now" + retryAdvice
	default:
		return "the client disconnected" + retryAdvice
	}
}
