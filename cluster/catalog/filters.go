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

	pathFilter: 1, // it has no effect in a segment without [ListsFormat]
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

// ListsFormat is the format from which a filter on a variable matches any item of a list, and from which segments can filter by
// path. A query that was stored without it keeps its meaning.
const ListsFormat = 12

// QueryFormat returns the QueryFormat for a new exclusion or segment. common is the newest format that all members can read.
func QueryFormat(query string, common int) int {
	x := Exclusion{Query: query}
	if x.hasFilter(pathFilter) || len(x.variables()) > 0 && common >= ListsFormat {
		return ListsFormat
	}
	return 0
}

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
