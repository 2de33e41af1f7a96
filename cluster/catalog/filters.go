package catalog

import (
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// filterFormats maps each filter of a query, except "variable:NAME", to the first format that knows it. A new filter needs an
// unreleased format: older members would reject the filter in an exclusion, and ignore it in a segment.
var filterFormats = map[string]int{
	"arch": 1, "city": 1, "client": 1, "company": 1, "country": 1, "domain": 1, "major_version": 1, "minor_version": 1, "network_owner": 1,
	"network_type": 1, "package": 1, "page": 1, "platform": 1, "region": 1, "sender": 1, "state": 1, "type": 1, "version": 1,

	resolvedVersion: 11,
}

const resolvedVersion = "resolved_version"

// ErrResolvedExclusion explains why segments may filter by resolved_version, but exclusions may not.
var ErrResolvedExclusion = errors.New("exclusions can't filter by resolved_version, because the release of a pull may become known later; filter by version instead")

// FilterNames are the filters of a query, besides "variable:NAME", sorted.
var FilterNames = slices.Sorted(maps.Keys(filterFormats))

// filtersSince returns the oldest format that knows all filters of an operation's exclusion or segment.
func (op *Op) filtersSince() int {
	var filters url.Values // if the query is invalid, only its valid filters
	switch {
	case op.Exclusion != nil:
		filters, _ = url.ParseQuery(op.Exclusion.Query)
	case op.Segment != nil:
		filters, _ = url.ParseQuery(op.Segment.Query)
	}

	format := 1
	for key := range filters {
		format = max(format, filterFormats[strings.TrimSuffix(key, "!")])
	}
	return format
}
