// Package trend decides whether and how a period is compared with an earlier one. Tiles, lists, sentences, slides, the API's summary
// and messages all use it, so that they agree. A difference that chance can explain doesn't count as a change: see [Between].
//
// The end of a month must not look like a change. Months differ in length, so their counts are compared per day. Pseudonyms
// change with the month, so sources and installations are compared by their number on an average day (UTC).
package trend

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// Reader compares periods with the counts of a store.
type Reader struct {
	Reports *report.Client
	Now     time.Time

	// CountedBefore replaces the function of that name, for callers that remember its answers. It may be nil.
	CountedBefore func(context.Context, report.Query) (bool, error)
}

func (r Reader) countedBefore(ctx context.Context, q report.Query) (bool, error) {
	if r.CountedBefore != nil {
		return r.CountedBefore(ctx, q)
	}
	return CountedBefore(ctx, r.Reports, q)
}

// Verdict is whether two periods are compared.
type Verdict int

// The verdicts.
const (
	NotAsked   Verdict = iota // there is no earlier period
	Comparable                // changes are shown
	Incomplete                // counting began during the earlier period or later, so a change would be growth that never happened
)

// Comparison is how a period is compared. The zero value compares nothing.
type Comparison struct {
	Verdict Verdict

	// Earlier is the period to compare with. While the later period isn't over, Earlier ends at the corresponding time.
	Earlier report.Span

	// Scale is the length of the later period divided by the length of Earlier. It is 1 unless the periods differ by days, as
	// months do.
	Scale float64

	Running bool // the later period isn't over

	isLong bool // the later period has at least longDays
}

// longDays is the number of days from which a period counts as long. A long period is compared even if counting began partway
// through the first day of the earlier period, because the missing hours make up less than steadyBelow of the period.
const longDays = 60

// countingDeadline returns the time before which counting must have begun for an earlier period to be complete.
func (c Comparison) countingDeadline(earlier report.Span) time.Time {
	if c.isLong {
		return report.DaysAfter(earlier.From, 1)
	}
	return earlier.From
}

// Compare decides whether and how the period of a query is compared.
func (r Reader) Compare(ctx context.Context, q report.Query, rule Rule) (Comparison, error) {
	if rule.With == Nothing || q.From.After(r.Now) {
		return Comparison{}, nil
	}

	c := Comparison{Earlier: rule.Earlier(q.Period(), r.Now), Scale: 1, Running: q.To.After(r.Now)}
	length := q.To.Sub(q.From)
	if c.Running && q.From.Before(r.Now) {
		length = r.Now.Sub(q.From)
		c.Earlier.To = timex.Earliest(c.Earlier.To, report.SoFar(c.Earlier.From, q.From, r.Now))
	}

	// Ignore differences of up to 14 hours, which can come from clock changes and from the rounding in SoFar.
	earlierLength := c.Earlier.To.Sub(c.Earlier.From)
	differsByDays := (length - earlierLength).Abs() > 14*time.Hour
	if differsByDays {
		c.Scale = float64(length) / float64(earlierLength)
		if !c.Running {
			c.Scale = math.Round(length.Hours()/24) / math.Round(earlierLength.Hours()/24)
		}
	}

	c.isLong = length+time.Hour >= longDays*24*time.Hour // clocks may have been set forward
	sinceDeadline := report.Span{From: c.countingDeadline(c.Earlier), To: c.Earlier.To}

	counted, err := r.countedBefore(ctx, q.During(sinceDeadline))
	switch {
	case errors.Is(err, report.ErrExpired):
		c.Verdict = Comparable // events can only have expired if counting had begun
	case err != nil:
		return Comparison{}, err
	case counted:
		c.Verdict = Comparable
	default:
		c.Verdict = Incomplete
	}
	return c, nil
}

// OK reports whether changes are shown.
func (c Comparison) OK() bool { return c.Verdict == Comparable }

// PerDay reports whether the periods differ in length, so that counts per day are compared instead of totals.
func (c Comparison) PerDay() bool { return c.OK() && c.Scale != 1 }

// Before returns a query for the earlier period.
func (c Comparison) Before(q report.Query) report.Query { return q.During(c.Earlier) }

// Change returns the change between the counts of the two periods. It is zero if they aren't compared, or if either count is unknown.
func (c Comparison) Change(now, before int64) Change {
	if !c.OK() || now < 0 || before < 0 {
		return Change{}
	}

	change := Between(float64(now), float64(before)*c.Scale)
	change.Before = float64(before)
	return change
}
