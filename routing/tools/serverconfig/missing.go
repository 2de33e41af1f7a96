package serverconfig

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// alwaysMissing lists the limitations of every generated configuration, as lines for its opening comment.
var alwaysMissing = []string{
	"That log has the addresses of clients. There are no badges. Downloads always go to the first origin.",
	"Paths reach the origin as clients encode them. Amazon S3 reads a + in them as a space.",
	`In URLs, "latest" isn't replaced by the newest version, and a version must be spelled as at the origin: v1.2 doesn't lead to 1.2.`,
	"Hosts under a former base domain or an owner's former name aren't served.",
	"Addresses with a doubled slash aren't served, nor folders with variables whose last slash differs from their route.",
	"There are no front pages, no events of npm packages, and no responses to CORS preflight requests. Tracking pixels get no image.",
	"Helm indexes and pages for pip --find-links come from the origin unchanged, so their links may bypass this server.",
}

// missingOnHost records that the configuration lacks a host's install scripts and its apt and rpm repositories, which only a node
// can serve.
func (w *writer) missingOnHost(t *table.Table, h *table.Host) {
	scripts := []string{"/install"}
	for _, r := range h.Rules() {
		if r.Package != nil && r.Package.Installer != nil {
			scripts = append(scripts, "/install/"+r.Package.Name)
		}
	}

	for _, script := range scripts {
		if p := t.Installer(h, script+".sh", nil); p != nil && !t.RouteHidesInstaller(h.Name(), script+".sh") {
			w.differ("installer "+h.Name()+script+".sh and .ps1 of "+label(p),
				"not included, because the scripts ask the gateway for their file; serve a script of your own there")
		}
	}

	updates := map[catalog.Repository]string{catalog.Apt: "apt update", catalog.RPM: "dnf upgrade"}
	for _, kind := range catalog.Repositories {
		if t.RouteHidesRepository(kind, h.Name(), h.Owner()) {
			continue
		}
		for _, p := range t.Repository(h, kind.Folder(), nil) {
			w.differ(string(kind)+" repository "+h.Name()+kind.Folder()+" of "+label(p),
				"not included, so "+updates[kind]+" fails on its clients; serve a repository there that is signed with your spare key")
		}
	}
}

func label(p *catalog.Package) string { return p.Owner + "/" + p.Name }

// missingOnRoute lists what only the gateway does for a route.
func (w *writer) missingOnRoute(r *table.Rule) {
	if r.Route.AlwaysProxy {
		w.differ(r.String(), "is a redirect, which curl without -L doesn't follow; serve a copy of the file there")
	}
	if platforms := r.Route.Platforms(); platforms != nil {
		w.differ(r.String(), "clients on "+strings.Join(platforms, " and ")+" get the general file; add a redirect by User-Agent")
	}
	w.missingForWithdrawals(r)
}

// missingOrder warns about packages with first_match whose routes are interleaved with the routes of other packages. The gateway
// chooses the package first, which a single list of routes can't express.
func (w *writer) missingOrder(h *table.Host) {
	var last *catalog.Package
	ended := map[*catalog.Package]bool{}
	for _, r := range h.Rules() {
		if r.Route == nil || r.Package == last {
			continue
		}

		if r.Package.FirstMatch && ended[r.Package] {
			w.differ("package "+label(r.Package), "an address that a route of another package also matches may get another one; check such addresses")
		}
		ended[last], last = true, r.Package
	}
}

// missingForWithdrawals lists what only the gateway does for the withdrawn versions of a route.
func (w *writer) missingForWithdrawals(r *table.Rule) {
	if r.Package == nil || !r.Package.HasWithdrawals() || r.Route.OutgoingURL == nil {
		return
	}

	outgoing := *r.Route.OutgoingURL
	leadsToLatest := strings.Contains(outgoing, "/releases/latest/") || strings.Contains(outgoing, "/releases/permalink/latest/") ||
		strings.Contains(outgoing, "/releases/download/latest/")
	if leadsToLatest {
		w.differ(r.String(), "leads to the host's latest release, also if that is withdrawn; mark another one as the latest there")
	}
	if r.Kind == table.CatchAllRule || strings.HasSuffix(outgoing, "/index.yaml") {
		w.differ(r.String(), "indexes at the origin, such as Helm's, still list withdrawn versions; remove them there")
	}
}
