package figures

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

// erasePath is the page that erases a variable from the events of a package.
const erasePath = "/erasures/new"

func (s *handler) mountErasures(mux *http.ServeMux) {
	mux.Handle("GET "+erasePath, s.Show(s.eraseForm))
	mux.Handle("POST "+erasePath, s.Form(s.erase, s.eraseForm))
}

// eraseURL returns the URL of the page that erases a dimension, or "" if it is no variable or the user may not.
func (st state) eraseURL(d dimension) string {
	name, isVariable := strings.CutPrefix(string(d.Key), variablePrefix)
	if !isVariable || !st.admin {
		return ""
	}

	of := [2]string{"owner", st.owner}
	if st.pkg != nil {
		of = [2]string{"in", st.pkg.ID}
	}
	return display.URL(erasePath, [][2]string{of, {"variable", name}})
}

// erasePage asks for the confirmation of an erasure.
type erasePage struct {
	page.Layout
	Variable string
	Package  *catalog.Package // nil: the user chooses one first
	Packages []page.Choice
	Deleted  bool   // the package is, so it has no pages
	Erased   bool   // it is already
	Values   string // URL of the list of the variable's values
	Back     string
	Note     string
	Found    []string // sentences about the events that have the variable
	Presence page.Presence
	No       *page.Refused
}

// erasablePackage returns a package whose variables the user may erase. Access to the package alone isn't enough.
func (s *handler) erasablePackage(user *catalog.User, id string) (*catalog.Package, error) {
	if p := s.Catalog().IDs().DeletedPackage(id); p != nil && s.MayEdit(user, p.Owner) {
		return p, nil
	}

	p, err := page.VisiblePackage(s.Catalog(), user, id)
	if err == nil && !s.MayEdit(user, p.Owner) {
		return nil, page.ErrReadOnly
	}
	return p, err
}

func (s *handler) eraseForm(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	data := erasePage{Layout: s.Layout(r, user, "Erase a variable", "overview"), Variable: r.FormValue("variable"), Note: display.ErasureNote, No: no}
	if data.Variable == "" || !page.Readable(data.Variable) {
		return page.ErrNotFound
	}
	values := "/top/" + url.PathEscape(variablePrefix+data.Variable)

	if r.FormValue("in") == "" {
		owner := page.ChosenOwner(s.Catalog(), user, r.FormValue("owner"))
		if !s.MayEdit(user, owner) {
			return page.ErrReadOnly
		}
		data.Packages, data.Back = s.erasablePackages(user, owner), display.URL(values, [][2]string{{"owner", owner}})
		return s.Render(w, r, page.StatusOf(no), "erase.gohtml", data)
	}

	p, err := s.erasablePackage(user, r.FormValue("in"))
	if err != nil {
		return err
	}
	data.Package, data.Back = p, display.PackagePath(p)+"?tab=settings"
	data.Presence = s.Presence(r)
	data.Values = display.URL(values, [][2]string{{"in", p.ID}, {"period", allTime}})
	if s.Catalog().Package(p.ID) == nil {
		data.Values = display.URL(values, [][2]string{{"owner", p.Owner}, {"package", p.ID}, {"period", allTime}})
		data.Deleted, data.Back = true, data.Values
	}

	for e := range s.Catalog().ErasuresOf(p.ID) {
		data.Erased = data.Erased || e.Variable == data.Variable
	}
	if !data.Erased {
		data.Found = s.previewErasure(r, p, data.Variable)
	}
	return s.Render(w, r, page.StatusOf(no), "erase.gohtml", data)
}

// previewErasure returns sentences with the number of stored events that have a variable, and with similar variable names.
func (s *handler) previewErasure(r *http.Request, p *catalog.Package, variable string) []string {
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()

	var preview struct {
		Notes []string `json:"notes"`
	}
	path := "/v1/owners/" + url.PathEscape(p.Owner) + "/erasures/preview"
	if err := s.Ask(r.WithContext(ctx), http.MethodPost, path, map[string]string{"package": p.ID, "variable": variable}, &preview); err != nil {
		s.Logger.Warn("cannot count the events that have a variable", "err", err)
		return []string{"The events that have this variable could not be counted. Check its spelling before you erase it."}
	}
	return preview.Notes
}

// erasablePackages returns the first packages of an owner, or of all for "", whose variables the user may erase.
func (s *handler) erasablePackages(user *catalog.User, owner string) (choices []page.Choice) {
	for p := range s.visible(user, owner) {
		if s.MayEdit(user, p.Owner) {
			choices = append(choices, page.Choice{Value: p.ID, Text: display.PackageName(p) + " (" + display.TypeName(p.Type) + ")"})
		}
		if len(choices) == page.MaxListed {
			break
		}
	}

	for _, p := range s.Catalog().IDs().DeletedPackages(owner) {
		if s.MayEdit(user, p.Owner) && len(choices) < 2*page.MaxListed {
			choices = append(choices, page.Choice{Value: p.ID, Text: display.PackageName(p) + " (" + display.TypeName(p.Type) + ", deleted)"})
		}
	}
	return choices
}

func (s *handler) erase(w http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.erasablePackage(user, r.PostFormValue("in"))
	if err != nil {
		return "", err
	}
	variable := r.PostFormValue("variable")
	if strings.TrimSpace(r.PostFormValue("typed")) != strings.TrimSpace(variable) {
		return "", &page.Refused{Part: "erase", Wrong: "typed", Message: "Type the variable’s name, " + variable + ", to confirm. Nothing was erased."}
	}

	// The API refuses this, because a session may be stolen. Approve checks the password.
	op := catalog.Op{Erasure: s.Catalog().NewErasure(catalog.NewID(), p, variable)}
	err = s.Access.Approve(r.Context(), access.Visit{Source: s.opts.Address(r)}, s.Session(r), r.PostFormValue("current"), op)
	if err != nil {
		return "", erasureRefused(w, err)
	}

	if s.Catalog().Package(p.ID) == nil {
		return display.URL(erasePath, [][2]string{{"in", p.ID}, {"variable", variable}}), nil
	}
	return display.PackagePath(p) + "?tab=settings&done=erased#corrections", nil
}

// erasureRefused converts an error of [access.Control.Approve] for the form.
func erasureRefused(w http.ResponseWriter, err error) error {
	const nothing = "Nothing was erased. "
	if errors.Is(err, access.ErrNoSession) {
		return err
	}

	if refusal, ok := errors.AsType[catalog.Refusal](err); ok {
		message := page.Sentence("The variable", refusal[0].Message)
		if refusal[0].Code == catalog.CodeCommandFormat {
			message = "Some nodes run an older version. Upgrade or remove them, and try again."
		}
		return &page.Refused{Part: "erase", Message: nothing + message}
	}

	status, message := manage.PasswordRefusal(w, err)
	if message == "" {
		return page.Unavailable(err)
	}
	return &page.Refused{Part: "erase", Wrong: "current", Status: status, Message: nothing + message}
}

// corrections is the part of a package's settings about exclusions and erased variables.
type corrections struct {
	Exclude    string // URL of the form; empty: the user may neither exclude nor erase
	Exclusions string // URL of the list; may be empty
	Variables  string // URL of the list of the package's variables
	Erased     []erasureRow
	Done       bool // a variable was just erased
}

type erasureRow struct {
	*catalog.Erasure
	By string // may be empty
}

func (s *handler) corrections(st state, done string) corrections {
	cat := s.Catalog()
	c := corrections{
		Exclude: st.excludeURL(), Exclusions: s.exclusionsURL(st),
		Variables: display.URL("/top/variable", [][2]string{{"in", st.pkg.ID}, {"period", allTime}}),
	}

	erasures := slices.Collect(cat.ErasuresOf(st.pkg.ID))
	var by map[string]string
	if isMember := c.Exclusions != ""; isMember && len(erasures) > 0 {
		by = creators(cat, catalog.KindErasure, st.owner)
	}
	for _, e := range erasures {
		c.Erased = append(c.Erased, erasureRow{e, by[e.ID]})
	}
	c.Done = done == "erased" && len(erasures) > 0
	return c
}
