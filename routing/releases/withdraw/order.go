package withdraw

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

func commitsAndDatesAmong(p *catalog.Package, list []Release) (isCommitOrDate func(version string) bool) {
	return versioning.CommitsAndDates(p, slicesx.Map(list, func(r Release) string { return r.Version }))
}

// Sort puts the highest release first, and the tags of commits and dates last.
func Sort(p *catalog.Package, list []Release) { slices.SortStableFunc(list, orderOf(p, list)) }

// orderOf returns the comparison function that [Sort] uses.
func orderOf(p *catalog.Package, list []Release) func(a, b Release) int {
	isCommitOrDate := commitsAndDatesAmong(p, list)
	return func(a, b Release) int {
		aIsLast, bIsLast := isCommitOrDate(a.Version), isCommitOrDate(b.Version)
		switch {
		case aIsLast && !bIsLast:
			return 1
		case bIsLast && !aIsLast:
			return -1
		}
		return versioning.Compare(b.Version, a.Version)
	}
}
