// Package adoption says how fast the newest version of a package spreads, and who still uses old ones.
package adoption

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// Reports returns statistics. See [report.Reader].
type Reports interface {
	Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error)
}

const (
	year, week  = 364, 7 // in days
	maxVersions = 500
	fewest      = 20   // downloads in a week, for a share that means something
	similar     = 0.05 // difference between shares that count as equal
	oldAfter    = 90   // days since a version was replaced
)

var numbered = regexp.MustCompile(`^[vV]?(([0-9]+)(?:\.[0-9]+)?)(?:[.+-]|$)`)

// Minor returns the first two numbers of a version, and Major the first. Both are empty for tags such as latest.
func Minor(version string) string { return part(version, 1) }

// Major returns the first number of a version. See [Minor].
func Major(version string) string { return part(version, 2) }

func part(version string, i int) string {
	if m := numbered.FindStringSubmatch(version); m != nil {
		return m[i]
	}
	return ""
}

func isStable(r withdraw.Release) bool {
	return Minor(r.Version) != Major(r.Version) && !r.Pre && !releases.IsPreRelease(r.Version)
}

// Spread returns a sentence about the share of the newest minor version in the downloads of a query, and one that compares
// the last seven whole days of its period with the version before at the same age. Either may be empty. downloads are the
// query's by version, and listed are the releases, highest first.
func Spread(ctx context.Context, reports Reports, q report.Query, downloads []report.Row, listed []withdraw.Release, now time.Time) (headline, detail string, err error) {
	q.To, q.Zone = timex.Earliest(report.UTCDays(q.Period(), now).To, report.DaysAfter(now.UTC(), 0)), time.UTC
	q.From = report.DaysAfter(q.To, -year)
	series, err := reports.Stack(ctx, q, report.Day, report.ByMinorVersion, maxVersions)
	if err != nil {
		return "", "", err
	}
	all, of := make([]int64, year), map[string][]int64{}
	for _, v := range series {
		of[v.Key] = make([]int64, year)
		for day, n := range v.Counts[:min(len(v.Counts), year)] {
			of[v.Key][day], all[day] = n, all[day]+n
		}
	}
	var minors []string
	came := map[string]int{} // the day of the first release, if known; it may be before the year
	for _, r := range listed {
		if minor := Minor(r.Version); isStable(r) && of[minor] != nil {
			if !slices.Contains(minors, minor) {
				minors = append(minors, minor)
			}
			if first := firstDay(of[minor]); !r.Published.IsZero() {
				came[minor] = int(report.DaysAfter(r.Published.UTC(), 0).Sub(q.From).Hours() / 24)
			} else if first >= firstDay(all)+week {
				came[minor] = first
			}
		}
	}
	// share returns the counts of a version and of all in the week before a day, as far as the version existed.
	share := func(minor string, end int) (part, whole int64) {
		for day := max(end-week, came[minor], 0); day < end; day++ {
			part, whole = part+of[minor][day], whole+all[day]
		}
		return part, whole
	}
	if len(minors) == 0 {
		return "", "", nil
	}

	var newest, total int64
	for _, d := range downloads {
		if total += d.Count; Minor(d.Key) == minors[0] {
			newest += d.Count
		}
	}
	if total < fewest {
		return "", "", nil
	}
	headline = minors[0] + " has " + display.Percent(newest, total) + " of the downloads in this period."

	released, dated := came[minors[0]]
	if !dated || len(minors) < 2 {
		return headline, "", nil
	}
	before, dated := came[minors[1]]
	sameAge := before + year - released
	if !dated || sameAge > released { // later, it had a successor
		return headline, "", nil
	}

	part, whole := share(minors[0], year)
	was, wasOf := share(minors[1], sameAge)
	if min(whole, wasOf) < fewest {
		return headline, "", nil
	}

	pace := "as fast as"
	switch lead := float64(part)/float64(whole) - float64(was)/float64(wasOf); {
	case lead >= similar:
		pace = "faster than"
	case lead <= -similar:
		pace = "more slowly than"
	}
	return headline, "In its first " + age(year-released) + ", it has spread " + pace + " " + minors[1] + " did.", nil
}

func firstDay(counts []int64) int {
	return slices.IndexFunc(counts, func(n int64) bool { return n > 0 })
}

func age(days int) string {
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

// Established returns the highest version that has been out for 90 days, or "". Lower ones are old. Releases
// without a date count if they were downloaded in the first of the weeks, which are the last ones by version.
func Established(listed []withdraw.Release, weeks []report.ValueSeries, now time.Time) string {
	for _, r := range listed {
		downloaded := func(v report.ValueSeries) bool {
			return slices.Contains(append(slices.Clip(r.Tags), r.Version), v.Key) && firstDay(v.Counts) == 0
		}
		if isStable(r) && (r.Published.IsZero() && slices.ContainsFunc(weeks, downloaded) || !r.Published.IsZero() && r.Published.Before(now.AddDate(0, 0, -oldAfter))) {
			return r.Version
		}
	}
	return ""
}

// Lines returns the lines of the downloaded versions, the highest first, and the function that names a version's line.
// They are major versions, or minor ones if there is only one of those.
func Lines(downloads []report.Row) (lines []string, of func(version string) string) {
	for _, of = range []func(string) string{Major, Minor} {
		lines = nil
		for _, d := range downloads {
			if line := of(d.Key); line != "" && d.Count > 0 && !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
		if len(lines) > 1 {
			break
		}
	}
	slices.SortFunc(lines, func(a, b string) int { return releases.Compare(b, a) })
	return lines, of
}

// Notable returns downloaded versions in the order in which a chart should show them: the n highest, and then the
// others as given. Very rare ones may be typing errors, so they don't count as the highest.
func Notable(downloads []report.Row, n int) (list []string) {
	for _, d := range downloads {
		if Major(d.Key) != "" && d.Count*200 >= downloads[0].Count {
			list = append(list, d.Key)
		}
	}
	slices.SortFunc(list, func(a, b string) int { return releases.Compare(b, a) })
	list = list[:min(len(list), n)]
	for _, d := range downloads {
		if !slices.Contains(list, d.Key) {
			list = append(list, d.Key)
		}
	}
	return list
}

// Concern is why a version shouldn't be used any more. Higher ones are graver.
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
	Version   string // the one of most concern, or else the most downloaded
	Concern   Concern
	Others    int // further versions
	Downloads int64
	Last      time.Time // day
}

// Users combines pairs of company and version, which are sorted by count, and returns the companies with the
// most downloads first.
func Users(pairs []report.Pair, concern func(version string) Concern) (list []User) {
	at := map[string]int{}
	for _, p := range pairs {
		i, seen := at[p.Keys[0]]
		if !seen {
			i, at[p.Keys[0]], list = len(list), len(list), append(list, User{Company: p.Keys[0], Others: -1})
		}
		u := &list[i]
		if c := concern(p.Keys[1]); !seen || c > u.Concern {
			u.Version, u.Concern = p.Keys[1], c
		}
		if u.Others, u.Downloads = u.Others+1, u.Downloads+p.Count; p.Last.After(u.Last) {
			u.Last = p.Last
		}
	}
	slices.SortStableFunc(list, func(a, b User) int { return cmp.Compare(b.Downloads, a.Downloads) })
	return list
}
