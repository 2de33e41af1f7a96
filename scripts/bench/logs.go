package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	logLines  = 1_000_000
	importLap = "until totals are done"
)

// logs compares the import of an access log with GoAccess. Every contender may use both cores.
func (b *bench) logs() error {
	log, lines := filepath.Join(b.dir, accessLog), cmp.Or(b.size, logLines)
	if err := writeAccessLog(log, lines, lastMonth); err != nil {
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
