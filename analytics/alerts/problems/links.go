package problems

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/table"
)

const (
	linkPeriod = 24 * time.Hour // links downloaded within this period are checked
	maxLinks   = 5000           // of all packages, most downloaded first
)

// linkFacts lists the "latest" links that are stuck at an old release because later releases renamed the file.
type linkFacts struct {
	stale map[string][]staleLink // by package ID, most downloaded first

	// used lists the recently downloaded links. It is kept across catalog changes, because its query reads a whole day of events.
	used      []report.Redirect
	nextQuery time.Time
}

type staleLink struct {
	latest.Behind
	path    string
	isShort bool // a route exists for exactly this path
}

func (f *Finder) readLinks(ctx context.Context, facts linkFacts) linkFacts {
	if f.opts.Table == nil || !f.knowsReleases() {
		return linkFacts{}
	}

	if began := time.Now(); !began.Before(facts.nextQuery) {
		used, err := f.opts.Reports.Redirects(ctx, report.Query{From: f.opts.Now().Add(-linkPeriod)}, maxLinks)
		if err == nil { // ignore the error: the check of failed downloads already reports unreadable statistics
			facts.used = used
		}
		facts.nextQuery = began.Add(min(100*time.Since(began), countsAge))
	}

	if routes := f.opts.Table(ctx); routes != nil {
		facts.stale = f.staleLinks(routes, facts.used)
	}
	return facts
}

// knowsReleases reports whether any package has a list of releases.
func (f *Finder) knowsReleases() bool {
	for p := range f.opts.View().Packages() {
		if slices.ContainsFunc(f.opts.Releases.Of(p), func(k releases.Known) bool { return k.List != nil }) {
			return true
		}
	}
	return false
}

// staleLinks resolves recently downloaded links with the current routes, and returns the links that are stuck at an
// old release, by package ID.
func (f *Finder) staleLinks(routes *table.Table, used []report.Redirect) map[string][]staleLink {
	stale := map[string][]staleLink{}
	clients := sync.OnceValue(useragent.New)

	var m table.Match
	for _, link := range used {
		host := routes.Host(link.Domain)
		hasRoute := host != nil && host.Match(link.Path, "", &m) && m.Rule.Route != nil
		if !hasRoute || m.Rule.Package == nil || m.Rule.Package.ID != link.PackageID {
			continue
		}
		if m.Rule.HasPlatformURLs() {
			m.ChoosePlatform(clients().Recognize(link.UserAgent).Platform)
		}

		if behind, ok := latest.LeftBehind(f.opts.Releases, &m); ok {
			isShort := m.Rule.Route.IncomingPath == link.Path
			stale[link.PackageID] = append(stale[link.PackageID], staleLink{behind, link.Path, isShort})
		}
	}
	return stale
}

func (v viewer) linkProblems(facts linkFacts) (list List) {
	for _, id := range slices.Sorted(maps.Keys(facts.stale)) {
		if v.sees(id) {
			list = append(list, v.linkProblem(id, facts.stale[id]))
		}
	}
	return list
}

func (v viewer) linkProblem(packageID string, links []staleLink) Problem {
	first, others := links[0], links[1:]
	problem := Problem{
		Check: Releases, Kind: "latest-link-behind", Severity: Warning, Packages: []string{packageID},
		Title:  "A link to the latest " + display.PackageName(v.view.Package(packageID)) + " still serves " + first.Old.Version(),
		Cause:  first.OldName + " is named " + first.NewName + " in " + first.Latest.Version() + ".",
		Effect: "Clients that use " + first.path + " get the old release.",
	}
	if len(others) > 0 {
		paths := slicesx.Map(others, func(link staleLink) string { return link.path })
		problem.Effect += " " + some(paths) + verb(paths, " is", " are") + " outdated, too."
	}

	remedy := "Publish " + cmp.Or(first.NewPath, "the new link") + ", and add a route that leads the old link to the new file."
	if first.isShort {
		remedy = "Write the new name into the outgoing URL of the link’s route."
	}
	problem.Action = v.edit(problem.Packages, "Edit routes", remedy)
	return problem
}
