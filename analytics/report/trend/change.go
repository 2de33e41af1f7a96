package trend

import (
	"math"
	"strconv"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// Kind is a kind of change.
type Kind int

// The kinds of changes.
const (
	None       Kind = iota // there is nothing to compare
	Steady                 // by less than 2%
	Chance                 // by no more than chance explains, so only Before is stated
	Rose                   // by Percent
	Multiplied             // by the factor Times, which is at least ten
	Started                // from zero
	Fell                   // by Percent
	Stopped                // to zero
)

// Change is the difference between two figures, as pages and messages state it.
type Change struct {
	Kind           Kind
	Percent, Times int64
	Before         float64 // the earlier figure, not scaled to the later period's length
}

// steadyBelow is the relative change below which a figure is called steady.
const steadyBelow = 0.02

// Between returns the change between the counts of two equally long periods. A difference of at most 3√(now + before)
// is [Chance], unless it is [Steady]. For means, use [Average.Change].
func Between(now, before float64) Change {
	change := classify(now, before)
	change.Before = before
	return change
}

// classify returns the kind and the size of a change.
func classify(now, before float64) Change {
	difference := math.Abs(now - before)
	switch {
	case before == 0 && now == 0:
		return Change{}
	case difference < steadyBelow*before:
		return Change{Kind: Steady}
	case difference <= report.ChanceDeviations*math.Sqrt(now+before):
		return Change{Kind: Chance}
	case before == 0:
		return Change{Kind: Started}
	case now == 0:
		return Change{Kind: Stopped, Percent: 100}
	}

	percent := int64(math.Round(100 * difference / before))
	switch {
	case now >= 10*before:
		return Change{Kind: Multiplied, Percent: percent, Times: int64(now / before)}
	case now > before:
		return Change{Kind: Rose, Percent: percent}
	}
	return Change{Kind: Fell, Percent: min(percent, 99)} // 100% is reserved for a fall to zero
}

// Up reports whether the figure rose.
func (c Change) Up() bool { return c.Kind == Rose || c.Kind == Multiplied || c.Kind == Started }

// Down reports whether the figure fell.
func (c Change) Down() bool { return c.Kind == Fell || c.Kind == Stopped }

// Moved reports whether the figure rose or fell. Only such a change has an arrow, a percentage or a cause.
func (c Change) Moved() bool { return c.Up() || c.Down() }

// IsChance reports whether the kind is [Chance].
func (c Change) IsChance() bool { return c.Kind == Chance }

// maxPercent is the largest rise that pages spell out. A larger one only says that the earlier figure was tiny.
const maxPercent = 9999

// Label returns the change as pages show it: a percentage or "from 0" to follow an arrow, and otherwise the earlier figure. It is
// empty for [None].
func (c Change) Label() string {
	switch {
	case c.Kind == None:
		return ""
	case c.Kind == Started:
		return "from 0"
	case c.Percent > maxPercent:
		return ">" + display.Number(maxPercent) + "%"
	case c.Moved():
		return display.Number(c.Percent) + "%"
	}
	return "was " + display.Mean(c.Before)
}

// Text returns the size of the change for files, messages and the API, without its direction. It is empty for [None], and
// names the earlier figure for [Chance].
func (c Change) Text() string {
	switch c.Kind {
	case None:
		return ""
	case Steady:
		return "steady"
	case Chance:
		return "was " + display.Mean(c.Before)
	case Started:
		return "from 0"
	case Multiplied:
		return "×" + display.Compact(c.Times)
	default:
		return strconv.FormatInt(c.Percent, 10) + "%"
	}
}

// String returns the change for plain text, such as "up 12%".
func (c Change) String() string {
	switch {
	case c.Up():
		return "up " + c.Text()
	case c.Down():
		return "down " + c.Text()
	}
	return c.Text()
}
