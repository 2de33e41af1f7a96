package latest

import (
	"cmp"

	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// Behind describes a link for "latest" that stays at an old release, because its file was renamed.
type Behind struct {
	releases.Rename
	NewPath string // path of the link to the new name; empty if the route can't lead there
}

// LeftBehind reports whether a match is a "latest" link that is stuck at an old release. It reads only the stored lists, and
// overwrites the match's variables.
func LeftBehind(lists *releases.Lists, m *table.Match) (Behind, bool) {
	version := variable(m)
	if version == "" {
		return Behind{}, false
	}

	m.SetVariable(version, placeholder)
	literal, ok := fileAt(m, 0)
	of, err := projectOf(literal)
	if !ok || err != nil {
		return Behind{}, false
	}

	known := releases.Known{Package: m.Rule.Package, Product: of.Product, List: lists.List(of.Project)}.ForFile(literal.names())
	if series, limited := seriesOf(m); limited {
		known.Series = series
	}

	files, _ := filesOfReadings(m, 0, nameVariable(m, version), literal)
	f := cmp.Or(chooseListed(known, files), literal)
	served, release := listed(known, f)
	if release == nil {
		return Behind{}, false
	}

	rename, ok := known.Renamed(release, f.names()(served))
	if !ok {
		return Behind{}, false
	}

	behind := Behind{Rename: rename}
	for _, location := range Locations(known, rename.Latest, rename.NewName) {
		behind.NewPath = cmp.Or(behind.NewPath, releases.PathOf(m.Rule.Route, location))
	}
	return behind, true
}
