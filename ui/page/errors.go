package page

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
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
	case errors.Is(err, report.ErrBehind):
		he = &Error{Status: http.StatusServiceUnavailable, Title: "Statistics are catching up", Detail: Sentence("", report.ErrBehind.Error()), Err: err}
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
			Detail: "Details are in this server’s log. Try again.",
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
