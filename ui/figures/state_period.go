package figures

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"sort"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// period is the time range of a page: [From, To) in Zone.
type period struct {
	Key      string // a preset's, or "custom"
	From, To time.Time
	Step     report.Bucket
	Stepped  bool // the user chose Step
	Zone     *time.Location

	// ended is where the period ended before [period.untilNow] added the time since then. It is zero if nothing was added.
	ended time.Time
}

func (p period) span() report.Span { return report.Span{From: p.From, To: p.To} }

// named returns the period that its name stands for, without the time that [period.untilNow] added.
func (p period) named() period {
	if !p.ended.IsZero() {
		p.To, p.ended = p.ended, time.Time{}
	}
	return p
}

// presets are in the order of the menu: the periods of hours, then those of whole days.
var presets = append([]trend.Preset{{Key: todayPeriod, Name: "Today"}, {Key: lastHours, Name: "Last 24 hours"}}, trend.Presets...)

// presetOf returns the preset with a key, or zero.
func presetOf(key string) trend.Preset {
	return slicesx.Find(presets, func(p trend.Preset) bool { return p.Key == key })
}

// chosenSteps are the buckets that users can choose.
var chosenSteps = []report.Bucket{report.Day, report.Week, report.Month}

const (
	defaultPeriod = "28d"
	customPeriod  = "custom"
	todayPeriod   = "today"
	lastHours     = "24h"
	allTime       = trend.AllTime

	// firstYear is the earliest year, because the previous period is queried as well, and the
	// store treats the year 1 as no limit.
	firstYear = 1990
)

// Layouts of from and to. A date means the whole day, so as an end it includes the day.
const (
	dateLayout = time.DateOnly
	hourLayout = "2006-01-02T15:04"
)

// parsePeriod returns the period for the URL parameters period, from, to, step and tz. For invalid
// values it uses the default and returns notices for the page.
func parsePeriod(v url.Values, now time.Time) (period, []string) {
	var notices []string
	zone, ok := report.ParseZone(v.Get("tz"))
	if !ok {
		notices = append(notices, fmt.Sprintf("The time zone “%s” is not valid, so times are in UTC.", clip(v.Get("tz"))))
	}
	step := report.Bucket(v.Get("step"))
	if step != "" && !slices.Contains(chosenSteps, step) {
		notices, step = append(notices, fmt.Sprintf("The step “%s” is not valid. Use day, week or month.", clip(string(step)))), ""
	}
	if v.Get("from") != "" || v.Get("to") != "" {
		p, problem := parseCustom(v.Get("from"), v.Get("to"), zone)
		if problem == "" {
			return p.in(step), notices
		}
		notices = append(notices, problem+" Showing the last 28 days.")
	}
	key := cmp.Or(v.Get("period"), defaultPeriod)
	if presetOf(key).Key == "" {
		notices, key = append(notices, fmt.Sprintf("The period “%s” is not valid. Showing the last 28 days.", clip(key))), defaultPeriod
	}
	return presetPeriod(key, now, zone).in(step), notices
}

// presetPeriod returns the period of a preset as of now.
func presetPeriod(key string, now time.Time, zone *time.Location) period {
	now = now.In(zone)
	p := period{Key: key, Step: report.Hour, Zone: zone}

	switch key {
	case lastHours:
		p.To = now.Truncate(time.Hour).Add(time.Hour)
		p.From = p.To.Add(-24 * time.Hour)
	case todayPeriod:
		p.From, p.To = report.DaysAfter(now, 0), report.Hour.Next(report.Hour.Start(now))
	default:
		days := presetOf(key).Span(now)
		p.From, p.To, p.Step = days.From, days.To, stepFor(days.To.Sub(days.From))
	}

	if key == trend.TwelveMonths {
		p.Step = report.Month
	}
	return p
}

// in returns the period with the bucket size that the user chose, if any. Its bounds stay, so that it has one total.
func (p period) in(step report.Bucket) period {
	if step == "" || step == p.Step && p.Key != allTime {
		return p
	}
	p.Step, p.Stepped = step, true
	return p
}

// untilNow returns the period with the rest of today, if it ends earlier only to have whole days.
// Its start stays, so that "28 days" begins on the same day on every page.
func (p period) untilNow(now time.Time) period {
	of := presetOf(p.Key)
	if p.current(now) || !of.IsOngoing() {
		return p
	}
	if of.Days > 0 {
		p.ended = p.To
	}
	p.To = report.DaysAfter(now.In(p.Zone), 1)
	return p
}

// parseCustom returns the period between two dates or hours, or a sentence about what is wrong with them.
func parseCustom(from, to string, zone *time.Location) (p period, problem string) {
	f, errFrom := report.ParseTime(from, hourLayout, zone, false)
	t, errTo := report.ParseTime(to, hourLayout, zone, true)
	switch {
	case errFrom != nil:
		return p, fmt.Sprintf("The start date %q is not valid. Use a date like 2026-11-24.", clip(from))
	case errTo != nil:
		return p, fmt.Sprintf("The end date %q is not valid. Use a date like 2026-11-24.", clip(to))
	case !f.Before(t):
		return p, "The end date is before the start date."
	case f.Year() < firstYear:
		return p, fmt.Sprintf("There is no data before %d.", firstYear)
	case t.Sub(f) > report.MaxPeriod:
		return p, "The period is longer than ten years."
	}
	return period{Key: customPeriod, From: f, To: t, Zone: zone, Step: stepFor(t.Sub(f))}, ""
}

// stepFor returns the buckets for a period of a length.
func stepFor(length time.Duration) report.Bucket {
	switch days := int((length + time.Hour).Hours() / 24); { // clocks may have been set forward
	case days <= 3:
		return report.Hour
	case days < explain.WeeksFrom:
		return report.Day
	case days < 2*365:
		return report.Week
	default:
		return report.Month
	}
}

// days returns the length in calendar days, or zero if it isn't a whole number.
func (p period) days() int { return report.WholeDays(p.From, p.To) }

// shifted returns the period n lengths later, or earlier for n < 0. Days stay whole when clocks
// change.
func (p period) shifted(n int) period {
	p = p.named()
	q := p
	q.Key = customPeriod
	if p.Key == todayPeriod {
		q.From, q.To = report.DaysAfter(p.From, n), report.DaysAfter(p.From, n+1)
		return q
	}
	if m := p.months(); m > 0 {
		q.From, q.To = trend.MonthsAfter(p.From, n*m), trend.MonthsAfter(p.From, (n+1)*m)
		return q
	}
	if d := p.days(); d > 0 {
		q.From, q.To = report.DaysAfter(p.From, n*d), report.DaysAfter(p.To, n*d)
		return q
	}
	span := p.To.Sub(p.From) * time.Duration(n)
	q.From, q.To = p.From.Add(span), p.To.Add(span)
	return q
}

// months returns the length in calendar months, or zero if the period isn't about whole ones.
func (p period) months() int {
	return presetOf(p.Key).Rule(p.named().span()).Months
}

// rule returns what the period is compared with.
func (p period) rule(with trend.With) trend.Rule {
	r := presetOf(p.Key).Rule(p.named().span())
	if r.With == trend.Nothing {
		return r
	}

	r.With = with
	if !p.ended.IsZero() {
		r.Weeks = p.named().days() / 7
	}
	return r
}

// comparedName is the name of the period that a page is compared with.
type comparedName struct {
	preposition string // places a figure in the period: "in", "on" or "at"
	text        string // without an article: "previous 28 days"
}

// compared returns the whole period to compare with, and its name. ok is false if none exists.
func (p period) compared(with trend.With, now time.Time) (q period, name comparedName, ok bool) {
	q = p.named()
	q.Key = customPeriod

	rule := p.rule(with)
	earlier, byMonths := rule.Earlier(p.span(), now), rule.ByMonths(p.span(), now)
	weeks := int(p.From.Sub(earlier.From).Round(24*time.Hour) / (7 * 24 * time.Hour))
	isAdjacent := rule.Weeks > 0 || rule.Months == 0 && !earlier.To.Before(p.From)

	switch {
	case rule.With == trend.Nothing:
		return q, comparedName{}, false
	case with == trend.YearBefore && !byMonths:
		name = comparedName{"on", "same weekdays a year earlier"}
	case with == trend.YearBefore && rule.Months == 1:
		name = comparedName{"in", "same month a year earlier"}
	case with == trend.YearBefore:
		name = comparedName{"in", "same months a year earlier"}
	case byMonths || isAdjacent:
		name = comparedName{"in", "previous " + p.Length()}
	case weeks == 1:
		name = comparedName{"at", "same time a week earlier"}
	default:
		name = comparedName{"on", "same weekdays " + strconv.Itoa(weeks) + " weeks earlier"}
	}

	q.From, q.To = earlier.From, earlier.To
	return q, name, true
}

// byDate aligns the daily counts of the year before with the period's days by date, because 29 February shifts their positions.
// For any other comparison, it returns counts unchanged.
func (p period) byDate(earlier period, counts []int64) []int64 {
	if p.Step != report.Day || !trend.MonthsAfter(earlier.From, 12).Equal(p.From) || earlier.From.Day() != 1 {
		return counts
	}
	starts := earlier.buckets()
	var placed []int64
	for _, day := range p.buckets() {
		n, then := int64(report.Unknown), report.StartOfDay(day.Year()-1, day.Month(), day.Day(), p.Zone)
		if i := bucketOf(starts, then); then.Day() == day.Day() && then.Before(earlier.To) {
			n = counts[i]
		}
		placed = append(placed, n)
	}
	return placed
}

// current reports whether the period includes now, so that new events change it.
func (p period) current(now time.Time) bool {
	return !now.Before(p.From) && now.Before(p.To)
}

// values returns the period as URL parameters.
func (p period) values() [][2]string {
	var v [][2]string
	switch {
	case p.Key == customPeriod && p.days() > 0:
		v = append(v, [2]string{"from", p.From.Format(dateLayout)}, [2]string{"to", report.DaysAfter(p.To, -1).Format(dateLayout)})
	case p.Key == customPeriod:
		v = append(v, [2]string{"from", p.From.Format(hourLayout)}, [2]string{"to", p.To.Format(hourLayout)})
	case p.Key != defaultPeriod:
		v = append(v, [2]string{"period", p.Key})
	}
	if p.Stepped {
		v = append(v, [2]string{"step", string(p.Step)})
	}
	if p.Zone != time.UTC {
		v = append(v, [2]string{"tz", p.Zone.String()})
	}
	return v
}

// String returns the period for people: "28 Oct – 24 Nov 2026".
func (p period) String() string {
	if !p.ended.IsZero() {
		return p.named().String() + " and today"
	}

	first, last, layout := p.From, p.To, ", 15:04"
	if p.days() > 0 {
		last, layout = report.DaysAfter(last, -1), ""
	}
	switch {
	case p.Key == todayPeriod || p.days() == 1:
		return first.Format("Monday, 2 January 2006")
	case first.Year() == last.Year():
		return first.Format("2 Jan"+layout) + " – " + last.Format("2 Jan 2006"+layout)
	}
	return first.Format("2 Jan 2006"+layout) + " – " + last.Format("2 Jan 2006"+layout)
}

// Length returns the length of the period: "28 days".
func (p period) Length() string {
	p = p.named()
	switch months, days := p.months(), p.days(); {
	case p.Key == todayPeriod || months == 0 && days == 1:
		return "day"
	case months == 1:
		return "month"
	case months > 1:
		return strconv.Itoa(months) + " months"
	case p.Step == report.Week && days > 7 && days%7 == 0:
		return strconv.Itoa(days/7) + " weeks"
	case days > 1:
		return strconv.Itoa(days) + " days"
	}
	return display.Plural(int64(p.To.Sub(p.From).Hours()), "hour", "hours")
}

// clip shortens untrusted text before it is displayed.
func clip(s string) string { return clipTo(s, 40) }

// clipTo shortens a text to a number of letters.
func clipTo(s string, limit int) string {
	if r := []rune(s); len(r) > limit {
		return string(r[:limit]) + "…"
	}
	return s
}

// buckets returns the starts of the buckets of a period, oldest first.
func (p period) buckets() []time.Time {
	var starts []time.Time
	for t := p.Step.Start(p.From); t.Before(p.To); t = p.Step.Next(t) {
		starts = append(starts, t)
	}
	return starts
}

// bucket returns the part of the period that lies in the bucket beginning at start.
func (p period) bucket(start time.Time) period {
	return period{Key: customPeriod, From: timex.Latest(start, p.From), To: timex.Earliest(p.Step.Next(start), p.To), Zone: p.Zone}
}

// partial returns a label for the bucket beginning at start: "so far" if it is still in progress, "in part" if the period covers
// only some of it, and "" if it is whole.
func (p period) partial(start, now time.Time) string {
	switch part, end := p.bucket(start), p.Step.Next(start); {
	case part.To.After(now):
		return "so far"
	case part.From.After(start) || part.To.Before(end):
		return "in part"
	}
	return ""
}

// bucketOf returns the index of the bucket that contains a time, or -1 if it is before them.
func bucketOf(starts []time.Time, t time.Time) int {
	return sort.Search(len(starts), func(i int) bool { return starts[i].After(t) }) - 1
}

// fill returns the count of each bucket. A point between two starts belongs to the earlier
// bucket.
func fill(starts []time.Time, points []report.Point) []int64 {
	counts := make([]int64, len(starts))
	for _, p := range points {
		if i := bucketOf(starts, p.Time); i >= 0 {
			counts[i] += p.Count
		}
	}
	return counts
}

// bucketLayouts format the start of a bucket: as its full name, and as a short one for the axis.
var bucketLayouts = map[report.Bucket]struct{ full, short string }{
	report.Hour:  {"Mon 2 Jan, 15:04", "15:04"},
	report.Day:   {"Mon 2 Jan 2006", "2 Jan"},
	report.Week:  {"Week of 2 Jan 2006", "2 Jan"},
	report.Month: {"January 2006", "Jan 2006"},
}
