package manage

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/tools/draft"
	"github.com/tallygate/tallygate/routing/tools/paste"
	"github.com/tallygate/tallygate/ui/page"
)

// packagePreview is the preview next to a package form: install commands, the matching route, and the
// result of checking the origin.
type packagePreview struct {
	Type       catalog.PackageType
	Commands   []page.Command
	Unserved   []string // domains that still need DNS records
	NeedsProof bool     // they also need a TXT record
	Base       string   // host that domains must point to
	Target     string   // default host of the owner
	Wildcard   bool     // Target is a subdomain of the gateway's address, whose DNS record doesn't cover it
	Ending     *ending  // may be nil

	Tried  string // tested URL; may be empty
	Result *explanation
	Own    bool   // a route of this package matches
	Why    string // reason for a missing result

	Check     bool // check the origins
	MayCheck  bool // the package type has origins
	Findings  []draft.Finding
	Unchecked string // reason for missing findings
}

func (s *handler) previewPart(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	if err := parsePackageForm(w, r); err != nil {
		return errTooLong(err)
	}
	f := s.postedPackageForm(r.PostForm)
	if _, err := s.baseOf(user, &f); err != nil {
		return err
	}
	return s.Render(w, r, http.StatusOK, "_outlook.gohtml", s.previewPackage(r, user, &f, packagePreview{Check: r.PostFormValue("do") == "check"}))
}

// checkTime is the time limit for checking origins.
const checkTime = 20 * time.Second

func (s *handler) previewPackage(r *http.Request, user *catalog.User, f *packageForm, o packagePreview) packagePreview {
	var base *catalog.Package
	if f.Version != 0 {
		base = s.Catalog().Package(f.ID)
	}
	p := f.packageOf(base)
	o.Type, o.NeedsProof = p.Type, !user.Operator
	o.Commands = s.Gateway.DraftCommands(s.withInstallerPath(p), f.Project.Files)

	o.Base = s.Gateway.Base()
	o.Target = p.DefaultHost(o.Base)
	o.Wildcard = s.Catalog().Address().Has(o.Base)

	if base != nil {
		o.Ending = endingOf(s.previewEffects(r, catalog.Op{Package: p}))
	}

	for _, d := range p.Domains {
		claim := s.Catalog().ServingDomain(d.Name)
		isServed := claim != nil && claim.Owner == p.Owner
		isGateway := d.Name == o.Base || s.Catalog().Address().Has(d.Name)
		if !isServed && !isGateway {
			o.Unserved = append(o.Unserved, d.Name)
		}
	}

	o.MayCheck = p.Type == catalog.Docker || p.Type == catalog.Python || p.Type == catalog.File
	s.try(user, &o, f, p)
	if o.Check && o.MayCheck {
		s.checkOrigins(r.Context(), &o, f, p)
	}
	return o
}

// withInstallerPath returns a package as saving would complete it: the first installer on a host gets /install.sh.
func (s *handler) withInstallerPath(p *catalog.Package) *catalog.Package {
	if p.Installer == nil || p.Installer.Main != nil {
		return p
	}

	completed := *p
	completed.Installer = new(*p.Installer)
	completed.Installer.Main = new(!s.Catalog().HasInstallerOnHostsOf(p))
	return &completed
}

// try sets the result of testing the sample URL.
func (s *handler) try(user *catalog.User, o *packagePreview, f *packageForm, p *catalog.Package) {
	hasRoutes := p.Type == catalog.File || p.Type == catalog.Event
	if !hasRoutes || f.Sample == "" {
		return
	}

	target := f.Sample
	switch {
	case strings.HasPrefix(target, "/"):
		target = s.Gateway.URLScheme() + "://" + s.Gateway.Host(p) + target
	case !strings.Contains(target, "://"):
		target = s.Gateway.URLScheme() + "://" + target
	}
	o.Tried = target

	isOutsider := !user.Operator && s.Catalog().HasOwner(p.Owner) && s.Catalog().Role(user.ID, p.Owner) == ""
	if isOutsider {
		o.Why = "You don’t have access to this host’s routes." // conflicts would name the other packages
		return
	}

	method := http.MethodGet
	if p.Type == catalog.Event {
		method = http.MethodPost
	}
	ops := []catalog.Op{{Package: p}}
	org := s.newOwner(user, f)
	if org != nil {
		ops = []catalog.Op{{Organization: org}, {Package: p}}
	}
	found, err := s.route(method, target, nil, ops...)

	viewer := user
	if org != nil && found.Owner == org.Name {
		// The future owner has no role in the new organization yet, so view it as an operator. This reveals only the form's own routes.
		all := *user
		all.Operator = true
		viewer = &all
	}

	var refusal catalog.Refusal
	switch {
	case errors.As(err, &refusal):
		o.Why = "The form isn’t complete yet."
		e := refusal[0]
		message := page.Sentence("", page.WithoutID(e.Message))
		if fieldLabel(e.Field) != "" {
			o.Why += " " + fieldLabel(e.Field) + ": " + message
		} else {
			o.Why += " " + message
		}
	case err != nil:
		o.Why = page.Sentence("", err.Error())
	case !mayExplain(s.Catalog(), viewer, &found):
		o.Why = "You don’t have access to this host’s routes."
	default:
		o.Result = s.explanation(viewer, found)
		o.Own = o.Result.Winner != nil && o.Result.Winner.PackageID == p.ID
	}
}

func (s *handler) checkOrigins(ctx context.Context, o *packagePreview, f *packageForm, p *catalog.Package) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()

	sample := f.Sample
	if p.Type == catalog.File {
		if u, err := url.Parse(sample); err == nil && u.Host != "" {
			sample = u.RequestURI()
		}
	}

	var err error
	o.Findings, err = s.opts.Origins.Check(ctx, p, sample)

	var refusal catalog.Refusal
	switch {
	case errors.As(err, &refusal):
		o.Unchecked = "Fill in the form first. " + page.Sentence("", fieldLabel(refusal[0].Field)+": "+page.WithoutID(refusal[0].Message))
	case err != nil:
		s.Logger.Warn("cannot check the origins of a package", "err", err)
		o.Unchecked = "The origin could not be checked. Try again."
	case len(o.Findings) == 0:
		o.Unchecked = "Enter the path of a file under “Test a path” first."
	}
}

// serves reports whether the package serves the path to test.
func (s *handler) serves(user *catalog.User, f *packageForm, p *catalog.Package) bool {
	if p.Type != catalog.File || !strings.HasPrefix(f.Sample, "/") {
		return false
	}
	var o packagePreview
	s.try(user, &o, f, p)
	return o.Own
}

// takeFree fills the form with the first path for the pasted file that no other package uses, or
// with the best one if all are used.
func (s *handler) takeFree(user *catalog.User, page *packageEditPage, found *paste.Found) {
	for i := range found.Forms {
		page.take(found, i)
		if s.serves(user, &page.Form, page.Form.packageOf(nil)) {
			return
		}
	}
	page.take(found, 0)
}

type explainPage struct {
	page.Layout
	URL     string
	Method  string
	Methods []string
	Client  string // address, country or network
	Error   string
	Answer  *Answer // nil unless the method is GET
	Result  *explanation
}

// explanation is a [table.Explanation] with links to the packages.
type explanation struct {
	table.Explanation
	Winner *candidate
	Others []candidate
}

type candidate struct {
	table.Candidate
	Href string // URL of the package's page; empty: none, or not visible to the user
}

// explainMethods are the methods that routes distinguish.
var explainMethods = []string{http.MethodGet, http.MethodHead, http.MethodPost}

func (s *handler) explain(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	page := explainPage{
		Layout:  s.Layout(r, user, "Explain", "packages"),
		URL:     strings.TrimSpace(v.Get("url")),
		Method:  v.Get("method"),
		Methods: explainMethods,
		Client:  strings.TrimSpace(v.Get("client")),
	}
	if !slices.Contains(explainMethods, page.Method) {
		page.Method = http.MethodGet
	}

	if page.URL != "" {
		urls, _ := paste.Requests(page.URL)
		if len(urls) == 0 {
			urls = []string{s.Gateway.URLScheme() + "://" + page.URL}
		}

		var found table.Explanation
		client, err := catalog.PlaceOf(page.Client, s.opts.Locate)
		if err == nil {
			found, err = s.likeliest(page.Method, urls, client)
		}

		switch {
		case err != nil:
			page.Error = err.Error()
		case !mayExplain(s.Catalog(), user, &found):
			page.Error = "You don’t have access to this host’s routes."
		default:
			page.Result = s.explanation(user, found)
			if page.Method == http.MethodGet {
				page.Answer = s.answer(r.Context(), user, found)
			}
		}
	}

	return s.Render(w, r, http.StatusOK, "explain.gohtml", page)
}

// route returns the route that serves a request, or that would serve it after some changes.
func (s *handler) route(method, target string, client *catalog.Place, ops ...catalog.Op) (table.Explanation, error) {
	routes := s.opts.Table()
	switch {
	case routes == nil:
		return table.Explanation{}, errors.New("this server has only just started; try again in a moment")
	case len(ops) == 0:
		return routes.Explain(method, target, client), nil
	}
	return draft.Explain(s.Catalog(), routes, method, target, client, ops...)
}

// mayExplain reports whether a user may see the routes of a host: operators, and owners of the
// host or of the matching route. Everyone may see that no route matches, because a request shows
// the same.
func mayExplain(cat *catalog.View, user *catalog.User, e *table.Explanation) bool {
	seesHost := user.Operator || cat.Role(user.ID, e.Owner) != ""
	if seesHost || len(e.Candidates) == 0 {
		return true
	}
	if e.Package != nil && cat.MaySee(user, e.Package) {
		return true
	}
	return slices.ContainsFunc(e.Candidates, func(c table.Candidate) bool { return c.Wins && cat.Role(user.ID, c.Owner) != "" })
}

func (s *handler) explanation(user *catalog.User, e table.Explanation) *explanation {
	cat := s.Catalog()
	out := &explanation{Explanation: e}
	isOutsider := e.Package != nil && !user.Operator && cat.Role(user.ID, e.Owner) == "" && cat.Role(user.ID, e.Package.Owner) == ""
	if isOutsider {
		out.Summary = "" // it may name routes of packages that aren't shared with the user
	}

	for _, c := range e.Candidates {
		// Routes of other owners on a shared host stay hidden.
		shown := candidate{Candidate: c}
		if p := cat.Package(c.PackageID); p != nil && cat.MaySee(user, p) {
			shown.Href = display.PackagePath(p)
		} else if !user.Operator && cat.Role(user.ID, c.Owner) == "" {
			continue
		}

		if c.Wins {
			out.Winner = &shown
		} else {
			out.Others = append(out.Others, shown)
		}
	}
	return out
}
