// Package adoption reports how fast the newest version of a package spreads, and who still uses old ones.
package adoption

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

const (
	week = 7 // days
	year = 52 * week

	maxVersions  = 500
	minDownloads = 20   // fewest downloads in a week for which a share is meaningful
	minLead      = 0.05 // shares with a smaller difference count as equal
	oldAfter     = 90   // days since a version was replaced
)

func isStable(r withdraw.Release) bool {
	hasMinor := versioning.Minor(r.Version) != ""
	return hasMinor && !r.Pre && !versioning.IsPreRelease(r.Version)
}

// Spread returns a sentence about how fast the newest minor version is adopted, or "". It compares that version's share at the end of
// the query's period with the previous version's share at the same age. The releases must be sorted with the highest version first.
func Spread(ctx context.Context, reports *report.Client, p *catalog.Package, q report.Query, listed []withdraw.Release, now time.Time) (string, error) {
	q.To = LastWeek(q.Period(), now).To
	q.From = report.DaysAfter(q.To, -year)
	q.Zone = time.UTC

	series, err := minorSeries(ctx, reports, p, q)
	if err != nil {
		return "", err
	}

	h := newHistory(series)
	h.addReleases(listed, q.From)
	return h.comparePace(), nil
}

// minorSeries returns the daily downloads by minor version. An image can have several series with the same key.
func minorSeries(ctx context.Context, reports *report.Client, p *catalog.Package, q report.Query) ([]report.ValueSeries, error) {
	if p.Type != catalog.Docker {
		return reports.Stack(ctx, q, report.Day, report.ByMinorVersion, maxVersions)
	}

	series, err := reports.Stack(ctx, q, report.Day, report.ByResolvedVersion, maxRecorded)
	return slicesx.Map(series, func(v report.ValueSeries) report.ValueSeries {
		v.Key = versioning.Minor(versioning.OfTag(v.Key))
		return v
	}), err
}

// history holds one year of daily downloads. Days are numbered from the start of that year.
type history struct {
	all     []int64            // by day
	byMinor map[string][]int64 // by minor version and day

	minors     []string       // stable minor versions with downloads, highest first
	releasedOn map[string]int // the day of a minor version's first release, if known; it may be before the year
}

func newHistory(series []report.ValueSeries) *history {
	h := &history{all: make([]int64, year), byMinor: map[string][]int64{}, releasedOn: map[string]int{}}
	for _, v := range series {
		if h.byMinor[v.Key] == nil {
			h.byMinor[v.Key] = make([]int64, year)
		}
		for day, n := range v.Counts[:min(len(v.Counts), year)] {
			h.byMinor[v.Key][day] += n
			h.all[day] += n
		}
	}
	return h
}

// addReleases sets h.minors and h.releasedOn. The releases are sorted highest first, so each minor version's earliest release is
// visited last and determines its release day. The parameter "start" is the first day of the history.
func (h *history) addReleases(listed []withdraw.Release, start time.Time) {
	for _, r := range listed {
		minor := versioning.Minor(r.Version)
		if !isStable(r) || h.byMinor[minor] == nil {
			continue
		}

		if !slices.Contains(h.minors, minor) {
			h.minors = append(h.minors, minor)
		}

		// If the release has no date, use the day of the first download. Don't do so in the first week of counting, when the
		// version may already have been out for a long time.
		firstDownload := firstDay(h.byMinor[minor])
		if !r.Published.IsZero() {
			h.releasedOn[minor] = int(report.DaysAfter(r.Published.UTC(), 0).Sub(start).Hours() / 24)
		} else if firstDownload >= firstDay(h.all)+week {
			h.releasedOn[minor] = firstDownload
		}
	}
}

// weekBefore returns the downloads of a minor version and of all versions in the week before a day. It skips the days before the
// version's release.
func (h *history) weekBefore(minor string, end int) (part, whole int64) {
	for day := max(end-week, h.releasedOn[minor], 0); day < end; day++ {
		part += h.byMinor[minor][day]
		whole += h.all[day]
	}
	return part, whole
}

// comparePace returns the sentence that compares the newest minor version with the previous one at the same age, or "".
func (h *history) comparePace() string {
	if len(h.minors) < 2 {
		return ""
	}

	newest, previous := h.minors[0], h.minors[1]
	newestDay, newestIsDated := h.releasedOn[newest]
	previousDay, previousIsDated := h.releasedOn[previous]
	if !newestIsDated || !previousIsDated {
		return ""
	}

	age := year - newestDay
	sameAgeDay := previousDay + age
	if sameAgeDay > newestDay {
		return "" // at that age, the previous version already had a successor
	}

	part, whole := h.weekBefore(newest, year)
	previousPart, previousWhole := h.weekBefore(previous, sameAgeDay)
	if min(whole, previousWhole) < minDownloads {
		return ""
	}

	lead := float64(part)/float64(whole) - float64(previousPart)/float64(previousWhole)
	pace := "as fast as"
	switch {
	case math.Abs(lead) < minLead:
	case math.Abs(lead) <= chanceLead(part+previousPart, whole, previousWhole):
		return "" // "as fast as" would claim too much as well
	case lead > 0:
		pace = "faster than"
	default:
		pace = "more slowly than"
	}
	return "In its first " + formatAge(age) + ", " + newest + " has spread " + pace + " " + previous + " did."
}

// chanceLead returns the largest difference between two shares that chance explains. The shares are of a and b downloads, and
// "parts" is the sum of their numerators.
func chanceLead(parts, a, b int64) float64 {
	pooled := float64(parts) / float64(a+b)
	variance := pooled * (1 - pooled) * (1/float64(a) + 1/float64(b))
	return report.ChanceDeviations * math.Sqrt(variance)
}

// firstDay returns the index of the first count above zero, or -1.
func firstDay(counts []int64) int {
	return slices.IndexFunc(counts, func(n int64) bool { return n > 0 })
}

func formatAge(days int) string {
	switch {
	case days < 2*week:
		return display.Plural(int64(days), "day", "days")
	case days < 26*week:
		return strconv.Itoa(days/week) + " weeks"
	}
	return strconv.Itoa(days*12/365) + " months"
}

// EstablishedWeeks is the number of weeks that [Established] needs.
const EstablishedWeeks = 13

// Established returns the highest version that has been out for 90 days, or "". Lower versions count as old. The parameter
// "weeks" holds each version's weekly downloads for the last [EstablishedWeeks] weeks. A release without a date qualifies if it
// was downloaded in the first of these weeks.
func Established(listed []withdraw.Release, weeks []report.ValueSeries, now time.Time) string {
	for _, r := range listed {
		if isStable(r) && isOutLongEnough(r, weeks, now) {
			return r.Version
		}
	}
	return ""
}

// isOutLongEnough reports whether a release is more than oldAfter days old. See [Established] for the parameter "weeks".
func isOutLongEnough(r withdraw.Release, weeks []report.ValueSeries, now time.Time) bool {
	if !r.Published.IsZero() {
		return r.Published.Before(now.AddDate(0, 0, -oldAfter))
	}

	return slices.ContainsFunc(weeks, func(v report.ValueSeries) bool {
		isOfRelease := v.Key == r.Version || slices.Contains(r.Tags, v.Key)
		return isOfRelease && firstDay(v.Counts) == 0
	})
}

// Lines returns the release lines of the downloaded versions, highest first, and a function that maps a version to its line. Lines
// are major versions, or minor versions if only one major version was downloaded.
func Lines(downloads []report.Row) (lines []string, of func(version string) string) {
	majors := downloadedLines(downloads, versioning.Major)
	if len(majors) > 1 {
		return majors, versioning.Major
	}
	return downloadedLines(downloads, versioning.Minor), versioning.Minor
}

// MinorLines returns the downloaded minor versions of a major version, the highest first.
func MinorLines(downloads []report.Row, major string) []string {
	return slices.DeleteFunc(downloadedLines(downloads, versioning.Minor), func(line string) bool { return !strings.HasPrefix(line, major+".") })
}

// downloadedLines returns the lines that have downloads, the highest first.
func downloadedLines(downloads []report.Row, lineOf func(version string) string) (lines []string) {
	for _, d := range downloads {
		line := lineOf(d.Key)
		if line != "" && d.Count > 0 && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}

	slices.SortFunc(lines, highestFirst)
	return lines
}

func highestFirst(a, b string) int { return versioning.Compare(b, a) }

// Notable returns downloaded versions in the order in which a chart should show them: the n highest, and then the others in their
// original order. Rarely downloaded versions may be typos, so they are never among the n highest.
func Notable(downloads []report.Row, n int) (list []string) {
	for _, d := range downloads {
		if versioning.Major(d.Key) != "" && !isRare(d, downloads[0]) {
			list = append(list, d.Key)
		}
	}

	slices.SortFunc(list, highestFirst)
	list = list[:min(len(list), n)]

	for _, d := range downloads {
		if !slices.Contains(list, d.Key) {
			list = append(list, d.Key)
		}
	}
	return list
}

// Concern is why a version shouldn't be used any more. Higher values are more serious.
type Concern int

// The concerns.
const (
	None Concern = iota
	Replaced
	Withdrawn
	Vulnerable
)

// User is a company that has downloaded some versions.
type User struct {
	Company   string
	Version   string // the version with the most serious concern; in a tie, the most downloaded
	Concern   Concern
	Others    int // number of other versions that it downloaded
	Downloads int64
	Last      time.Time // day of its last download
}

// Users combines pairs of company and version, which are sorted by count, and returns the companies with the
// most downloads first.
func Users(pairs []report.Pair, concern func(version string) Concern) (list []User) {
	indexes := map[string]int{}
	for _, p := range pairs {
		company, version := p.Keys[0], p.Keys[1]
		c := concern(version)

		i, ok := indexes[company]
		if !ok {
			indexes[company] = len(list)
			list = append(list, User{Company: company, Version: version, Concern: c, Downloads: p.Count, Last: p.Last})
			continue
		}

		u := &list[i]
		u.Others++
		u.Downloads += p.Count
		if c > u.Concern {
			u.Version, u.Concern = version, c
		}
		if p.Last.After(u.Last) {
			u.Last = p.Last
		}
	}

	slices.SortStableFunc(list, func(a, b User) int { return cmp.Compare(b.Downloads, a.Downloads) })
	return list
}

// MovedTo returns the version that the company downloaded most recently, provided that this was at least a week after u.Last.
// Otherwise, it returns "". Each pair is a company and a version.
func (u User) MovedTo(pairs []report.Pair) (version string) {
	last := u.Last.AddDate(0, 0, 6)
	for _, p := range pairs {
		if p.Keys[0] == u.Company && p.Last.After(last) && versioning.Major(p.Keys[1]) != "" {
			version, last = p.Keys[1], p.Last
		}
	}
	return version
}
