package report

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// A pull of "latest" is recorded with that tag as its version, and with the digest that it delivered. The store's table
// image_tags records the release tags that have pointed to each digest. Reports look the digest up when they read rows or totals,
// so a tag that becomes known later also names the earlier pulls.

// ReleaseDimension returns the dimension that tells the releases of a package apart. p is nil for a deleted package. Only images
// need [ByResolvedVersion]. For other packages, [ByVersion] has the same values and is quicker to read.
func ReleaseDimension(p *catalog.Package) Dimension {
	if p == nil || p.Type == catalog.Docker {
		return ByResolvedVersion
	}
	return ByVersion
}

// ReleaseDimension returns [ByResolvedVersion] if the query selects any image, and otherwise [ByVersion].
func (q Query) ReleaseDimension(view *catalog.View) Dimension {
	if q.PackageID != "" {
		return ReleaseDimension(view.Package(q.PackageID))
	}

	for p := range q.Packages(view) {
		leavesItOut := func(f Filter) bool { return f.Dimension == ByPackage && slices.Contains(f.Values, p.ID) == f.Exclude }
		if p.Type == catalog.Docker && !slices.ContainsFunc(q.Filters, leavesItOut) {
			return ByResolvedVersion
		}
	}
	return ByVersion
}

// FiltersBy reports whether the query has a filter on a dimension.
func (q Query) FiltersBy(d Dimension) bool {
	return slices.ContainsFunc(q.Filters, func(f Filter) bool { return f.Dimension == d })
}

// NamesDigest reports whether an event shows which digest a release's tag points to.
func NamesDigest(e *event.Event) bool {
	return e.Type == event.ManifestFetch && e.PackageID != "" && e.Digest != "" && versioning.IsFullTag(e.Reference)
}

// RowNamesDigest is [NamesDigest] for a row.
var RowNamesDigest = "type = '" + event.ManifestFetch + "' AND package_id IS NOT NULL AND digest IS NOT NULL AND " + versioning.IsFullTagSQL("reference")

// preferredTag aggregates the rows of image_tags for one digest. It takes the tag with the lowest of these values, where false is lower than true.
var preferredTag = "arg_min(image_tag, (" + strings.Join([]string{
	// The plainest tag names the release. In v1.4.0-12-gabc1234 or alpine-3.19.1, the numbers aren't the version of this release.
	"len(regexp_extract_all(image_tag, '[-_]'))",
	"NOT " + versioning.BeginsWithVersionSQL("image_tag"),

	versioning.IsPreReleaseSQL("image_tag"),
	"NOT " + versioning.IsFullTagSQL("image_tag"),

	// Then prefer the lowest version, so that giving an old image a new tag doesn't move its past pulls to the new release.
	"TRY_CAST(string_split(" + versioning.NumbersSQL("image_tag") + ", '.') AS DOUBLE[])",
	"length(image_tag)",
	"image_tag",
}, ", ") + "))"

// buildTags lists the builds of releases, such as 4.0.19.2979 for 4.0.19, each with the tags of its release that have had the same
// digest as one of its own.
var buildTags = "SELECT image_id, build AS pulled, image_tag FROM image_tags JOIN (SELECT image_id, image_digest, " +
	versioning.OfTagSQL("image_tag") + " AS build FROM image_tags WHERE image_tag LIKE '%.%.%.%') USING (image_id, image_digest)" +
	" WHERE nullif(" + versioning.BaseSQL("build") + ", '') = " + versioning.OfTagSQL("image_tag")

// resolvedVersion returns the expression of [ByResolvedVersion] for a table with package_id, digest and a column of versions. A pull
// by a moving tag is looked up by its digest, and a pull that names a version is looked up among the builds.
func resolvedVersion(column string) string {
	tags := "SELECT image_id, image_digest AS pulled, image_tag FROM image_tags UNION ALL " + buildTags
	pulled := "if(" + versioning.IsFullTagSQL(column) + ", " + versioning.OfTagSQL(column) + ", digest)"
	return "coalesce((SELECT " + preferredTag + " FROM (" + tags + ") WHERE image_id = package_id AND pulled = " + pulled + "), " + column + ")"
}

// The table rollup_digest is rollup_version with the digest as a second key. For each package and day, it holds either all counts
// or none. It holds none if no digest needs to be looked up, or if the day expired before the table existed.

// DigestRollupTables creates rollup_digest, and rollup_lacks_digest, which lists the days that were rolled up before
// rollup_digest existed.
const DigestRollupTables = `CREATE TABLE IF NOT EXISTS rollup_digest (day DATE NOT NULL, version VARCHAR, digest VARCHAR,
	owner VARCHAR, package_id VARCHAR, pixel_id VARCHAR, bot BOOLEAN NOT NULL, sender VARCHAR,
	downloads BIGINT NOT NULL, views BIGINT NOT NULL, events BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS rollup_lacks_digest (day DATE NOT NULL);
`

// resolvedRollup has the columns of rollup_version, with resolved versions as its keys, and the recorded ones as "version".
var resolvedRollup = "(SELECT * EXCLUDE (digest), " + resolvedVersion("version") + " AS key FROM (" +
	"SELECT * EXCLUDE (key), key AS version FROM rollup_version ANTI JOIN rollup_digest USING (day, package_id)" +
	" UNION ALL BY NAME FROM rollup_digest))"

// DigestRollupStatement fills rollup_digest for some days.
func DigestRollupStatement(days RollupDays) Statement {
	return Statement{Text: insertDigests(countedRows(days), "package_id IS NOT NULL")}
}

// insertDigests returns the statement that fills rollup_digest from [countedRows]. The condition selects the packages to look at,
// which must include all that have digests.
func insertDigests(rows, condition string) string {
	counts := "SELECT day, version, digest, " + rollupGroup + ", " + rollupFigures + " FROM " + rows + " WHERE " + condition + " GROUP BY ALL"

	isRare := "row_number() OVER (PARTITION BY " + rollingGroup + " ORDER BY downloads + views + events DESC, version, digest) > " + strconv.Itoa(maxKeys)
	needsLookup := "bool_or(digest IS NOT NULL AND NOT " + versioning.IsFullTagSQL("version") + ") OVER (PARTITION BY day, package_id)"
	ranked := "SELECT *, " + isRare + " AS rare FROM (" + counts + ") QUALIFY " + needsLookup

	return "INSERT INTO rollup_digest SELECT day, if(rare, '" + Others + "', version), if(rare, NULL, digest), " + rollupGroup +
		", sum(downloads), sum(views), sum(events) FROM (" + ranked + ") GROUP BY ALL ORDER BY day, owner, package_id"
}

// digestsView shows the table image_tags, with one row for each digest, so that a join repeats no event.
func (s viewInput) digestsView() SQLView {
	return SQLView{
		Name: "digests",
		Doc:  "The digests of images whose release is known. The dimension resolved_version takes this tag, unless the pull named a version of three numbers.",
		Example: "SELECT package, coalesce(tag, version) AS delivered, count(*) AS downloads FROM downloads LEFT JOIN digests USING (package_id, digest) " +
			"WHERE time > now()::TIMESTAMP - INTERVAL 30 DAYS GROUP BY ALL ORDER BY downloads DESC",
		SQL: "SELECT image_id AS package_id, image_digest AS digest, " + preferredTag + " AS tag, list_sort(list(DISTINCT image_tag)) AS tags" +
			" FROM image_tags WHERE image_id IN (SELECT package_id FROM " + s.rows("names") + ") GROUP BY image_id, image_digest",
		Columns: []SQLColumn{
			{"package_id", "VARCHAR", "ID of the package"},
			{"digest", "VARCHAR", "digest of an image or an image index"},
			{"tag", "VARCHAR", "tag of the release for which reports count the digest"},
			{"tags", "VARCHAR[]", "all known tags of releases that have had this digest"},
		},
	}
}
