package readings

import "slices"

const (
	// noRow marks a day that an answer has covered without giving it downloads.
	noRow = -2

	// publishingDays is how many of the last days may still be unpublished.
	publishingDays = 2

	// veryBusyDay is the usual day from which a project is busy even if it has just had a quiet day.
	veryBusyDay = 100
)

// Series is the rule for a service that publishes the count of each day, but reports a day that it has missed like a day without
// downloads. It uses From, To, and Counts with the results of [Changes].
//
// The newest count of a day wins, but zero never replaces one, and an answer that changes many days needs a second one. A day
// without a count is zero, unless it looks like an outage: the project was busy before it, and is again afterwards.
func Series(opening History, list []Reading) History {
	c := published(opening, list)
	if len(list) == 0 {
		return c.history(opening, list)
	}

	end := dateAt(list[len(list)-1].At) - publishingDays
	for date := c.end() - 1; date >= end; date-- {
		if c.get(date) > 0 {
			end = date
		}
	}

	for from := c.first; from < c.end(); from++ {
		to := from
		for c.get(to) == noRow {
			to++
		}

		isQuiet := to > from && !c.isOutage(from, to)
		for ; from < to; from++ {
			n := int64(Unknown)
			if isQuiet && from < end {
				n = 0
			}
			c.set(from, n, false)
		}
	}
	return c.history(opening, list)
}

// isOutage reports whether the service has probably missed the days in [from, to), which have no count.
func (c *calendar) isOutage(from, to Date) bool {
	next := c.get(to)
	if hasEnded := next >= 0; hasEnded && next < busyDay || !hasEnded && int64(to-from)*secondsPerDay > longestStall {
		return false
	}

	var before []int64 // the last week of known days
	for date := from - 1; date >= c.first && len(before) < week; date-- {
		if n := c.get(date); n >= 0 {
			before = append(before, n)
		}
	}
	if len(before) == 0 {
		return false
	}

	usual := median(before)
	return usual >= veryBusyDay || usual >= busyDay && len(before) == week && !slices.Contains(before, 0)
}

// SeriesWithTotal is the rule for a service that misses no days, and also publishes a total. It treats the days as [Series] does,
// except that each day without a count is zero, and the total as [Counter] does.
func SeriesWithTotal(opening History, list []Reading) History {
	c := published(opening, list)
	for i, n := range c.counts {
		if n == noRow {
			c.counts[i] = 0
		}
	}

	h := c.history(opening, list)
	_, h.Total = acceptedPoints(opening, list)
	return h
}

// Changes returns the counts of a new answer that a series has to store, because they are positive, and new or different.
func Changes(opening History, list []Reading, answer []Count) []Count {
	c := published(opening, list)
	return slices.DeleteFunc(slices.Clone(answer), func(n Count) bool { return n.Downloads <= 0 || n.Downloads == c.get(n.Date) })
}

// published returns the counts that a service has given, and [noRow] for the other days that it has covered.
func published(opening History, list []Reading) *calendar {
	c := calendarOf(opening, len(list))
	var last Reading // that covered any days
	wasOdd := false

	for _, r := range list {
		// The next answer couldn't correct the days that have left the service's period by then. So it has to confirm an odd one.
		isOdd := c.revisions(r.Counts) > week
		isUnconfirmed := isOdd && !wasOdd
		if wasOdd = isOdd; isUnconfirmed {
			continue
		}

		for _, n := range r.Counts {
			c.set(n.Date, n.Downloads, false)
		}
		if r.From < r.To {
			c.cover(r.From, min(r.To, last.From))
			c.cover(max(r.From, last.To), r.To)
			last = r
		}
	}
	return c
}

// revisions returns how many counts replace one that the calendar has.
func (c *calendar) revisions(counts []Count) (n int) {
	for _, count := range counts {
		if c.get(count.Date) > 0 {
			n++
		}
	}
	return n
}

// cover marks the unknown days in [from, to) as [noRow].
func (c *calendar) cover(from, to Date) {
	for date := from; date < to; date++ {
		if c.get(date) == Unknown {
			c.set(date, noRow, false)
		}
	}
}
