package latest

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// list returns the leader's list of releases for a route's file, and reports whether the list is up to date.
func (v *Versions) list(ctx context.Context, p *catalog.Package, r *catalog.Route, f file) (known releases.Known, current bool) {
	of, err := projectOf(f)
	// A route's variables may let clients choose the project. Ask the leader only about projects that the route names literally, so
	// that clients can't make it read arbitrary projects.
	named := slices.ContainsFunc(r.Origins(), of.Project.Contains)
	if err != nil || of.text != "" || !named {
		return releases.Known{Package: p}, false
	}

	// Wait briefly even if no list exists yet. Without the list's dates, a patch release of an older line would count as the
	// latest.
	wait := nextWait
	if v.Lists.List(of.Project) == nil {
		wait = nextWait / 2
	}
	current = v.Lists.Ask(ctx, releases.Question{Project: of.Project}, wait) == nil
	return releases.Known{Package: p, Product: of.Product, List: v.Lists.List(of.Project)}.ForFile(f.names()), current
}

// listed looks up the newest version of a file in the list of releases, and returns "" if it finds none. release is set only if
// the list names the file, or the file that it describes, in a release with a version.
func listed(known releases.Known, f file) (version string, release *releases.Release) {
	if known.List == nil {
		return "", nil
	}

	name := f.name()
	if name == "" || strings.Contains(name, anyValue) {
		return versionOf(known, known.Latest(func(r *releases.Release) bool { return name == "" || hasFiles(r) })), nil
	}

	release = known.LatestWith(f.names())
	version = versionOf(known, release)

	// A release that is itself called "latest" comes first.
	if literal := known.List.Release(known.Before + Name + known.After); literal != nil && !literal.Gone {
		for _, subject := range f.subjects() {
			if subject.isIn(literal, Name) {
				return Name, nil
			}
			if subject.isIn(release, version) {
				break
			}
		}
	}
	return version, release
}

// versionOf returns the version of a release, or "" for nil.
func versionOf(known releases.Known, r *releases.Release) string {
	if r == nil {
		return ""
	}
	return known.Version(r.Tag)
}

func hasFiles(r *releases.Release) bool { return len(r.Names()) > 0 }
