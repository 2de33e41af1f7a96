package adoption

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Pulled is a version of an image with all its variants, or a tag that names no version, such as latest.
type Pulled struct {
	Version          string
	InWeek, InPeriod int64
}

// Pulled returns the versions of an image, those with the highest share first. The argument holds each tag's downloads over the
// whole period.
func (s Shares) Pulled(period []report.Row) []*Pulled {
	byVersion := map[string]*Pulled{}
	ofTag := func(tag string) *Pulled {
		version := cmp.Or(versioning.OfTag(tag), tag)
		if byVersion[version] == nil {
			byVersion[version] = &Pulled{Version: version}
		}
		return byVersion[version]
	}

	for _, row := range s.versions {
		ofTag(row.Key).InWeek += row.Count
	}
	for _, row := range period {
		ofTag(row.Key).InPeriod += row.Count
	}

	return slices.SortedFunc(maps.Values(byVersion), func(a, b *Pulled) int {
		return cmp.Or(cmp.Compare(b.InWeek, a.InWeek), cmp.Compare(b.InPeriod, a.InPeriod), cmp.Compare(a.Version, b.Version))
	})
}
