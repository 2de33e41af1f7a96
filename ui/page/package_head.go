package page

import (
	"net/http"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Part names a page of a package, or the page that a step such as withdrawing belongs to. Each tab has one or more parts.
type Part string

// The parts of a package, by tab.
const (
	PartStatistics Part = "statistics"

	PartReleases Part = "releases"

	PartCommands     Part = "commands"
	PartInstaller    Part = "installer"
	PartRepositories Part = "repositories"
	PartReadme       Part = "readme"
	PartBadge        Part = "badge"

	PartGeneral     Part = "general"
	PartTelemetry   Part = "telemetry"
	PartCorrections Part = "corrections"
	PartAccess      Part = "access"
	PartTokens      Part = "tokens"
	PartHistory     Part = "history"
)

// PackageHead is the header and the tab bar above all pages of a package.
type PackageHead struct {
	Package *catalog.Package
	Notify  string // URL of the form for notifications
	Share   string // URL of the page that creates a shared link; empty: the user may not
	Tabs    []Link
	Tab     string // label of the current tab
	Parts   []Link // of the current tab; empty if it has only one
}

// PackageLayout is [Site.Layout] for a page of a package. The caller checks that the user may see the package.
func (s *Site) PackageLayout(r *http.Request, user *catalog.User, title string, p *catalog.Package, here Part) Layout {
	layout := s.Layout(r, user, title, "packages")
	layout.PackageHead = s.PackageHead(s, r, user, p, here)
	return layout
}
