// Package sample makes up a year of events for the demo and the screenshots: a growing project with
// fewer downloads at weekends, a release every six weeks, and one company whose build servers began to
// pull the image some weeks ago. The companies are fictional, with example domains.
// The events have no ASN, so neither the built-in list nor the catalog gives them other labels, and no real network
// appears as one of these companies.
package sample

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	_ "github.com/duckdb/duckdb-go/v2" // the driver of the node's database
)

// Node is in the column node of all made-up events.
const Node = "made-up"

const (
	days         = 365
	perDay       = 600 // average events on a working day
	newestMinor  = 9   // the versions are 1.0 to 1.9
	newestAge    = 9   // days since the newest release
	releaseEvery = 42  // days
	farmAge      = 20  // days since the build servers began
)

// Release is a version in the events.
type Release struct {
	Version   string
	Published time.Time
}

// Releases returns the releases of a year that ends at a time, newest first.
func Releases(end time.Time) (list []Release) {
	for i := range newestMinor + 1 {
		list = append(list, Release{fmt.Sprint("1.", newestMinor-i), midnight(end).AddDate(0, 0, -newestAge-i*releaseEvery)})
	}
	return list
}

func midnight(t time.Time) time.Time { return t.UTC().Truncate(24 * time.Hour) }

// Project has the names of the packages that get events. The package File must have the pixel readme, with
// the ID demo-pixel. The events of Events have installations, and the variables status, runner, nodes and seconds.
type Project struct {
	Owner                       string
	Image, File, Python, Events string
}

// IDs returns the IDs of packages by name, from the output of `tallygate get package --output json`.
func IDs(output string) (map[string]string, error) {
	var all []struct{ ID, Name string }
	if err := json.Unmarshal([]byte(output), &all); err != nil {
		return nil, fmt.Errorf("read the list of packages: %w", err)
	}
	ids := map[string]string{}
	for _, p := range all {
		ids[p.Name] = p.ID
	}
	return ids, nil
}

// countries is ordered by traffic. The most frequent one is listed twice.
const countries = "US DE US IN GB CN FR NL JP CA BR SG PL ES AU KR IT SE CH IE FI CZ AT BE ID DK NO PT UA VN TW HK MX RO TR AR IL ZA " +
	"HU GR TH CO NZ CL MY BG PK PH RS EG KE NG LT HR BD SK EE PE SI LV MA LK UY KZ TN EC IS LU GE GH AE SA DO CR MT CY NP"

// statement inserts all events. Their values depend on hashes of their age in days and their number, so that
// each run gives the same pages.
var statement = fmt.Sprintf(`INSERT INTO events_raw BY NAME
WITH dates AS (SELECT age, $today::TIMESTAMP - to_days(age::INTEGER) AS date FROM range(%[1]d) t(age)),
counts AS (
	SELECT *, (%[2]d * (1.25 - 0.5 * age / %[1]d) * if(isodow(date) > 5, 0.45, 1) * (1 + hash(age) %% 9 / 100))::BIGINT AS usual,
		if(age < %[6]d, usual * 3 // 10, 0) AS builds
	FROM dates),
numbered AS (SELECT *, unnest(range(usual + builds)) AS i FROM counts),
n AS (
	SELECT *, i >= usual AS farm, hash(hash(age * 100000 + i)) AS h,
		hash(xor(h, 1)) %% 1000003 / 1000003 AS a, hash(xor(h, 2)) %% 1000003 / 1000003 AS b, hash(xor(h, 3)) %% 1000003 / 1000003 AS c,
		hash(xor(h, 4)) %% 1000003 / 1000003 AS d, hash(xor(h, 5)) %% 1000003 / 1000003 AS f, hash(xor(h, 6)) %% 1000003 / 1000003 AS g
	FROM numbered),
e AS (
	-- 1 the image, 2 the file, 3 Python, 4 events, 5 the pixel
	SELECT *, CASE WHEN farm OR a < 0.44 THEN 1 WHEN a < 0.68 THEN 2 WHEN a < 0.85 THEN 3 WHEN a < 0.94 THEN 4 ELSE 5 END AS p,
		-- Most clients upgrade within weeks, and a few after months.
		'1.' || greatest(0, %[3]d - ceil((age - if(h %% 8 = 0, 120, 14) * ln(1 - c * 0.999) - %[4]d - 1) / %[5]d)::BIGINT) AS version,
		-- The source: a few send many requests, most only one or two.
		if(farm, 10000 + 40 * b, 4000 * b * b)::BIGINT AS o,
		date + to_microseconds((86399000000 * (f + g) / 2)::BIGINT) AS moment
	FROM n),
sources AS (
	SELECT *, hash(o * 4 + 3) %% 100003 / 100003 AS place, if(farm, 0, hash(o * 4 + 1) %% 1000 / 1000) AS net,
		if(farm, 1, 1 + floor(pow(hash(o * 4 + 2) %% 1000 / 1000, 1.8) * 10))::INTEGER AS who,
		net < 0.34 AND CASE who WHEN 8 THEN age < 20 WHEN 9 THEN age > 35 WHEN 10 THEN age > 120 ELSE true END AS known
	FROM e)
SELECT uuid() AS id, moment AS time,
	(['manifest-fetch', 'binary-download', 'binary-download', 'event', 'pixel-fetch'])[p] AS type, $owner AS owner,
	split($ids, ' ')[p] AS package_id, split($names, ' ')[p] AS package, (['docker', 'file', 'python', 'event', 'file'])[p] AS package_type,
	CASE WHEN p = 5 THEN 'demo-pixel' END AS pixel_id, CASE WHEN p = 5 THEN 'readme' END AS pixel,
	(['get.', 'get.', 'pypi.', 'get.', 'static.'])[p] || $owner || '.example' AS domain,
	(['/v2/' || package || '/manifests/' || version, '/dl/' || version || '/linux.tgz',
		'/packages/' || replace(package, '-', '_') || '-' || version || '-py3-none-any.whl', '/events', '/a.png'])[p] AS path,
	CASE WHEN p < 5 THEN version END AS version,
	CASE WHEN p = 5 THEN NULL WHEN farm OR d < 0.74 THEN 'linux' WHEN d < 0.91 THEN 'darwin' ELSE 'windows' END AS platform,
	CASE WHEN p = 5 THEN NULL WHEN h %% 10 < 7 THEN 'amd64' ELSE 'arm64' END AS arch,
	CASE p WHEN 1 THEN (['docker', 'docker', 'containerd', 'podman'])[1 + o %% 4] WHEN 2 THEN (['curl', 'curl', 'wget', 'browser'])[1 + o %% 4]
		WHEN 3 THEN (['pip', 'pip', 'uv'])[1 + o %% 3] WHEN 4 THEN 'curl' ELSE 'browser' END AS client,
	CASE WHEN p = 5 THEN 'https://' || $owner || '.example/' || (['docs', 'docs/install', ''])[1 + floor(c * 3)::INTEGER] END AS page,
	-- Events come from a few hundred installations, whose pseudonym is both their source and their endpoint. One release fails often.
	md5(if(p = 4, 'i' || o %% 300, 'o' || o) || strftime(date, '%%Y-%%m'))::UUID AS origin_id,
	if(p = 4, origin_id, md5('e' || (o // 2) || strftime(date, '%%Y-%%m'))::UUID) AS endpoint_id,
	CASE WHEN p = 4 THEN MAP {
		'nodes': (1 + floor(pow(hash(o %% 300) %% 100 / 100, 3) * 24))::INTEGER::VARCHAR,
		'runner': (['local', 'local', 'docker', 'docker', 'docker', 'kubernetes'])[1 + o %% 6],
		'seconds': round(2 - 30 * ln(1 - g * 0.999), 1)::VARCHAR,
		'status': if(h %% 100 < if(version = '1.' || (%[3]d - 1), 23, 4), 'failed', 'success'),
		'version': version} END AS variables,
	split($countries, ' ')[floor(pow(len(split($countries, ' ')) + 0.99, place))::INTEGER] AS country,
	CASE WHEN net < 0.34 THEN 'business' WHEN net < 0.7 THEN 'hosting' WHEN net < 0.93 THEN 'isp' END AS network_type,
	CASE WHEN farm OR network_type = 'hosting' AND p < 5 THEN 'automation' WHEN net < 0.93 THEN 'person' END AS sender,
	CASE WHEN known THEN (['Example Motors', 'Example Bank', 'Northern Example Rail', 'Example Telescope Society', 'University of Example',
		'Example Foods', 'City of Example', 'Example Press', 'Example Energy', 'Example Shipyards'])[who] END AS company,
	CASE WHEN known THEN (['motors', 'bank', 'rail', 'telescope', 'university', 'foods', 'city', 'press', 'energy', 'shipyards'])[who] || '.example' END AS company_domain,
	CASE WHEN known THEN company WHEN network_type = 'hosting' THEN (['Example Cloud', 'Example Hosting'])[1 + o %% 2]
		WHEN network_type = 'isp' THEN (['Example Telecom', 'Example Cable', 'Example Mobile'])[1 + o %% 3] END AS network_owner,
	false AS bot, true AS counted, ([200, 302, 302, 200, 200])[p] AS status, $node AS node, 'eu' AS region, if(client = 'browser', 'browser', 'client') AS client_class,
	true AS countable, $node AS stream, '00000000-0000-4000-8000-000000000001'::UUID AS incarnation, ((%[1]d - age) * 100000 + i)::UBIGINT AS sequence, 0 AS position
FROM sources WHERE moment < $until::TIMESTAMP ORDER BY moment`, days, perDay, newestMinor, newestAge, releaseEvery, farmAge)

// Insert writes a year of events, until end, to the database of the stopped node in dataDir. It refuses a database
// that has events, so it can't mix them with real ones.
func (p Project) Insert(ctx context.Context, dataDir string, ids map[string]string, end time.Time) error {
	file := filepath.Join(dataDir, "analytics", "events.duckdb")
	if _, err := os.Stat(file); err != nil {
		return err
	}
	db, err := sql.Open("duckdb", file)
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // the transaction is committed
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // fails after the commit
	var used bool
	if err := tx.QueryRowContext(ctx, `SELECT EXISTS (FROM events_raw) OR EXISTS (FROM archive_files)`).Scan(&used); err != nil {
		return err
	}
	if used {
		return fmt.Errorf("%s has events already", dataDir)
	}
	names := []string{p.Image, p.File, p.Python, p.Events, p.File}
	var packageIDs []string
	for _, name := range names {
		packageIDs = append(packageIDs, ids[name])
	}
	if _, err := tx.ExecContext(ctx, statement, sql.Named("today", midnight(end)), sql.Named("until", end.UTC()), sql.Named("owner", p.Owner), sql.Named("node", Node),
		sql.Named("names", strings.Join(names, " ")), sql.Named("ids", strings.Join(packageIDs, " ")), sql.Named("countries", countries)); err != nil {
		return err
	}
	// The node computes totals only for listed days.
	if _, err := tx.ExecContext(ctx, `INSERT INTO unrolled_days SELECT time::DATE FROM events_raw EXCEPT (SELECT day FROM rolled_days UNION SELECT day FROM unrolled_days)`); err != nil {
		return err
	}
	return tx.Commit()
}
