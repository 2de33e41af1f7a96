package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// archiveRestores measures the restore of a year from the archive. Each binary reads an archive that it has written.
func (b *bench) archiveRestores() error {
	events := cmp.Or(b.size, historyEvents)
	passphrase := filepath.Join(b.dir, "passphrase")
	if err := os.WriteFile(passphrase, []byte("correct horse battery"), 0o600); err != nil {
		return err
	}

	var contenders []contender
	for _, build := range b.builds() {
		year := history{binary: build.binary, lines: events, over: lastYear}
		archive := filepath.Join(b.dir, "archive-of-"+build.name)
		if err := b.writeArchive(year, archive, passphrase); err != nil {
			return err
		}
		contenders = append(contenders, contender{build.name, func() ([]lap, error) { return b.restoreAndReport(year, archive, passphrase) }})
	}
	return b.compare(fmt.Sprintf("Restoring a year with %d events from the archive: command and node", events), contenders)
}

func (b *bench) writeArchive(h history, archive, passphrase string) error {
	template, err := b.prepare(h)
	if err != nil {
		return err
	}
	m, err := b.startCopy(template)
	if err != nil {
		return err
	}
	defer m.stop()
	return m.fillArchive("--archive-url", archive, "--archive-passphrase-file", passphrase)
}

func (b *bench) restoreAndReport(h history, archive, passphrase string) ([]lap, error) {
	m := &meter{process: &process{dir: filepath.Join(b.dir, "restored"), binary: h.binary}}

	watch := &stopwatch{started: time.Now()}
	if err := watch.run(m.cli("restore", archive, "--passphrase-file", passphrase)); err != nil {
		return nil, err
	}
	watch.lap("the command")

	if err := m.start(2, b.networkFlags()...); err != nil {
		return nil, err
	}
	defer m.stop()
	watch.node = m.process
	if err := m.checkDownloads(h.over, h.lines); err != nil {
		return nil, err
	}
	watch.lap("until a report of the year")

	if err := errors.Join(m.signIn(), m.awaitTotals()); err != nil {
		return nil, err
	}
	watch.idleLap("until the node is idle")

	return watch.laps, errors.Join(watch.err, m.checkDownloads(h.over, h.lines), m.checkEvents(located, h.lines))
}
