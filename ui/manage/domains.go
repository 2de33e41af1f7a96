package manage

import (
	"cmp"
	"context"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/routing/domains"
	"github.com/tallygate/tallygate/ui/page"
)

type domainsPage struct {
	page.Layout
	Done   string
	Owners []string // owners for whom the user may add domains
	New    newDomain
	Query  string
	Owner  string
	Rows   []domainCard
	pager
	Base string // host that domains must point to
}

// newDomain has the values and errors of the form for a new domain.
type newDomain struct {
	Owner, Name string
	Mistakes    mistakes
}

// Wrong returns the error of a field, or nil.
func (n newDomain) Wrong(field string) *mistake { return n.Mistakes.At(field) }

// domainCard is a domain on the page.
type domainCard struct {
	domains.Status
	Anchor   string
	Version  uint64
	Packages []domainPackage // packages on this domain
	More     int             // number of further packages
	Free     []*catalog.Package
	Change   bool
	Wrong    string // error message; may be empty
	Copied   []page.Command
}

type domainPackage struct{ Name, Href string }

const (
	domainsPerPage  = 20
	packagesPerCard = 8
)

func (s *handler) mountDomains(mux *http.ServeMux) {
	mux.Handle("GET /domains", s.SignedIn(func(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
		return s.showDomains(w, r, user, http.StatusOK, newDomain{}, nil)
	}))
	mux.Handle("POST /domains/check", s.SignedIn(s.checkDomain))
	mux.Handle("POST /domains", s.SignedIn(s.addDomain))
	mux.Handle("POST /domains/attach", s.SignedIn(s.attachDomain))
	mux.Handle("POST /domains/delete", s.SignedIn(s.deleteDomain))
}

// domainDone has the messages about finished changes, by the parameter "done" of the URL.
var domainDone = map[string]string{
	"added":    "Domain added. Set the DNS records below to verify it.",
	"served":   "Domain added. It is now being served.",
	"checked":  "The DNS records have just been checked.",
	"waiting":  "The domain’s name servers are slow to answer. The check is still running: reload in a moment.",
	"attached": "Package added to this domain.",
	"deleted":  "Domain removed. It is no longer served.",
}

// refusedDomain is an error message for one domain.
type refusedDomain struct{ ID, Text string }

func (s *handler) showDomains(w http.ResponseWriter, r *http.Request, user *catalog.User, status int, typed newDomain, refused *refusedDomain) error {
	v := r.URL.Query()
	cat := s.Catalog()
	data := domainsPage{
		Layout: s.Layout(r, user, "Domains", "domains"), Done: domainDone[v.Get("done")], Query: strings.TrimSpace(v.Get("q")),
		Owners: s.EditableOwners(user), New: typed, Base: s.Gateway.Base(),
	}
	data.Path = "/domains"

	owner := page.ChosenOwner(cat, user, v.Get("owner"))
	data.New.Owner = cmp.Or(data.New.Owner, owner)
	if owner == v.Get("owner") {
		data.Owner = owner
	}

	var all []domains.Status
	add := func(claims iter.Seq[*catalog.Domain]) {
		for d := range claims {
			all = append(all, s.opts.Domains.Status(cat, d))
		}
	}
	switch {
	case data.Owner != "":
		add(cat.DomainsOf(owner))
	case user.Operator:
		add(cat.Domains())
	default: // by default, users see the domains of all their owners
		for _, own := range page.OwnersOf(cat, user) {
			add(cat.DomainsOf(own))
		}
	}

	if data.Query != "" {
		all = slices.DeleteFunc(all, func(d domains.Status) bool {
			return !strings.Contains(d.Name, strings.ToLower(data.Query)) && !strings.Contains(d.Shown, data.Query)
		})
	}

	slices.SortStableFunc(all, func(a, b domains.Status) int { // domains that need action come first
		return cmp.Compare(min(len(b.Todo), 1), min(len(a.Todo), 1))
	})

	changed := v.Get("id") // the domain that was just changed comes first
	if refused != nil {
		changed = refused.ID
	}
	at := slices.IndexFunc(all, func(d domains.Status) bool { return d.ID == changed })
	if at > 0 {
		d := all[at]
		all = slices.Delete(all, at, at+1)
		all = slices.Insert(all, 0, d)
	}

	number, _ := strconv.Atoi(v.Get("page")) // none: the first
	all, data.pager = pageOf(all, number, domainsPerPage, "/domains", [2]string{"owner", data.Owner}, [2]string{"q", data.Query})
	for i, d := range all {
		card := s.domainCard(user, d, "domain-"+strconv.Itoa(i))
		if refused != nil && refused.ID == d.ID {
			card.Wrong = refused.Text
		}
		data.Rows = append(data.Rows, card)
	}

	return s.Render(w, r, status, "domains.gohtml", data)
}

func (s *handler) domainCard(user *catalog.User, d domains.Status, anchor string) domainCard {
	card := domainCard{Status: d, Anchor: anchor, Change: s.MayEdit(user, d.Owner)}
	if claim := s.Catalog().Domain(d.ID); claim != nil {
		card.Version = claim.Version
	}

	for i, record := range d.Records {
		id := anchor + "-" + strconv.Itoa(i)
		card.Copied = append(card.Copied,
			page.Command{ID: id + "-name", Label: "the name of the " + record.Type + " record", Text: record.Name},
			page.Command{ID: id + "-value", Label: "the value of the " + record.Type + " record", Text: record.Value})
	}

	for p := range s.Catalog().PackagesOf(d.Owner) {
		served := slices.ContainsFunc(p.Domains, func(on catalog.PackageDomain) bool { return on.Name == d.Name })
		switch {
		case served && len(card.Packages) < packagesPerCard:
			card.Packages = append(card.Packages, domainPackage{p.Name, display.PackagePath(p)})
		case served:
			card.More++
		case card.Change && len(card.Free) < page.MaxListed && p.Type.HasHosts():
			card.Free = append(card.Free, p)
		}
	}
	return card
}

// Named returns the name of the i-th record, to copy.
func (c domainCard) Named(i int) page.Command { return c.Copied[2*i] }

// Valued returns the value of the i-th record, to copy.
func (c domainCard) Valued(i int) page.Command { return c.Copied[2*i+1] }

func domainHref(done, id string) string {
	return "/domains?" + url.Values{"done": {done}, "id": {id}}.Encode()
}

func (s *handler) addDomain(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	typed := newDomain{Owner: r.PostFormValue("owner"), Name: strings.TrimSpace(r.PostFormValue("name"))}
	if !s.MayEdit(user, typed.Owner) {
		return page.ErrReadOnly
	}

	d := &catalog.Domain{ID: catalog.NewID(), Owner: typed.Owner, Name: document.CanonicalDomain(typed.Name)}
	err := s.change(r, catalog.Op{Domain: d, IfVersion: new(uint64)})
	if err == nil {
		done := "added"
		if added := s.Catalog().Domain(d.ID); added != nil && added.State.Serves() { // a domain that an operator adds needs no verification
			done = "served"
		}
		return page.SeeOther(w, r, domainHref(done, d.ID))
	}

	refused := s.readRefusal(err)
	typed.Mistakes = refused.Mistakes
	return s.showDomains(w, r, user, refused.Status, typed, nil)
}

// domainOf returns a domain that the user may change.
func (s *handler) domainOf(user *catalog.User, id string) (*catalog.Domain, error) {
	d := s.Catalog().Domain(id)
	isVisible := d != nil && (user.Operator || s.Catalog().Role(user.ID, d.Owner) != "")
	switch {
	case !isVisible:
		return nil, page.ErrNotFound
	case !s.MayEdit(user, d.Owner):
		return nil, page.ErrReadOnly
	}
	return d, nil
}

func (s *handler) checkDomain(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	d, err := s.domainOf(user, r.PostFormValue("id"))
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(r.Context(), checkTime)
	defer cancel()
	err = s.opts.Domains.Check(ctx, d.ID)
	switch {
	case err == nil:
		http.Redirect(w, r, domainHref("checked", d.ID), http.StatusSeeOther)
	case ctx.Err() != nil:
		http.Redirect(w, r, domainHref("waiting", d.ID), http.StatusSeeOther)
	default:
		s.Logger.Warn("cannot check a domain", "err", err)
		return s.showDomains(w, r, user, http.StatusServiceUnavailable, newDomain{}, &refusedDomain{d.ID, "The domain can’t be checked right now. Try again in a moment."})
	}
	return nil
}

func (s *handler) attachDomain(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	d, err := s.domainOf(user, r.PostFormValue("id"))
	if err != nil {
		return err
	}

	was := s.Catalog().Package(r.PostFormValue("package"))
	if was == nil || was.Owner != d.Owner {
		return s.showDomains(w, r, user, http.StatusUnprocessableEntity, newDomain{}, &refusedDomain{d.ID, "Choose a package."})
	}

	p := *was
	p.Domains = append(slices.Clone(p.Domains), catalog.PackageDomain{ID: catalog.NewID(), Name: d.Name})
	if len(was.Domains) == 0 {
		p.ListDefaultHost(r.PostForm.Has("default_host"))
	}

	err = s.change(r, catalog.Op{Package: &p, IfVersion: &was.Version})
	if err == nil && RouteNotice(s.Site, s.opts.Table(), user, &p) != "" {
		return page.SeeOther(w, r, display.PackagePath(&p)+"?saved=true") // that page shows the notice
	}
	return s.domainChanged(w, r, user, d, "attached", err)
}

func (s *handler) deleteDomain(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	r.Body = http.MaxBytesReader(w, r.Body, page.MaxForm)
	d, err := s.domainOf(user, r.PostFormValue("id"))
	if err != nil {
		return err
	}
	version, _ := strconv.ParseUint(r.PostFormValue("version"), 10, 64) // 0 if invalid, which no object has
	err = s.change(r, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: d.ID}, IfVersion: &version})
	return s.domainChanged(w, r, user, d, "deleted", err)
}

func (s *handler) domainChanged(w http.ResponseWriter, r *http.Request, user *catalog.User, d *catalog.Domain, done string, err error) error {
	if err == nil {
		return page.SeeOther(w, r, domainHref(done, d.ID))
	}
	if page.QuestionOf(err) != nil {
		return err
	}

	refused := s.readRefusal(err)
	text := "Someone else has changed it. Check the current version, then try again."
	if len(refused.Mistakes.List) > 0 {
		text = refused.Mistakes.List[0].Text
	}
	return s.showDomains(w, r, user, refused.Status, newDomain{}, &refusedDomain{d.ID, text})
}
