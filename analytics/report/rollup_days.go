package report

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// RollupDays lists the days since 1970 that are rolled up together, each once and in any order. It may have gaps, but must not be empty.
type RollupDays []int64

// Rows returns the SQL condition that the column "time" is on one of the days.
func (days RollupDays) Rows() string {
	return days.condition("time", func(day int64) string { return fmt.Sprintf("make_timestamp(%d::BIGINT)", day*microDay) })
}

// Rollups returns the SQL condition that the column "day" is one of the days.
func (days RollupDays) Rollups() string {
	return days.condition("day", func(day int64) string { return fmt.Sprintf("(DATE '1970-01-01' + %d::INTEGER)", day) })
}

// condition returns the condition for a column. start returns the column's value at the start of a day.
func (days RollupDays) condition(column string, start func(day int64) string) string {
	// The bounds let DuckDB skip month files and row groups.
	first, end := slices.Min(days), slices.Max(days)+1
	bounds := column + " >= " + start(first) + " AND " + column + " < " + start(end)
	if int64(len(days)) == end-first {
		return bounds
	}

	// A pair of comparisons for each day would double the cost of a small query.
	list := slicesx.Join(days, ", ", func(day int64) string { return strconv.FormatInt(day, 10) })
	return bounds + " AND list_contains([" + list + "], " + column + "::DATE - DATE '1970-01-01')"
}
