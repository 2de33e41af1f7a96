package page

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// SecretPage shows a new secret, such as a token or link. See [Site.ShowSecret].
type SecretPage struct {
	Layout
	Title2   string
	Lead     string
	Token    string
	Recovery []string
	Call     *Command // tries an API token; may be nil

	What  string // name of what Token holds; empty: "token"
	Embed string // HTML that shows the page of the link in a website; may be empty
	Back  string // URL of the next page; empty: the account page

	InSetup bool // the page has no menus
}

// ShowSecret shows a new secret, which can't be shown again. The response is that of a POST, so a reload submits the form again.
// [Site.Form] refuses that if the form has the template "once", whose field differs each time that the form is opened after a change.
func (s *Site) ShowSecret(w http.ResponseWriter, r *http.Request, page SecretPage) {
	s.rememberShown(w, r)
	user, _ := s.Access.Authenticate(s.Session(r))
	if page.InSetup {
		user = nil
	}

	page.Back = cmp.Or(page.Back, "/account")
	page.Layout = s.Layout(r, user, page.Title2, "account")
	page.Path = page.Back
	if err := s.RenderSecret(w, r, http.StatusOK, "once.gohtml", page); err != nil {
		s.writeError(w, r, err)
	}
}

var errShownBefore = &Error{
	Status: http.StatusConflict, Title: "Nothing new was created",
	Detail: "This form has already created a token or link, which can’t be shown again. If you haven’t saved it, revoke it. " +
		"To create another one, open the form’s page again.",
}

// How many forms [ShownCookie] and a node remember.
const maxShown, maxShownOnNode = 16, 1000

// shownForm is a form of a session, by their digests.
type shownForm struct {
	session [sha256.Size]byte
	form    string
}

func (s *Site) shownFormOf(r *http.Request) shownForm {
	return shownForm{sha256.Sum256([]byte(s.Session(r))), formDigest(r)}
}

// formDigest identifies a submitted form with the template "once". It is empty for other forms.
func formDigest(r *http.Request) string {
	if r.PostFormValue("opened") == "" {
		return ""
	}

	fields := maps.Clone(r.PostForm)
	fields.Del("current") // a password
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(r.URL.Path+"?"+fields.Encode())))
}

func (s *Site) shownForms(r *http.Request) []string {
	return strings.FieldsFunc(CookieValue(r, s.CookieName(r, ShownCookie)), func(c rune) bool { return c == '.' })
}

// rememberShown notes in the browser that a form has created its secret, so that all nodes know it. This node notes it too,
// because the response may get lost.
func (s *Site) rememberShown(w http.ResponseWriter, r *http.Request) {
	digest := formDigest(r)
	if digest == "" {
		return
	}

	s.shown.Add(s.shownFormOf(r), struct{}{})
	shown := append([]string{digest}, s.shownForms(r)...)
	s.SetCookie(w, r, ShownCookie, strings.Join(shown[:min(len(shown), maxShown)], "."), s.Now().AddDate(0, 1, 0))
	s.RememberVersion(w, r) // the next form must be opened with a newer version
}

// wasShown reports whether the browser has submitted this very form before, and got a secret.
func (s *Site) wasShown(r *http.Request) bool {
	form := s.shownFormOf(r)
	_, isKnownHere := s.shown.Get(form)
	return isKnownHere || slices.Contains(s.shownForms(r), form.form)
}
