package withdraw

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Rows assigns downloads to the rows of a list of releases.
type Rows struct {
	pkg    *catalog.Package
	listed map[string]bool   // by [rowKey]
	builds map[string]string // the release of each build of an image
}

// NewRows returns the rows for the listed releases of a package.
func NewRows(p *catalog.Package, listed []Release) Rows {
	rows := Rows{pkg: p, listed: map[string]bool{}, builds: map[string]string{}}
	for _, r := range listed {
		rows.listed[rowKey(r.Version)] = true
		for _, build := range r.Builds {
			rows.builds[build] = r.Version
		}
	}
	return rows
}

// Counts reports whether a recorded version counts for a release. A build such as 1.2.0-1 counts for 1.2.0,
// unless it has a row of its own.
func (r Rows) Counts(release, recorded string) bool {
	if len(r.builds) > 0 && strings.Contains(recorded, release) && r.builds[versioning.OfTag(recorded)] == release {
		return true
	}
	if !versioning.Covers(r.pkg, release, recorded) {
		return false
	}

	switch r.pkg.Type {
	case catalog.Python:
		return true // a Python version has several spellings
	case catalog.Docker:
		recorded = versioning.ReleaseKey(catalog.Docker, recorded) // a tag may have several versions, as in version-5.2.3_v2.0.13
	}
	hasOwnRow := r.listed[rowKey(recorded)]
	return !hasOwnRow || catalog.SameVersion(release, recorded)
}

func rowKey(version string) string { return strings.ToLower(catalog.BareVersion(version)) }

// WithWithdrawn appends the withdrawn versions that a package's host no longer lists to its releases.
func WithWithdrawn(p *catalog.Package, listed []Release) []Release {
	for _, w := range p.Withdrawn {
		isListed := slices.ContainsFunc(listed, func(r Release) bool { return versioning.Covers(p, w.Version, r.Version) })
		if w.UndoneAt.IsZero() && !isListed {
			listed = append(listed, Release{Version: w.Version})
		}
	}
	return listed
}
