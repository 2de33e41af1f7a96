package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// historyEvents is the default size of the benchmark "companies".
const historyEvents = 500_000

// historyEnd is the end of the newest day that can have totals. A day gets its totals an hour after it ends.
var historyEnd = time.Now().UTC().Add(-time.Hour).Truncate(24 * time.Hour)

// period is a number of whole days, which end at historyEnd.
type period struct{ days int }

var (
	lastMonth = period{days: 30}
	lastYear  = period{days: 365}
)

func (p period) first() time.Time { return historyEnd.AddDate(0, 0, -p.days) }
func (p period) from() string     { return p.first().Format(time.DateOnly) }
func (p period) to() string       { return historyEnd.AddDate(0, 0, -1).Format(time.DateOnly) }

// history describes a node's data as a number of imported log lines over a period. Each binary imports its own copy, because it may
// be unable to open another binary's data.
type history struct {
	binary string
	lines  int
	over   period

	hasAccounts bool // the lines are those of writeAccountEvents, instead of an access log
}

// prepare returns a stopped node with a history, whose totals are computed and whose old months are in files. Several benchmarks
// share the node, so they must start only copies of it.
func (b *bench) prepare(h history) (*process, error) {
	if node, ok := b.prepared[h]; ok {
		return node, nil
	}

	node, err := b.startTemplate(h.binary, catalog)
	if err != nil {
		return nil, err
	}
	defer node.halt()

	if h.lines > 0 {
		if err := b.fill(&meter{process: node}, h); err != nil {
			return nil, fmt.Errorf("prepare the data of %s: %w", h.binary, err)
		}
	}
	b.prepared[h] = node
	return node, nil
}

// prepareSynthetic returns a stopped node with the events that scripts/synthetic generates with the given flags, and their totals.
func (b *bench) prepareSynthetic(binary, catalog string, flags ...string) (*process, error) {
	node, err := b.startTemplate(binary, catalog)
	if err != nil {
		return nil, err
	}
	node.halt()

	if err := node.addSynthetic(flags...); err != nil {
		return nil, err
	}

	if err := node.start(2); err != nil {
		return nil, err
	}
	defer node.halt()
	m := &meter{process: node}
	return node, errors.Join(m.signIn(), m.awaitTotals())
}

// addSynthetic gives a stopped node the events that scripts/synthetic generates with the given flags.
func (p *process) addSynthetic(flags ...string) error {
	args := append([]string{"run", "./scripts/synthetic", "-data-dir", p.dir}, flags...)
	return runCommand(exec.Command("go", args...))
}

// startTemplate starts a node whose directory is kept until the bench ends.
func (b *bench) startTemplate(binary, catalog string) (*process, error) {
	dir, err := os.MkdirTemp(b.dir, "")
	if err != nil {
		return nil, err
	}

	node := &process{dir: dir, binary: binary}
	if err := node.start(2, b.networkFlags()...); err != nil {
		return nil, err
	}
	if err := node.apply(catalog); err != nil {
		node.stop()
		return nil, err
	}
	return node, nil
}

func (b *bench) fill(m *meter, h history) error {
	start := time.Now()
	log := filepath.Join(b.dir, "history.log")
	defer os.RemoveAll(log)

	write := writeAccessLog
	if h.hasAccounts {
		write = writeAccountEvents
	}
	if err := write(log, h.lines, h.over); err != nil {
		return err
	}
	if err := runCommand(m.importCommand(log)); err != nil {
		return err
	}
	if _, err := m.cpuOnceStored(); err != nil {
		return err
	}

	// Restart the node, or it would wait ten minutes after the last write before it moves old months to files.
	m.halt()
	if err := m.start(2, b.networkFlags()...); err != nil {
		return err
	}
	inFiles, err := m.awaitMonthFiles()
	if err != nil {
		return err
	}
	if err := errors.Join(m.signIn(), m.awaitTotals()); err != nil {
		return err
	}

	fmt.Printf("%s has %d lines, %d of them in files of months, after %v\n", h.binary, h.lines, inFiles, tenths(time.Since(start)))
	return m.checkDownloads(h.over, h.lines)
}

// awaitMonthFiles waits until all events that are old enough are in files, and returns their number.
func (p *process) awaitMonthFiles() (int, error) {
	const monthsInDatabase = 2 // the default of --archive-after
	year, month, _ := time.Now().UTC().Date()
	limit := time.Date(year, month-monthsInDatabase, 1, 0, 0, 0, 0, time.UTC)

	old, err := p.count("select count(*) from events where time < '" + limit.Format(time.DateOnly) + "'")
	if err != nil {
		return 0, err
	}
	return old, await("the files of old months", func() (bool, error) {
		status, err := p.recording()
		return status.Store.FileEvents >= old, err
	})
}

// startCopy starts a node with a copy of a stopped node's data, and waits for the work that follows a start.
func (b *bench) startCopy(template *process) (*meter, error) {
	dir, err := os.MkdirTemp(b.dir, "")
	if err != nil {
		return nil, err
	}
	if err := runCommand(exec.Command("cp", "-a", template.dir+"/.", dir)); err != nil {
		return nil, err
	}

	m := &meter{process: &process{dir: dir, binary: template.binary}}
	if err := m.start(2, b.networkFlags()...); err != nil {
		return nil, err
	}
	if err := errors.Join(m.signIn(), m.awaitQuiet(1500*time.Millisecond)); err != nil {
		m.stop()
		return nil, err
	}
	return m, nil
}

// onCopies returns a contender that does its job on a fresh copy of the template node in each round.
func (b *bench) onCopies(name string, template *process, job func(*meter) ([]lap, error)) contender {
	return contender{name, func() ([]lap, error) {
		m, err := b.startCopy(template)
		if err != nil {
			return nil, err
		}
		defer m.stop()
		return job(m)
	}}
}

func (p *process) importCommand(log string) *exec.Cmd {
	return p.cli("import", log, "--owner", "acme", "--package", "rocket")
}

// downloads returns the number of downloads that the node reports for a period.
func (p *process) downloads(over period) (int, error) {
	var report struct{ Downloads int }
	err := p.call("GET", "/v1/reports/acme/totals?from="+over.from()+"&to="+over.to(), nil, &report)
	return report.Downloads, err
}

func (p *process) checkDownloads(over period, want int) error {
	got, err := p.downloads(over)
	if err == nil && got != want {
		return fmt.Errorf("the report from %s to %s has %d downloads, want %d", over.from(), over.to(), got, want)
	}
	return err
}

// located is the condition for events whose address was found in the database of networks.
const located = "country is not null and asn is not null"

func (p *process) checkEvents(condition string, want int) error {
	got, err := p.count("select count(*) from events where " + condition)
	if err == nil && got != want {
		return fmt.Errorf("got %d events where %s, want %d", got, condition, want)
	}
	return err
}
