package report

import (
	"context"
	"database/sql"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// Failure is a package, or one of its files, that can't be downloaded because of its origin.
type Failure struct {
	PackageID string    `json:"package_id"`
	Origin    string    `json:"origin"` // host
	Status    int       `json:"status"` // latest response of the gateway, or of the origin for a file
	Requests  int64     `json:"requests"`
	Since     time.Time `json:"since"`
	Last      time.Time `json:"last"`

	// Pulls is the number of clients whose pulls of an image failed, however many layers and retries were involved. It is zero
	// for other packages.
	Pulls int64 `json:"pulls,omitempty"`
	Layer bool  `json:"layer,omitempty"` // the latest failed request was for a layer

	// Domain and Path form the gateway URL of a file for which clients are redirected to the origin. They are empty if the
	// gateway itself requested the package from the origin.
	Domain string `json:"domain,omitempty"`
	Path   string `json:"path,omitempty"`

	Location string `json:"location,omitempty"` // the URL of such a file at the origin, without its query; may be empty

	// Moved is true if the file or tag worked until a change of the package sent it to Origin. If only the outgoing URL for a
	// platform is affected, Platform names it.
	Moved    bool   `json:"moved,omitempty"`
	Platform string `json:"platform,omitempty"`
	Version  string `json:"version,omitempty"` // of such a file

	// Unconfirmed is true if several clients were redirected to missing files at Origin, but no file check has failed yet. Path is
	// the last of these files.
	Unconfirmed bool `json:"unconfirmed,omitempty"`

	// Answer is set if the origin currently refuses files of the package, for example because a quota is exceeded. It holds a
	// text such as "answered 429 to /1.2/linux.tgz".
	Answer   string    `json:"answer,omitempty"`
	Retry    time.Time `json:"retry,omitzero"`     // when the next file is requested
	Failover bool      `json:"failover,omitempty"` // clients are sent to another origin
}

// failureWindow is how long a failure is reported even though other versions of the package work. Those versions don't prove that
// the origin is healthy, because the gateway may be serving cached copies.
const failureWindow = 10 * time.Minute

// Failures returns the packages of the query that failed to download in its period and haven't
// worked since, most failed requests first, and then the files that are missing at their origin,
// most downloads first.
func (c *Client) Failures(ctx context.Context, q Query, limit int) ([]Failure, error) {
	return c.run(ctx, FailuresKind, q, LimitArgs{Limit: limit})
}

// FailuresKind declares [Client.Failures].
var FailuresKind = define("failures", (*reader).failures)

func (r *reader) failures(ctx context.Context, q Query, args LimitArgs) ([]Failure, error) {
	list := []Failure{}
	scan := func(rows *sql.Rows) error {
		var f Failure
		var since, last int64
		err := rows.Scan(&f.PackageID, &f.Origin, &f.Domain, &f.Path, &f.Status, &f.Requests, &since, &last, &f.Pulls, &f.Layer, &f.Moved, &f.Platform, &f.Version, &f.Location, &f.Unconfirmed)
		f.Since, f.Last = time.UnixMicro(since).UTC(), time.UnixMicro(last).UTC()
		list = append(list, f)
		return err
	}

	err := r.planned(ctx, q, singleEvents, func(p *plan) error {
		hasFailed, hasMissing, err := anyFailure(ctx, p, q)
		if err != nil {
			return err
		}

		var queries []func(*Statement, *plan, Query)
		if hasFailed {
			queries = append(queries, failedPackages, missingFiles)
		}
		if hasMissing && q.WithUnconfirmed {
			queries = append(queries, missingDownloads)
		}
		for _, addQuery := range queries {
			var s Statement
			addQuery(&s, p, q)
			s.Add(" LIMIT ?", rowLimit(args.Limit))
			if err := p.each(ctx, &s, scan); err != nil {
				return err
			}
		}
		return nil
	})
	return list, err
}

// anyFailure reports whether a download or a check of a file has failed, and whether a download was missing. It is a cheap first
// test. Usually nothing has failed, and notifications ask several times a minute, so just planning the full queries would keep an
// idle node busy.
func anyFailure(ctx context.Context, p *plan, q Query) (hasFailed, hasMissing bool, err error) {
	const failed = "uncounted = '" + event.Failed + "' OR type = '" + event.FileCheck + "' AND status >= 400"

	var s Statement
	s.Add("SELECT count(*) FILTER (" + failed + ") > 0, count(*) FILTER (" + missedDownload + ") > 1")
	s.from(p, q)
	s.Add(" AND (" + failed + " OR uncounted = '" + event.Missing + "')")

	err = p.each(ctx, &s, func(rows *sql.Rows) error { return rows.Scan(&hasFailed, &hasMissing) })
	return hasFailed, hasMissing, err
}

// failedPackages adds the query for packages that the gateway couldn't get from their origins. A failure ends when the same path
// or reference is served again. After failureWindow, any successful request for the package ends it. Layers are judged separately,
// because a cached manifest doesn't show that layers work.
func failedPackages(s *Statement, p *plan, q Query) {
	const (
		ofRoute = "type = '" + event.BinaryDownload + "' AND package_type = 'file'"
		ofImage = "type IN ('" + event.ManifestFetch + "', '" + event.BlobFetch + "')"
		subject = "type = '" + event.BlobFetch + "' AS is_layer, if(" + ofRoute + ", path, reference) AS subject"

		download = " AND package_id IS NOT NULL AND (" + ofImage + " OR type = '" + event.IndexFetch + "' OR " + ofRoute + ")"
		failed   = " AND uncounted = '" + event.Failed + "'"
	)

	// Few downloads fail, so reading the failures first is fast.
	s.Add("WITH failures AS MATERIALIZED (SELECT package_id, " + subject + ", time, origin_host, status, if(" + ofImage + ", coalesce(origin_id, id), NULL) AS puller")
	s.from(p, q)
	s.Add(download + failed + `), worked AS MATERIALIZED (SELECT package_id, ` + subject + `, max(time) AS last`)
	s.from(p, q)
	s.Add(download+` AND uncounted IS DISTINCT FROM '`+event.Failed+`' AND package_id IN (SELECT package_id FROM failures) GROUP BY ALL),
		any_worked AS (SELECT package_id, is_layer, max(last) AS last FROM worked GROUP BY package_id, is_layer)
		SELECT f.package_id, coalesce(arg_max(f.origin_host, f.time), ''), '', '', arg_max(f.status, f.time), count(*),
			epoch_us(min(f.time)), epoch_us(max(f.time)), count(DISTINCT f.puller), arg_max(f.is_layer, f.time), false, '', '', '', false
		FROM failures f LEFT JOIN (SELECT package_id, subject, max(last) AS last FROM worked GROUP BY ALL) w
				ON w.package_id = f.package_id AND w.subject IS NOT DISTINCT FROM f.subject
			LEFT JOIN any_worked a ON a.package_id = f.package_id AND a.is_layer = f.is_layer
		WHERE (w.last IS NULL OR f.time > w.last) AND (a.last IS NULL OR f.time > a.last OR f.time > make_timestamp(?::BIGINT))
		GROUP BY f.package_id ORDER BY count(*) DESC, f.package_id`, time.Now().Add(-failureWindow).UnixMicro())
}

// Since is the name of a variable of an [event.FileCheck]. The variable holds the time when the current run of failed checks
// began, in UTC and in the format [time.DateTime].
const Since = "since"

// Location is the name of the variable of an [event.FileCheck] that has [Failure.Location].
const Location = "location"

// Moved is the name of a variable that marks an [event.FileCheck] as the trial of a changed destination. These checks and the
// regular ones fail and recover independently of each other.
const Moved = "moved"

// missingFiles adds the query for files whose latest check failed, and the number of downloads that were redirected to them since
// the first failed check. A file that nobody has downloaded in the period is left out, unless a change has broken it.
func missingFiles(s *Statement, p *plan, q Query) {
	s.Add(`WITH missing AS MATERIALIZED (SELECT package_id, path, variables['` + Moved + `'] IS NOT NULL AS moved,
		arg_max(domain, time) AS domain, arg_max(origin_host, time) AS origin_host,
		arg_max(coalesce(platform, ''), time) AS platform, arg_max(coalesce(version, ''), time) AS version,
		arg_max(coalesce(variables['` + Location + `'], ''), time) AS location,
		arg_max(coalesce(status, 0), time) AS status, arg_max(try_cast(variables['` + Since + `'] AS TIMESTAMP), time) AS since, max(time) AS last`)
	s.from(p, q)
	s.Add(" AND type = '" + event.FileCheck + "' GROUP BY package_id, path, moved HAVING arg_max(coalesce(status, 0), time) >= 400),")
	s.Add(" redirected AS (SELECT package_id, path, time")
	s.from(p, q)
	s.Add(redirected + ` AND path IN (SELECT path FROM missing))
		SELECT m.package_id, coalesce(m.origin_host, ''), coalesce(m.domain, ''), m.path, m.status,
			count(*) FILTER (r.time >= coalesce(m.since, m.last)) AS requests, epoch_us(coalesce(m.since, m.last)), epoch_us(m.last),
			0, false, m.moved, m.platform, m.version, m.location, false
		FROM missing m LEFT JOIN redirected r ON r.package_id = m.package_id AND r.path = m.path
		WHERE m.moved OR r.path IS NOT NULL
		GROUP BY ALL ORDER BY requests DESC, m.package_id, m.path, m.moved`)
}

// missedDownload selects the redirects to a missing file with a version, a platform or the package's name. Scanners ask every host for
// other files, such as /backup.zip.
const missedDownload = "uncounted = '" + event.Missing + "' AND origin_host IS NOT NULL AND NOT bot" +
	" AND (version IS NOT NULL OR platform IS NOT NULL OR contains(lower(path), lower(package)))"

// missingDownloads adds the query for the hosts at which clients miss a package's files. People also ask for versions that never
// existed, so it takes two clients for one path, or three while no download at the host counts.
func missingDownloads(s *Statement, p *plan, q Query) {
	s.Add("WITH missed AS MATERIALIZED (SELECT package_id, origin_host, domain, path, time, origin_id")
	s.from(p, q)
	s.Add(" AND " + missedDownload + "), worked AS MATERIALIZED (SELECT package_id, origin_host, path, max(time) AS last")
	s.from(p, q)
	s.Add(" AND " + Counted + ` AND package_id IN (SELECT package_id FROM missed) GROUP BY ALL),
		unanswered AS (SELECT m.*, count(DISTINCT origin_id) OVER (PARTITION BY package_id, origin_host, path) AS of_path,
				count(DISTINCT origin_id) OVER (PARTITION BY package_id, origin_host) AS of_host
			FROM missed m LEFT JOIN worked w USING (package_id, origin_host, path) WHERE w.last IS NULL OR m.time > w.last)
		SELECT package_id, origin_host, coalesce(arg_max(domain, time), ''), arg_max(path, time), 404, count(*),
			epoch_us(min(time)), epoch_us(max(time)), 0, false, false, '', '', '', true
		FROM unanswered o WHERE of_path > 1
			OR of_host > 2 AND NOT EXISTS (FROM worked w WHERE w.package_id = o.package_id AND w.origin_host = o.origin_host)
		GROUP BY package_id, origin_host ORDER BY count(*) DESC, package_id`)
}

// wanted selects the requests that count as downloads, or would if their file existed.
const wanted = " AND type = '" + event.BinaryDownload + "' AND package_id IS NOT NULL AND (" + Counted + " OR uncounted = '" + event.Missing + "')"

// redirected selects the wanted downloads that the gateway answered with a redirect.
const redirected = wanted + " AND status BETWEEN 300 AND 399"

// fromOrigin is like redirected, but includes the small files that the gateway has fetched and sent itself.
const fromOrigin = wanted + " AND (status BETWEEN 300 AND 399 OR status = 200 AND origin_host IS NOT NULL)"

// byTag selects the requests for an image's tag that have succeeded. Most of them aren't counted, because clients send HEAD for the
// tag and then pull its digest.
const byTag = " AND type = '" + event.ManifestFetch + "' AND package_id IS NOT NULL AND status < 400 AND reference NOT LIKE '%:%'"

// Redirect is a file for which the gateway redirects clients to the origin, or which it fetches there for them.
type Redirect struct {
	PackageID string `json:"package_id"`
	Path      string `json:"path"`
	Version   string `json:"version,omitempty"` // of the last download

	Values []string `json:"values,omitempty"` // of [Query.WithValuesOf], in its order; "" if the downloads lack one

	// The fields below are from the download with the fewest variables.
	Domain    string   `json:"domain"`
	Variables []string `json:"variables"` // names
	UserAgent string   `json:"user_agent"`
}

// textsOf returns the values of a VARCHAR[] column, or nil if it is empty.
func textsOf(column []any) (texts []string) {
	for _, value := range column {
		text, _ := value.(string)
		texts = append(texts, text)
	}
	return texts
}

// Redirects returns the files of the query to which several clients were redirected, most downloads first. It leaves out paths
// that only one client requested, because they may be personal.
func (c *Client) Redirects(ctx context.Context, q Query, limit int) ([]Redirect, error) {
	return c.run(ctx, RedirectsKind, q, LimitArgs{Limit: limit})
}

// RedirectsKind declares [Client.Redirects].
var RedirectsKind = define("redirects", (*reader).redirects)

func (r *reader) redirects(ctx context.Context, q Query, args LimitArgs) (list []Redirect, err error) {
	downloads := fromOrigin
	if q.WithTags {
		downloads = byTag
	}

	err = r.planned(ctx, q, singleEvents, func(p *plan) error {
		var s Statement
		s.Add(`SELECT package_id, path, coalesce(version, ''), selected,
			coalesce(example.domain, ''), coalesce(example.names, []), coalesce(example.agent, '') FROM (
			SELECT package_id, path, count(*) AS downloads, arg_max(version, time) AS version,
				arg_min({'domain': domain, 'names': map_keys(variables), 'agent': user_agent}, coalesce(cardinality(variables), 0)) AS example,
				[]::VARCHAR[]`)
		for _, name := range q.WithValuesOf {
			s.Add(` || [coalesce(variables[?], '')]`, name)
		}
		s.Add(` AS selected`)
		s.from(p, q)
		s.Add(downloads+` AND path IS NOT NULL GROUP BY package_id, path, selected HAVING min(origin_id) <> max(origin_id))
			ORDER BY downloads DESC, package_id, path LIMIT ?`, rowLimit(args.Limit))

		return p.each(ctx, &s, func(rows *sql.Rows) error {
			var f Redirect
			var values, names []any
			err := rows.Scan(&f.PackageID, &f.Path, &f.Version, &values, &f.Domain, &names, &f.UserAgent)
			f.Values, f.Variables = textsOf(values), textsOf(names)
			list = append(list, f)
			return err
		})
	})
	return list, err
}
