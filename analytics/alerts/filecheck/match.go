package filecheck

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/table"
)

const maxPath = 1024 // bytes; events may truncate longer paths

// matchRoute finds the route of a downloaded file. It returns false if the file's package has no such route, or if the path doesn't
// determine the outgoing URL.
func matchRoute(routes *table.Table, clients *useragent.Recognizer, f report.Redirect, m *table.Match) bool {
	h := routes.Host(f.Domain)
	mayBeTruncated := len(f.Path) > maxPath
	isChart := strings.Contains(f.Path, "/"+helm.File+"/") // a chart's URL is in the index
	hasPlaceholder := strings.Contains(f.Path, "{")        // such as {email}, in place of what isn't stored
	if h == nil || mayBeTruncated || isChart || hasPlaceholder {
		return false
	}
	path, query, _ := strings.Cut(f.Path, "?") // only a trial adds a query
	if !h.Match(path, query, m) {
		return false
	}

	isSamePackage := m.Rule.Package != nil && m.Rule.Package.ID == f.PackageID
	if !isSamePackage || m.Rule.Route == nil {
		return false
	}

	// Any variable outside this list came from the query string, which may affect where clients are redirected to.
	known := slices.Concat(m.Vars, clients.Recognize(f.UserAgent).Extra, []event.Variable{{Name: variables.PackageName}, {Name: variables.CI}})
	if m.Rule.Package.Apt {
		known = append(known, event.Variable{Name: variables.Distro}, event.Variable{Name: variables.DistroVersion})
	}
	for _, name := range f.Variables {
		if !slices.ContainsFunc(known, func(v event.Variable) bool { return v.Name == name }) {
			return false
		}
	}
	return true
}
