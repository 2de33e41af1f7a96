package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/cluster/member"
)

// Error is an error response. Below /v2/, it has the format that the documents in testdata/reference specify, with some more
// fields; elsewhere, it is problem+json (RFC 9457). Clients can decode both forms.
type Error struct {
	Code    string `json:"code,omitempty" doc:"Error code"`
	Message string `json:"message" doc:"What is wrong and how to fix it"`
	Field   string `json:"field,omitempty" doc:"Field of the request that has the error"`

	Errors []FieldError `json:"errors,omitempty" doc:"All errors, if there are several"`

	Current any `json:"current,omitempty" doc:"With status 409: the current object"`

	RequestID string `json:"request_id,omitempty" doc:"ID of the request in the node's log and in the audit log"`

	Status int    `json:"-"`
	Title  string `json:"-"` // of problem+json. Default: the text of the status

	RetryAfter int `json:"-"` // seconds for the header Retry-After; zero: none

	etag    string
	problem bool // encode as problem+json
}

// FieldError is an error of one field, or of one position in a file.
type FieldError struct {
	Code    string `json:"code,omitempty"`
	File    string `json:"file,omitempty"`
	Line    int    `json:"line,omitempty"` // from 1; zero: not from a file
	Column  int    `json:"column,omitempty"`
	Field   string `json:"field,omitempty"` // such as packages[2].routes[0].incoming_path
	Message string `json:"message"`
	Fix     string `json:"fix,omitempty"` // what to write instead

	Digest string `json:"digest,omitempty" doc:"With breaking-change: stays the same while the cause does, even if the message names other files"`
}

// problemDetails is the form of an [Error] outside of /v2/.
type problemDetails struct {
	Status    int          `json:"status"`
	Title     string       `json:"title"`
	Detail    string       `json:"detail,omitempty" doc:"What is wrong and how to fix it"`
	Code      string       `json:"code,omitempty"`
	Errors    []FieldError `json:"errors,omitempty"`
	Current   any          `json:"current,omitempty"`
	RequestID string       `json:"request_id,omitempty"`
}

func (e *Error) Error() string {
	if e.Title == "" || e.Message == "" {
		return e.Title + e.Message
	}
	return e.Title + ": " + e.Message
}

// String returns the error in the format of compilers.
func (f FieldError) String() string {
	s := f.Message
	if f.Fix != "" {
		s += "; " + f.Fix
	}
	if f.Field != "" {
		s = f.Field + ": " + s
	}
	switch {
	case f.File != "" && f.Line == 0: // the error is about the whole file
		s = f.File + ": " + s
	case f.File != "":
		s = fmt.Sprintf("%s:%d:%d: %s", f.File, f.Line, f.Column, s)
	}
	return s
}

// GetStatus implements [huma.StatusError].
func (e *Error) GetStatus() int { return e.Status }

// GetHeaders implements [huma.HeadersError].
func (e *Error) GetHeaders() http.Header {
	h := http.Header{}
	if e.etag != "" {
		h.Set("ETag", e.etag)
	}
	return h
}

// ContentType implements [huma.ContentTypeFilter].
func (e *Error) ContentType(ct string) string {
	if e.problem {
		return "application/problem+json"
	}
	return ct
}

// MarshalJSON implements [json.Marshaler].
func (e *Error) MarshalJSON() ([]byte, error) {
	type plain Error
	if !e.problem {
		return json.Marshal((*plain)(e))
	}
	list := e.Errors
	if len(list) == 0 && e.Field != "" {
		list = []FieldError{{Code: e.Code, Field: e.Field, Message: e.Message}}
	}
	title := cmp.Or(e.Title, strings.ToLower(http.StatusText(e.Status)))
	return json.Marshal(problemDetails{e.Status, title, e.Message, e.Code, list, e.Current, e.RequestID})
}

// UnmarshalJSON implements [json.Unmarshaler]. Only errors in the form of problem+json have a title.
func (e *Error) UnmarshalJSON(b []byte) error {
	type plain Error
	var p problemDetails
	if err := errors.Join(json.Unmarshal(b, (*plain)(e)), json.Unmarshal(b, &p)); err != nil {
		return err
	}
	e.Status, e.Title, e.Message = p.Status, p.Title, cmp.Or(e.Message, p.Detail)
	return nil
}

// ServeHTTP sends the error as the response to a request.
func (e *Error) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.problem = isProblem(r.URL.Path)
	w.Header().Set("Content-Type", e.ContentType("application/json"))
	if e.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="tallygate"`)
	}
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(e.RetryAfter))
	}
	w.WriteHeader(e.Status)
	json.NewEncoder(w).Encode(e) //nolint:errcheck // the client has disconnected
}

// isProblem reports whether errors have the form of problem+json at a path.
func isProblem(path string) bool { return !strings.HasPrefix(path, "/v2/") }

// replaceErrors makes huma return our errors. Its constructors are global variables, the same for all
// APIs of the process.
var replaceErrors = sync.OnceFunc(func() {
	huma.NewErrorWithContext = func(ctx huma.Context, status int, message string, errs ...error) huma.StatusError {
		e := newError(status, message, errs)
		if ctx != nil {
			if c := callOf(ctx.Context()); c != nil {
				e.RequestID, e.problem = c.RequestID, isProblem(c.URL.Path)
				if status == http.StatusBadRequest {
					e.Message = syntax.WithJSONPosition(e.Message, c.sent.Bytes())
				}
			}
		}
		return e
	}
	huma.NewError = func(status int, message string, errs ...error) huma.StatusError {
		return newError(status, message, errs)
	}
})

func newError(status int, message string, errs []error) *Error {
	e := &Error{Status: status, Message: message}
	for _, err := range errs {
		if own, ok := errors.AsType[*Error](err); ok {
			return own
		}
		f := FieldError{Code: "invalid-request", Message: err.Error()}
		if d, ok := err.(huma.ErrorDetailer); ok {
			detail := d.ErrorDetail()
			f.Message = detail.Message
			f.Field = strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(detail.Location, "query."), "body"), ".")
		}
		e.Errors = append(e.Errors, f)
	}
	switch status {
	case http.StatusBadRequest:
		// The documents in testdata/reference specify a single status for all invalid bodies.
		e.Status, e.Code = http.StatusUnprocessableEntity, "invalid-request"
		if len(e.Errors) == 1 && e.Errors[0].Field == "" {
			e.Errors[0].Message = "the request body is not valid JSON: " + e.Errors[0].Message
		}
	case http.StatusRequestEntityTooLarge:
		e.Code, e.Message = "body-too-large", "the request body is larger than 1 MiB"
	case http.StatusUnprocessableEntity:
		e.Code = "invalid-request"
	case http.StatusInternalServerError:
		e.Message, e.Errors = "internal error; see the node's log for this request ID", nil
	}
	if len(e.Errors) > 0 {
		e.Field, e.Message = e.Errors[0].Field, e.Errors[0].Message
		if e.Field != "" {
			e.Message = e.Field + ": " + e.Message
		}
	}
	if len(e.Errors) == 1 {
		e.Errors = nil
	}
	return e
}

const notFoundMessage = "not found, or you don't have access to it"

// NotSignedIn returns the error for anonymous callers.
func NotSignedIn() *Error {
	return &Error{Status: http.StatusUnauthorized, Title: "not signed in", Code: "unauthorized", Message: "send an API token in the header Authorization: Bearer TOKEN"}
}

func notFound() *Error {
	return &Error{Status: http.StatusNotFound, Code: string(catalog.CodeNotFound), Message: notFoundMessage}
}

func forbidden(message string) error {
	return &Error{Status: http.StatusForbidden, Code: "forbidden", Message: message}
}

func invalid(code catalog.Code, field, message string) error {
	return &Error{Status: http.StatusUnprocessableEntity, Code: string(code), Field: field, Message: message}
}

// Rejected returns an error that lists why the catalog rejects a change.
func Rejected(errs []*catalog.Error) *Error {
	rejected := &Error{Status: http.StatusUnprocessableEntity, Title: "the change was rejected"}
	for _, e := range errs {
		field := e.Field
		if e.Object != "" {
			field = string(e.Kind) + " " + e.Object + " " + field
		}
		rejected.Errors = append(rejected.Errors, FieldError{Code: string(e.Code), Field: field, Message: e.Message})
	}
	return rejected
}

// clusterError returns the error for callers if the cluster has rejected a request or can't be
// changed now, and nil for other errors.
func clusterError(err error) *Error {
	var refused *member.Refusal
	switch {
	case errors.As(err, &refused):
		return &Error{Status: http.StatusConflict, Title: "the cluster refused", Message: refused.Reason}
	case errors.Is(err, member.ErrUnknownMember):
		return &Error{Status: http.StatusNotFound, Title: err.Error(), Message: "`tallygate members` lists the nodes"}
	case errors.Is(err, member.ErrNotServed):
		return &Error{Status: http.StatusServiceUnavailable, Title: "this node is behind the cluster", Message: err.Error()}
	case errors.Is(err, member.ErrDiskFails) && !errors.Is(err, syscall.ENOSPC):
		return &Error{Status: http.StatusInsufficientStorage, Title: "the configuration can't be saved", Message: err.Error()}
	case errors.Is(err, syscall.ENOSPC):
		return &Error{Status: http.StatusInsufficientStorage, Title: "the configuration can't be saved", Message: "the disk of this node is full; free some space (downloads continue)"}
	case errors.Is(err, member.ErrOutdated), errors.Is(err, member.ErrNoLeader), errors.Is(err, member.ErrLate), errors.Is(err, member.ErrNotJoined):
		return &Error{Status: http.StatusServiceUnavailable, Title: "the configuration can't be changed right now", Message: err.Error()}
	}
	return nil
}

// refused returns the response for errors of the catalog. It describes the first one for which the
// operation has a documented code, or else the first, and lists all in Errors.
func refused(op *operation, errs []*catalog.Error) *Error {
	e := &Error{Status: http.StatusUnprocessableEntity}
	list := make([]FieldError, len(errs))
	chosen := -1
	for i, c := range errs {
		if c.Code == catalog.CodeForbidden || c.Code == catalog.CodeOperatorOnly {
			return &Error{Status: http.StatusForbidden, Code: string(c.Code), Field: c.Field, Message: c.Message}
		}
		list[i] = FieldError{Code: op.code(c.Code), Field: op.field(c.Field), Message: c.Message}
		if chosen < 0 && slices.Contains(op.codes, list[i].Code) {
			chosen = i
		}
	}
	f := list[max(chosen, 0)]
	e.Code, e.Field, e.Message = f.Code, f.Field, f.Message
	if f.Field != "" {
		e.Message = f.Field + ": " + f.Message
	}
	if len(list) > 1 {
		e.Errors = list
	}
	return e
}

// code returns the operation's name for an error code of the catalog. Some operations have "public-domain-…"
// where others have "domain-…".
func (op *operation) code(c catalog.Code) string {
	code := string(c)
	names := []string{code, "public-" + code, strings.TrimPrefix(code, "public-")}
	return cmp.Or(slicesx.Find(names, func(name string) bool { return slices.Contains(op.codes, name) }), code)
}

// fields maps names of fields in the catalog to those in the API, where they differ.
var fields = map[string]string{
	"image.registry": "backend_registry", "registry": "backend_domain", "image.repository": "repository_name",
	"new_name": "new_username", "index.repository_url": "repository_url", "index.project": "name",
}

// field returns the operation's name for a field of the catalog. Where the catalog has a list, requests
// contain a single route or domain.
func (op *operation) field(field string) string {
	if name, ok := fields[field]; ok {
		return name
	}
	field = strings.TrimPrefix(strings.TrimPrefix(field, "image."), "index.")
	list, rest, _ := strings.Cut(field, "[")
	_, part, found := strings.Cut(rest, "].")
	switch {
	case !found:
		return field
	case list == "domains" && op.id != "createPackageDomain":
		return "domain"
	case list == "routes", list == "domains", list == "notes":
		return part
	}
	return field
}
