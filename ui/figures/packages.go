package figures

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

const packagesPath = "/packages"

type packagePage struct {
	page.Layout
	figures
	Attention page.Attention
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

	Statistics, Settings string // URLs of the tabs
	InSettings           bool   // that tab is shown
	Young                bool   // recording has just begun, so commands and the latest downloads matter most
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
	data.Statistics, data.Settings = st.href(), display.URL(st.base(), append(st.pairs(), [2]string{"tab", "settings"}))
	data.InSettings, data.Young = r.URL.Query().Get("tab") == "settings", st.young
	problems := func(ctx context.Context) { data.Attention = s.Attention(ctx, user, "", p) }
	if data.InSettings {
		s.loadPanels(r.Context(), problems)
	} else {
		data.figures = s.figures(r.Context(), st, problems,
			func(ctx context.Context) { data.Elsewhere = s.elsewhere(ctx, st) },
			func(ctx context.Context) { data.Installed = s.installations(ctx, st) })
	}
	if display.HasReleases(p) {
		data.Releases = display.ReleasesPath(p)
	}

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
