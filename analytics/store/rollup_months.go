package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// Unique counts over a long period must merge the sketches of all its days. The days of a month mostly contain the same sources,
// because pseudonyms are valid for a month. So a finished month's sketches are merged in advance. As with daily rollups, the job
// doesn't block the writer, commits only if the month hasn't changed meanwhile, and is invalidated by a later write to the month.

// RollMonth merges the unique counts of one month that ended at least an hour before now and
// whose days are all rolled up. It returns false if no month is due.
// [Store.Serve] calls it.
func (s *Store) RollMonth(ctx context.Context, now time.Time) (rolled bool, err error) {
	j := &monthRollup{store: s, now: now}
	rolled, err = s.runJob(ctx, j)
	if err != nil {
		return false, fmt.Errorf("roll up month %s: %w", monthName(j.month), err)
	}
	return rolled, nil
}

// monthRollup is the job of [Store.RollMonth].
type monthRollup struct {
	store *Store
	now   time.Time
	month int64
}

func (j *monthRollup) needs() needs { return needsBulk }

func (j *monthRollup) plan() bool {
	j.month = j.store.days.monthToRoll(j.now)
	return j.month != noMonth
}

func (j *monthRollup) work(ctx context.Context, conn *sql.Conn) error {
	if err := mergeMonth(ctx, conn, j.month); err != nil {
		return err
	}
	return j.store.opts.reach("rolling month")
}

func (j *monthRollup) commit(ctx context.Context, conn *sql.Conn, changed daySet) (more bool, err error) {
	if changed.hasMonth(j.month) {
		return false, nil
	}

	if err := j.store.engine.commitJob(ctx, conn); err != nil {
		return false, err
	}
	j.store.days.months[j.month] = true
	return false, j.store.opts.reach("rolled month")
}

const noMonth = int64(-1 << 62)

// monthToRoll returns the newest month that is due at now, or noMonth.
func (d *days) monthToRoll(now time.Time) int64 {
	firstUnfinished := monthOf(now.Add(-report.RollAfter).UnixMicro())
	hasWaitingDays := map[int64]bool{}
	for day := range d.waiting {
		hasWaitingDays[monthOf(day*microDay)] = true
	}

	newest := noMonth
	for day := range d.rolled {
		month := monthOf(day * microDay)
		isDue := month < firstUnfinished && !hasWaitingDays[month] && !d.months[month]
		if isDue {
			newest = max(newest, month)
		}
	}
	return newest
}

// mergeMonth writes the unique counts of a month, and lists it as rolled. Reports don't use the month's count of download sources
// if any of its days lacks that count.
func mergeMonth(ctx context.Context, conn *sql.Conn, month int64) error {
	within := fmt.Sprintf("day >= %[1]s AND day < %[1]s + INTERVAL 1 MONTH", monthDate(month))
	statements := append(sortUniques(within),
		"DELETE FROM rollup_month_uniques WHERE month = "+monthDate(month),
		"INSERT INTO rolled_months VALUES ("+monthDate(month)+")")
	if err := run(ctx, conn, statements...); err != nil {
		return err
	}

	start, _ := monthBounds(month)
	var list [][]driver.Value
	var current group
	var sources, endpoints, downloadSources *report.Uniques // sketches of the current group; nil before the first group
	finishGroup := func() error {
		if sources == nil {
			return nil
		}
		columns, err := uniqueColumns(sources, endpoints, downloadSources)
		list = append(list, current.row(start, columns))
		return err
	}

	// Read one group after the other to have only one in memory.
	query := `SELECT scope, coalesce(owner, ''), coalesce(package_id, ''), origin_ids, endpoint_ids, ` + report.DownloadSourceIDs + `
		FROM rollup_uniques WHERE ` + within + ` ORDER BY 1, 2, 3`
	err := each(ctx, conn, query, func(rows *sql.Rows) error {
		var next group
		var sourceIDs, endpointIDs, downloadIDs []byte
		if err := rows.Scan(&next.name, &next.owner, &next.packageID, &sourceIDs, &endpointIDs, &downloadIDs); err != nil {
			return err
		}

		if sources == nil || next != current {
			if err := finishGroup(); err != nil {
				return err
			}
			current = next
			sources, endpoints, downloadSources = report.NewMerged(), report.NewMerged(), report.NewMerged()
		}
		return errors.Join(sources.Merge(sourceIDs), endpoints.Merge(endpointIDs), downloadSources.Merge(downloadIDs))
	})
	if err := errors.Join(err, finishGroup()); err != nil {
		return err
	}

	return appendUniques(conn, "rollup_month_uniques", list)
}
