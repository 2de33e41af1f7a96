package latest

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// list returns what the leader knows of the releases of a route's file, and whether that is up to date.
func (v *Versions) list(ctx context.Context, p *catalog.Package, r *catalog.Route, f file) (known releases.Known, current bool) {
	of, err := projectOf(f)
	// Clients may choose the project of a route, but can't make the leader read it.
	named := slices.ContainsFunc(r.Origins(), of.Project.Contains)
	if err != nil || of.text != "" || !named {
		return releases.Known{Package: p}, false
	}

	// Also the first list is worth a short wait: without its dates, the repair of an older line would be the latest.
	wait := nextWait
	if v.Lists.List(of.Project) == nil {
		wait = nextWait / 2
	}
	current = v.Lists.Ask(ctx, releases.Question{Project: of.Project}, wait) == nil
	return releases.Known{Package: p, Product: of.Product, List: v.Lists.List(of.Project)}.ForFile(f.names()), current
}

// listed returns the version of a file by the list of releases, or "". release is nil unless the list names a file
// in a release with a version.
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
