package figures

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

// erasePath is the page that erases a variable from the events of a package or a pixel.
const erasePath = "/erasures/new"

// pixelPrefix marks a value of the URL parameter "in" as the ID of a pixel.
const pixelPrefix = "pixel:"

func (s *handler) mountErasures(mux *http.ServeMux) {
	mux.Handle("GET "+erasePath, s.Show(s.eraseForm))
	mux.Handle("POST "+erasePath, s.Form(s.erase, s.eraseForm))
}

// eraseURL returns the URL of the page that erases a dimension, or "" if the dimension isn't a variable or the user may not erase it.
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
	From     *erasable // nil: the user chooses first
	Choices  []page.Choice
	Erased   bool   // the variable has already been erased
	Values   string // URL of the list of the variable's values
	Back     string
	Note     string
	Found    []string // sentences about the events that have the variable
	Presence page.Presence
	No       *page.Refused
}

// erasable is a package or a pixel whose variables the user may erase.
type erasable struct {
	In          string // value of the URL parameter "in"
	Owner, Name string
	Path        string // of its page; empty for a pixel, and for a deleted package
	Deleted     bool

	pkg   *catalog.Package // one of these is nil
	pixel *catalog.Pixel
}

// erasable returns the package or pixel that the URL parameter "in" names. The user must be allowed to edit its owner's objects;
// access to the package alone isn't enough.
func (s *handler) erasable(user *catalog.User, in string) (*erasable, error) {
	cat := s.Catalog()
	id, hasPrefix := strings.CutPrefix(in, pixelPrefix)
	if hasPrefix && cat.Package(in) == nil {
		px := cmp.Or(cat.Pixel(id), cat.IDs().DeletedPixel(id))
		if px == nil || !s.MayEdit(user, px.Owner) {
			return nil, page.ErrNotFound
		}
		return &erasable{In: in, Owner: px.Owner, Name: px.Name + " (pixel)", Deleted: cat.Pixel(id) == nil, pixel: px}, nil
	}

	if p := cat.IDs().DeletedPackage(in); p != nil && cat.Package(in) == nil && s.MayEdit(user, p.Owner) {
		return &erasable{In: in, Owner: p.Owner, Name: display.PackageName(p), Deleted: true, pkg: p}, nil
	}

	p, err := page.VisiblePackage(cat, user, in)
	if err != nil {
		return nil, err
	}
	if !s.MayEdit(user, p.Owner) {
		return nil, page.ErrReadOnly
	}
	return &erasable{In: in, Owner: p.Owner, Name: display.PackageName(p), Path: display.PackagePath(p), pkg: p}, nil
}

func (e *erasable) erasures(cat *catalog.View) iter.Seq[*catalog.Erasure] {
	if e.pixel != nil {
		return cat.ErasuresOfPixel(e.pixel.ID)
	}
	return cat.ErasuresOf(e.pkg.ID)
}

func (e *erasable) newErasure(cat *catalog.View, variable string) *catalog.Erasure {
	if e.pixel != nil {
		return cat.NewPixelErasure(catalog.NewID(), e.pixel, variable)
	}
	return cat.NewErasure(catalog.NewID(), e.pkg, variable)
}

// statistics returns the URL parameters of the page that shows all-time statistics for e. For a pixel, that page covers the views
// of all of the owner's pixels.
func (e *erasable) statistics() [][2]string {
	switch {
	case e.pixel != nil:
		return [][2]string{{"owner", e.Owner}, {"show", string(report.Views)}, {"period", allTime}}
	case e.Deleted:
		return [][2]string{{"owner", e.Owner}, {"package", e.pkg.ID}, {"period", allTime}}
	}
	return [][2]string{{"in", e.pkg.ID}, {"period", allTime}}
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
		data.Choices, data.Back = s.erasableChoices(user, owner), display.URL(values, [][2]string{{"owner", owner}})
		return s.Render(w, r, page.StatusOf(no), "erase.gohtml", data)
	}

	from, err := s.erasable(user, r.FormValue("in"))
	if err != nil {
		return err
	}
	data.From, data.Presence = from, s.Presence(r)
	data.Values = display.URL(values, from.statistics())
	data.Back = data.Values
	if from.Path != "" {
		data.Layout = s.PackageLayout(r, user, data.Title, from.pkg, page.PartCorrections)
		data.Back = from.Path + "?tab=" + CorrectionsTab
	}

	for e := range from.erasures(s.Catalog()) {
		data.Erased = data.Erased || e.Variable == data.Variable
	}
	if !data.Erased {
		data.Found = s.previewErasure(r, from, data.Variable)
	}
	return s.Render(w, r, page.StatusOf(no), "erase.gohtml", data)
}

// previewErasure returns sentences that say how many stored events have the variable, and which variables have similar names.
func (s *handler) previewErasure(r *http.Request, from *erasable, variable string) []string {
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()

	var preview struct {
		Notes []string `json:"notes"`
	}
	e := from.newErasure(s.Catalog(), variable)
	body := map[string]string{"package": e.PackageID, "pixel": e.PixelID, "variable": variable}

	path := "/v1/owners/" + url.PathEscape(from.Owner) + "/erasures/preview"
	if err := s.Ask(r.WithContext(ctx), http.MethodPost, path, body, &preview); err != nil {
		s.Logger.Warn("cannot count the events that have a variable", "err", err)
		return []string{"The events that have this variable could not be counted. Check its spelling before you erase it."}
	}
	return preview.Notes
}

// erasableChoices returns the owner's packages, deleted packages and pixels whose variables the user may erase, up to a limit. An
// empty owner means all owners.
func (s *handler) erasableChoices(user *catalog.User, owner string) (choices []page.Choice) {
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

	for px := range s.Catalog().Pixels() {
		if (owner == "" || px.Owner == owner) && s.MayEdit(user, px.Owner) && len(choices) < 3*page.MaxListed {
			choices = append(choices, page.Choice{Value: pixelPrefix + px.ID, Text: px.Owner + "/" + px.Name + " (pixel)"})
		}
	}
	return choices
}

func (s *handler) erase(w http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	from, err := s.erasable(user, r.PostFormValue("in"))
	if err != nil {
		return "", err
	}
	variable := r.PostFormValue("variable")
	if strings.TrimSpace(r.PostFormValue("typed")) != strings.TrimSpace(variable) {
		return "", &page.Refused{Part: "erase", Wrong: "typed", Message: "Type the variable’s name, " + variable + ", to confirm. Nothing was erased."}
	}

	// The API doesn't accept an erasure from a session alone, because the session may be stolen. Approve also checks the password.
	op := catalog.Op{Erasure: from.newErasure(s.Catalog(), variable)}
	err = s.Access.Approve(r.Context(), access.Visit{Source: s.opts.Address(r)}, s.Session(r), r.PostFormValue("current"), op)
	if err != nil {
		return "", erasureRefused(w, err)
	}

	if from.Path == "" {
		return display.URL(erasePath, [][2]string{{"in", from.In}, {"variable", variable}}), nil
	}
	return from.Path + "?tab=" + CorrectionsTab + "&done=erased", nil
}

// erasureRefused converts an error of [access.Control.Approve] for the form.
func erasureRefused(w http.ResponseWriter, err error) error {
	const nothing = "Nothing was erased. "
	if errors.Is(err, access.ErrNoSession) {
		return err
	}

	if refusal, ok := errors.AsType[catalog.Refusal](err); ok {
		return &page.Refused{Part: "erase", Message: nothing + page.Sentence("The variable", refusal[0].Message)}
	}

	status, message := manage.PasswordRefusal(w, err)
	if message == "" {
		return page.Unavailable(err)
	}
	return &page.Refused{Part: "erase", Wrong: "current", Status: status, Message: nothing + message}
}

// correctionsPart is the part of a package's settings about exclusions and erased variables.
type correctionsPart struct {
	Exclude    string // URL of the form; empty: the user may neither exclude nor erase
	Exclusions string // URL of the list; may be empty
	Applied    int64  // the number of exclusions that may cover the package, in any period
	Variables  string // URL of the list of the package's variables
	Erased     []erasureRow
	Done       bool // a variable was just erased
}

type erasureRow struct {
	*catalog.Erasure
	By string // may be empty
}

func (s *handler) corrections(st state, done string) correctionsPart {
	cat := s.Catalog()
	c := correctionsPart{
		Exclude: st.excludeURL(), Exclusions: s.exclusionsURL(st),
		Variables: display.URL("/top/variable", [][2]string{{"in", st.pkg.ID}, {"period", allTime}}),
	}

	for _, x := range cat.ExclusionsInForce(st.owner) {
		if x.CoversPackage(st.pkg.ID) {
			c.Applied++
		}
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

// HasCorrections reports whether a package's corrections have anything for a user. Guests see only its erased variables.
func HasCorrections(cat *catalog.View, user *catalog.User, p *catalog.Package) bool {
	return seesExclusions(cat, user, p.Owner) || len(slices.Collect(cat.ErasuresOf(p.ID))) > 0
}
