package report

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"time"
)

// storedCalendar lists the store's days, months and files. All plans of a transaction share it.
type storedCalendar struct {
	days    []storedDay // with rows or rollups, ascending
	months  []dayRange  // with merged uniques, ascending
	inFiles span        // from the oldest to the newest row in month files
}

// storedDay is a day with rows or rollups.
type storedDay struct {
	day  int64     // since 1970
	kind entryKind // unrolledDay, rolledDay or expiredDay
}

// entryKind is the type of a row of [selectCalendar].
type entryKind string

const (
	unrolledDay entryKind = "unrolled" // has only rows
	rolledDay   entryKind = "rolled"   // has rows and rollups
	expiredDay  entryKind = "expired"  // has only rollups
	rolledMonth entryKind = "month"
	monthFiles  entryKind = "files" // one entry for all files, if there are any
)

// selectCalendar selects the kind and the start of each entry, and for the month files also the time of their newest row. It uses
// neither parameters nor ORDER BY, because those would take DuckDB longer than the rest of the query.
const selectCalendar = string(`SELECT '` + unrolledDay + `', epoch_us(day), 0::BIGINT FROM unrolled_days
	UNION ALL SELECT CASE WHEN expired THEN '` + expiredDay + `' ELSE '` + rolledDay + `' END, epoch_us(day), 0 FROM rolled_days
	UNION ALL SELECT '` + rolledMonth + `', epoch_us(month), 0 FROM rolled_months
	UNION ALL SELECT '` + monthFiles + `', epoch_us(min(oldest)), epoch_us(max(newest)) FROM archive_files HAVING count(*) > 0`)

// readCalendar sets p.stored, with one statement.
func (p *plan) readCalendar(ctx context.Context) error {
	stored := storedCalendar{inFiles: span{forever, beginning}}
	err := p.each(ctx, &Statement{Text: selectCalendar}, func(rows *sql.Rows) error {
		var kind string
		var from, to int64
		if err := rows.Scan(&kind, &from, &to); err != nil {
			return err
		}

		stored.add(entryKind(kind), from, to)
		return nil
	})
	if err != nil {
		return err
	}

	slices.SortFunc(stored.days, func(a, b storedDay) int { return cmp.Compare(a.day, b.day) })
	slices.SortFunc(stored.months, func(a, b dayRange) int { return cmp.Compare(a.first, b.first) })
	p.stored = stored
	return nil
}

// add adds a row of [selectCalendar].
func (c *storedCalendar) add(kind entryKind, from, to int64) {
	switch kind {
	case unrolledDay, rolledDay, expiredDay:
		c.days = append(c.days, storedDay{from / microDay, kind})
	case rolledMonth:
		next := time.UnixMicro(from).UTC().AddDate(0, 1, 0)
		c.months = append(c.months, dayRange{from / microDay, next.UnixMicro() / microDay})
	case monthFiles:
		c.inFiles = span{from, to}
	}
}

// rolledDays returns the whole days of a period that have rollups. Its ranges include days without rows,
// because each gap would add a part to the statement.
func (c *storedCalendar) rolledDays(period span) (list []dayRange) {
	extendsRange := false // only days without rows are between this day and the last one in the list
	for _, d := range c.days {
		if d.kind == unrolledDay || !period.covers(oneDay(d.day).span()) {
			extendsRange = false
			continue
		}

		if !extendsRange {
			list = append(list, dayRange{first: d.day})
		}
		list[len(list)-1].end = d.day + 1
		extendsRange = true
	}
	return list
}

// expiredDays returns the expired days that overlap a period, and the day after the store's last expired day.
func (c *storedCalendar) expiredDays(period span) (list []int64, keptFrom int64) {
	for _, d := range c.days {
		if d.kind != expiredDay {
			continue
		}

		keptFrom = d.day + 1
		if period.overlaps(oneDay(d.day).span()) {
			list = append(list, d.day)
		}
	}
	return list, keptFrom
}

// wholeMonths returns the full months in a period whose uniques are merged.
func (c *storedCalendar) wholeMonths(period span) (list []dayRange) {
	for _, month := range c.months {
		if period.covers(month.span()) {
			list = append(list, month)
		}
	}
	return list
}
