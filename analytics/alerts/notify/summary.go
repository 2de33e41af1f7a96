package notify

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// Summary has the numbers of a week or month.
type Summary struct {
	From     string  `json:"from"` // first day, as 2026-12-14
	To       string  `json:"to"`   // last day
	Measure  string  `json:"measure"`
	Count    int64   `json:"count"`
	Previous int64   `json:"previous"`       // count of the week or month before
	Top      []Count `json:"top"`            // versions of a package, or packages of an owner
	Days     []Count `json:"days,omitempty"` // each day, oldest first; the name is the date
}

// Count is a row of a message.
type Count struct {
	Name  string `json:"name"`
	Count int64  `json:"count"`
}

const day = 24 * time.Hour

// weekOf returns the Monday of a time's week, in UTC.
func weekOf(t time.Time) time.Time {
	t = t.UTC().Truncate(day)
	return t.AddDate(0, 0, -(int(t.Weekday())+6)%7)
}

// monthOf returns the first day of a time's month, in UTC.
func monthOf(t time.Time) time.Time {
	return report.Month.Start(t.UTC())
}

// period is the time of a summary, from its first day until to, with the period before.
type period struct {
	kind              Kind
	when              string // "last week"
	before            string // "the week before"
	earlier, from, to time.Time
}

func lastWeek(now time.Time) period {
	to := weekOf(now)
	return period{WeeklySummary, "last week", "the week before", to.AddDate(0, 0, -14), to.AddDate(0, 0, -7), to}
}

func lastMonth(now time.Time) period {
	to := monthOf(now)
	from := to.AddDate(0, -1, 0)
	return period{MonthlySummary, "in " + from.Format("January"), "the month before", to.AddDate(0, -2, 0), from, to}
}

// topRows is the length of the list in a summary.
const topRows = 5

// summary returns the message about a period.
func (s *Service) summary(ctx context.Context, about subject, p period) (Message, error) {
	m := newMessage(p.kind, about, s.opts.Now())
	q := s.query(about, p.from, p.to)
	last := p.to.AddDate(0, 0, -1)
	sum := &Summary{From: p.from.Format(time.DateOnly), To: last.Format(time.DateOnly), Measure: string(q.Measure)}
	m.Summary = sum
	failed := func(err error) (Message, error) { return m, fmt.Errorf("%s of %s: %w", p.kind, about.name, err) }
	var err error
	if sum.Count, err = s.count(ctx, q); err != nil {
		return failed(err)
	}
	if sum.Previous, err = s.count(ctx, s.query(about, p.earlier, p.from)); err != nil {
		return failed(err)
	}
	days, err := s.days(ctx, q)
	if err != nil {
		return failed(err)
	}
	for i, n := range days {
		sum.Days = append(sum.Days, Count{p.from.AddDate(0, 0, i).Format(time.DateOnly), n})
	}
	by, heading := report.ByPackage, "Top packages"
	if about.packageID != "" {
		by, heading = report.ByVersion, "Top versions"
	}
	rows, err := s.opts.Reports.Top(ctx, q, by, topRows)
	if err != nil {
		return failed(err)
	}
	for _, row := range rows {
		row.Label = cmp.Or(row.Label, "unknown")
		sum.Top = append(sum.Top, Count{row.Label, row.Count})
	}
	count := countInWords(sum.Count, sum.Measure)
	m.Title = about.name + ": " + count + " " + p.when
	m.Text = count + " from " + p.from.Format("2 January") + " to " + last.Format("2 January 2006") + change(sum.Count, sum.Previous, p.before) + "." +
		table(heading, sum.Top)
	return m, nil
}

// count returns the total of a query's measure.
func (s *Service) count(ctx context.Context, q report.Query) (int64, error) {
	t, err := s.opts.Reports.Totals(ctx, q)
	if q.Measure == report.Events {
		return t.Events, err
	}
	return t.Downloads, err
}

// days returns the counts of each day of a query.
func (s *Service) days(ctx context.Context, q report.Query) ([]int64, error) {
	points, err := s.opts.Reports.Series(ctx, q, report.Day)
	days := make([]int64, int(q.To.Sub(q.From)/day))
	for _, p := range points {
		if i := int(p.Time.Sub(q.From) / day); i >= 0 && i < len(days) {
			days[i] += p.Count
		}
	}
	return days, err
}

// countInWords returns a number of downloads or events in words.
func countInWords(n int64, measure string) string {
	if n == 0 {
		return "No " + measure
	}
	return display.Plural(n, strings.TrimSuffix(measure, "s"), measure)
}

// table returns rows as the last paragraph of a text, or "" if there are none.
func table(heading string, rows []Count) string {
	if len(rows) == 0 {
		return ""
	}
	text := "\n\n" + heading + ":"
	for _, row := range rows {
		text += "\n" + row.Name + ": " + display.Number(row.Count)
	}
	return text
}

// change compares a count with that of an earlier period, such as "the week before".
func change(now, before int64, than string) string {
	switch percent := percentage(now, before); {
	case now == before:
		return ", as in " + than
	case before == 0:
		return ", after none in " + than
	case percent == "0%":
		return ", about as in " + than + " (" + display.Number(before) + ")"
	case now > before:
		return ", " + percent + " more than in " + than + " (" + display.Number(before) + ")"
	default:
		return ", " + percent + " fewer than in " + than + " (" + display.Number(before) + ")"
	}
}

// percentage returns the difference of two counts as a percentage of the earlier one.
func percentage(now, before int64) string {
	return display.Number(int64(math.Round(100*math.Abs(float64(now-before))/float64(max(before, 1))))) + "%"
}
