package releases

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/adoption"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/ui/page"
)

const (
	maxPairs = 10_000 // of company and version
	maxLines = 6      // to choose from
)

// users are the companies that have downloaded old versions, or versions of the chosen release line.
type users struct {
	Line              string // "1" for 1.x; empty: old versions
	Lines             []page.Link
	Rows              []userRow
	Count, Vulnerable int64
	All               string
	Failed            bool
}

type userRow struct {
	adoption.User
	Href, Tag, Day string
	Moved          string // see [adoption.User.MovedTo]
}

// users returns the companies that downloaded versions of the given release line or, without a line, old versions. A version
// counts as old if it is vulnerable, withdrawn, or lower than the version in the parameter "established".
func (s *Pages) users(ctx context.Context, data *listPage, downloads []report.Row, established, line string) (u users) {
	p, q := data.Package, data.Query()
	concern := func(version string) adoption.Concern {
		switch {
		case s.isVulnerable(p, version):
			return adoption.Vulnerable
		case versioning.Withdrawal(p, version) != nil:
			return adoption.Withdrawn
		case established != "" && versioning.Major(version) != "" && versioning.Compare(versioning.ForAdvisories(p, version), established) < 0:
			return adoption.Replaced
		}
		return adoption.None
	}

	lineOf := u.chooseLine(data, adoption.WithoutCommitsAndDates(p, downloads), line)
	var versions []string
	for _, d := range downloads {
		if u.Line == "" && concern(d.Key) != adoption.None || u.Line != "" && lineOf(d.Key) == u.Line {
			versions = append(versions, d.Key)
		}
	}
	if len(versions) == 0 {
		return u
	}

	byRelease := report.ReleaseDimension(p)
	by := [2]report.Dimension{report.ByCompany, byRelease}
	ofAllVersions, _ := s.Reports.Pairs(ctx, q, by, maxPairs) // the list is useful without them
	q.Filters, _ = ofVersions(byRelease, versions)
	pairs, err := s.Reports.Pairs(ctx, q, by, maxPairs)
	u.Failed = err != nil

	all, used := adoption.Users(pairs, concern), map[string]int64{}
	for _, pair := range pairs {
		used[pair.Keys[1]] += pair.Count
	}
	filter := data.filter(byRelease, slices.SortedFunc(maps.Keys(used), func(a, b string) int { return cmp.Or(cmp.Compare(used[b], used[a]), strings.Compare(a, b)) }))
	if u.Count = int64(len(all)); u.Count > 0 {
		data.AddFile("Companies with these versions", report.ByCompany, filter)
	}

	for i, user := range all {
		if user.Concern == adoption.Vulnerable {
			u.Vulnerable++
		}
		if i >= listLength {
			u.All = display.URL("/companies", filter)
			continue
		}
		u.Rows = append(u.Rows, userRow{
			User: user, Day: display.Day(user.Last, s.Now()), Moved: user.MovedTo(ofAllVersions),
			Href: display.URL(display.PackagePath(p), append(data.kept(), [][2]string{{"company", user.Company}, {"by", string(byRelease)}}...)),
			Tag:  map[adoption.Concern]string{adoption.Vulnerable: "vulnerable", adoption.Withdrawn: "withdrawn"}[user.Concern],
		})
	}
	return u
}

// chooseLine sets the chosen line and the links to others. A chosen major version also offers its minor ones. The returned
// function maps a version to its line.
func (u *users) chooseLine(data *listPage, downloads []report.Row, chosen string) func(version string) string {
	all, lineOf := adoption.Lines(downloads)
	major, _, isMinor := strings.Cut(chosen, ".")
	if isMinor {
		lineOf = versioning.Minor
	}

	lines := firstLines(all, major, chosen)
	if i := slices.Index(lines, major); i >= 0 {
		lines = slices.Insert(lines, i+1, firstLines(adoption.MinorLines(downloads, major), chosen)...)
	}
	if slices.Contains(lines, chosen) {
		u.Line = chosen
	}

	u.Lines = []page.Link{{Label: "Old", Href: data.At("line", ""), Current: u.Line == ""}}
	for _, l := range lines {
		u.Lines = append(u.Lines, page.Link{Label: l + ".x", Href: data.At("line", l), Current: l == u.Line})
	}
	return lineOf
}

// firstLines returns as many lines as there is room for, and the chosen ones.
func firstLines(all []string, chosen ...string) (lines []string) {
	for i, l := range all {
		if i < maxLines || slices.Contains(chosen, l) {
			lines = append(lines, l)
		}
	}
	return lines
}

// filter returns the URL parameters for the downloads of some versions in the page's period.
func (l *listPage) filter(by report.Dimension, versions []string) [][2]string {
	_, pairs := ofVersions(by, versions)
	return slices.Concat([][2]string{{"in", l.Package.ID}}, l.kept(), pairs)
}

// kept returns the URL parameters that links to statistics need to count as the page does: the period, time zone and bots.
func (l *listPage) kept() [][2]string {
	if l.Query().Bots {
		return append(l.Period(), [2]string{"bots", "1"})
	}
	return l.Period()
}
