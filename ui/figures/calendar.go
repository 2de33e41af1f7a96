package figures

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
)

// calendar shows the last year with one square per day and one column per week.
type calendar struct {
	frame
	Measure measure
	Months  []tick
	Days    []day
	Rows    []day // days with a count, newest first
	Width   int   // of the view box
	Label   string
}

type day struct {
	X, Y  int
	Level int // of colour, 0 to 5
	Label string
	Count int64
}

// dayUnits is the size of a day in the view box.
const dayUnits = 13

func (s *handler) calendar(ctx context.Context, st state) *calendar {
	c := &calendar{frame: frame{ID: "days", URL: st.at("/panel/days")}, Measure: st.additive().measure}
	zone := st.period.Zone
	end := report.DaysAfter(st.now.In(zone), 1)
	start := report.Week.Start(end.AddDate(-1, 0, 0))
	q := st.additive().query()
	q.From, q.To = start, end
	strands, err := s.opts.Reports.Stack(ctx, q, report.Day, report.ByCompany, 1)
	s.settle(ctx, &c.frame, err)
	if err != nil {
		return c
	}
	var counts []int64
	if len(strands) > 0 {
		counts = strands[0].Counts
	}
	top := highest(counts)

	for i, t := 0, start; t.Before(end); i, t = i+1, report.DaysAfter(t, 1) {
		d := day{X: 28 + i/7*dayUnits, Y: 16 + i%7*dayUnits, Label: t.Format("Mon 2 Jan 2006")}
		if i < len(counts) && counts[i] > 0 {
			d.Count, d.Level = counts[i], int((5*counts[i]+top-1)/top)
		}
		if t.Day() <= 7 && i%7 == 0 {
			c.Months = append(c.Months, tick{X: strconv.Itoa(d.X), Label: t.Format("Jan")})
		}
		c.Days = append(c.Days, d)
		c.Width = d.X + dayUnits
	}
	c.Rows = slices.DeleteFunc(slices.Clone(c.Days), func(d day) bool { return d.Count == 0 })
	slices.Reverse(c.Rows)
	c.Label = display.Number(sum(counts)) + " " + strings.ToLower(c.Measure.Label) + " on " + display.Plural(int64(len(c.Rows)), "day", "days") + " since " + start.Format("2 January 2006") + "."
	return c
}

// Weekdays returns the labels of every second row.
func (c *calendar) Weekdays() []day {
	var days []day
	for _, i := range []int{0, 2, 4} {
		days = append(days, day{Y: 16 + i*dayUnits + 9, Label: (time.Monday + time.Weekday(i)).String()[:3]})
	}
	return days
}
