// Command plain runs the queries of a dashboard on events in plain databases: a DuckDB file, and a
// PostgreSQL table with common indexes. It takes the events from a directory filled by
// scripts/synthetic. Compare the results with BenchmarkDashboard in package analytics, for the same
// directory.
//
//	go run ./scripts/bench/plain -data-dir DIR [-psql "psql -h 127.0.0.1 -p 5432 -d bench"]
package main

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	_ "github.com/duckdb/duckdb-go/v2"
)

func main() {
	dir := flag.String("data-dir", "data", "data directory filled by scripts/synthetic")
	psql := flag.String("psql", "", "command that runs psql with an empty database; empty: skip PostgreSQL")
	work := flag.String("work", "", "directory for the copies; default: a temporary one")
	owner := flag.String("owner", "acme", "organization of the events")
	flag.Parse()
	if err := run(*dir, *work, *owner, strings.Fields(*psql)); err != nil {
		fmt.Fprintln(os.Stderr, "plain:", err)
		os.Exit(1)
	}
}

// columns are those that a dashboard needs, with types that both databases support.
const columns = `id UUID, time TIMESTAMP, type VARCHAR, owner VARCHAR, package_id VARCHAR, package VARCHAR, domain VARCHAR, path VARCHAR,
	version VARCHAR, platform VARCHAR, arch VARCHAR, client VARCHAR, user_agent VARCHAR, origin_id UUID, endpoint_id UUID,
	country VARCHAR, company VARCHAR, bot BOOLEAN, counted BOOLEAN, status INTEGER, region VARCHAR`

func run(dir, work, owner string, psql []string) (err error) {
	if work == "" {
		if work, err = os.MkdirTemp("", "plain"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	}
	ctx := context.Background()
	csv := filepath.Join(work, "events.csv")
	rows, last, err := export(ctx, filepath.Join(dir, "analytics", "events.duckdb"), csv)
	if err != nil {
		return err
	}
	fmt.Printf("%d events\n", rows)

	file := filepath.Join(work, "plain.duckdb")
	db, err := sql.Open("duckdb", file+"?memory_limit=1GB")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	start := time.Now()
	for _, stmt := range []string{
		"CREATE TABLE events (" + columns + ")",
		"INSERT INTO events SELECT * FROM read_csv('" + csv + "', header = false, columns = {" + csvColumns(columns) + "})",
		"CHECKPOINT",
	} {
		if _, err := db.ExecContext(ctx, stmt); err != nil {
			return err
		}
	}
	report("plain DuckDB", rows, time.Since(start), size(file))
	runPages("plain DuckDB", owner, last, func(query string) error {
		r, err := db.QueryContext(ctx, query)
		if err != nil {
			return err
		}
		for r.Next() {
		}
		return errors.Join(r.Err(), r.Close())
	})
	if len(psql) == 0 {
		return nil
	}
	pg := func(query string) error {
		cmd := exec.Command(psql[0], append(slices.Clone(psql[1:]), "-q", "-v", "ON_ERROR_STOP=1", "-o", os.DevNull, "-c", query)...)
		cmd.Stderr = os.Stderr
		return cmd.Run()
	}
	start = time.Now()
	if err := pg("CREATE TABLE events (" + columns + ")"); err != nil {
		return err
	}
	if err := pg(`\copy events from '` + csv + `' with (format csv)`); err != nil {
		return err
	}
	loaded := time.Since(start)
	for _, query := range []string{
		"CREATE INDEX ON events (package_id, time)", "CREATE INDEX ON events (owner, time)", "VACUUM ANALYZE events",
	} {
		if err := pg(query); err != nil {
			return err
		}
	}
	fmt.Printf("PostgreSQL: %.0f events/s loaded, %.0f including the indexes\n", float64(rows)/loaded.Seconds(), float64(rows)/time.Since(start).Seconds())
	if out, err := exec.Command(psql[0], append(slices.Clone(psql[1:]), "-At", "-c", "SELECT pg_total_relation_size('events')")...).Output(); err == nil {
		fmt.Printf("PostgreSQL: %s bytes\n", strings.TrimSpace(string(out)))
	}
	runPages("PostgreSQL", owner, last, pg)
	return nil
}

// csvColumns returns column definitions as 'name': 'TYPE' pairs.
func csvColumns(definitions string) string {
	var list []string
	for c := range strings.SplitSeq(definitions, ",") {
		f := strings.Fields(c)
		list = append(list, "'"+f[0]+"': '"+f[1]+"'")
	}
	return strings.Join(list, ", ")
}

// export writes the events as CSV and returns their number and the day of the last one.
func export(ctx context.Context, from, to string) (rows int64, last time.Time, err error) {
	db, err := sql.Open("duckdb", from+"?access_mode=read_only&memory_limit=1GB")
	if err != nil {
		return 0, last, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	var names []string
	for c := range strings.SplitSeq(columns, ",") {
		names = append(names, strings.Fields(c)[0])
	}
	res, err := db.ExecContext(ctx, "COPY (SELECT "+strings.Join(names, ", ")+" FROM events_raw) TO '"+to+"' (FORMAT csv, HEADER false)")
	if err != nil {
		return 0, last, err
	}
	if rows, err = res.RowsAffected(); err != nil {
		return 0, last, err
	}
	err = db.QueryRowContext(ctx, "SELECT max(time) FROM events_raw").Scan(&last)
	return rows, last.UTC().Truncate(24 * time.Hour), err
}

func report(name string, rows int64, took time.Duration, bytes int64) {
	fmt.Printf("%s: %.0f events/s loaded, %d bytes\n", name, float64(rows)/took.Seconds(), bytes)
}

func size(path string) int64 {
	st, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return st.Size()
}

// runPages measures the queries of three pages, each one twice.
func runPages(name, owner string, last time.Time, query func(string) error) {
	pages := []struct{ name, where string }{
		{"organization", "owner = '" + owner + "'"},
		{"most popular package", "owner = '" + owner + "' AND package_id = 'package-1'"},
		{"rare package", "owner = '" + owner + "' AND package_id = 'package-400'"},
	}
	for _, page := range pages {
		for _, days := range []int{30, 400} {
			where := fmt.Sprintf(" FROM events WHERE %s AND time >= '%s' AND counted AND NOT bot", page.where, last.AddDate(0, 0, 1-days).Format(time.DateOnly))
			panels := []struct{ name, text string }{
				{"totals", "SELECT count(*), count(DISTINCT origin_id), count(DISTINCT endpoint_id), count(DISTINCT company)" + where},
				{"series", "SELECT date_trunc('day', time), count(*)" + where + " GROUP BY 1"},
				{"latest", "SELECT *" + where + " ORDER BY time DESC LIMIT 20"},
			}
			for _, d := range []string{"version", "platform", "client", "country", "company"} {
				panels = append(panels, struct{ name, text string }{d, "SELECT " + d + ", count(*), count(DISTINCT origin_id)" + where + " GROUP BY 1 ORDER BY 2 DESC LIMIT 10"})
			}
			var line strings.Builder
			var first, best time.Duration
			for _, p := range panels {
				var times []time.Duration
				for range 2 {
					start := time.Now()
					if err := query(p.text); err != nil {
						fmt.Fprintln(os.Stderr, "plain:", name, p.name, err)
						return
					}
					times = append(times, time.Since(start))
				}
				least := times[1]
				fmt.Fprintf(&line, " %s %d/%d", p.name, times[0].Milliseconds(), least.Milliseconds())
				first, best = first+times[0], best+least
			}
			fmt.Printf("%s, %s, %d days, first/second ms:%s ALL %d/%d\n", name, page.name, days, line.String(), first.Milliseconds(), best.Milliseconds())
		}
	}
}
