package peers

import (
	"context"
	"io"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// Two stores that have read the same messages can still have different totals for an expired day: one store may have dropped late
// events of such a day, or copied the day from a node with a shorter retention. Positions don't show that, so the totals of these
// days are compared.

// compareEvery is how often a store compares its expired days with another store. Each comparison reads the totals of all those days.
const compareEvery = 10 * time.Minute

// comparison is the last result of [CatchUp.needsExpiredDays].
type comparison struct {
	at     time.Time
	reason string
}

// dayPair holds the totals of the same day in this store and in another store.
type dayPair struct{ ours, theirs store.DayTotal }

// compareDays returns the days that have expired in at least one of the two stores. If a store doesn't have the day, its side of
// the pair is the zero value.
func (c *CatchUp) compareDays(ctx context.Context, ours Coverage, other Other) (pairs []dayPair, err error) {
	if len(ours.Expired)+len(other.Expired) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	before := timex.Latest(ours.DeletesUntil, other.DeletesUntil)
	own, err := c.opts.Store.DayTotals(ctx, before)
	if err != nil {
		return nil, err
	}
	list, err := ask[[]store.DayTotal](ctx, c.opts.Caller, other.ID, PathTotals, before, io.Discard)
	if err != nil {
		return nil, err
	}

	theirs := map[int64]store.DayTotal{}
	for _, t := range list {
		theirs[t.Day.Unix()] = t
	}
	for _, o := range own {
		t := theirs[o.Day.Unix()]
		if o.Expired || t.Expired {
			pairs = append(pairs, dayPair{ours: o, theirs: t})
		}
		delete(theirs, o.Day.Unix())
	}

	for _, t := range theirs {
		if t.Expired {
			pairs = append(pairs, dayPair{theirs: t})
		}
	}
	return pairs, nil
}

// TotalsAreIn reports whether another store counts at least as many events as this one on each day that has expired in either
// store. The parameter "ours" is this store's coverage.
func (c *CatchUp) TotalsAreIn(ctx context.Context, ours Coverage, other Other) bool {
	pairs, err := c.compareDays(ctx, ours, other)
	for _, p := range pairs {
		if p.ours.Events > p.theirs.Events {
			return false
		}
	}
	return err == nil
}

// needsExpiredDays describes what a copy of another store would add to the days that have expired in either store, or returns "".
func (c *CatchUp) needsExpiredDays(ctx context.Context, ours Coverage, other Other) string {
	last := c.compared[other.ID]
	if len(ours.Expired)+len(other.Expired) == 0 || time.Since(last.at) < compareEvery {
		return last.reason
	}

	pairs, err := c.compareDays(ctx, ours, other)
	if err != nil {
		c.log.Warn("cannot compare the totals of expired days; retrying later", "peer", other.ID, "err", err)
	}

	// A store with a longer retention isn't copied for its totals, because the copy would bring all its old rows.
	reason := mergeGain(pairs, ours.RetainsFrom, !other.outlasts(ours))
	if reason == "" {
		reason = unknownTotals(pairs)
	}
	c.compared[other.ID] = comparison{at: time.Now(), reason: reason}
	return reason
}

// unknownTotals describes an expired day of the other store that our store doesn't have at all, or returns "". Positions don't
// always show that: a store that was restored from an archive has no position for a stream whose rows have all expired.
func unknownTotals(pairs []dayPair) string {
	for _, p := range pairs {
		if p.ours.Day.IsZero() && p.theirs.Events > 0 {
			return "totals of " + p.theirs.Day.Format(time.DateOnly)
		}
	}
	return ""
}

// mergeGain describes what a merge with the other store would gain for the days that have expired in our store, or returns "".
// Getting back the rows of a day after retainsFrom is a gain. If the parameter "totals" is true, so is getting higher or
// corrected totals.
func mergeGain(pairs []dayPair, retainsFrom time.Time, totals bool) string {
	for _, p := range pairs {
		theyHaveAsMany := !p.theirs.Day.IsZero() && p.theirs.Events >= p.ours.Events
		if !p.ours.Expired || !theyHaveAsMany {
			continue
		}

		// We copied the day from a store that had deleted its rows, although our own retention would keep those rows.
		retained := p.ours.Day.After(retainsFrom) // excludes the first retained day, because clocks differ
		if retained && !p.theirs.Expired {
			return "events of " + p.ours.Day.Format(time.DateOnly)
		}

		// Late events reached the other store before the day expired there, but reached our store too late.
		if totals && p.theirs.Events > p.ours.Events {
			return "late events in the totals of " + p.ours.Day.Format(time.DateOnly)
		}

		// The day expired here before we learned that an exclusion had been added or deleted.
		if totals && p.theirs.Judged > p.ours.Judged && p.theirs.Excluded != p.ours.Excluded {
			return "corrected totals of " + p.ours.Day.Format(time.DateOnly)
		}
	}
	return ""
}
