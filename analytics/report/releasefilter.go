package report

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// A filter on resolved_version that names a release, such as 1.5.0, selects what the Releases page counts for it: v1.5.0 and
// 1.5.0-alpine too. Which spellings those are depends on the type of the package, which rows and totals don't store.

// PackageTypes lists the IDs of packages by type. A package that is missing, such as a deleted one, has only spellings with and
// without "v".
type PackageTypes map[catalog.PackageType][]string

// typesWithBuilds are the types whose releases have more spellings.
var typesWithBuilds = []catalog.PackageType{catalog.Docker, catalog.File, catalog.Python}

// TypesOf returns the types of the packages that a query selects, if one of its filters needs them. view may be nil.
func TypesOf(view *catalog.View, q Query) PackageTypes {
	if view == nil || !q.FiltersBy(ByResolvedVersion) {
		return nil
	}

	types := PackageTypes{}
	for p := range q.Packages(view) {
		if q.PackageID == "" || q.PackageID == p.ID {
			types[p.Type] = append(types[p.Type], p.ID)
		}
	}
	return types
}

// namesReleases reports whether the filter's values are resolved versions.
func (f Filter) namesReleases() bool {
	return f.Dimension == ByResolvedVersion && f.Contains == "" && len(f.Values) > 0
}

// releaseFilter adds the condition of a filter on [ByResolvedVersion], for a table with the columns package_id and version. The
// parameter "resolved" is the expression of the resolved version.
func (s *Statement) releaseFilter(f Filter, types PackageTypes, resolved string) {
	s.Add(" AND ")
	if f.Exclude {
		s.Add("NOT ")
	}

	// DuckDB evaluates a subquery once for each combination of package, version and digest, instead of once for each row.
	s.Add("((SELECT ")
	s.isAnyOf("spelling", f.Values)
	s.Add(" OR CASE WHEN spelling = '' THEN false")
	for _, kind := range typesWithBuilds {
		if ids := types[kind]; len(ids) > 0 {
			s.Add(" WHEN ")
			s.isAnyOf("spelled_in", ids)
			s.Add(" THEN ")
			s.isOfAnyRelease(kind, f.Values)
		}
	}
	s.Add(" ELSE ")
	s.isOfAnyRelease("", f.Values)
	s.Add(" END FROM (SELECT coalesce(" + resolved + ", '') AS spelling, package_id AS spelled_in))")

	// The pulls of a build such as 4.0.19.2979 resolve to its release, but its own tag still finds them.
	builds := slices.DeleteFunc(slices.Clone(f.Values), func(tag string) bool { return versioning.Base(versioning.OfTag(tag)) == "" })
	if len(builds) > 0 {
		s.Add(" OR ")
		s.isAnyOf("coalesce(version, '')", builds)
	}
	s.Add(")")
}

// isOfAnyRelease adds the condition that "spelling" belongs to one of the values that name a release.
func (s *Statement) isOfAnyRelease(kind catalog.PackageType, values []string) {
	var keys []string
	for _, value := range values {
		if versioning.IsReleaseName(kind, value) {
			keys = append(keys, versioning.ReleaseKey(kind, value))
		}
	}
	s.isAnyOf(versioning.ReleaseKeySQL(kind, "spelling"), keys)
}

// isAnyOf adds the condition that an expression has one of the values.
func (s *Statement) isAnyOf(expression string, values []string) {
	if len(values) == 0 {
		s.Add("false")
		return
	}
	s.Add(expression+" IN ("+placeholders("?", len(values))+")", toAny(values)...)
}
