package figures

import (
	"cmp"
	"fmt"
	"net/url"
	"sort"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// period is the time range of a page: [From, To) in Zone.
type period struct {
	Key      string // a preset's, or "custom"
	From, To time.Time
	Step     report.Bucket
	Zone     *time.Location
}

// preset is a period that depends on the current time.
type preset struct {
	Key   string
	Label string // empty: the period is in the menu, with its name
	Name  string
	days  int // zero: see ending
}

var presets = []preset{
	{"24h", "24 h", "Last 24 hours", 0},
	{"7d", "7 d", "Last 7 days", 7},
	{"28d", "28 d", "Last 28 days", 28},
	{"90d", "90 d", "Last 90 days", 90},
	{todayPeriod, "", "Today", 0},
	{lastWeek, "", "Last week", 0},
	{thisMonth, "", "This month", 0},
	{lastMonth, "", "Last month", 0},
	{twelveMonths, "", "12 months", 0},
	{allTime, "", "All time", 0},
}

const (
	defaultPeriod = "28d"
	customPeriod  = "custom"
	todayPeriod   = "today"
	lastWeek      = "last-week"
	thisMonth     = "this-month"
	lastMonth     = "last-month"
	twelveMonths  = "12-months"
	allTime       = "all"

	// allMonths is the length of "All time" until the first event is known.
	allMonths = 119

	// firstYear is the earliest year, because the previous period is queried as well, and the
	// store treats the year 1 as no limit.
	firstYear = 1990
)

// Layouts of from and to. A date means the whole day, so as an end it includes the day.
const (
	dateLayout = time.DateOnly
	hourLayout = "2006-01-02T15:04"
)

// parsePeriod returns the period for the URL parameters period, from, to and tz. For invalid
// values it uses the default and returns notices for the page.
func parsePeriod(v url.Values, now time.Time) (period, []string) {
	var notices []string
	zone, ok := report.ParseZone(v.Get("tz"))
	if !ok {
		notices = append(notices, fmt.Sprintf("The time zone “%s” is not valid, so times are in UTC.", clip(v.Get("tz"))))
	}
	if v.Get("from") != "" || v.Get("to") != "" {
		p, problem := parseCustom(v.Get("from"), v.Get("to"), zone)
		if problem == "" {
			return p, notices
		}
		notices = append(notices, problem+" Showing the last 28 days.")
	}
	key := cmp.Or(v.Get("period"), defaultPeriod)
	for _, p := range presets {
		if p.Key == key {
			return p.ending(now, zone), notices
		}
	}
	notices = append(notices, fmt.Sprintf("The period “%s” is not valid. Showing the last 28 days.", clip(key)))
	p, _ := parsePeriod(url.Values{"tz": {v.Get("tz")}}, now)
	return p, notices
}

// ending returns a preset's period. Its last hour or day contains now, except for the last week and
// month.
func (p preset) ending(now time.Time, zone *time.Location) period {
	now = now.In(zone)
	month := report.Month.Start(now)
	q := period{Key: p.Key, To: report.DaysAfter(now, 1), Step: report.Day, Zone: zone}
	switch p.Key {
	case "24h":
		q.To, q.Step = now.Truncate(time.Hour).Add(time.Hour), report.Hour
		q.From = q.To.Add(-24 * time.Hour)
	case todayPeriod:
		q.From, q.To, q.Step = report.DaysAfter(now, 0), report.Hour.Next(report.Hour.Start(now)), report.Hour
	case lastWeek:
		q.To = report.Week.Start(now)
		q.From = report.DaysAfter(q.To, -7)
	case thisMonth:
		q.From = month
	case lastMonth:
		q.From, q.To = monthsAfter(month, -1), month
	case twelveMonths:
		q.From, q.Step = monthsAfter(month, -11), report.Month
	case allTime:
		q.From, q.Step = monthsAfter(month, -allMonths), report.Month
	default:
		q.From = report.DaysAfter(q.To, -p.days)
	}
	return q
}

// monthsAfter returns the start of the month that is n months after that of t.
func monthsAfter(t time.Time, n int) time.Time {
	return report.StartOfDay(t.Year(), t.Month()+time.Month(n), 1, t.Location())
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
	switch days := int(length.Hours() / 24); {
	case days <= 3:
		return report.Hour
	case days <= 183:
		return report.Day
	case days <= 2*366:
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
	q := p
	q.Key = customPeriod
	if p.Key == todayPeriod {
		q.From, q.To = report.DaysAfter(p.From, n), report.DaysAfter(p.From, n+1)
		return q
	}
	if m := p.months(); m > 0 {
		q.From, q.To = monthsAfter(p.From, n*m), monthsAfter(p.From, (n+1)*m)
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
	switch p.Key {
	case thisMonth, lastMonth:
		return 1
	case twelveMonths:
		return 12
	}
	if p.days() == 0 || p.From.Day() != 1 || p.To.Day() != 1 {
		return 0
	}
	return (p.To.Year()-p.From.Year())*12 + int(p.To.Month()-p.From.Month())
}

// comparison is what a period is compared with, as the URL parameter "compare".
type comparison string

const (
	withPrevious comparison = ""
	withLastYear comparison = "year"
	withNothing  comparison = "none"
)

// compared returns the period to compare with, and its name: "previous 28 days". It has the same
// weekdays, except that months are compared with months. ok is false if none exists.
func (p period) compared(with comparison) (q period, name string, ok bool) {
	months, days := p.months(), p.days()
	q = p
	q.Key = customPeriod
	if with == withNothing || p.Key == allTime {
		return q, "", false
	}
	if months > 0 {
		name = "previous month"
		if months > 1 {
			name = "previous " + strconv.Itoa(months) + " months"
		}
		if with == withLastYear {
			if name = "same months a year before"; months == 1 {
				name = "same month a year before"
			}
			months = 12
		}
		q.From = monthsAfter(p.From, -months)
		q.To = monthsAfter(p.To, -months)
		if day := p.To.Day(); day > 1 { // the month isn't over, and the other may be shorter
			next := monthsAfter(q.To, 1)
			if q.To = report.DaysAfter(q.To, day-1); q.To.After(next) {
				q.To = next
			}
		}
		return q, name, true
	}
	back := max((days+6)/7*7, 7)
	if days == 0 {
		back = max((int(p.To.Sub(p.From).Hours()/24)+6)/7*7, 7)
	}
	switch {
	case with == withLastYear:
		back, name = 364, "same weekdays a year before"
	case days >= 7:
		name = "previous " + p.Length()
	default:
		name = "same time a week before"
	}
	q.From, q.To = daysBefore(p.From, back), daysBefore(p.To, back)
	return q, name, true
}

// daysBefore returns the same time of day n days before.
func daysBefore(t time.Time, n int) time.Time {
	if t.Equal(report.DaysAfter(t, 0)) {
		return report.DaysAfter(t, -n)
	}
	return t.AddDate(0, 0, -n)
}

// soFar returns the part of the period that corresponds to the part of the page's one until now.
func (p period) soFar(page period, now time.Time) period {
	if page.current(now) {
		if end := report.SoFar(p.From, page.From, now); end.Before(p.To) {
			p.To = end
		}
	}
	return p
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
	if p.Zone != time.UTC {
		v = append(v, [2]string{"tz", p.Zone.String()})
	}
	return v
}

// String returns the period for people: "28 Oct – 24 Nov 2026".
func (p period) String() string {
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
	switch months, days := p.months(), p.days(); {
	case p.Key == todayPeriod || months == 0 && days == 1:
		return "day"
	case months == 1:
		return "month"
	case months > 1:
		return strconv.Itoa(months) + " months"
	case days > 1:
		return strconv.Itoa(days) + " days"
	}
	return strconv.Itoa(int(p.To.Sub(p.From).Hours())) + " hours"
}

// clip shortens untrusted text before it is displayed.
func clip(s string) string {
	const limit = 40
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

// fill returns the count of each bucket. A point between two starts belongs to the earlier
// bucket.
func fill(starts []time.Time, points []report.Point) []int64 {
	counts := make([]int64, len(starts))
	for _, p := range points {
		i := sort.Search(len(starts), func(i int) bool { return starts[i].After(p.Time) }) - 1
		if i >= 0 {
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
