package wire

import (
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/node/api"
)

// KeyHeader identifies a body, so that a repeated one is recognized on any node
// (draft-ietf-httpapi-idempotency-key-header).
const KeyHeader = "Idempotency-Key"

// ContinuesHeader lists the idempotency keys of earlier bodies that are prefixes of this body, separated by commas. See
// [imports.Request].
const ContinuesHeader = "Tallygate-Continues"

// WarningHeader has a warning about an import that is running, in a response with status 102.
const WarningHeader = "Tallygate-Warning"

// ImportMedia is a media type for any body of an import. The command line always sends it. A node that is too old to know
// the parameters below refuses this type, and so doesn't import the body of a dry run.
const ImportMedia = "application/vnd.tallygate.import"

// The query parameters of an import. All but the first are for access logs.
const (
	DryRunParam    = api.DryRunParam
	LogFormatParam = "log_format"
	FieldsParam    = "fields"
	DomainParam    = "domain"
	ServerParam    = "server"
	RedirectsParam = "redirects"
	AppendParam    = "append"  // the import that the lines are added to
	ContextParam   = "context" // the number of leading lines that aren't imported, but affect how the following lines count
)

// Reasons in [imports.Summary.LeftOut]. Package routing defines further reasons.
const (
	NoRequest = "no-request"
	Expired   = "expired"
)

// An Import is the state of an import as in responses.
type Import struct {
	ID       string         `json:"id"`
	Owner    string         `json:"owner"`
	Target   string         `json:"target,omitempty"` // see [imports.Import]
	Status   imports.Status `json:"status"`
	Total    int64          `json:"events_total"`
	Imported int64          `json:"events_successfully_imported"`
	Failed   int64          `json:"events_failed_to_import"`
	Errors   []imports.Log  `json:"error_log_sample"`
	Warnings []imports.Log  `json:"warning_log_sample"`
	Size     int64          `json:"size,omitempty"`              // bytes of the body, decompressed, once it is done
	Reported bool           `json:"events_in_reports,omitempty"` // known only after a request with progress=true
	Created  time.Time      `json:"created_at"`
	Updated  time.Time      `json:"updated_at"`

	RecordedAs string `json:"recorded_as,omitempty" doc:"What an exclusion of this import has as its import. Absent: it can't be undone"`

	AccessLog bool             `json:"access_log,omitempty"`
	Summary   *imports.Summary `json:"summary,omitempty" doc:"What the lines count as, including those that were imported before. Absent while the import runs"`

	Missing Missing `json:"missing,omitzero" required:"false" doc:"Only in the response to the upload, because it isn't stored"`
}

// Missing lists the IDs and names in the lines of an import that match no package or pixel of the owner.
type Missing struct {
	Packages []string `json:"packages,omitempty" doc:"Names or IDs in the file that match no package"`
	Pixels   []string `json:"tracking_pixels,omitempty" doc:"Names or IDs in the file that match no tracking pixel"`
	More     bool     `json:"more,omitempty" doc:"A list is incomplete"`
}

// AllParam asks for the whole list of imports.
const AllParam = "all"
