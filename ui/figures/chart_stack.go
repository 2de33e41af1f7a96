package figures

import (
	"cmp"
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/adoption"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// searchedVersions is the number of most downloaded versions among which a chart looks for the newest release.
const searchedVersions = 1000

// isStacked reports whether the chart has stacked areas instead of lines. Each event has one version, so versions add up to the
// total. The items of a list variable, for example, don't.
func (s split) isStacked() bool { return slices.Contains(versions, s.By) }

// isRest reports whether a value is always part of the area for the rest, and thus can't have its own.
func (s split) isRest(value string) bool { return s.isStacked() && value == report.Others }

// chooseReleases chooses the areas of the page of a package's releases: the newest release, the most downloaded version, and then
// the highest ones.
func (s *handler) chooseReleases(ctx context.Context, st *state) {
	rows, err := s.opts.Reports.Top(ctx, st.additive().query(), st.split.By, searchedVersions)
	if err != nil {
		return // the chart reports the failure
	}

	st.split.Values = [maxLines]*string{}
	st.split.addNewest(st.pkg, s.opts.Releases(ctx, st.pkg), rows)

	rows = adoption.WithoutCommitsAndDates(st.pkg, rows)
	if len(rows) > 0 {
		st.split.addFirst(rows[0].Key)
	}
	for _, version := range adoption.Notable(rows, firstLines-1) {
		st.split.addFirst(version)
	}
}

// addNewest adds the highest of the listed releases, however rarely it was downloaded. It also adds the latest one, which differs
// if the highest is a pre-release, for example. The rows are the downloads by the split's dimension. Without listed
// releases, it adds the highest version among them. p is nil on a page of several packages.
func (s *split) addNewest(p *catalog.Package, listed []Release, rows []report.Row) {
	if len(listed) == 0 {
		p = cmp.Or(p, &catalog.Package{Type: catalog.Docker}) // any of several packages may be an image
		s.addFirst(adoption.Newest(adoption.WithoutCommitsAndDates(p, rows)))
		return
	}

	latest := slices.IndexFunc(listed, func(r Release) bool { return r.Latest })
	for i, r := range listed {
		if i == 0 || i == latest {
			s.addFirst(s.valueOf(p, r.Version, rows))
		}
	}
}

// valueOf returns the value of the split's dimension under which a release is counted.
func (s split) valueOf(p *catalog.Package, release string, rows []report.Row) string {
	switch s.By {
	case report.ByMajorVersion:
		return versioning.Major(release)
	case report.ByMinorVersion:
		return versioning.Minor(release)
	}

	for _, row := range rows { // downloads may spell the version differently, such as v1.2 for 1.2
		if versioning.Covers(p, release, row.Key) {
			return row.Key
		}
	}
	return release
}

// remainder returns the counts of each bucket that belong to none of the given values.
func remainder(all []int64, values []report.ValueSeries) []int64 {
	rest := slices.Clone(all)
	for _, v := range values {
		for i, n := range v.Counts[:min(len(v.Counts), len(rest))] {
			rest[i] = max(rest[i]-n, 0) // an event may have arrived between the two queries
		}
	}
	return rest
}

// stacked orders the lines of versions from the bottom to the top, and adds one for the rest. The highest version comes first,
// because its growth is easiest to read on the axis.
func stacked(lines []line, rest []int64) []line {
	slices.SortStableFunc(lines, func(a, b line) int { return versioning.Compare(b.Key, a.Key) })
	if sum(rest) == 0 {
		return lines
	}
	return append(lines, line{Slot: greySlot, Label: report.Others, Counts: rest})
}

// stackHeights puts each line on top of the one before it.
func stackHeights(lines []line) {
	for i := 1; i < len(lines); i++ {
		for bucket, below := range lines[i-1].Values {
			if below >= 0 {
				lines[i].Values[bucket] += below
			}
		}
	}
}
