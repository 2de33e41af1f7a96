package table

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// File packages also serve as link shorteners, so a route to a fixed file counts as a download, whatever the file is. But if
// another route serves the project's builds, visits to pages and requests for a name such as latest-version don't count. A feed
// or an image may be a download or not, and only the owner knows which, so such a route gets a warning.

// routeFile describes the file that a route serves, judging by the route alone.
type routeFile struct {
	chosen   bool // clients choose the file, so the other fields mean nothing
	kind     variables.FileKind
	audience variables.Audience
	isIndex  bool // its name keeps it from counting in any package
	isPage   bool // neither the path nor the outgoing URL names a file other than HTML
}

// isDownloadRoute reports whether a route leads to files.
func isDownloadRoute(p *catalog.Package, r *Rule) bool {
	return p.Type == catalog.File && r.Route != nil && r.Route.OutgoingURL != nil && r.Route.Kind != catalog.CheckRoute
}

// typicalValues are sample values for the variables that affect how a file is classified.
var typicalValues = map[string]string{
	variables.Version: "1.0", variables.Platform: "linux", variables.OS: "linux", "arch": "amd64", "ext": "zip", "extension": "zip",
}

// sampleOf fills the variables of a template.
func sampleOf(template string, overrides map[string]string) string {
	return expression.ReplaceAllStringFunc(template, func(variable string) string {
		name := strings.Trim(variable, "{}+*/.")
		value := cmp.Or(typicalValues[cmp.Or(overrides[name], name)], "x")

		switch operator := variable[1]; operator {
		case '?', '&', '#':
			return ""
		case '/', '.':
			return string(operator) + value
		}
		return value
	})
}

// file classifies the file of a download route.
func (r *Rule) file() routeFile {
	outgoing := *r.Route.OutgoingURL
	if r.naming == namedByClient || r.byQuery && choosesFile(wholeLastVariable(outgoing)) {
		return routeFile{chosen: true}
	}

	path := ""
	if r.Kind != RegexpRule {
		path, _, _ = strings.Cut(sampleOf(r.Route.IncomingPath, r.Overrides), "?")
	}
	f := r.fileAt(path, sampleOf(outgoing, r.Overrides))

	if r.expectsFileName() && f.kind == variables.PageOrPart {
		return routeFile{chosen: true}
	}
	return f
}

// fileAt classifies a file that the route names, by the requested path and the location that it leads to.
func (r *Rule) fileAt(escapedPath, location string) routeFile {
	address, query, _ := strings.Cut(location, "?")
	address, _, _ = strings.Cut(address, "#")
	f := variables.File{Path: escapedPath, Target: "/" + afterSlashes(address, 3)}
	kind, audience := variables.Classify(f)

	targetDecides := r.byQuery || !variables.HasExtension(f.Path)
	isIndex := event.FileReason(f.Path, "") != "" || targetDecides && event.FileReason(f.Target, "") != ""

	// /latest?os=linux doesn't name a build, but selects one.
	selectsBuild := len(r.Route.PlatformURLs) > 0 || variables.NamesBuild(query)
	if selectsBuild && !isIndex && !variables.HasExtension(f.Target) {
		kind, audience = variables.Program, variables.Everyone
	}
	return routeFile{kind: kind, audience: audience, isIndex: isIndex, isPage: r.MayLeadToPage(escapedPath, "", location)}
}

// MayLeadToPage reports whether neither the path and query of a request nor its location name a file other than HTML.
func (r *Rule) MayLeadToPage(escapedPath, query, location string) bool {
	if variables.NamesFile(escapedPath, r.Package.Name) {
		return false
	}

	location, _, _ = strings.Cut(location, "#")
	address, queryAtOrigin, _ := strings.Cut(location, "?")
	return !variables.NamesFile("/"+afterSlashes(address, 3), r.Package.Name) &&
		!variables.QueryNamesFile(query) && !variables.QueryNamesFile(queryAtOrigin)
}

// withBuilds caches [Rule.LeavesOutVisits] by package. A changed package has a new pointer.
var withBuilds = lru.New[*catalog.Package, bool](1024)

// LeavesOutVisits reports whether the rule's package serves builds, so that a browser's visit of a page isn't a download. It is
// computed when it is first needed, because classifying all routes would be too slow for a large catalog.
func (r *Rule) LeavesOutVisits() bool {
	serves, known := withBuilds.Get(r.Package)
	if !known {
		serves = servesBuilds(compilePackage(r.Package, nil))
		withBuilds.Add(r.Package, serves)
	}
	return serves
}

// servesBuilds reports whether any of a package's rules leads to programs, or to files that clients choose.
func servesBuilds(rules []*Rule) bool {
	return slices.ContainsFunc(rules, func(r *Rule) bool {
		if !isDownloadRoute(r.Package, r) || r.Route.Counts != nil && !*r.Route.Counts {
			return false
		}
		f := r.file()
		return f.chosen || f.kind == variables.Program && (!f.isPage || len(r.Route.PlatformURLs) > 0)
	})
}

// markPolled sets [Rule.IsPolled] of a package's rules.
func markPolled(rules []*Rule) {
	var polled []*Rule
	for _, r := range rules {
		// Most routes end with an extension or a variable, and classifying them all would be too slow for a large catalog.
		if !isDownloadRoute(r.Package, r) || r.naming == namedByClient || !variables.MayBePolled(*r.Route.OutgoingURL) {
			continue
		}
		if f := r.file(); !f.chosen && !f.isIndex && f.audience == variables.Nobody {
			polled = append(polled, r)
		}
	}

	if len(polled) > 0 && servesBuilds(rules) {
		for _, r := range polled {
			r.more().polled = true
		}
	}
}

// IsPolled reports whether a route serves a file that clients poll, in a package that also serves builds.
func (r *Rule) IsPolled() bool { return r.rest != nil && r.rest.polled }

// Counting describes which requests of a route count as downloads, as in "no (polled file)". It is empty for other rules.
func (r *Rule) Counting() string {
	switch {
	case r.Route == nil || r.Package.Type != catalog.File:
		return ""
	case r.Route.Kind == catalog.CheckRoute:
		return "no (update check)"
	case r.Route.Counts != nil && *r.Route.Counts:
		return "always"
	case r.Route.Counts != nil:
		return "never"
	case r.Route.OutgoingURL == nil:
		return "yes"
	}
	return r.countingOf(r.file())
}

// CountingOfPage is [Rule.Counting] for an address that names no file.
const CountingOfPage = "not for browsers, unless the host sends a file"

// countingOf is [Rule.Counting] for a file of a download route that doesn't set counts.
func (r *Rule) countingOf(f routeFile) string {
	switch {
	case f.chosen:
		return "by file name"
	case f.isIndex, r.IsPolled():
		return "no (" + string(f.kind) + ")"
	case r.isScriptAtRoot():
		return "not for browsers and unknown clients (" + string(f.kind) + ")"
	case f.isPage && r.LeavesOutVisits():
		return CountingOfPage
	}
	return "yes (" + string(f.kind) + ")"
}

func (r *Rule) isScriptAtRoot() bool {
	address, _, _ := strings.Cut(*r.Route.OutgoingURL, "?")
	return r.Route.IncomingPath == "/" && variables.IsShellScript(address)
}

// CountingOfFile is [Rule.Counting] for one request, which the route redirects to location.
func (m *Match) CountingOfFile(escapedPath, location string) string {
	if !isDownloadRoute(m.Rule.Package, m.Rule) || m.Rule.Route.Counts != nil {
		return m.Rule.Counting()
	}

	file := m.File(escapedPath, location)
	if !file.Chosen {
		return m.Rule.countingOf(m.Rule.fileAt(escapedPath, location))
	}

	f := variables.File{Path: file.Path, Target: file.Target, Chosen: true, Package: m.Rule.Package.Name}
	for _, v := range m.Vars {
		if cmp.Or(m.Rule.Overrides[v.Name], v.Name) == variables.Version {
			f.Version = v.Value
		}
	}
	kind, audience := variables.Classify(f)
	if audience == variables.Everyone && m.Rule.MayLeadToPage(escapedPath, "", location) {
		return CountingOfPage
	}
	return audiences[audience] + " (" + string(kind) + ")"
}

var audiences = map[variables.Audience]string{
	variables.Nobody:            "no",
	variables.Tools:             "only for tools such as curl",
	variables.ToolsAndLibraries: "only for tools and libraries",
	variables.Everyone:          "yes",
}

// CountingOfRoutes returns [Rule.Counting] of each route of a package, by the route's ID.
func CountingOfRoutes(p *catalog.Package) map[string]string {
	counting := map[string]string{}
	for _, r := range compilePackage(p, nil) {
		if r.Route != nil {
			counting[r.Route.ID] = r.Counting()
		}
	}
	return counting
}

// doubts holds the warning for each kind of file that may inflate the download count.
var doubts = map[variables.FileKind]string{
	variables.PageOrPart: "may lead to a page or to a part of one, and each request counts as a download",
	variables.Polled:     "leads to a file that programs may poll, and each request counts as a download",
}

// CountsRemedy ends the warning about a route that may count requests that aren't downloads. Forms use different wording for the
// setting.
const CountsRemedy = "set counts to false to leave it out, or to true to count it"

// doubtfulCounts returns a warning for each route whose owner should decide whether it counts.
func doubtfulCounts(p *catalog.Package) map[*catalog.Route]string {
	rules := compilePackage(p, nil)
	if !servesBuilds(rules) {
		return nil
	}

	warnings := map[*catalog.Route]string{}
	for _, r := range rules {
		if !isDownloadRoute(p, r) || r.Route.Counts != nil {
			continue
		}

		f := r.file()
		doubt := doubts[f.kind]
		if f.isPage {
			doubt = ""
		}
		if r.IsPolled() {
			doubt = "doesn't count, because the name of its file suggests that programs poll it"
		}
		if doubt != "" && !f.isIndex {
			warnings[r.Route] = doubt + "; " + CountsRemedy
		}
	}
	return warnings
}
