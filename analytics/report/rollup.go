package report

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Rollups are totals of full days (UTC), computed from the rows of the "events" view with the definitions of this package. The
// store maintains them: the rollups of a day in rolled_days agree with its rows, and a change of the rows removes the day from
// that table in the same transaction. So a report reads rollups for the days in the table and rows for all others, with the same
// result as from rows alone. When a day expires, its rows are deleted and the rollups are kept.

// rolledDimensions are the dimensions that have rollups. Variables have none, because they can have a different value in each event.
var rolledDimensions = []Dimension{
	ByType, ByPackage, ByVersion, ByPlatform, ByArch, ByClient, ByCountry, ByCompany, ByRegion, ByDomain, ByPage, ByNetworkOwner, ByNetworkType,
}

// Clients choose the values of these dimensions, and rollups are kept forever. So for each package
// or pixel, a day keeps only the most frequent values, and combines the rest under the key
// [Others].
var clientDimensions = []Dimension{ByVersion, ByPlatform, ByArch, ByClient, ByDomain, ByPage, ByType}

const (
	maxKeys = 2000

	// Others is the key of a day's rare values. See clientDimensions.
	Others = "All others"
)

// storedRollup returns the name of the table of one of rolledDimensions.
func storedRollup(d Dimension) string { return "rollup_" + string(d) }

// rollupTable returns the table from which reports read a dimension's rollup, or "" if there is none.
func rollupTable(d Dimension) string {
	switch {
	case d == BySender: // every rollup has a sender column
		return "(SELECT * REPLACE (sender AS key) FROM rollup_type)"
	case d.combinesVersions():
		return "(SELECT * REPLACE (" + shortVersion(d, "key") + " AS key) FROM rollup_version)"
	case d == ByResolvedVersion:
		return resolvedRollup
	case d == ByCompany:
		return withCompanyNames(storedRollup(d))
	case slices.Contains(rolledDimensions, d):
		return storedRollup(d)
	default:
		return ""
	}
}

// An owner's totals over all packages and pixels are stored as well, for all dimensions in one
// table. Otherwise a page about an organization over a year would read each day of each
// package. The dimension package is left out, because these totals combine packages.

// usesOwnerTotals reports whether the totals by owner answer the query. They don't if packages were
// transferred from or to an owner, or if the query has only some of an owner's packages.
func (q *Query) usesOwnerTotals() bool {
	return q.PackageID == "" && q.PixelID == "" && !q.splitsOwners()
}

// rollupOfPackages returns the table of a dimension that has the IDs of packages, or "" if there is none.
func (q *Query) rollupOfPackages(d Dimension) string {
	if d == ByOwner {
		return q.ownerRollup(true)
	}
	return rollupTable(d)
}

// rollup returns the table that answers the query by a dimension.
func (q *Query) rollup(d Dimension) string {
	if d == ByOwner {
		return q.ownerRollup(false)
	}
	if !q.usesOwnerTotals() || d == ByPackage || d == ByResolvedVersion {
		return rollupTable(d)
	}

	switch {
	case d == BySender:
		return "(SELECT * REPLACE (sender AS key) FROM rollup_owners WHERE dimension = 'type')"
	case d.combinesVersions():
		return "(SELECT * REPLACE (" + shortVersion(d, "key") + " AS key) FROM rollup_owners WHERE dimension = 'version')"
	case d == ByCompany:
		return withCompanyNames("(FROM rollup_owners WHERE dimension = 'company')")
	default:
		return "(FROM rollup_owners WHERE dimension = '" + string(d) + "')"
	}
}

// rollup is a table with the rollups of one or more dimensions. The field "dimension" is an SQL expression that gives each row's
// dimension.
type rollup struct{ dimension, table string }

// rollups returns the tables that answer the query by some dimensions.
func (q *Query) rollups(by []Dimension) (list []rollup) {
	var together []string // the dimensions that one pass over rollup_owners reads
	for _, d := range by {
		inOwnerTotals := d != ByPackage && slices.Contains(rolledDimensions, d)
		keysAreRenamed := d == ByCompany
		if q.usesOwnerTotals() && inOwnerTotals && !keysAreRenamed {
			together = append(together, sqltext.Quote(string(d)))
		} else {
			list = append(list, rollup{sqltext.Quote(string(d)), q.rollup(d)})
		}
	}

	if len(together) > 0 {
		list = append(list, rollup{"dimension", "(FROM rollup_owners WHERE dimension IN (" + strings.Join(together, ", ") + "))"})
	}
	return list
}

// hourRollup returns the table that answers the query by hour.
func (q *Query) hourRollup() string {
	if q.usesOwnerTotals() {
		return "rollup_owner_hours"
	}
	return "rollup_hours"
}

// rollupGroup and rollupFigures are the columns of every rollup: the owner, package and pixel, and
// the counts.
const (
	rollupGroup = "owner, package_id, pixel_id, bot, sender"
	// rollupFigures uses if(), because with FILTER, DuckDB would filter the rows again for each grouping set.
	rollupFigures = "count(if(" + isDownload + ", 1, NULL)) AS downloads, count(if(" + isView + ", 1, NULL)) AS views, count(if(" + isCollected + ", 1, NULL)) AS events"
)

// RollupTables returns the SQL that creates missing tables for rollups.
func RollupTables() string {
	const (
		who     = ", owner VARCHAR, package_id VARCHAR, pixel_id VARCHAR, bot BOOLEAN NOT NULL"
		ofOwner = ", owner VARCHAR, bot BOOLEAN NOT NULL"
		figures = ", downloads BIGINT NOT NULL, views BIGINT NOT NULL, events BIGINT NOT NULL, sender VARCHAR);\n"
		key     = ", key VARCHAR, label VARCHAR, labelled TIMESTAMP"
		hour    = " (day DATE NOT NULL, hour TIMESTAMP NOT NULL"

		// The numbers and the IDs (see Uniques) of unique sources and endpoints, without bots. The scope
		// is everything, an owner or a package. download_origins is NULL if it is unknown; see also DownloadSourceIDs.
		uniques = "scope VARCHAR NOT NULL, owner VARCHAR, package_id VARCHAR, " +
			"origins BIGINT NOT NULL, endpoints BIGINT NOT NULL, origin_ids BLOB NOT NULL, endpoint_ids BLOB NOT NULL, " +
			"download_origins BIGINT, download_origin_ids BLOB);\n"
	)

	var b strings.Builder

	// The column "excluded" is the number of the day's rows that would count if they weren't excluded, if there are any. The
	// column "judged" is the catalog version whose corrections were last applied to the rows of an expired day.
	b.WriteString("CREATE TABLE IF NOT EXISTS rolled_days (day DATE NOT NULL, built TIMESTAMP NOT NULL, expired BOOLEAN NOT NULL, excluded BIGINT, judged UBIGINT);\n")

	b.WriteString("CREATE TABLE IF NOT EXISTS rollup_hours" + hour + who + figures + "CREATE TABLE IF NOT EXISTS rollup_owner_hours" + hour + ofOwner + figures)
	b.WriteString("CREATE TABLE IF NOT EXISTS rollup_owners (day DATE NOT NULL, dimension VARCHAR NOT NULL" + key + ofOwner + figures)
	for _, d := range rolledDimensions {
		b.WriteString("CREATE TABLE IF NOT EXISTS " + storedRollup(d) + " (day DATE NOT NULL" + key + who + figures)
	}
	b.WriteString("CREATE TABLE IF NOT EXISTS rollup_uniques (day DATE NOT NULL, " + uniques)

	// A month is in rolled_months if its daily uniques have been merged, and all of its days with rows are rolled up.
	b.WriteString("CREATE TABLE IF NOT EXISTS rolled_months (month DATE NOT NULL);\nCREATE TABLE IF NOT EXISTS rollup_month_uniques (month DATE NOT NULL, " + uniques)
	b.WriteString(DigestRollupTables)
	return b.String()
}

// rollupTables are the names of the tables with counts.
func rollupTables() []string {
	return append([]string{"rollup_hours", "rollup_owner_hours", "rollup_owners"}, slicesx.Map(rolledDimensions, storedRollup)...)
}

// AddSender upgrades the tables of version 7 of the schema. The sender stays unknown in days that
// are already rolled up.
func AddSender() string {
	return slicesx.Join(rollupTables(), "", func(table string) string { return "ALTER TABLE " + table + " ADD COLUMN sender VARCHAR;\n" })
}

// RerollEvents upgrades from version 8 of the schema, which counted an event package's events with a custom type as downloads.
// Days with such types are rolled up again.
const RerollEvents = `DELETE FROM rolled_months WHERE month IN (SELECT date_trunc('month', day) FROM rollup_type WHERE key NOT IN (` + ownTypes + `));
	DELETE FROM rolled_days WHERE NOT expired AND day IN (SELECT day FROM rollup_type WHERE key NOT IN (` + ownTypes + `));
`

const ownTypes = `'manifest-fetch', 'binary-download', 'package-install', 'pixel-fetch', 'event'`

// RerollUniques upgrades from version 8 of the schema, which lacks an owner's unique counts for events without a package. It
// marks the days with such events to be rolled up again, unless they have expired.
const RerollUniques = `DELETE FROM rolled_months WHERE month IN (SELECT date_trunc('month', day) FROM rollup_type WHERE package_id IS NULL);
	DELETE FROM rolled_days WHERE NOT expired AND day IN (SELECT day FROM rollup_type WHERE package_id IS NULL);
`

// AddDownloadSources upgrades the tables of version 12 of the schema, which lack the sources of downloads.
const AddDownloadSources = `ALTER TABLE rollup_uniques ADD COLUMN download_origins BIGINT;
	ALTER TABLE rollup_uniques ADD COLUMN download_origin_ids BLOB;
	ALTER TABLE rollup_month_uniques ADD COLUMN download_origins BIGINT;
	ALTER TABLE rollup_month_uniques ADD COLUMN download_origin_ids BLOB;
`

// DeriveDownloadSources follows [AddDownloadSources]. On a day without views and events, every source is a download source, so the
// count is known even if the day has expired. The store fills in the other days from their rows, and merges the months again.
const DeriveDownloadSources = `WITH mixed AS (SELECT DISTINCT day, owner, package_id FROM rollup_type WHERE views + events > 0 AND NOT bot),
	scopes AS (SELECT day, 'package' AS scope, owner, package_id FROM mixed
		UNION SELECT day, 'owner', owner, NULL FROM mixed
		UNION SELECT day, 'all', NULL, NULL FROM mixed)
	UPDATE rollup_uniques u SET download_origins = origins WHERE NOT EXISTS (FROM scopes s
		WHERE s.day = u.day AND s.scope = u.scope AND s.owner IS NOT DISTINCT FROM u.owner AND s.package_id IS NOT DISTINCT FROM u.package_id);
	DELETE FROM rolled_months;
`

// UnrollStatements delete the remaining rollups of some days.
func UnrollStatements(days RollupDays) (list []Statement) {
	for _, table := range append(rollupTables(), "rollup_uniques", "rollup_digest", "rollup_lacks_digest") {
		list = append(list, Statement{Text: "DELETE FROM " + table + " WHERE " + days.Rollups()})
	}
	return list
}

// dayOf is the expression for a date. Its parameter is the number of days since 1970.
const dayOf = "(DATE '1970-01-01' + ?::INTEGER)"

// UniquesStatement selects the data from which the [Uniques] of some days are built. The columns are the day since
// 1970, owner, package_id, origin_id, endpoint_id, and whether the event is a download.
func UniquesStatement(days RollupDays) Statement {
	return Statement{
		Text: "SELECT DISTINCT (time::DATE - DATE '1970-01-01')::BIGINT, owner, package_id, origin_id, endpoint_id, " + isDownload + " IS TRUE FROM events_all" +
			" WHERE counted AND " + included + " AND NOT bot AND (origin_id IS NOT NULL OR endpoint_id IS NOT NULL) AND " + days.Rows(),
	}
}

// RollAfter is the time between the end of a day and its rollup. Most late events have arrived by
// then.
const RollAfter = time.Hour

// Backlog describes finished days (UTC) that have events but no rollups yet. Reports on them are
// complete, but slower.
type Backlog struct {
	Days  int       `json:"days"`
	First time.Time `json:"first"` // start of the oldest one
	Last  time.Time `json:"last"`  // start of the newest one

	// Corrected describes the days to which corrections are still being applied, so their figures may still change.
	Corrected Corrected `json:"corrected,omitzero"`

	// KeptFrom is the first day whose events are kept, if days of the period have expired. Nodes up to 0.7.0 leave it zero.
	KeptFrom time.Time `json:"kept_from,omitzero"`
}

// Corrected describes days (UTC) to which a change of exclusions, networks or variables is being applied.
type Corrected struct {
	Days  int       `json:"days"`
	First time.Time `json:"first"` // start of the oldest one
	Last  time.Time `json:"last"`  // start of the newest one
}

// dayOverlaps selects the days that overlap a period. Its parameters are the start and the end, in microseconds.
const dayOverlaps = "epoch_us(day + 1) > ?::BIGINT AND epoch_us(day) < ?::BIGINT"

// Backlog describes the days in the query's period that have no rollups yet, regardless of the query's owner. It also describes
// the days on which that owner's events are being corrected.
func (c *Client) Backlog(ctx context.Context, q Query) (Backlog, error) {
	return c.run(ctx, BacklogKind, q, NoArgs{})
}

// BacklogKind declares [Client.Backlog].
var BacklogKind = define("backlog", (*reader).backlog)

func (r *reader) backlog(ctx context.Context, q Query, _ NoArgs) (b Backlog, err error) {
	period := q.span()

	var unrolled Statement
	unrolled.Add("SELECT count(*), min(day), max(day) FROM unrolled_days WHERE "+dayOverlaps, period.from, period.to)
	unrolled.Add(" AND epoch_us(day + 1) <= ?::BIGINT HAVING count(*) > 0", time.Now().Add(-RollAfter).UnixMicro())

	var corrected Statement
	corrected.Add("SELECT count(DISTINCT day), min(day), max(day) FROM unjudged_days WHERE "+dayOverlaps, period.from, period.to)
	q.owned(&corrected, RowSubject)
	corrected.equal("package_id", q.PackageID)
	corrected.Add(" HAVING count(*) > 0")

	err = r.planned(ctx, q, singleEvents, func(p *plan) error {
		if expired, keptFrom := p.stored.expiredDays(period); len(expired) > 0 {
			b.KeptFrom = time.UnixMicro(keptFrom * microDay).UTC()
		}

		if err := p.scanRow(ctx, &unrolled, &b.Days, &b.First, &b.Last); err != nil {
			return err
		}
		return p.scanRow(ctx, &corrected, &b.Corrected.Days, &b.Corrected.First, &b.Corrected.Last)
	})
	return b, err
}
