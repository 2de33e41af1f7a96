package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/tallygate/tallygate/analytics/imagetags"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// The table image_tags lists the release tags that have pointed to each digest of an image. The tags come from stored pulls and from
// package imagetags. The table only grows, so that the pulls of a deleted or rebuilt tag keep their release. Duplicate rows do no harm.
//
// Reports use the table in subqueries, so its column names must differ from the column names of events.
const imageTagsTable = `CREATE TABLE IF NOT EXISTS image_tags (image_id VARCHAR NOT NULL, image_digest VARCHAR NOT NULL, image_tag VARCHAR NOT NULL);
`

// addTagsOfRows returns the statement that fills image_tags from the rows with a release tag and a digest. The argument is a
// table or a subquery.
func addTagsOfRows(rows string) string {
	return `INSERT INTO image_tags SELECT DISTINCT package_id, digest, reference FROM ` + rows + ` WHERE ` + report.RowNamesDigest + ` EXCEPT FROM image_tags;`
}

// knownTags holds a hash of each row of image_tags, so that a write recognizes known tags without a query. A write may change it
// before committing, because the store reloads the table after a failed write.
type knownTags struct {
	seed   maphash.Seed
	hashes map[uint64]struct{}
}

// add remembers a tag, and reports whether it is new.
func (k knownTags) add(tag imagetags.Tag) bool {
	hash := maphash.Comparable(k.seed, tag)
	_, known := k.hashes[hash]
	k.hashes[hash] = struct{}{}
	return !known
}

func readKnownTags(ctx context.Context, conn *sql.Conn) (knownTags, error) {
	known := knownTags{seed: maphash.MakeSeed(), hashes: map[uint64]struct{}{}}
	err := each(ctx, conn, `FROM image_tags`, func(rows *sql.Rows) error {
		var tag imagetags.Tag
		err := rows.Scan(&tag.PackageID, &tag.Digest, &tag.Name)
		known.add(tag)
		return err
	})
	return known, err
}

// tagsOfRows returns a tag for each row that names both a release tag and a digest.
func tagsOfRows(rows []*Row) (tags []imagetags.Tag) {
	for _, r := range rows {
		if report.NamesDigest(r.Event) {
			tags = append(tags, imagetags.Tag{PackageID: r.PackageID, Digest: r.Digest, Name: r.Reference})
		}
	}
	return tags
}

// appendTags adds the tags that the table lacks, in the writer's transaction.
func (s *Store) appendTags(tags []imagetags.Tag) error {
	var added []imagetags.Tag
	for _, tag := range tags {
		if s.tags.add(tag) {
			added = append(added, tag)
		}
	}

	return appendTo(s.engine.writer, "", "image_tags", len(added), func(i int, buf []driver.Value) []driver.Value {
		return append(buf, added[i].PackageID, added[i].Digest, added[i].Name)
	})
}

// AddTag implements [imagetags.Store].
func (s *Store) AddTag(ctx context.Context, tag imagetags.Tag) error {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if !s.engine.isReady() {
		return ErrUnavailable
	}

	add := func(*sql.Tx) error { return s.appendTags([]imagetags.Tag{tag}) }
	return s.engine.transact(context.WithoutCancel(ctx), add, func() {})
}

// TagsOf implements [imagetags.Store].
func (s *Store) TagsOf(ctx context.Context, packageID string) (tags []string, err error) {
	err = s.read(ctx, func(conn *sql.Conn) error {
		tags, err = column[string](ctx, conn, `SELECT DISTINCT image_tag FROM image_tags WHERE image_id = `+sqltext.Quote(packageID))
		return err
	})
	return tags, err
}

// Limits of [Store.Unresolved], because clients of an open registry can invent digests.
const (
	maxUnresolvedPerImage = 200 // the most recently pulled digests are returned
	maxUnresolved         = 20_000
)

// Unresolved implements [imagetags.Store]. It finds the pulls in month files by their daily totals.
func (s *Store) Unresolved(ctx context.Context, before time.Time) (list []imagetags.Pulled, err error) {
	namesItsRelease := versioning.IsFullTagSQL("asked") + " AND " + versioning.BaseSQL(versioning.OfTagSQL("asked")) + " = ''"
	query := `WITH pulls AS (
			SELECT package_id, digest, version, downloads AS n, (day + 1)::TIMESTAMP AS time FROM rollup_digest SEMI JOIN rolled_days USING (day)
			UNION ALL SELECT package_id, digest, version, 1, time FROM events_raw WHERE counted AND exclusion IS NULL AND package_id IS NOT NULL
				AND time >= (SELECT min(day)::TIMESTAMP FROM unrolled_days) AND time < ` + timestamp(before.UnixMicro()) + ` AND time::DATE IN (FROM unrolled_days)),
		pulled AS MATERIALIZED (
			SELECT package_id, digest, coalesce(version, '') AS asked, sum(n)::BIGINT AS n, max(time) AS last FROM pulls WHERE digest IS NOT NULL GROUP BY ALL)
		SELECT package_id, digest, asked, n, last
		FROM pulled LEFT JOIN image_tags ON image_id = package_id AND image_digest = digest
		GROUP BY package_id, digest, asked, n, last HAVING NOT bool_or(` + namesItsRelease + ` OR ` + versioning.IsFinalTagSQL("image_tag") + `)
		QUALIFY row_number() OVER (PARTITION BY package_id ORDER BY last DESC, n DESC, digest, asked) <= ?
		ORDER BY last::DATE DESC, n DESC, digest, asked LIMIT ?`

	err = s.read(ctx, func(conn *sql.Conn) error {
		list = nil
		return each(ctx, conn, query, func(rows *sql.Rows) error {
			var p imagetags.Pulled
			err := rows.Scan(&p.PackageID, &p.Digest, &p.Asked, &p.Pulls, &p.Last)
			list = append(list, p)
			return err
		}, maxUnresolvedPerImage, maxUnresolved)
	})
	if err != nil {
		return nil, fmt.Errorf("list the digests without a release: %w", err)
	}
	return list, nil
}
