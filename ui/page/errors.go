package page

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
)

// Error is an error with a message for the user. err has details for the log.
type Error struct {
	Status int
	Title  string
	Detail string // what to do, in one or two sentences
	Err    error
}

func (e *Error) Error() string {
	if e.Err != nil {
		return e.Title + ": " + e.Err.Error()
	}
	return e.Title
}

func (e *Error) Unwrap() error { return e.Err }

// ErrNotFound is for pages and objects that don't exist or that the user may not see.
var ErrNotFound = &Error{
	Status: http.StatusNotFound,
	Title:  "Page not found",
	Detail: "The page may have moved, or its package may have been deleted.",
}

// ErrOperatorsOnly is for pages that only operators may open.
var ErrOperatorsOnly = &Error{
	Status: http.StatusForbidden,
	Title:  "This page is for operators",
	Detail: "Ask an operator of this cluster.",
}

type errorPage struct {
	Layout
	Error *Error
}

// writeError sends all error responses: as a page, or as one line for the request of a panel.
func (s *Site) writeError(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, context.Canceled) && r.Context().Err() != nil {
		return // the client has disconnected
	}
	he, ok := errors.AsType[*Error](err)
	switch {
	case ok:
	case errors.Is(err, report.ErrUnreachable):
		he = &Error{
			Status: http.StatusServiceUnavailable, Title: "No analytics node can be reached",
			Detail: "Events are kept until one is back. Try again then.", Err: err,
		}
	case errors.Is(err, report.ErrExpired):
		he = &Error{Status: http.StatusUnprocessableEntity, Title: "These events have expired", Detail: Sentence("", err.Error())}
	case errors.Is(err, report.ErrMemory):
		he = &Error{Status: http.StatusServiceUnavailable, Title: "Not enough memory", Detail: Sentence("", report.ErrMemory.Error()), Err: err}
	default:
		he = &Error{
			Status: http.StatusInternalServerError,
			Title:  "Something went wrong",
			Detail: "Details are in this node’s log. Try again.",
			Err:    err,
		}
	}
	if he.Status >= http.StatusInternalServerError {
		path := r.URL.Path
		if secret := r.PathValue("secret"); secret != "" {
			path, _, _ = strings.Cut(path, secret)
		}
		s.Logger.Error("cannot show a page", "path", path, "status", he.Status, "err", err)
	}
	if he.Status == http.StatusMethodNotAllowed {
		w.Header().Set("Allow", "GET, HEAD")
	}
	if strings.Contains(r.URL.Path, "/panel/") {
		http.Error(w, he.Title, he.Status)
		return
	}
	user, _ := s.User(r)
	page := errorPage{Layout: s.Layout(r, user, he.Title, ""), Error: he}
	if err := s.Render(w, r, he.Status, "error.gohtml", page); err != nil {
		s.Logger.Error("cannot show an error page", "path", r.URL.Path, "err", err)
		http.Error(w, he.Title, he.Status)
	}
}

// ErrMissingScope is for sessions that began with a token without the required scope.
var ErrMissingScope = &Error{
	Status: http.StatusForbidden,
	Title:  "This session doesn’t have permission",
	Detail: "You signed in with a token that lacks the required scope. Sign in with your password or an operator’s link.",
}

// APIError is an error response of the API.
type APIError struct {
	Status  int
	Field   string // of the request; may be empty
	Message string // continues after the field's name, or is a sentence without its capital letter
}

func (e *APIError) Error() string { return strings.TrimPrefix(e.Field+": ", ": ") + e.Message }

// Ask sends a request to the node's API as the signed-in user, so that changes get the same checks
// and audit log entries as those of programs. The request has in as its body (nil: none), and the
// response is decoded into out (nil: ignored). If the API refuses the request, the error is an
// *[APIError].
func (s *Site) Ask(r *http.Request, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(r.Context(), method, "http://node"+path, &body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	s.API(s.Session(r)).ServeHTTP(w, request)
	switch {
	case w.Code >= http.StatusBadRequest:
		return apiError(w)
	case out == nil || w.Body.Len() == 0:
		return nil
	}
	if err := json.Unmarshal(w.Body.Bytes(), out); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

// apiError reads an error in either form of the API: its own, or problem+json (RFC 9457).
func apiError(w *httptest.ResponseRecorder) error {
	var e struct {
		Field, Message, Title, Detail string
		Errors                        []struct{ Field, Message string }
	}
	if err := json.Unmarshal(w.Body.Bytes(), &e); err != nil {
		return fmt.Errorf("the API returned status %d: %w", w.Code, err)
	}
	out := &APIError{Status: w.Code, Field: e.Field, Message: e.Message}
	if e.Message == "" && len(e.Errors) > 0 {
		out.Field, out.Message = e.Errors[0].Field, e.Errors[0].Message
	}
	out.Message = strings.TrimPrefix(cmp.Or(out.Message, e.Detail, e.Title), out.Field+": ")
	return out
}

// RefusedAt converts an error of the API to a *[Refused] for a part of the page. subject is the name of the
// changed object, for messages that continue after a name; fields has other subjects by field. Nil and
// errors that the user didn't cause are returned as they are.
func RefusedAt(err error, part, subject string, fields ...map[string]string) error {
	e, ok := errors.AsType[*APIError](err)
	switch {
	case !ok:
		return err
	case e.Status == http.StatusUnauthorized:
		return access.ErrNoSession
	case e.Status == http.StatusServiceUnavailable:
		return Unavailable(e)
	case e.Status == http.StatusNotFound:
		return &Refused{Part: part, Message: "It no longer exists, or you don’t have permission to change it."}
	case e.Status >= http.StatusInternalServerError:
		return e
	}
	for _, named := range fields {
		subject = cmp.Or(named[e.Field], subject)
	}
	return &Refused{Part: part, Wrong: e.Field, Message: Sentence(subject, WithoutID(e.Message))}
}

// WithoutID removes the id of the conflicting object from a message. Users know the object by
// its name.
func WithoutID(message string) string { return otherID.ReplaceAllString(message, "$1") }

// otherID matches messages such as: "acme" already has a tracking pixel with this name: pixel "0199…".
var otherID = regexp.MustCompile(`( already .*): [a-z]+ "[^"]*"$`)
