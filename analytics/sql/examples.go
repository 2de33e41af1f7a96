package sql

// Example is a query that answers a common question without being edited.
type Example struct {
	Name, Query   string
	ComparesNodes bool // it is of no use on a single server
}

// Examples returns the general examples for the SQL page and the reference. The views have their own examples.
func Examples() []Example {
	return []Example{
		{Name: "Downloads per day", Query: `SELECT time::DATE AS day, count(*) AS downloads
FROM downloads
WHERE time >= current_date - 28 AND time < current_date
GROUP BY day ORDER BY day`},

		{Name: "Downloads per local day", Query: `SELECT (time AT TIME ZONE 'UTC' AT TIME ZONE 'Europe/Berlin')::DATE AS day, count(*) AS downloads
FROM downloads
WHERE (now() AT TIME ZONE 'Europe/Berlin')::DATE - day BETWEEN 1 AND 28
GROUP BY day ORDER BY day`},

		{Name: "Platforms per day", Query: `-- A time, a label and a number are drawn as a line for each label.
SELECT time::DATE AS day, platform, count(*) AS downloads
FROM downloads
WHERE time >= current_date - 28 AND time < current_date
GROUP BY ALL ORDER BY ALL`},

		{Name: "Versions, newest first", Query: `-- As text, 1.9 would be newer than 1.10, so this compares lists of numbers.
SELECT version, package, count(*) AS downloads
FROM downloads
GROUP BY package, version
ORDER BY package,
  try_cast(split(nullif(regexp_extract(version, '^v?(\d+(\.\d+)*)', 1), ''), '.') AS BIGINT[]) DESC,
  regexp_matches(version, '^v?[\d.]+$') DESC, -- 2.0 is newer than 2.0-rc.1
  regexp_replace(version, '\d', '', 'g') DESC, -- rc is newer than beta
  length(version) DESC, version DESC`},

		{Name: "Platforms as columns", Query: `-- PIVOT needs the list after IN.
PIVOT downloads ON platform IN ('linux', 'macos', 'windows')
USING count(*) GROUP BY package ORDER BY package`},

		{Name: "Returning companies", Query: `-- Companies that downloaded in more than one calendar month.
SELECT company, count(DISTINCT date_trunc('month', day)) AS months,
  min(day) AS first_day, max(day) AS last_day, sum(downloads) AS downloads
FROM companies
WHERE downloads > 0
GROUP BY company HAVING months > 1
ORDER BY months DESC, downloads DESC LIMIT 50`},

		{Name: "Sources per month", Query: `-- Sources can't be followed across months: for privacy, origin_id is a
-- hash whose key changes each calendar month (UTC). A source that returns
-- looks new, so don't add up months. See "Returning companies" instead.
SELECT date_trunc('month', time)::DATE AS month, count(DISTINCT origin_id) AS sources
FROM downloads
GROUP BY month ORDER BY month`},

		{Name: "Failed requests", Query: `SELECT status, domain, path, count(*) AS requests, max(time) AS last
FROM events
WHERE status >= 400
GROUP BY ALL ORDER BY requests DESC LIMIT 50`},

		{Name: "Events per node", ComparesNodes: true, Query: `SELECT region, node, count(*) AS events, max(time) AS newest
FROM events
WHERE time > now()::TIMESTAMP - INTERVAL 1 DAY
GROUP BY ALL ORDER BY events DESC`},
	}
}
