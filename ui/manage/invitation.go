package manage

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/ui/page"
)

type invitationPage struct {
	page.Layout
	Secret     string
	Invitation access.Invited
	Gone       bool
	Name       string // value of the form
	Message    string
	Wrong      string // name of the invalid field

	Provider string // name of the identity provider; empty without one
	Newcomer string // address with which the person has signed in there; empty before that
}

// SignInFirst returns the URL of the sign-in page that leads back to the invitation.
func (p invitationPage) SignInFirst() string {
	return "/sign-in?next=" + url.QueryEscape(invitationPath(p.Secret))
}

// SignInAtProvider returns the URL of a sign-in at the identity provider that leads back to the invitation.
func (p invitationPage) SignInAtProvider() string {
	return "/sign-in/openid?next=" + url.QueryEscape(invitationPath(p.Secret))
}

func (s *handler) invitationPage(w http.ResponseWriter, r *http.Request) error {
	return s.showInvitation(w, r, http.StatusOK, invitationPage{Secret: r.URL.Query().Get("secret")})
}

func (s *handler) showInvitation(w http.ResponseWriter, r *http.Request, status int, page invitationPage) error {
	user, _ := s.User(r)
	page.Layout = s.Layout(r, user, "Invitation", "")

	var err error
	page.Invitation, err = s.Access.Invitation(page.Secret)
	if err != nil {
		page.Gone = true
		if status == http.StatusOK && r.Method == http.MethodPost {
			status = http.StatusForbidden
		}
	}

	page.Provider = s.Access.ProviderName()
	page.Newcomer = s.Access.NewcomerEmail(page.Secret, s.newcomerProof(r))
	return s.RenderSecret(w, r, status, "invitation.gohtml", page)
}

func (s *handler) acceptInvitation(w http.ResponseWriter, r *http.Request) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	data := invitationPage{Secret: r.PostFormValue("secret"), Name: r.PostFormValue("name")}
	next := "/"
	if invited, err := s.Access.Invitation(data.Secret); err == nil && invited.Package != nil {
		next = display.PackagePath(invited.Package)
	}

	var err error
	if _, ok := s.User(r); ok {
		err = s.Access.Accept(r.Context(), s.CookieSession(r), data.Secret)
		if err == nil {
			return page.SeeOther(w, r, next)
		}
	} else {
		var opened access.Opened
		opened, err = s.join(w, r, data.Secret, data.Name)
		if err == nil {
			return s.StartSession(w, r, opened, next)
		}
	}

	if field := fieldError(err); field != nil {
		data.Wrong, data.Message = field.Field, fieldText(field)
		return s.showInvitation(w, r, http.StatusUnprocessableEntity, data)
	}

	status, message, err := refusal(w, err)
	if err != nil {
		return err
	}
	data.Message = message
	return s.showInvitation(w, r, status, data)
}

// join creates the user for an invitation's form, with a password or with an account at the identity provider.
func (s *handler) join(w http.ResponseWriter, r *http.Request, secret, name string) (access.Opened, error) {
	if r.PostFormValue("provider") == "" {
		return s.Access.Join(r.Context(), s.visit(r), secret, name, r.PostFormValue("password"))
	}

	opened, err := s.Access.FinishJoin(r.Context(), s.visit(r), secret, s.newcomerProof(r), name)
	if err == nil {
		s.ClearCookie(w, r, page.NewcomerCookie)
	}
	return opened, err
}

// askForName redirects back to the invitation, so that a person who has signed in at the identity provider but has no account here
// can choose a user name.
func (s *handler) askForName(w http.ResponseWriter, r *http.Request, secret string, signIn *access.NewcomerError) error {
	proof, expires, err := s.Access.BeginJoin(secret, signIn)
	switch {
	case errors.Is(err, access.ErrUnknownSecret): // the invitation's page explains it
	case err != nil:
		return page.Unavailable(err)
	default:
		s.SetCookie(w, r, page.NewcomerCookie, proof, expires)
	}
	return page.SeeOther(w, r, invitationPath(secret))
}

func (s *handler) newcomerProof(r *http.Request) string {
	return page.CookieValue(r, s.CookieName(r, page.NewcomerCookie))
}

func invitationPath(secret string) string { return "/invitation?secret=" + url.QueryEscape(secret) }

// invitationSecret reverses [invitationPath]. It returns "" for the paths of other pages.
func invitationSecret(path string) string {
	u, err := url.Parse(path)
	if err != nil || u.Path != "/invitation" {
		return ""
	}
	return u.Query().Get("secret")
}
