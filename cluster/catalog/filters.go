package catalog

import "errors"

// FilterNames are the filters of a query, besides "variable:NAME", sorted. A new filter needs a line in [features]: the previous
// release would reject it in an exclusion, and ignore it in a segment.
var FilterNames = []string{
	"arch", "city", "client", "company", "country", "domain", "major_version", "minor_version", "network_owner", "network_type",
	"package", "page", pathFilter, "platform", "region", resolvedVersion, "sender", "state", "type", "version",
}

const (
	resolvedVersion = "resolved_version"
	pathFilter      = "path"
)

// notInExclusions has the filters that only segments may have, each with the reason.
var notInExclusions = map[string]error{
	resolvedVersion: errors.New("exclusions can't filter by resolved_version, because the release of a pull may become known later; filter by version instead"),
	pathFilter:      errors.New("exclusions can't filter by path, because erasing a variable rewrites paths; filter by a variable of the route instead"),
}

// RefuseInExclusion returns why exclusions can't have a filter, or nil if they can.
func RefuseInExclusion(filter string) error { return notInExclusions[filter] }

// QueryFormat returns the QueryFormat for a new exclusion or segment. A query that was stored without [ListsFormat] keeps its
// meaning: a filter on a variable matches no item of a list, and a filter by path has no effect.
func QueryFormat(query string) int {
	x := Exclusion{Query: query}
	if x.hasFilter(pathFilter) || len(x.variables()) > 0 {
		return ListsFormat
	}
	return 0
}
