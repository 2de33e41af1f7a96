// Command synthetic adds generated events to the analytics database of a stopped node, to test how
// fast a node with years of events responds. Start the node once before, to create the database.
//
//	bin/tallygate run --data-dir D   # and stop it
//	go run ./scripts/synthetic -data-dir D -events 50000000
package main

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	_ "github.com/duckdb/duckdb-go/v2"
)

func main() {
	dir := flag.String("data-dir", "data", "data directory of the stopped node")
	events := flag.Int64("events", 50_000_000, "number of events")
	days := flag.Int64("days", 400, "number of days, ending today")
	from := flag.Int64("from", 0, "first day to generate, counted from 0; with -to, this splits the work. All parts must run on the same calendar day")
	to := flag.Int64("to", 0, "day after the last to generate; 0: all")
	packages := flag.Int64("packages", 500, "number of packages")
	companies := flag.Int64("companies", 250, "number of companies, which have a twentieth of the events")
	owner := flag.String("owner", "acme", "owner of the packages")
	flag.Parse()
	if *to == 0 {
		*to = *days
	}
	if err := insertEvents(*dir, *owner, *events, *days, *packages, *companies, *from, *to); err != nil {
		fmt.Fprintln(os.Stderr, "synthetic:", err)
		os.Exit(1)
	}
}

// statement inserts the events of one day. The popularity of packages is proportional to 1/rank.
// Origins recur within a month and change with the next, as the salts do.
const statement = `INSERT INTO events_raw BY NAME
WITH n AS (SELECT i, hash(i, ?::BIGINT) AS h FROM range(?::BIGINT) t(i)),
e AS (SELECT i, h,
	make_timestamp(?::BIGINT + (i * 86400000000 // ?::BIGINT)) AS time,
	(pow(?::DOUBLE, (h % 1000003) / 1000003.0) - 1)::BIGINT AS p,
	(pow(3000000.0, (h // 7 % 1000003) / 1000003.0))::BIGINT + (h // 13 % 40)::BIGINT * 1000 AS o
	FROM n)
SELECT format('{:012x}7{:03x}8{:015x}', epoch_ms(time), epoch_us(time) % 1000 * 4096 // 1000, hash(h, i) >> 4)::UUID AS id, time, CASE WHEN p % 2 = 0 THEN 'manifest-fetch' ELSE 'binary-download' END AS type, ? AS owner,
	'package-' || p AS package_id, 'package-' || p AS package, CASE WHEN p % 2 = 0 THEN 'docker' ELSE 'file' END AS package_type,
	'get.acme.test' AS domain, '/dl/' || p || '/1.' || (h // 17 % 30) AS path, '1.' || (h // 17 % 30) AS version,
	(['linux', 'linux', 'linux', 'darwin', 'windows'])[1 + (h // 19 % 5)::INTEGER] AS platform,
	(['amd64', 'amd64', 'arm64'])[1 + (h // 23 % 3)::INTEGER] AS arch,
	(['docker', 'containerd', 'curl', 'podman', 'pip', 'wget'])[1 + (h // 29 % 6)::INTEGER] AS client,
	'client/' || (h // 29 % 6) AS user_agent,
	format('{:032x}', hash('o', o, date_trunc('month', time)))::UUID AS origin_id,
	format('{:032x}', hash('e', o // 2, date_trunc('month', time)))::UUID AS endpoint_id,
	(['US', 'DE', 'FR', 'JP', 'IN', 'BR', 'GB', 'CN', 'CA', 'NL'])[1 + (o % 10)::INTEGER] AS country,
	CASE WHEN o % 20 = 0 THEN 'Company ' || (o % (20 * ?::BIGINT)) END AS company,
	(h // 31 % 50 = 0) AS bot, (h // 37 % 4 <> 0) AS counted, 302 AS status, 'edge' AS node,
	(['eu', 'us', 'ap'])[1 + (o % 3)::INTEGER] AS region, 'downloads.example.com' AS origin_host, 'client' AS client_class,
	true AS countable, 'synthetic' AS stream, '00000000-0000-4000-8000-000000000001'::UUID AS incarnation, (?::BIGINT + i)::UBIGINT AS sequence, 0 AS position
FROM e`

func insertEvents(dir, owner string, events, days, packages, companies, from, to int64) error {
	path := filepath.Join(dir, "analytics", "events.duckdb")
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("%w: start and stop a node with this directory first", err)
	}
	// DuckDB inserts each day as a single task, so a second thread would only wait.
	db, err := sql.Open("duckdb", path+"?memory_limit=2GB&preserve_insertion_order=false&threads=1")
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // the data has a checkpoint
	ctx := context.Background()
	perDay := events / days
	start := time.Now()
	first := start.UTC().Truncate(24*time.Hour).AddDate(0, 0, 1-int(days))
	for day := from; day < to; day++ {
		midnight := first.AddDate(0, 0, int(day)).UnixMicro()
		_, err := db.ExecContext(ctx, statement, day, perDay, midnight, perDay, packages, owner, companies, day*perDay)
		if err != nil {
			return err
		}
		if day%50 == 49 || day == to-1 {
			if _, err := db.ExecContext(ctx, "CHECKPOINT"); err != nil {
				return err
			}
			fmt.Printf("%d events, %v\n", (day+1-from)*perDay, time.Since(start).Round(time.Second))
		}
	}
	// The node computes totals only for the days that are listed in unrolled_days.
	_, err = db.ExecContext(ctx, `INSERT INTO unrolled_days SELECT time::DATE FROM events_raw EXCEPT (SELECT day FROM rolled_days UNION SELECT day FROM unrolled_days);
		CHECKPOINT`)
	return err
}
