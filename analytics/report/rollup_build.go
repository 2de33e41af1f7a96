package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// RollupStatements create the rollups of some days. These days must have no rollups yet.
//
// The statements use two temporary tables. "rolling_groups" numbers the groups of rows that every rollup keeps apart, and
// "rolling" holds the rollups of all dimensions until they are copied to their tables. The rows are read four times: for the groups,
// the dimensions without labels, the companies and the digests. Reading a column costs little compared with grouping by it.
func RollupStatements(days RollupDays) []Statement {
	rows := countedRows(days)
	const hasDigests = "package_id IN (SELECT package_id FROM rolling_groups WHERE has_digest)"

	texts := slices.Concat(
		[]string{createGroups(rows)},
		fillRolling(rows),
		combineRareValues(),
		insertRollups(),
		[]string{"DROP TABLE rolling", insertDigests(rows, hasDigests), "DROP TABLE rolling_groups"},
	)
	return slicesx.Map(texts, func(text string) Statement { return Statement{Text: text} })
}

// countedRows returns a subquery with the rows that count for the rollups of some days, and with the day of each.
func countedRows(days RollupDays) string {
	return "(SELECT *, time::DATE AS day FROM events_all WHERE counted AND " + included + " AND " + days.Rows() + ")"
}

// rollingGroup lists the columns that define a group.
const rollingGroup = "day, " + rollupGroup

// createGroups returns the statement that fills "rolling_groups". Its counts and labels are also the rollup of packages.
func createGroups(rows string) string {
	return `CREATE TEMP TABLE rolling_groups AS
		SELECT (row_number() OVER ())::INTEGER AS group_number, ` + rollingGroup + `, ` + rollupFigures + `,
			` + latestLabel("package") + `, bool_or(digest IS NOT NULL) AS has_digest
		FROM ` + rows + `
		GROUP BY ` + rollingGroup
}

// latestLabel returns the columns "label" and "labelled": the latest value of a column, and the time of its event.
func latestLabel(column string) string {
	return fmt.Sprintf("arg_max(%[1]s, time) AS label, max(if(%[1]s IS NULL, NULL, time)) AS labelled", column)
}

// fillRolling returns the statements that fill "rolling". Packages and companies are counted apart from the other dimensions,
// because only they have labels, and finding a label costs more than counting.
func fillRolling(rows string) []string {
	unlabelled := `SELECT dimension, hour, key, NULL::VARCHAR AS label, NULL::TIMESTAMP AS labelled, ` + rollingGroup + `,
			counts.downloads, counts.views, counts.events
		FROM (` + countByGroupNumber(rows) + `) counts JOIN rolling_groups USING (group_number)`

	packages := `SELECT 'package' AS dimension, package_id AS key, label, labelled, ` + rollingGroup + `, downloads, views, events
		FROM rolling_groups`

	companies := `SELECT 'company' AS dimension, company AS key, ` + latestLabel("company_domain") + `, ` + rollingGroup + `, ` + rollupFigures + `
		FROM ` + rows + `
		GROUP BY ` + rollingGroup + `, company`

	// Sorted, so that DuckDB can skip the parts of a table that a report doesn't need.
	const sorted = " ORDER BY day, owner, package_id, key"
	return []string{
		"CREATE TEMP TABLE rolling AS " + unlabelled + sorted,
		"INSERT INTO rolling BY NAME " + packages + sorted,
		"INSERT INTO rolling BY NAME " + companies + sorted,
	}
}

// countByGroupNumber returns the query that counts each group's rows by hour, and by each dimension without labels. Every
// grouping set hashes and compares its columns again, which is much faster for one number than for the columns of rollingGroup.
func countByGroupNumber(rows string) string {
	// Each grouping set groups by one dimension, and leaves the other dimensions NULL.
	var names, keys []string
	sets := []string{"(group_number, hour)"}
	for _, d := range rolledDimensions {
		if d == ByPackage || d == ByCompany {
			continue
		}
		names = append(names, fmt.Sprintf("WHEN GROUPING(%s) = 0 THEN '%s'", columns[d], d))
		keys = append(keys, columns[d])
		sets = append(sets, "(group_number, "+columns[d]+")")
	}

	// Most of these columns can be NULL, which = would never match.
	isInGroup := slicesx.Join(strings.Split(rollingGroup, ", "), " AND ", func(column string) string {
		return "e." + column + " IS NOT DISTINCT FROM g." + column
	})

	return `SELECT group_number, CASE ` + strings.Join(names, " ") + ` ELSE 'hour' END AS dimension,
			date_trunc('hour', time) AS hour, coalesce(` + strings.Join(keys, ", ") + `) AS key, ` + rollupFigures + `
		FROM (SELECT e.*, group_number FROM ` + rows + ` e JOIN rolling_groups g ON ` + isInGroup + `)
		GROUP BY GROUPING SETS (` + strings.Join(sets, ", ") + `)`
}

// combineRareValues returns the statements that replace the rare values of clientDimensions in the table "rolling" with [Others].
func combineRareValues() []string {
	dimensions := slicesx.Map(clientDimensions, func(d Dimension) string { return "'" + string(d) + "'" })
	return []string{
		"CREATE TEMP TABLE rare AS SELECT rowid AS rare_row FROM rolling WHERE key IS NOT NULL AND dimension IN (" + strings.Join(dimensions, ", ") + ")" +
			" QUALIFY row_number() OVER (PARTITION BY dimension, " + rollingGroup + " ORDER BY downloads + views + events DESC, key) > " + strconv.Itoa(maxKeys),
		"INSERT INTO rolling SELECT dimension, NULL, '" + Others + "', NULL, NULL, " + rollingGroup + ", sum(downloads), sum(views), sum(events)" +
			" FROM rolling JOIN rare ON rolling.rowid = rare_row GROUP BY dimension, " + rollingGroup,
		"DELETE FROM rolling WHERE rowid IN (SELECT rare_row FROM rare)",
		"DROP TABLE rare",
	}
}

// insertRollups returns the statements that copy the table "rolling" into the tables of rollups.
func insertRollups() (list []string) {
	const (
		figures = ", downloads, views, events"
		sums    = ", sum(downloads) AS downloads, sum(views) AS views, sum(events) AS events"
	)
	insert := func(table, columns, which string) {
		list = append(list, "INSERT INTO "+table+" BY NAME SELECT day, "+columns+" FROM rolling WHERE dimension "+which)
	}

	insert("rollup_hours", "hour, "+rollupGroup+figures, "= 'hour'")
	insert("rollup_owner_hours", "hour, owner, bot, sender"+sums, "= 'hour' GROUP BY day, hour, owner, bot, sender ORDER BY day, owner, hour")
	insert("rollup_owners", "dimension, key, arg_max(label, labelled) AS label, max(labelled) AS labelled, owner, bot, sender"+sums,
		"NOT IN ('hour', 'package') GROUP BY day, dimension, key, owner, bot, sender ORDER BY day, owner, dimension, key")
	for _, d := range rolledDimensions {
		insert(storedRollup(d), "key, label, labelled, "+rollupGroup+figures, "= '"+string(d)+"'")
	}
	return list
}
