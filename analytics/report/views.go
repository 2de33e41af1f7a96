package report

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// SQLView is one of the views that SQL users can query besides "events". It uses the definitions of this package: bots are
// excluded, and counts match those in reports. Days that have rollups are read from the rollups, even if their rows have expired;
// other days are read from rows.
type SQLView struct {
	Name, Doc, Example string
	SQL                string // the SELECT
	Columns            []SQLColumn
}

// SQLColumn is a column of a view.
type SQLColumn struct{ Name, Type, Doc string }

// InDownloads is the condition under which a row of the "events" view also appears in the "downloads" view.
const InDownloads = isDownload + " AND NOT bot"

// NotInDownloads returns the columns of the "events" view that the "downloads" view omits, because they would be the same in all
// rows.
func NotInDownloads() []string { return []string{"bot", "counted", "uncounted"} }

// countsOfRow selects the columns downloads, views and events for a single row. Each is 1 or 0.
const countsOfRow = isDownload + "::INTEGER AS downloads, " + isView + "::INTEGER AS views, " + isCollected + "::INTEGER AS events"

// viewInput says where the views get their data. The field "events" is the name of the view with the events. The function "rows"
// returns the SQL for the visible rows of a rollup table or of the table "names".
type viewInput struct {
	names  *Names
	events string
	rows   func(table string) string
}

// unrolled selects the rows of days without rollups.
func (s viewInput) unrolled() string {
	return " FROM " + s.events + " WHERE counted AND NOT bot AND time::DATE NOT IN (SELECT day FROM rolled_days)"
}

// perDay selects counts by day, owner, package and pixel, from a rollup table and from rows. ofTable and ofRows list further
// columns to select from each of the two.
func (s viewInput) perDay(table, ofTable, ofRows string) string {
	return "SELECT day, owner, package_id, pixel_id" + ofTable + ", downloads, views, events FROM " + s.names.Today(s.rows(table), "", "") + " SEMI JOIN rolled_days USING (day) WHERE NOT bot" +
		" UNION ALL SELECT time::DATE, owner, package_id, pixel_id" + ofRows + ", " + countsOfRow + s.unrolled()
}

// withPackageName adds the column package_name to a query. The store's table "names" has a name for every package with counts,
// even if the package was deleted or its events have expired.
//
// The column isn't called "package", because that would be ambiguous in queries that join the "packages" view.
func (s viewInput) withPackageName(query string) string {
	current := "SELECT package_id, max(package_today) AS package_name FROM " + s.rows("names") + " GROUP BY package_id"
	return "SELECT counts.*, package_name FROM (" + query + ") counts LEFT JOIN (" + current + ") USING (package_id)"
}

// SQLViews returns the views other than "events". They show the current names of owners and packages.
func (n *Names) SQLViews() []SQLView {
	return viewInput{n, "events", func(table string) string { return table }}.views()
}

// barrier is appended to a view to keep a user's conditions out of it: DuckDB never pushes a condition below a LIMIT. Otherwise,
// DuckDB could evaluate the condition on rows that the view hides, and the error of a failed cast would reveal their values.
const barrier = " LIMIT 9223372036854775807"

// OwnedViews returns the "events" view and the [Names.SQLViews], restricted to the rows of one owner or of a reach. If the list of packages
// isn't nil, they are also restricted to those packages. The views are meant for the schema "temp", where they shadow the
// unrestricted views. Ownership is decided as in reports.
func (n *Names) OwnedViews(owner string, reach catalog.Reach, packages []string) []SQLView {
	condition, args := n.InReach(owner, reach, RowSubject)
	if packages != nil {
		condition += " AND package_id IN (NULL" + strings.Repeat(", ?", len(packages)) + ")"
		args = append(args, toAny(packages)...)
	}

	where := " WHERE true" + withLiterals(condition, args) // a view can't have parameters
	only := func(table string) string { return "(SELECT * FROM " + table + where + ")" }

	views := slices.Concat(
		[]SQLView{{Name: "events", SQL: "SELECT * FROM " + n.Today(only("events_recorded"), "package", "pixel")}},
		viewInput{n, "temp.events", only}.views(),
	)
	for i := range views {
		views[i].SQL = "SELECT * FROM (" + views[i].SQL + ")" + barrier
	}
	return views
}

// withLiterals replaces the parameters of a condition by their values, which must be strings.
func withLiterals(condition string, args []any) string {
	var b strings.Builder
	for i, part := range strings.Split(condition, "?") {
		if i > 0 {
			b.WriteString(sqltext.Quote(args[i-1].(string)))
		}
		b.WriteString(part)
	}
	return b.String()
}

func (s viewInput) views() []SQLView {
	const figures = "sum(downloads)::BIGINT AS downloads, sum(views)::BIGINT AS views, sum(events)::BIGINT AS events"

	day := SQLColumn{"day", "DATE", "day, UTC"}
	owner := SQLColumn{"owner", "VARCHAR", "organization"}
	pkg := SQLColumn{"package_id", "VARCHAR", "ID of the package; NULL for pixels"}
	pixel := SQLColumn{"pixel_id", "VARCHAR", "ID of the tracking pixel; NULL for packages"}
	company := SQLColumn{"company", "VARCHAR", "company, school or public authority that uses the network, named as in reports"}
	name := SQLColumn{"package_name", "VARCHAR", "current name of the package, or its last name if it was deleted; NULL for pixels"}
	counts := []SQLColumn{
		{"downloads", "BIGINT", "pulls, file downloads, Python distributions and installs"},
		{"views", "BIGINT", "tracking pixel views"},
		{"events", "BIGINT", "collected events"},
	}

	return []SQLView{
		{
			Name:    "downloads",
			Doc:     "Events that reports count as downloads, without bots.",
			Example: "SELECT package, version, count(*) AS downloads FROM downloads WHERE time > now()::TIMESTAMP - INTERVAL 30 DAYS GROUP BY ALL ORDER BY downloads DESC",
			SQL:     "SELECT * EXCLUDE (" + strings.Join(NotInDownloads(), ", ") + ") FROM " + s.events + " WHERE " + InDownloads,
		},
		{
			Name:    "daily",
			Doc:     "Counts by day, package and pixel, without bots. Includes days whose events were deleted after --retention.",
			Example: "SELECT day, package_name, sum(downloads) AS downloads FROM daily WHERE downloads > 0 AND current_date - day BETWEEN 1 AND 28 GROUP BY ALL ORDER BY ALL",
			SQL:     s.withPackageName("SELECT day, owner, package_id, pixel_id, " + figures + " FROM (" + s.perDay("rollup_type", "", "") + ") GROUP BY ALL"),
			Columns: slices.Concat([]SQLColumn{day, owner, pkg, pixel}, counts, []SQLColumn{name}),
		},
		{
			Name:    "companies",
			Doc:     "Counts by day, package and company, without bots and unknown companies. Includes days whose events were deleted after --retention.",
			Example: "SELECT company, sum(downloads) AS downloads, max(day) AS last FROM companies WHERE day > current_date - 90 GROUP BY company ORDER BY downloads DESC LIMIT 50",
			SQL: s.withPackageName("SELECT day, owner, package_id, pixel_id, company, " + figures + " FROM (" +
				s.perDay("rollup_company", ", "+CompanyName("key")+" AS company", ", "+CompanyName("company")) + ") WHERE company IS NOT NULL GROUP BY ALL"),
			Columns: slices.Concat([]SQLColumn{day, owner, pkg, pixel, company}, counts, []SQLColumn{name}),
		},
		{
			Name:    "packages",
			Doc:     "All-time counts by package, without bots. Packages without counts are not listed.",
			Example: "SELECT package, downloads, last_day FROM packages ORDER BY downloads DESC LIMIT 20",
			SQL: "SELECT owner, package_id, arg_max(package, labelled) AS package, min(day) AS first_day, max(day) AS last_day, " + figures + " FROM (" +
				"SELECT day, owner, package_id, label AS package, labelled, downloads, views, events FROM " + s.names.Today(s.rows("rollup_package"), "label", "") + " SEMI JOIN rolled_days USING (day) WHERE NOT bot" +
				" UNION ALL SELECT time::DATE, owner, package_id, package, time, " + countsOfRow + s.unrolled() +
				") WHERE package_id IS NOT NULL GROUP BY owner, package_id",
			Columns: append([]SQLColumn{
				owner,
				{"package_id", "VARCHAR", "ID of the package"},
				{"package", "VARCHAR", "its current name"},
				{"first_day", "DATE", "first day with a count, UTC"},
				{"last_day", "DATE", "last day with a count, UTC"},
			}, counts...),
		},
		s.digestsView(),
	}
}
