package figures

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// segmentMenu is the menu of saved filters.
type segmentMenu struct {
	Owner  string
	Links  []page.Link
	Query  string // current filters; empty: none to save
	Next   string // URL to return to
	May    bool   // the user may save the filters
	Manage string // URL of the page with all segments and links
}

// segmentMenu returns the menu, or nil if it would be empty.
func (s *handler) segmentMenu(st state) *segmentMenu {
	if st.owner == "" || st.secret != "" || st.company != "" {
		return nil
	}
	cat := s.Catalog()
	if !st.user.Operator && cat.Role(st.user.ID, st.owner) == "" {
		return nil // the user has access to this package only
	}
	m := &segmentMenu{
		Owner: st.owner, Next: st.href(), May: s.MayEdit(st.user, st.owner),
		Query:  display.EncodeQuery(filterPairs(st.filters)),
		Manage: display.URL("/segments", [][2]string{{"owner", st.owner}}),
	}
	for segment := range cat.SegmentsOf(st.owner) {
		chosen := filter.OfSegment(segment.Query)
		m.Links = append(m.Links, page.Link{
			Label: segment.Name, Href: st.withFilters(chosen).href(), Current: display.EncodeQuery(filterPairs(chosen)) == m.Query,
		})
	}
	if len(m.Links) == 0 && !m.May {
		return nil
	}
	return m
}

func (s *handler) mountSegments(mux *http.ServeMux) {
	mux.Handle("GET /segments", s.Show(s.segments))
	mux.Handle("POST /segments", s.Form(s.saveSegment, s.segments))
	mux.Handle("POST /segments/delete", s.Form(s.deleteSaved("segments"), s.segments))
	mux.Handle("POST /shares", s.Form(s.makeShare, s.segments))
	mux.Handle("POST /shares/delete", s.Form(s.deleteSaved("shares"), s.segments))
}

// segmentsPage lists an owner's segments and shared links.
type segmentsPage struct {
	page.Layout
	Owner    string
	May      bool
	Segments []segmentRow
	Shares   []shareRow
	Offer    *catalog.Package // package to create a link for; nil: none
	No       *page.Refused
}

type segmentRow struct {
	*catalog.Segment
	Href string
	What string // filters in words
}

type shareRow struct {
	*catalog.Share
	What string // name of what the link shows
	Href string // URL of the same statistics for signed-in users
}

func (s *handler) segments(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	cat := s.Catalog()
	asked := r.FormValue("owner")
	data := segmentsPage{Layout: s.Layout(r, user, "Segments and links", "overview"), No: no}
	st := s.readState(r.Context(), url.Values{"owner": {asked}}, user, nil)
	data.Owner, data.May = st.owner, s.MayEdit(user, st.owner)
	if data.Owner == "" {
		return s.Render(w, r, page.StatusOf(no), "segments.gohtml", data)
	}
	names := map[string]segmentRow{}
	for segment := range cat.SegmentsOf(data.Owner) {
		there := st.withFilters(filter.OfSegment(segment.Query))
		row := segmentRow{Segment: segment, Href: there.href(), What: inWords(there.chips(s.namer(st)))}
		// Filters that were saved on a package's page don't include the package.
		if !slices.ContainsFunc(there.filters, func(f report.Filter) bool { return f.Dimension == report.ByPackage }) {
			row.What = "All packages · " + row.What
		}
		names[segment.ID] = row
		data.Segments = append(data.Segments, row)
	}
	for share := range cat.SharesOf(data.Owner) {
		row := shareRow{Share: share}
		if p := cat.Package(share.PackageID); p != nil {
			row.What, row.Href = display.PackageName(p), display.PackagePath(p)
		} else if segment, ok := names[share.SegmentID]; ok {
			row.What, row.Href = segment.Name, segment.Href
		}
		data.Shares = append(data.Shares, row)
	}
	if p := cat.Package(r.FormValue("package")); p != nil && p.Owner == data.Owner && data.May {
		data.Offer = p
	}
	return s.Render(w, r, page.StatusOf(no), "segments.gohtml", data)
}

// inWords returns filters in words: "Country Germany or Austria · Client not docker".
func inWords(chips []chip) string {
	var parts []string
	for i := 0; i < len(chips); {
		first, values := chips[i], []string{}
		for ; i < len(chips) && chips[i].Name == first.Name && chips[i].Exclude == first.Exclude; i++ {
			values = append(values, chips[i].Value)
		}
		part := first.Name + " "
		if first.Exclude {
			part += "not "
		}
		parts = append(parts, part+display.Enumerate(values, "or"))
	}
	return strings.Join(parts, " · ")
}

// ownerPath returns the API path of an owner's segments or links.
func ownerPath(r *http.Request, what string) string {
	return "/v1/owners/" + url.PathEscape(r.PostFormValue("owner")) + "/" + what
}

func (s *handler) saveSegment(_ http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
	in := map[string]string{"name": strings.TrimSpace(r.PostFormValue("name")), "query": r.PostFormValue("query")}
	err := s.Ask(r, http.MethodPost, ownerPath(r, "segments"), in, nil)
	return page.LocalPath(r.PostFormValue("next")), page.RefusedAt(err, "segments", "The segment", map[string]string{"name": "The name"})
}

func (s *handler) deleteSaved(what string) func(http.ResponseWriter, *http.Request, *catalog.User) (string, error) {
	return func(_ http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
		path := ownerPath(r, what) + "/" + url.PathEscape(r.PostFormValue("id"))
		err := s.Ask(r, http.MethodDelete, path, nil, nil)
		return display.URL("/segments", [][2]string{{"owner", r.PostFormValue("owner")}}), page.RefusedAt(err, what, "It")
	}
}

// makeShare creates a link and shows it once.
func (s *handler) makeShare(w http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
	in := map[string]string{"package_id": r.PostFormValue("package"), "segment_id": r.PostFormValue("segment")}
	var made struct{ Path string }
	if err := s.Ask(r, http.MethodPost, ownerPath(r, "shares"), in, &made); err != nil {
		return "", page.RefusedAt(err, "shares", "The link")
	}
	link := s.BaseURL(r) + made.Path
	s.ShowSecret(w, r, page.SecretPage{
		Title2: "Share this link", Token: link, What: "link",
		Embed: `<iframe src="` + link + `?embed=1" title="Download statistics" width="100%" height="480" style="border: 0; color-scheme: light dark" loading="lazy"></iframe>`,
		Lead:  "Anyone with this link can see these statistics without signing in. Copy it now: it won’t be shown again. You can revoke it at any time.",
		Back:  display.URL("/segments", [][2]string{{"owner", r.PostFormValue("owner")}}),
	})
	return "", nil
}

// sharedPath is the path of shared links.
const sharedPath = "/shared/"

type sharedPage struct {
	page.Layout
	figures
	Package *catalog.Package // nil: the link shows a segment
	Name    string
	All     string // URL of the whole page, if this one is embedded in another website
}

var errNoShare = &page.Error{
	Status: http.StatusNotFound,
	Title:  "This link is not valid",
	Detail: "It was revoked, or part of the address is missing. Ask the sender for a new link.",
}

// sharedDimensions are the dimensions that shared links show. They don't identify users, and
// requests can't put names or addresses into them.
var sharedDimensions = []report.Dimension{
	report.ByVersion, report.ByMinorVersion, report.ByMajorVersion, report.ByCountry, report.ByClient, report.ByPlatform, report.ByArch, report.BySender,
}

func (s *handler) mountShared(mux *http.ServeMux) {
	shared := func(h stateHandler) http.Handler {
		return s.Handler(func(w http.ResponseWriter, r *http.Request) error {
			w.Header().Set("X-Robots-Tag", "noindex")
			st, err := s.sharedState(r)
			if err != nil {
				if r.URL.Query().Get("embed") == "1" { // otherwise, browsers show their own error
					r.Header.Del("Cookie")
					page.AllowFrames(w.Header())
				}
				return err
			}
			page.AllowFrames(w.Header())
			if d := r.PathValue("dimension"); d != "" && !slices.Contains(sharedDimensions, report.Dimension(d)) {
				return page.ErrNotFound
			}
			return h(w, r, st)
		})
	}
	mux.Handle("GET "+sharedPath+"{secret}", shared(s.shared))
	for path, panel := range s.panels() {
		mux.Handle("GET "+sharedPath+"{secret}/panel/"+path, shared(panel))
	}
}

// sharedState returns the state of a shared link. Viewers can choose the period and the measure,
// but no filters.
func (s *handler) sharedState(r *http.Request) (state, error) {
	cat := s.Catalog()
	share := cat.ShareByHash(access.Hash(r.PathValue("secret")))
	if share == nil {
		return state{}, errNoShare
	}
	v := r.URL.Query()
	st := state{
		user: &catalog.User{}, secret: r.PathValue("secret"), owner: share.Owner, home: share.Owner,
		now: s.Now(), framed: v.Get("embed") == "1", pkg: cat.Package(share.PackageID),
	}
	if segment := cat.Segment(share.SegmentID); segment != nil && share.PackageID == "" {
		st.segment, st.filters = segment.Name, filter.OfSegment(segment.Query)
	}
	if st.pkg == nil && len(st.filters) == 0 {
		return state{}, errNoShare // the link would show everything
	}
	st.measure = measureOf(v.Get("show"), st.pkg)
	s.readPeriod(r.Context(), &st, v)
	s.readSplit(r.Context(), &st, v)
	return st, nil
}

func (s *handler) shared(w http.ResponseWriter, r *http.Request, st state) error {
	data := sharedPage{Package: st.pkg, Name: st.segment}
	if st.pkg != nil {
		data.Name = display.PackageName(st.pkg)
	}
	data.Layout = s.Layout(r, nil, data.Name, "")
	data.Unlisted = true
	if st.framed {
		data.Theme = "" // that of the reader's system
		s.loadPanels(r.Context(),
			func(ctx context.Context) { data.Cards = s.cards(ctx, st) },
			func(ctx context.Context) { data.Series = s.series(ctx, st) })
		data.Bar, data.Off = st.toolbar(s), data.Cards.Disabled
		st.framed = false
		data.All = st.href()
		return s.Render(w, r, http.StatusOK, "shared.gohtml", data)
	}
	data.figures = s.figures(r.Context(), st)
	data.Tops = slices.DeleteFunc(data.Tops, func(t *top) bool { return len(t.Rows) == 0 && t.ready() })
	return s.Render(w, r, http.StatusOK, "shared.gohtml", data)
}
