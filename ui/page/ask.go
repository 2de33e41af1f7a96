package page

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/access"
)

// APIError is an error response of the API.
type APIError struct {
	Status  int
	Field   string // of the request; may be empty
	Message string // continues after the field's name, or is a sentence without its capital letter
}

func (e *APIError) Error() string { return strings.TrimPrefix(e.Field+": ", ": ") + e.Message }

// Ask sends a request to the node's API as the signed-in user, so that changes get the same checks
// and audit log entries as changes by programs. The parameter "in" is the request body (nil: none), and the
// response is decoded into "out" (nil: ignored). If the API refuses the request, the error is an
// *[APIError]. If the user has yet to confirm its effects, it is an *[effects.Unconfirmed].
//
// Pages make changes in three ways:
//
//   - Ask is the default, wherever the API has an operation for the change: members, organizations,
//     saved filters, notes, labels of networks, the gateway's address.
//   - Editor.Edit of package manage is for forms that save whole packages, pixels, collections or domains.
//     It changes several objects or none, and detects that somebody else has changed one in the meantime.
//     It follows the API's rules for permissions and the audit log.
//   - [Options.Access] is for signing in and out, and for the user's own account: password, second factor,
//     sessions, tokens and invitations.
func (s *Site) Ask(r *http.Request, method, path string, in, out any) error {
	return s.ask(&bufferedResponse{header: http.Header{}}, r, method, path, in, out)
}

// AskForWarnings is like [Site.Ask], but returns the texts of the response's Warning headers instead of its body.
func (s *Site) AskForWarnings(r *http.Request, method, path string, in any) ([]string, error) {
	response := &bufferedResponse{header: http.Header{}}
	err := s.ask(response, r, method, path, in, nil)
	return Warnings(response.header), err
}

// Warnings returns the texts of the warnings in a response of the API.
func Warnings(response http.Header) (texts []string) {
	for _, warning := range response.Values("Warning") {
		if unquoted, err := strconv.Unquote(strings.TrimPrefix(warning, "299 - ")); err == nil {
			texts = append(texts, unquoted)
		}
	}
	return texts
}

func (s *Site) ask(response *bufferedResponse, r *http.Request, method, path string, in, out any) error {
	if err := s.call(response, r, method, path, in); err != nil {
		return err
	}

	switch {
	case response.status >= http.StatusBadRequest:
		return apiError(response.status, response.body.Bytes())
	case out == nil || response.body.Len() == 0:
		return nil
	}
	if err := json.Unmarshal(response.body.Bytes(), out); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

// call sends a request to the API as the signed-in user.
func (s *Site) call(w http.ResponseWriter, r *http.Request, method, path string, in any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}

	prompt := &effects.Prompt{Consent: Confirmed(r)}
	request, err := http.NewRequestWithContext(effects.WithPrompt(r.Context(), prompt), method, "http://node"+path, &body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")

	s.API(s.Session(r)).ServeHTTP(w, request)
	return prompt.Question
}

// bufferedResponse is an [http.ResponseWriter] that keeps the response in memory.
type bufferedResponse struct {
	header http.Header
	status int // 0 until the handler writes
	body   bytes.Buffer
}

func (b *bufferedResponse) Header() http.Header { return b.header }

func (b *bufferedResponse) WriteHeader(status int) {
	if b.status == 0 {
		b.status = status
	}
}

func (b *bufferedResponse) Write(p []byte) (int, error) {
	b.WriteHeader(http.StatusOK)
	return b.body.Write(p)
}

// apiError reads an error in either form of the API: its own, or problem+json (RFC 9457).
func apiError(status int, body []byte) error {
	var e struct {
		Field, Message, Title, Detail string
		Errors                        []struct{ Field, Message string }
	}
	if err := json.Unmarshal(body, &e); err != nil {
		return fmt.Errorf("the API returned status %d: %w", status, err)
	}

	out := &APIError{Status: status, Field: e.Field, Message: e.Message}
	if e.Message == "" && len(e.Errors) > 0 {
		out.Field, out.Message = e.Errors[0].Field, e.Errors[0].Message
	}
	out.Message = strings.TrimPrefix(cmp.Or(out.Message, e.Detail, e.Title), out.Field+": ")
	return out
}

// RefusedAt converts an API error to a *[Refused] for a part of the page. Messages such as "is taken" need a subject to become a
// sentence: the maps in "fields" provide it by field name, and "subject" is the default. Nil stays nil, and errors that the user
// didn't cause don't become a *[Refused].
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
