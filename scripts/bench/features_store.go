package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"
)

// scatteredExclusion excludes a version that has one download on every second day, and one that has one on every day.
func scatteredExclusion(t *trial) (job, floor usage) {
	over := period{days: 180}

	var lines strings.Builder
	for day := range over.days {
		for i := range t.size / over.days {
			version := "1.0"
			if i == 0 {
				version = "2.0"
			} else if i == 1 && day%2 == 0 {
				version = "3.0"
			}
			at := over.first().AddDate(0, 0, day).Add(time.Duration(i) * time.Second)
			fmt.Fprintf(&lines, `{"$time":%q,"$version":%q,"$remote_address":%q,"$user_agent":"curl/8.5.0"}`+"\n",
				at.Format(time.RFC3339), version, clientAddress(loggedOctet, i))
		}
	}

	template := &meter{process: must(t.startTemplate(t.binary, catalog))}
	t.cleanup(template.stop)
	check(runCommand(template.importCommand(t.write("events.ndjson", lines.String()))))
	check(template.signIn())
	check(template.awaitTotals())
	template.halt()

	exclude := func(version string, events int) usage {
		m := t.copyOf(template.process)
		used := usageOf(m.process, func() { m.awaitCorrection(events) }, m.cli("create", "exclusion", "acme", "query=version="+version, "reason=Benchmark"))

		expect("downloads in the totals", must(m.count("select sum(downloads) from daily")), t.size-events)
		return used
	}
	return exclude("3.0", over.days/2), exclude("2.0", over.days)
}

// awaitCorrection waits until a node has corrected this many events, and is idle.
func (m *meter) awaitCorrection(events int) {
	check(await("the correction", func() (bool, error) {
		if err := m.awaitIdle(); err != nil {
			return false, err
		}
		corrected, err := m.metric("tallygate_store_corrected_rows_total")
		return corrected >= events, err
	}))
}

func erasure(t *trial) (job, floor usage) {
	const hasAccount = "variables['account'] is not null"

	m := t.copyOf(t.year())
	check(m.checkEvents(hasAccount, t.size))
	usageOfCommands(t.query(m, "from events", "before.parquet"))

	job = usageOf(m.process, func() { m.awaitCorrection(t.size) }, m.cli("create", "erasure", "acme", "package=rocket", "variable=account", "--yes"))
	check(m.checkEvents(hasAccount, 0))
	check(m.checkDownloads(lastYear, t.size))

	return job, t.duckDB(t.size, `COPY (SELECT * REPLACE (map_from_entries([e FOR e IN map_entries(variables) IF e.key <> 'account']) AS variables)
		FROM 'before.parquet') TO 'after.parquet' (COMPRESSION zstd)`)
}

// tarAndSum is the floor for jobs that copy all events.
func (t *trial) tarAndSum() usage {
	cmd := exec.Command("sh", "-c", `tar -cf copy.tar -C "$0" analytics && sha256sum copy.tar`, t.year().dir)
	cmd.Dir = t.files
	return usageOfCommands(cmd)
}

func (t *trial) passphrase() string { return t.write("passphrase", "correct horse battery") }

func (t *trial) backUp(m *meter) usage {
	return usageOf(m.process, nil, m.cli("backup", t.file("backup"), "--passphrase-file", t.passphrase(), "--require-statistics"))
}

// backupFile only checks that the backup opens. restoreFile counts its events.
func backupFile(t *trial) (job, floor usage) {
	job = t.backUp(t.copyOf(t.year()))
	usageOfCommands(exec.Command(t.binary, "restore", t.file("backup"), "--passphrase-file", t.passphrase(), "--data-dir", t.file("restored"), "--dry-run"))
	return job, t.tarAndSum()
}

func restoreFile(t *trial) (job, floor usage) {
	original := t.copyOf(t.year())
	t.backUp(original)
	original.halt()

	m := &meter{process: &process{dir: t.file("restored"), binary: t.binary}}
	job = usageOfCommands(m.cli("restore", t.file("backup"), "--passphrase-file", t.passphrase()))
	check(m.start(2, t.networkFlags()...))
	t.cleanup(m.stop)
	check(m.awaitIdle())
	job.cpu += must(m.cpu())

	expect("whether old months are in files", must(m.recording()).Store.FileEvents > 0, true)
	check(m.checkDownloads(lastYear, t.size))
	check(m.checkEvents(located, t.size))
	return job, t.tarAndSum()
}

// restartWith starts a running node again with further flags.
func (t *trial) restartWith(m *meter, flags ...string) {
	m.halt()
	check(m.start(2, append(t.networkFlags(), flags...)...))
}

func firstArchive(t *trial) (job, floor usage) {
	m := t.copyOf(t.year())
	t.restartWith(m, "--archive-url", t.file("archive"), "--archive-passphrase-file", t.passphrase())
	check(m.awaitQuiet(time.Second)) // because asking for the status costs CPU time
	check(m.awaitArchive())
	job.cpu = must(m.cpu())

	t.duckDB(t.size, "SELECT count(*) FROM read_parquet(['archive/owner=acme/*/*.parquet', 'archive/_recent/owner=acme/*/*.parquet'])")
	return job, t.tarAndSum()
}

func dailyExport(t *trial) (job, floor usage) {
	// In the first hour of a day, the node's 30 days include one that it can't export yet.
	over := period{days: 29}

	m := t.copyOf(t.year())
	t.restartWith(m, "--export-to", t.file("export"), "--export-days", "30", "--export-delay", "1h")
	check(await("the export", func() (bool, error) {
		_, err := os.Stat(t.file("export/_tallygate/" + over.to() + ".json"))
		return err == nil, nil
	}))
	check(m.awaitQuiet(time.Second))
	job.cpu = must(m.cpu())

	const exported = "'export/owner=acme/*/events.parquet'"
	t.duckDB(must(m.downloads(over)), "SELECT count(*) FROM "+exported+" WHERE date >= '"+over.from()+"'")
	return job, t.duckDB(must(m.metric("tallygate_schedule_rows_total")), "COPY (FROM "+exported+") TO 'copy' (FORMAT parquet, COMPRESSION zstd, PARTITION_BY date)")
}

func parquetExport(t *trial) (job, floor usage) {
	m := t.copyOf(t.year())
	req := must(http.NewRequest(http.MethodGet, "http://node/v2/packages/acme/events?format=parquet&start_date="+lastYear.from()+"&end_date="+lastYear.to(), nil))

	f := must(os.Create(t.file("export.parquet")))
	defer f.Close()
	job = usageOf(m.process, func() { check(copyResponse(f, m.local(), req)) })

	return job, t.duckDB(t.size, "COPY (FROM 'export.parquet') TO 'copy.parquet' (COMPRESSION zstd)")
}

func sqlAsCSV(t *trial) (job, floor usage) {
	m := t.copyOf(t.year())
	job = usageOf(m.process, nil, t.query(m, "from events", "events.csv"))
	expect("rows of the CSV file", must(countLinesWith(t.file("events.csv"), "acme", "rocket")), t.size)

	usageOfCommands(t.query(m, "from events", "events.parquet"))
	return job, t.duckDB(t.size, "COPY (FROM 'events.parquet') TO 'copy.csv'")
}
