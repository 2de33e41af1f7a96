package archive

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
)

// When a file disappears from the store, another file has usually replaced it. But the store can also lose days that no seal
// covers: it is merged with a store that has deleted them, or the archive is put back from a copy that predates the seal. So an
// archive that keeps rows longer than its node keeps every file that may contain rows of a deleted day. Such a "kept" file
// stays until a restore brings the rows back, or the archive's retention ends.

// daySet is a set of days such as 2026-03-31. It also contains their months, such as 2026-03.
type daySet map[string]bool

// areIn reports whether the named file may contain events from any day in the set.
func (days daySet) areIn(name string) bool {
	if dayFile.MatchString(name) {
		return days[path.Base(name)[:len(time.DateOnly)]]
	}
	return days[monthOf(name)]
}

// deletedDays returns the days whose events the store has deleted but the archive must keep. Call it after the round has listed
// the store's files, so that the result includes every day that had expired before that listing.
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

// releaseExpiredDays records that the archive needn't keep the days that the store has deleted so far. Call it only if the
// archive didn't keep rows longer than the node before this round. It does nothing while the archive's file list names kept
// files, because these files must stay.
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

// isKeptBesideSeal reports whether a file is a kept file in a month with a confirmed seal. A restore takes only
// the totals of such a month.
func (l *fileList) isKeptBesideSeal(name string) bool {
	s := l.Seals.Months[monthOf(name)]
	return s != nil && !s.Pending && slices.Contains(l.Kept, name)
}
