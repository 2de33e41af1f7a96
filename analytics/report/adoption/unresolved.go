package adoption

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// Unresolved returns the number of an image's pulls whose release is unknown. The rows are grouped by resolved version, so
// unresolved pulls still appear under a tag such as latest. A short version such as 1.4 counts as a release only if it is among
// the listed releases.
func Unresolved(p *catalog.Package, listed []withdraw.Release, pulls []report.Row) (n int64) {
	if p.Type != catalog.Docker {
		return 0
	}

	isListed := map[string]bool{}
	for _, r := range listed {
		isListed[r.Version] = true
	}

	for _, row := range pulls {
		if !versioning.IsFullTag(row.Key) && !isListed[versioning.OfTag(row.Key)] {
			n += row.Count
		}
	}
	return n
}

// MayBelongTo reports whether pulls with the given resolved version may have delivered the release, even though they aren't
// counted toward that release. Pulls of latest, 1.4 or a commit may belong to 1.4.2, but pulls of 1.3 or 1.4.1 can't.
func MayBelongTo(p *catalog.Package, release, resolved string) bool {
	if p.Type != catalog.Docker || versioning.IsFullTag(resolved) || versioning.Covers(p, release, resolved) {
		return false
	}

	line := versioning.OfTag(resolved)
	isCommitOrDate := versioning.CommitsAndDates(p, []string{release})
	return line == "" || isCommitOrDate(line) || strings.HasPrefix(catalog.BareVersion(release), line+".")
}

// WithoutCommitsAndDates filters a list of downloads by version, dropping tags that name a commit or a date. See [versioning.CommitsAndDates].
func WithoutCommitsAndDates(p *catalog.Package, downloads []report.Row) []report.Row {
	isCommitOrDate := versioning.CommitsAndDates(p, slicesx.Map(downloads, func(r report.Row) string { return r.Key }))
	return slices.DeleteFunc(slices.Clone(downloads), func(r report.Row) bool { return isCommitOrDate(r.Key) })
}
