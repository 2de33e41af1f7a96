package figures

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/ranking"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/manual"
	"github.com/tallygate/tallygate/ui/page"
)

// searchPage has the results of the search field in the header, which also suggests the first ones.
type searchPage struct {
	page.Layout
	Query  string
	Answer *manage.Answer // nil: the query is no URL or install command
	Found  []found
	Frame  frame // state of companies and versions
}

type found struct{ Kind, Label, Href string }

const (
	maxFound       = 8  // results of each kind
	maxPages       = 4  // pages, which come first
	searchedDays   = 90 // for companies and versions
	searchedOwners = 10 // for companies and versions
)

// destinations are the pages that a search finds, with other words for them.
var destinations = []struct {
	label, words, path string
	operator           bool
}{
	{"Overview", "statistics downloads packages images", "/", false},
	{"Activity", "events requests pulls", "/events", false},
	{"Failed requests", "404 errors refused", failedPath, false},
	{"Companies", "customers", "/companies", false},
	{"New package", "create add", "/packages/new", false},
	{"Move images", "change registry", "/packages/registry", false},
	{"Collections", "patterns", "/collections", false},
	{"Tracking pixels", "views", "/pixels", false},
	{"Segments and links", "share saved filters", "/segments", false},
	{"Domains and certificates", "dns https tls", "/domains", false},
	{"Team and organizations", "people members teams invitations access", "/people", false},
	{"Notifications", "email webhooks alerts", "/notifications", false},
	{"Your account", "password tokens sessions sign-in", "/account", false},
	{"Audit log", "changes history", "/audit", false},
	{"SQL", "query database", "/sql", false},
	{"Explain a URL", "routes test", "/explain", false},
	{"Manual", "help documentation docs", "/manual/", false},
	{"Cluster", "cluster nodes certificates health", "/cluster", true},
	{"Users", "accounts", "/users", true},
}

func (s *handler) search(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	data := searchPage{Layout: s.Layout(r, user, "Search", ""), Frame: frame{ID: "found"}}
	if data.Answer = s.opts.Lookup(r.Context(), user, v.Get("q")); data.Answer != nil {
		s.addLastServed(r.Context(), data.Answer)
	}
	if q := strings.TrimSpace(v.Get("q")); page.Readable(q) {
		data.Query = q
	}
	if data.Query == "" || data.Answer != nil && data.Answer.Package != nil {
		return s.Render(w, r, http.StatusOK, "search.gohtml", data)
	}
	st := s.readState(r.Context(), unpacked(v), user, nil)
	cat, text := s.Catalog(), strings.ToLower(data.Query)
	owners := []string{""}
	if !user.Operator {
		owners = page.OwnersOf(cat, user)
	}

	statistics, others := Kept(r.URL)
	for _, d := range destinations {
		if d.label == "Cluster" {
			d.label = data.Terms.Cluster
		}
		if d.operator && !user.Operator || !strings.Contains(" "+strings.ToLower(d.label)+" "+d.words, " "+text) || len(data.Found) == maxPages {
			continue
		}
		kept := others
		if HasFilters(d.path) {
			kept = statistics
		}
		kept = append(st.ownerPairs(), kept...)
		data.Found = append(data.Found, found{"Page", d.label, display.URL(d.path, kept)})
	}
	n := 0
	for _, owner := range owners {
		for _, p := range s.find(user, owner, data.Query, maxFound-n) {
			data.Found = append(data.Found, found{"Package", display.PackageName(p), st.inside(p).withMeasure(defaultMeasure(p)).href()})
			n++
		}
		if n == maxFound {
			break
		}
	}
	data.Found = append(data.Found, findDomains(cat, owners, text)...)

	var companies, versions []found
	s.loadPanels(r.Context(), func(ctx context.Context) {
		err := parallel(
			ctx,
			func(ctx context.Context) (err error) {
				companies, err = s.findValues(ctx, st, owners, report.ByCompany, data.Query)
				return err
			},
			func(ctx context.Context) (err error) {
				versions, err = s.findValues(ctx, st, owners, st.byRelease(), data.Query)
				if err == nil && len(versions) == 0 && st.hasImages { // it may be a tag such as latest
					versions, err = s.findValues(ctx, st, owners, report.ByVersion, data.Query)
				}
				return err
			},
		)
		s.settle(ctx, &data.Frame, err)
	})
	data.Found = append(append(data.Found, companies...), versions...)

	// Skip the manual if the query is a URL or an install command: in the suggestions, its sections would displace the answer.
	if data.Answer == nil {
		sections, err := manual.Search(data.Query, maxFound)
		if err != nil {
			return err
		}
		for _, section := range sections {
			data.Found = append(data.Found, found{"Manual", section.Label, section.Href})
		}
	}
	return s.Render(w, r, http.StatusOK, "search.gohtml", data)
}

// addLastServed adds the time of the last download of the answer's package, if there was one this week.
func (s *handler) addLastServed(ctx context.Context, a *manage.Answer) {
	if a.Package == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.opts.Budget)
	defer cancel()
	now := s.Now()
	rows, _ := s.opts.Reports.Latest(ctx, report.Query{Owner: a.Package.Owner, PackageID: a.Package.ID, From: now.AddDate(0, 0, -7)}, 4*latestLimit) // it is optional
	if i := slices.IndexFunc(rows, func(e report.Latest) bool { return e.Counted }); i >= 0 {
		if a.LastServed = "just now"; now.Sub(rows[i].Time) > 10*time.Second {
			a.LastServed = display.Duration(now.Sub(rows[i].Time)) + " ago"
		}
		if v := rows[i].Version; v != "" {
			a.LastServed += ", version " + clip(v)
		}
	}
}

// find returns the first packages that match a search. See [ranking.Matcher]. It looks at every package until it has enough.
func (s *handler) find(user *catalog.User, owner, search string, limit int) (found []*catalog.Package) {
	matches := ranking.Matcher(search)
	for p := range s.visible(user, owner) {
		if matches(p) {
			if found = append(found, p); len(found) == limit {
				break
			}
		}
	}
	return found
}

func findDomains(cat *catalog.View, owners []string, text string) (list []found) {
	for _, owner := range owners {
		domains := cat.Domains()
		if owner != "" {
			domains = cat.DomainsOf(owner)
		}
		for d := range domains {
			if strings.Contains(d.Name, text) {
				list = append(list, found{"Domain", d.Name, display.URL("/domains", [][2]string{{"q", d.Name}})})
			}
			if len(list) == maxFound {
				return list
			}
		}
	}
	return list
}

// findValues returns the companies or versions of the last days that contain a text, with links to
// their statistics.
func (s *handler) findValues(ctx context.Context, st state, owners []string, by report.Dimension, text string) (list []found, err error) {
	today := st.now.UTC().Truncate(24 * time.Hour)
	for _, owner := range owners[:min(len(owners), searchedOwners)] {
		rows, err := s.opts.Reports.Top(ctx, report.Query{
			Owner: owner, From: report.DaysAfter(today, -searchedDays), To: st.now, Zone: time.UTC, Measure: report.Downloads,
			Filters: []report.Filter{{Dimension: by, Contains: text}},
		}, by, maxFound)
		if err != nil {
			return list, err
		}
		for _, row := range rows {
			if row.Key == report.Others {
				continue
			}
			there, kind := st.withOwner(owner), "Version"
			if by == report.ByCompany {
				there.company, kind = row.Key, "Company"
			} else {
				there.filters = with(st.filters, by, row.Key)
			}
			if f := (found{kind, row.Key, there.href()}); len(list) < maxFound && !slices.ContainsFunc(list, func(other found) bool { return other.Label == f.Label }) {
				list = append(list, f)
			}
		}
	}
	return list, nil
}
