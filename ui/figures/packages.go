package figures

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

type packagesPage struct {
	page.Layout
	Query string
	Type  catalog.PackageType
	Owner string
	Types []page.Link
	Rows  []packageRow
	Total int64  // number of packages in total; -1: unknown
	Prev  string // address of the page before; empty: this is the first
	Next  string
	Frame frame // state of the download counts
	Clear string

	Period string      // of the download counts
	Chips  []chip      // filters of the download counts
	Keep   [][2]string // URL parameters of the period and the filters

	MayAdd  bool
	Deleted string      // name of the package that was just deleted
	Tools   []page.Link // links to other pages about packages
}

type packageRow struct {
	Package   *catalog.Package
	Href      string
	Where     string // public address
	OwnerHref string // link to the owner's packages; empty: only one owner is listed
	Count     int64  // downloads, or events for event packages
	Change    change // from the previous period
	Failing   bool   // its last downloads failed
}

const (
	packagesPath = "/packages"

	perPage = 50
	maxPage = 10_000
)

func (s *handler) packages(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	q := strings.TrimSpace(v.Get("q"))
	if !page.Readable(q) {
		q = "" // package names are valid UTF-8
	}
	number, err := strconv.Atoi(v.Get("page"))
	if err != nil || number < 1 || number > maxPage {
		number = 1
	}
	data := packagesPage{
		Layout: s.Layout(r, user, "Packages", "packages"),
		Query:  q,
		Type:   catalog.PackageType(v.Get("type")),
		Total:  -1,
	}
	data.OwnSearch = true
	cat := s.Catalog()
	st := s.readState(r.Context(), unpacked(v), user, nil)
	st.list = packagesPath
	data.Deleted = v.Get("deleted")
	data.MayAdd = s.MayEdit(user, st.owner)
	data.Tools = manage.PackageTools(data.MayAdd)
	if st.owner != page.ChosenOwner(cat, user, "") {
		data.Owner = v.Get("owner")
	} else if user.Operator {
		data.Total = int64(cat.Count(catalog.KindPackage))
	}
	data.Period = "last 28 days"
	if st.period.Key != defaultPeriod {
		data.Period = st.period.String()
	}
	all := st.withOwner(st.home)
	data.Keep, data.Clear = all.pairs(), all.href()
	data.Chips = st.chips(s.namer(st))
	data.typeLinks()

	found := s.find(user, data.Owner, data.Type, q, (number-1)*perPage, perPage+1)
	if number > 1 {
		data.Prev = data.href(data.Type, number-1)
	}
	if len(found) > perPage {
		found = found[:perPage]
		data.Next = data.href(data.Type, number+1)
	}
	for _, p := range found {
		inside := st.inside(p).withMeasure(defaultMeasure(p))
		row := packageRow{Package: p, Href: inside.href(), Where: s.Gateway.Address(p)}
		if user.Operator && data.Owner == "" {
			row.OwnerHref = st.withOwner(p.Owner).href()
		}
		data.Rows = append(data.Rows, row)
	}
	var failures []report.Failure
	s.loadPanels(r.Context(), func(ctx context.Context) { s.countRows(ctx, st, &data) },
		func(ctx context.Context) { failures = s.addProblems(ctx, st, &data.Layout) })
	for i, row := range data.Rows {
		data.Rows[i].Failing = slices.ContainsFunc(failures, func(f report.Failure) bool { return f.PackageID == row.Package.ID })
	}
	if data.Prev == "" && data.Next == "" { // the list is complete, so sort it by count
		slices.SortStableFunc(data.Rows, func(a, b packageRow) int { return cmp.Compare(b.Count, a.Count) })
	}
	return s.Render(w, r, http.StatusOK, "packages.gohtml", data)
}

// find returns packages whose owner/name contains all words of q. It looks at every package
// until it has enough. Each takes about 20 ns in addition to reading the catalog
// (BenchmarkFindNothing), so searching a million packages takes less than 0.1 s.
func (s *handler) find(user *catalog.User, owner string, typ catalog.PackageType, q string, skip, limit int) []*catalog.Package {
	words := strings.Fields(strings.ToLower(q))
	var found []*catalog.Package
	for p := range s.visible(user, owner) {
		if typ != "" && p.Type != typ {
			continue
		}
		in := func(word string) bool {
			return strings.Contains(strings.ToLower(p.Name), word) || strings.Contains(p.Owner, word) ||
				strings.Contains(word, "/") && strings.Contains(strings.ToLower(display.PackageName(p)), word)
		}
		if slices.ContainsFunc(words, func(word string) bool { return !in(word) }) {
			continue
		}
		if skip > 0 {
			skip--
			continue
		}
		found = append(found, p)
		if len(found) == limit {
			break
		}
	}
	return found
}

// countRows fills in the downloads and events of the period.
func (s *handler) countRows(ctx context.Context, st state, page *packagesPage) {
	page.Frame.ID = "packages"
	if len(page.Rows) == 0 {
		return
	}
	q := st.query()
	type list struct {
		owner   string // empty: every owner
		measure report.Measure
	}
	ids := map[list][]string{}
	for _, row := range page.Rows {
		of := list{st.owner, defaultMeasure(row.Package).Key}
		if of.owner != "" {
			of.owner = row.Package.Owner // a package shared with the user has another owner
		}
		ids[of] = append(ids[of], row.Package.ID)
	}
	before, ok := st.queryBefore()
	began, err := s.beganAfter(ctx, before)
	if s.settle(ctx, &page.Frame, err); err != nil {
		return
	}
	counts := make(map[string]report.Change, len(page.Rows))
	for of, values := range ids {
		q.Owner, q.Measure, q.Filters = of.owner, of.measure, append(slices.Clone(st.filters), report.Filter{Dimension: report.ByPackage, Values: values})
		lists, err := s.opts.Reports.Changes(ctx, q, before.From, before.To, []report.Dimension{report.ByPackage}, len(values))
		if s.settle(ctx, &page.Frame, err); err != nil {
			return
		}
		list := lists[report.ByPackage]
		for _, row := range append(list.Moved, list.Rows...) {
			if !ok || !list.Compared || began {
				row.Before = row.Count
			}
			counts[row.Key] = row
		}
	}
	for i, row := range page.Rows {
		c := counts[row.Package.ID]
		page.Rows[i].Count = c.Count
		if c.Count != c.Before {
			page.Rows[i].Change = changeOf(c.Count, c.Before)
		}
	}
}

func (p *packagesPage) href(typ catalog.PackageType, number int) string {
	var pairs [][2]string
	if p.Query != "" {
		pairs = append(pairs, [2]string{"q", p.Query})
	}
	if typ != "" {
		pairs = append(pairs, [2]string{"type", string(typ)})
	}
	if p.Owner != "" {
		pairs = append(pairs, [2]string{"owner", p.Owner})
	}
	if number > 1 {
		pairs = append(pairs, [2]string{"page", strconv.Itoa(number)})
	}
	return display.URL(packagesPath, append(pairs, p.Keep...))
}

func (p *packagesPage) typeLinks() {
	p.Types = append(p.Types, page.Link{Label: "All", Name: "All types", Href: p.href("", 1), Current: p.Type == ""})
	for _, t := range display.PackageTypes {
		p.Types = append(p.Types, page.Link{Label: display.TypeName(t), Name: display.TypeName(t), Href: p.href(t, 1), Current: p.Type == t})
	}
}

type packagePage struct {
	page.Layout
	figures
	Elsewhere *elsewhere     // nil: the package has no public counters
	Installed *installations // nil: no program checks for updates
	manage.PackageLinks
	Package  *catalog.Package
	Commands []page.Command
	Domains  []domainRow
	OwnHost  string // default host; empty: the package has domains
	Where    string
	Share    string // URL of the page that creates a shared link; empty: the user may not
	Releases string // URL of the list of releases; empty: none
	Back     string // URL of the list of packages
	OfOwner  string // URL of the list of the owner's packages
}

// Tries reports whether the page has a command that works now.
func (p *packagePage) Tries() bool {
	return len(p.Commands) > 0 && p.Package.Type != catalog.NPM && !p.waits()
}

// waits reports whether none of the package's domains is verified yet.
func (p *packagePage) waits() bool {
	return len(p.Domains) > 0 && !slices.ContainsFunc(p.Domains, func(d domainRow) bool { return d.State != "" })
}

type domainRow struct {
	Name  string
	State catalog.DomainState // empty: not verified
}

func (s *handler) pkg(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	cat := s.Catalog()
	p := cat.PackageByName(r.PathValue("owner"), catalog.PackageType(r.PathValue("type")), r.PathValue("name"))
	if p == nil || !cat.MaySee(user, p) {
		return page.ErrNotFound
	}
	st := s.readState(r.Context(), r.URL.Query(), user, p)
	data := &packagePage{Layout: s.Layout(r, user, display.PackageName(p), "packages"), Package: p, Commands: s.Gateway.Commands(p), Where: s.Gateway.Address(p)}
	data.figures = s.figures(r.Context(), st,
		func(ctx context.Context) { s.addProblems(ctx, st, &data.Layout) },
		func(ctx context.Context) { data.Elsewhere = s.elsewhere(ctx, st) },
		func(ctx context.Context) { data.Installed = s.installations(ctx, st) })
	if display.HasReleases(p) {
		data.Releases = display.ReleasesPath(p)
	}
	list := st.withOwner(st.home).withMeasure(measures[0])
	list.pkg, list.list = nil, packagesPath
	data.Back, data.OfOwner = list.href(), list.withOwner(p.Owner).href()

	if s.MayEdit(user, p.Owner) {
		data.Share = display.URL("/segments", [][2]string{{"owner", p.Owner}, {"package", p.ID}})
	}
	data.PackageLinks = s.opts.Links(user, p, r.URL.Query().Get("saved"))
	if file := r.URL.Query().Get("try"); data.Saved != "" && p.Type == catalog.File && strings.HasPrefix(file, "/") && len(data.Commands) > 0 {
		// Use the pasted file, so that nothing has to be replaced.
		data.Commands[0].Text, data.Commands[0].Hint = "curl -fLO "+page.Quote(s.Gateway.URLScheme()+"://"+s.Gateway.Host(p)+file), ""
	}
	for _, d := range p.Domains {
		row := domainRow{Name: d.Name}
		if claim := cat.ServingDomain(d.Name); claim != nil && claim.Owner == p.Owner {
			row.State = claim.State
		}
		data.Domains = append(data.Domains, row)
	}
	if len(p.Domains) == 0 {
		data.OwnHost = s.Gateway.Host(p)
	}
	if data.Saved != "" && data.waits() && len(data.Commands) > 0 && p.Type != catalog.NPM {
		data.Saved, data.Hidden = "The package is saved. It is served once its domain is verified: the DNS records to set are under Domains.", true
	}
	return s.Render(w, r, http.StatusOK, "package.gohtml", data)
}
