package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	logLines  = 1_000_000
	importLap = "until totals are done"

	// goatcounterLimit ends GoatCounter's import, which would take many minutes.
	goatcounterLimit = 2 * time.Minute
)

// logs compares the import of an access log with GoAccess. Every contender may use both cores.
func (b *bench) logs() error {
	log, lines, err := b.writeLastMonth()
	if err != nil {
		return err
	}

	var contenders []contender
	for _, build := range b.builds() {
		empty, err := b.prepare(history{binary: build.binary})
		if err != nil {
			return err
		}
		contenders = append(contenders, b.onCopies(build.name, empty, func(m *meter) ([]lap, error) { return m.importLog(log, lines) }))
	}
	contenders = append(contenders, contender{"GoAccess", func() ([]lap, error) { return b.runGoAccess(log, lines) }})

	return b.compare(fmt.Sprintf("Importing %d lines: command and node. GoAccess stores no line, and looks up no address", lines), contenders)
}

// logsIntoFullStore compares importing a log into an empty store with importing it into a store that already holds ten times as
// many lines from earlier months.
func (b *bench) logsIntoFullStore() error {
	log, lines, err := b.writeLastMonth()
	if err != nil {
		return err
	}

	earlier := history{binary: b.binary, lines: 10 * lines, over: period{days: 10 * lastMonth.days, daysAgo: lastMonth.days}}
	full, err := b.prepare(earlier)
	if err != nil {
		return err
	}
	empty, err := b.prepare(history{binary: b.binary})
	if err != nil {
		return err
	}

	job := func(m *meter) ([]lap, error) { return m.importLog(log, lines) }
	title := fmt.Sprintf("Importing %d lines into a store with %d: command and node", lines, earlier.lines)
	return b.compare(title, []contender{b.onCopies("full store", full, job), b.onCopies("empty store", empty, job)})
}

func (b *bench) writeLastMonth() (log string, lines int, err error) {
	log, lines = filepath.Join(b.dir, accessLog), cmp.Or(b.size, logLines)
	return log, lines, writeAccessLog(log, lines, lastMonth)
}

func (m *meter) importLog(log string, lines int) ([]lap, error) {
	watch := startStopwatch(m.process)
	if err := watch.run(m.importCommand(log)); err != nil {
		return nil, err
	}
	if err := m.awaitTotals(); err != nil {
		return nil, err
	}
	watch.idleLap(importLap)

	// Check the metric too, because the pages show no notice if only one or two days lack totals.
	days, err := m.metric("tallygate_store_rollup_duration_seconds_count")
	if err != nil {
		return nil, err
	}
	if days < lastMonth.days {
		return nil, fmt.Errorf("the node is idle with the totals of %d days, want %d", days, lastMonth.days)
	}

	imported := "time >= '" + lastMonth.from() + "' and " + located
	return watch.laps, errors.Join(watch.err, m.checkDownloads(lastMonth, lines), m.checkEvents(imported, lines))
}

func (b *bench) runGoAccess(log string, lines int) ([]lap, error) {
	output := filepath.Join(b.dir, "report.json")
	watch := &stopwatch{started: time.Now()}
	if err := watch.run(exec.Command("goaccess", log, "--log-format=COMBINED", "--no-progress", "--no-global-config", "-o", output)); err != nil {
		return nil, err
	}
	watch.lap(importLap)

	data, err := os.ReadFile(output)
	if err != nil {
		return nil, err
	}
	var report struct {
		General struct {
			Valid int `json:"valid_requests"`
		}
	}
	if err := json.Unmarshal(data, &report); err != nil {
		return nil, err
	}
	if report.General.Valid != lines {
		return nil, fmt.Errorf("got %d requests of %d lines", report.General.Valid, lines)
	}
	return watch.laps, nil
}

func tenths(d time.Duration) time.Duration { return d.Round(100 * time.Millisecond) }

// runGoatCounterImport reports how many lines GoatCounter stores within [goatcounterLimit].
func (b *bench) runGoatCounterImport() error {
	log, _, err := b.writeLastMonth()
	if err != nil {
		return err
	}

	c, err := b.goatcounterCollector()
	if err != nil {
		return err
	}
	defer c.stop()

	db := goatcounterDatabase(c.dir)
	if out, err := exec.Command(b.goatcounter, "db", "create", "apitoken", "-db", db, "-name", "bench", "-user", "1", "-perm", "count").CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	token, err := exec.Command(b.goatcounter, "db", "query", "-db", db, "-format", "csv", "select token from api_tokens").Output()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(context.Background(), goatcounterLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, b.goatcounter, "import", "-site", "http://"+c.Gateway, "-format", "combined", "-silent", log)
	cmd.Env = append(os.Environ(), "GOATCOUNTER_API_KEY="+strings.Fields(string(token))[1])

	start := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	elapsed := time.Since(start)
	server, cpuErr := c.cpu()
	c.halt() // it stores the lines that it has received

	rows, err := c.rows()
	fmt.Printf("  goatcounter import, for at most %v: %d lines stored in %v, %v of CPU time\n", goatcounterLimit, rows, tenths(elapsed), tenths(server+cpuOf(cmd)))
	return errors.Join(cpuErr, err)
}
