package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// An archive may keep rows longer than the store. The store then holds its rows beyond the retention, until the archive has
// copied a month's final files and lets that month expire as a whole.

// HoldFile is the name of a file that exists next to the database while the store holds its rows. It prevents a start without the
// archive from deleting them. The file contains the archive's ID, once the ID is known.
const HoldFile = "rows-held-for-archive"

// Hold writes [HoldFile] in dir, so that the store holds its rows for the given archive when it is opened. If the file already
// names an archive, Hold leaves it unchanged.
func Hold(dir, archive string) error {
	file := filepath.Join(dir, HoldFile)
	known, _ := os.ReadFile(file)
	if len(known) > 0 {
		return nil
	}
	return durable.WriteFile(file, []byte(archive))
}

// HeldFor returns the ID that [Store.HoldFor] has noted, or "".
func (s *Store) HeldFor() (string, error) {
	id, err := os.ReadFile(filepath.Join(s.opts.Dir, HoldFile))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read which archive keeps events longer: %w", err)
	}
	return string(id), nil
}

// HoldFor notes for which archive the store holds its rows.
func (s *Store) HoldFor(id string) error {
	if err := durable.WriteFile(filepath.Join(s.opts.Dir, HoldFile), []byte(id)); err != nil {
		return fmt.Errorf("note which archive keeps events longer: %w", err)
	}
	return nil
}

// HoldRows sets whether rows stay beyond the retention until [Store.ExpireMonth] deletes them. The setting survives restarts.
func (s *Store) HoldRows(hold bool) (err error) {
	switch {
	case hold && !s.holding.Load():
		err = Hold(s.opts.Dir, "")
	case !hold && s.holding.Load():
		err = durable.Remove(filepath.Join(s.opts.Dir, HoldFile))
	}
	if err != nil {
		return fmt.Errorf("note that the archive keeps events longer: %w", err)
	}

	s.holding.Store(hold)
	s.holdDecided.Store(true)
	return nil
}

// HoldsRows reports whether rows stay beyond the retention; see [Store.HoldRows].
func (s *Store) HoldsRows() bool { return s.holding.Load() }

// OldestMissingHeldRow returns the time of the oldest row in any missing month file. It returns the zero time if no file is
// missing, or if the store doesn't hold its rows.
func (s *Store) OldestMissingHeldRow() (oldest time.Time) {
	if !s.HoldsRows() {
		return oldest
	}

	for _, f := range s.MonthFiles() {
		isOlder := oldest.IsZero() || f.Oldest.Before(oldest)
		if f.Missing && isOlder {
			oldest = f.Oldest
		}
	}
	return oldest
}

// SetHasArchive changes [Options.HasArchive]. Rows that are held stay held.
func (s *Store) SetHasArchive(has bool) { s.archived.Store(&has) }

func (s *Store) hasArchive() bool {
	if has := s.archived.Load(); has != nil {
		return *has
	}
	return s.opts.HasArchive
}

// awaitsArchive reports whether normal expiry is suspended, so that only [Store.ExpireMonth] may delete rows. After a start, the
// store waits up to startGrace for the archive to call [Store.HoldRows], because the archive may have a retention setting that a
// restored store doesn't know about.
func (s *Store) awaitsArchive(now time.Time) bool {
	isUndecided := s.hasArchive() && !s.holdDecided.Load() && now.Sub(s.started).Abs() < startGrace
	return isUndecided || s.holding.Load()
}

// FinalMonth is a month beyond the retention. Its files contain all its rows, with all corrections applied.
type FinalMonth struct {
	Start time.Time
	Files []MonthFile // of all owners
}

// FinalMonths returns the months that may expire at now, oldest first.
func (s *Store) FinalMonths(ctx context.Context, now time.Time) ([]FinalMonth, error) {
	s.refreshNames(ctx) // rows are judged by current names
	if err := s.engine.mu.LockContext(ctx); err != nil {
		return nil, err
	}
	defer s.engine.mu.Unlock()
	return s.finalMonths(ctx, now)
}

// finalMonths is [Store.FinalMonths] for a caller that holds mu.
func (s *Store) finalMonths(ctx context.Context, now time.Time) ([]FinalMonth, error) {
	now, ok := s.expiryTime(now)
	if !ok || !s.canExpire() {
		return nil, nil
	}

	limit := s.firstRetainedMonth(now)
	files := map[int64][]MonthFile{}
	for _, f := range s.MonthFiles() {
		month := monthOf(f.Oldest.UnixMicro())
		if month < limit {
			files[month] = append(files[month], f)
		}
	}
	if len(files) == 0 {
		return nil, nil
	}

	if err := s.resetFutureRollups(ctx, now); err != nil {
		return nil, err
	}
	unfinished, err := s.unfinishedMonths(ctx, limit, now)
	if err != nil {
		return nil, fmt.Errorf("expire: %w", err)
	}

	var list []FinalMonth
	for _, month := range slices.Sorted(maps.Keys(files)) {
		awaitsRewrite := slices.ContainsFunc(files[month], func(f MonthFile) bool { return !f.Current })
		if !awaitsRewrite && !slices.Contains(unfinished, month) {
			start, _ := monthBounds(month)
			list = append(list, FinalMonth{Start: time.UnixMicro(start).UTC(), Files: files[month]})
		}
	}
	return list, nil
}

// unfinishedMonths returns the months before limit that have rows in the table. It adds all months with a file that is missing
// or was marked by [noteErasure], or with a day whose rollups are missing or younger than expireGrace. The caller holds mu.
func (s *Store) unfinishedMonths(ctx context.Context, limit int64, now time.Time) ([]int64, error) {
	end, _ := monthBounds(limit)
	months, err := column[int64](ctx, s.engine.writer, `SELECT DISTINCT (year(day) * 12 + month(day) - 1)::BIGINT FROM (
		SELECT time::DATE AS day FROM events_raw WHERE time < `+timestamp(end)+` AND owner IS DISTINCT FROM '`+NullOwner+`'
		UNION ALL SELECT oldest::DATE FROM archive_files JOIN archive_gone USING (file) WHERE row = -1
		UNION ALL SELECT day FROM unrolled_days
		UNION ALL SELECT day FROM rolled_days WHERE NOT expired AND built > `+timestamp(now.Add(-expireGrace).UnixMicro())+`)`)
	if err != nil {
		return nil, err
	}

	for _, f := range s.folder.missingFiles() {
		months = append(months, f.month)
	}
	return months, nil
}

// firstRetainedMonth returns the first month that has a day within the retention at now.
func (s *Store) firstRetainedMonth(now time.Time) int64 {
	return monthOf(s.RetainsFrom(now).UnixMicro())
}

// ExpireMonth deletes the rows of a month, if it is still as [Store.FinalMonths] returned it. Its days without rows expire
// too, so that no import adds events that the archive would lack.
func (s *Store) ExpireMonth(ctx context.Context, m FinalMonth, now time.Time) error {
	if err := s.engine.mu.LockContext(ctx); err != nil {
		return err
	}
	defer s.engine.mu.Unlock()

	final, err := s.finalMonths(ctx, now)
	if err != nil {
		return err
	}
	isUnchanged := slices.ContainsFunc(final, func(f FinalMonth) bool { return slices.Equal(f.Files, m.Files) })
	if !isUnchanged {
		return nil
	}

	retained := s.folder.retainedDays(m.Start)
	if len(retained) == 0 {
		return nil
	}
	return s.expire(ctx, retained)
}

// MonthHasExpired reports whether all days of a month have expired. Until the database has been opened, it returns true, so that
// no caller relies on the month's rows.
func (s *Store) MonthHasExpired(month time.Time) bool {
	return s.folder.monthFiles.Load() == nil || len(s.folder.retainedDays(month)) == 0
}

// retainedDays returns the days of a month that haven't expired.
func (m *monthFolder) retainedDays(month time.Time) (days []int64) {
	expired := m.monthFiles.Load().expired
	lo, hi := monthBounds(monthOf(month.UnixMicro()))

	for day := dayOf(lo); day < dayOf(hi); day++ {
		if !expired.contains(day * microDay) {
			days = append(days, day)
		}
	}
	return days
}

// listEmptyDays adds the days that have no rows to rolled_days, so that they can be marked as expired.
func (s *Store) listEmptyDays(ctx context.Context, tx *sql.Tx, days []int64) error {
	empty := slices.DeleteFunc(slices.Clone(days), func(day int64) bool { return s.days.rolled[day] })
	if len(empty) == 0 {
		return nil
	}
	return run(ctx, tx, "INSERT INTO rolled_days SELECT unnest(["+slicesx.Join(empty, ", ", dayDate)+"]), now()::TIMESTAMP, false, NULL, NULL")
}
