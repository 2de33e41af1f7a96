package page

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/table/template"
)

// LatestFiles is what commands need to know about a package's latest release. It is zero if that is unknown.
type LatestFiles struct {
	Version string   `json:"version"`
	Typical string   `json:"typical"` // URL of a typical file at its host
	Lasting []string `json:"lasting"` // see [latest.Locations]

	// The systems for which an installer finds a build.
	Unix    bool `json:"unix"`
	Windows bool `json:"windows"`
}

func (files LatestFiles) areKnown() bool { return files.Typical != "" }

// LatestFilesOf returns the files of the latest release.
func LatestFilesOf(k releases.Known) LatestFiles {
	r, file := typicalFile(k)
	if file == nil {
		return LatestFiles{}
	}

	files := LatestFiles{Version: r.Version(), Typical: k.Project.URL(r, file), Lasting: latest.Locations(k, r, file.Name)}
	if k.Package.Installer == nil {
		return files
	}

	installed := k.Latest(func(r *releases.Release) bool { return len(r.Names()) > 0 })
	files.Unix, files.Windows = hasBuild(k, installed, install.Sh), hasBuild(k, installed, install.PowerShell)
	return files
}

// hasBuild reports whether a release has a build for one of the systems for which a script is offered.
func hasBuild(k releases.Known, r *releases.Release, script install.Shell) bool {
	return slices.ContainsFunc(install.Systems, func(system install.System) bool {
		isOffered := (system.OS == "windows") == (script == install.PowerShell)
		return isOffered && k.Choose(r, system) != nil
	})
}

// shellOf returns the language of a command of [Gateway.Installer].
func shellOf(installer Command) install.Shell {
	if strings.HasSuffix(installer.ID, ".ps1") {
		return install.PowerShell
	}
	return install.Sh
}

// LatestCommands returns the installers that have a build, and the download of a real file. If no route leads to that file,
// it returns [Gateway.DraftCommands].
func (g Gateway) LatestCommands(p *catalog.Package, files LatestFiles) []Command {
	download, ok := g.typicalDownload(p, files)
	if !ok {
		return g.DraftCommands(p, files)
	}
	return append(g.installersWithBuilds(p, files), download)
}

// installersWithBuilds returns the commands of [Gateway.Installer], without those that are known to find no build in the
// latest release.
func (g Gateway) installersWithBuilds(p *catalog.Package, files LatestFiles) []Command {
	installers, _ := g.Installer(p)
	if !files.areKnown() {
		return installers
	}

	return slices.DeleteFunc(installers, func(c Command) bool {
		if shellOf(c) == install.PowerShell {
			return !files.Windows
		}
		return !files.Unix
	})
}

// workingInstallers returns the commands of [Gateway.Installer] that find a build in any release to which "latest" may fall
// back. While the releases are unknown, it returns all.
func (g Gateway) workingInstallers(p *catalog.Package, k releases.Known) []Command {
	installers, _ := g.Installer(p)
	if k.List == nil {
		return installers
	}

	return slices.DeleteFunc(installers, func(c Command) bool {
		return k.Latest(func(r *releases.Release) bool { return hasBuild(k, r, shellOf(c)) }) == nil
	})
}

// typicalDownload returns the command that downloads a typical file of a package's latest release. It prefers a URL that always
// leads to the newest release; otherwise, the command's label names the version. ok is false if no route leads to such a file.
func (g Gateway) typicalDownload(p *catalog.Package, files LatestFiles) (c Command, ok bool) {
	if !files.areKnown() {
		return c, false
	}

	for _, route := range p.Routes {
		if path := files.lastingPath(route); path != "" {
			return Command{ID: "download", Label: latestLabel, Text: download(g.routeBase(p, route) + path)}, true
		}
	}

	url := g.FileURL(p, files.Typical)
	return Command{ID: "download", Label: "Download version " + files.Version, Text: download(url)}, url != files.Typical
}

// latestExample is like [example], but for the latest version. Visitors can fill in a platform, but can't guess a whole file name,
// so the path names a real file if the releases are known.
func (files LatestFiles) latestExample(route catalog.Route) (path, hint string) {
	if hasVariable(route, "file") {
		if path = files.lastingPath(route); path != "" {
			return path, ""
		}
	}
	return example(route, map[string]string{variables.Version: latest.Name})
}

// lastingPath returns the escaped path at which a route leads to a typical file of whichever release is the latest, or "".
func (files LatestFiles) lastingPath(route catalog.Route) string {
	if !hasVariable(route, variables.Version) { // a catch-all would pass "latest" on to the host
		return ""
	}

	for _, location := range files.Lasting {
		if path := releases.PathOf(&route, location); path != "" {
			return EscapeTarget(path)
		}
	}
	return ""
}

// typicalFile returns the latest release that has a file to download, and that file. Both may be nil.
func typicalFile(k releases.Known) (*releases.Release, *releases.File) {
	typical := func(r *releases.Release) *releases.File { return r.File(r.TypicalFile(k.Project.Name())) }

	r := k.Latest(func(r *releases.Release) bool { return typical(r) != nil })
	if r == nil {
		return nil, nil
	}
	return r, typical(r)
}

func hasVariable(route catalog.Route, name string) bool {
	return slices.Contains(template.Variables(route.IncomingPath), name)
}
