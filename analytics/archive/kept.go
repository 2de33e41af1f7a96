package archive

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
)

// A file that the store no longer has was usually replaced. But days can also expire without a seal: the store is merged with
// one that has deleted them, or the archive is put back from a copy that is older than the seal. So one rule holds for all files:
// those that may have rows of a deleted day are kept, until a restore brings the rows back or the archive's retention ends.

// daySet has days such as 2026-03-31, and their months such as 2026-03.
type daySet map[string]bool

// areIn reports whether a file may have events of one of the days.
func (days daySet) areIn(name string) bool {
	if dayFile.MatchString(name) {
		return days[path.Base(name)[:len(time.DateOnly)]]
	}
	return days[monthOf(name)]
}

// deletedDays returns the days whose events the store has deleted, and the archive must keep. It must be called after the round
// has listed the store's files, which lack the days that had expired by then.
func (r *round) deletedDays(ctx context.Context) (daySet, error) {
	if !r.keepsLonger() && len(r.earlier.Kept) == 0 {
		return nil, nil
	}
	totals, err := r.opts.Store.DayTotals(ctx, r.opts.Now())
	if err != nil {
		return nil, err
	}

	days := daySet{}
	for _, t := range totals {
		month := t.Day.Format(monthLayout)
		isDeleted := t.Expired && t.Events > 0
		if isDeleted && !r.seals.isReleased(t.Day) && !r.hasExpired(month) {
			days[t.Day.Format(time.DateOnly)] = true
			days[month] = true
		}
	}
	return days, nil
}

// releaseExpiredDays notes the days that the store has deleted so far. Call it if the archive didn't keep rows longer
// until now. Files that it keeps from an earlier time must stay, so then it does nothing.
func (r *round) releaseExpiredDays() error {
	if r.seals.Retention == nil || len(r.earlier.Kept) > 0 {
		return nil
	}

	expired, ok := r.opts.Store.ExpiredPeriods()
	if !ok {
		return store.ErrUnavailable
	}
	if !slices.Equal(expired, r.seals.Released) {
		r.seals.Released = expired
	}
	return nil
}

func (s seals) isReleased(day time.Time) bool {
	return slices.ContainsFunc(s.Released, func(p store.Period) bool { return !day.Before(p.From) && day.Before(p.To) })
}

// isKeptBesideSeal reports whether a file is kept in a sealed month, of which a restore takes only the totals.
func (l *fileList) isKeptBesideSeal(name string) bool {
	s := l.Seals.Months[monthOf(name)]
	return s != nil && !s.Pending && slices.Contains(l.Kept, name)
}
