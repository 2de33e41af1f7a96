package peers

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Nodes of release 0.7.0 don't know the dimension resolved_version. They are asked for the dimension "version" instead, so that
// pages and messages keep their figures during an upgrade. The answer is the same as if no digest could be resolved to a version.

// lacksResolvedVersion reports whether err is an older node's refusal of the dimension resolved_version.
func lacksResolvedVersion(err error) bool {
	return errors.As(err, new(*Failure)) && strings.Contains(err.Error(), "dimension "+strconv.Quote(string(report.ByResolvedVersion)))
}

// withRecordedVersions returns the request with the dimension "version" in place of "resolved_version".
func (q reportRequest) withRecordedVersions() reportRequest {
	recorded := func(d report.Dimension) report.Dimension {
		if d == report.ByResolvedVersion {
			return report.ByVersion
		}
		return d
	}

	q.By = recorded(q.By)
	q.Pair = [2]report.Dimension{recorded(q.Pair[0]), recorded(q.Pair[1])}
	q.Query.Filters = slicesx.Map(q.Query.Filters, func(f report.Filter) report.Filter {
		f.Dimension = recorded(f.Dimension)
		return f
	})

	var lists []report.Dimension // a repeated dimension would count twice
	for _, d := range q.Lists {
		if !slices.Contains(lists, recorded(d)) {
			lists = append(lists, recorded(d))
		}
	}
	q.Lists = lists
	return q
}

// addResolvedList copies an answer's entry for "version" to the key "resolved_version", where the caller expects it. It ignores
// answers that aren't maps by dimension.
func addResolvedList(answer any) {
	switch lists := answer.(type) {
	case map[report.Dimension]report.Changes:
		copyVersions(lists)
	case map[report.Dimension]report.Values:
		copyVersions(lists)
	}
}

func copyVersions[List any](lists map[report.Dimension]List) {
	if list, ok := lists[report.ByVersion]; ok {
		lists[report.ByResolvedVersion] = list
	}
}
