package manage

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// SaveForm stores the package p with the changes of a form, unless someone else has changed it since the form was opened. The form
// must have the field "version": see [page.FormVersion].
func SaveForm(s *page.Site, editor Editor, r *http.Request, p, changed *catalog.Package) error {
	if page.Outdated(r) == nil && page.IsStale(r, p.Version) {
		return page.Conflict(differences(factsOf(p, changed)))
	}
	return SavePackage(s, editor, r, changed, "Nothing was saved.")
}

// SavePackage stores a package unless someone else has changed it since p.Version. Forms with settings use [SaveForm] instead.
// failureText is the first sentence of the error message.
func SavePackage(s *page.Site, editor Editor, r *http.Request, p *catalog.Package, failureText string) error {
	if err := page.Outdated(r); err != nil {
		return ChangeRefused(s, err, failureText)
	}

	id, _ := s.Access.Session(s.Session(r))
	_, err := editor.Edit(r.Context(), id, catalog.NewID(), page.Confirmed(r), catalog.Op{Package: p, IfVersion: new(p.Version)})
	if err == nil || page.QuestionOf(err) != nil {
		return err
	}
	return ChangeRefused(s, err, failureText)
}

// Approve checks the password in a form, and applies an operation. failureText is the first sentence of the error message.
func Approve(s *page.Site, opts Options, w http.ResponseWriter, r *http.Request, op catalog.Op, failureText string) error {
	err := s.Access.Approve(r.Context(), confirmingVisit(s, opts, r), s.Session(r), r.PostFormValue("current"), op)
	return confirmationRefused(s, w, err, failureText)
}

// Confirm only checks the password in a form, for changes that the API makes.
func Confirm(s *page.Site, opts Options, w http.ResponseWriter, r *http.Request, failureText string) error {
	err := s.Access.ConfirmPresence(r.Context(), confirmingVisit(s, opts, r), s.Session(r), r.PostFormValue("current"))
	return confirmationRefused(s, w, err, failureText)
}

func confirmingVisit(s *page.Site, opts Options, r *http.Request) access.Visit {
	return access.Visit{Source: opts.Address(r), InSetup: s.Presence(r).InSetup}
}

func confirmationRefused(s *page.Site, w http.ResponseWriter, err error, failureText string) error {
	if err == nil || errors.Is(err, access.ErrNoSession) {
		return err
	}
	status, message := PasswordRefusal(w, err)
	if message == "" {
		return ChangeRefused(s, err, failureText)
	}
	return &page.Refused{Status: status, Message: failureText + " " + message}
}

// ChangeRefused returns the message about a change that the catalog or the cluster didn't make.
func ChangeRefused(s *page.Site, err error, failureText string) *page.Refused {
	refusal, ok := errors.AsType[catalog.Refusal](err)
	if !ok {
		s.Logger.Warn("cannot save a change", "err", err)
		if page.MayTakeEffect(err) {
			failureText = ""
		}
		return &page.Refused{Status: http.StatusServiceUnavailable, Message: strings.TrimSpace(failureText + " " + page.WhyUnavailable(err))}
	}

	e := refusal[0]
	switch e.Code {
	case catalog.CodeVersionMismatch:
		return &page.Refused{Status: http.StatusConflict, Message: failureText + " Someone made another change at the same time. Try again."}
	case catalog.CodeForbidden:
		return &page.Refused{Status: http.StatusForbidden, Message: failureText + " " + page.Sentence("", e.Message)}
	default:
		field, _, _ := strings.Cut(e.Field[strings.LastIndexByte(e.Field, '.')+1:], "[")
		return &page.Refused{Message: failureText + " " + page.Sentence("The "+cmp.Or(settingNames[field], field), e.Message)}
	}
}

// settingNames are the words for fields whose names aren't words.
var settingNames = map[string]string{
	"installation_id": "installation ID", "variables": "list of variables", "public_page": "public page", "opt_out": "opt-out text",
}
