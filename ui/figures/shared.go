package figures

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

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
		if filters, err := url.ParseQuery(segment.Query); err == nil {
			st.segment, st.filters = segment.Name, parseFilters(filters)
		}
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
