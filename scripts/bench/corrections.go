package main

import (
	"cmp"
	"errors"
	"fmt"
)

// corrections measures how much it costs to exclude a year of events, most of which are in month files.
func (b *bench) corrections() error {
	events := cmp.Or(b.size, historyEvents)

	var contenders []contender
	for _, build := range b.builds() {
		template, err := b.prepare(history{binary: build.binary, lines: events, over: lastYear})
		if err != nil {
			return err
		}
		contenders = append(contenders, b.onCopies(build.name, template, func(m *meter) ([]lap, error) { return m.excludeYear(events) }))
	}
	return b.compare(fmt.Sprintf("Excluding a year with %d events: command and node", events), contenders)
}

// excludeYear measures the exclusion of a year's events. It spares the last day, so that an empty report can't pass for the
// correct result.
func (m *meter) excludeYear(events int) ([]lap, error) {
	days := period{days: lastYear.days - 1, daysAgo: 1}
	excluded, err := m.downloads(days)
	if err != nil {
		return nil, err
	}

	watch := startStopwatch(m.process)
	if err := watch.run(m.cli("create", "exclusion", "acme", "from="+days.from(), "to="+days.to(), "reason=Benchmark")); err != nil {
		return nil, err
	}

	// Poll a metric first, because polling reports for days without totals would cost more than the correction itself.
	err = await("reports without the excluded events", func() (bool, error) {
		corrected, err := m.metric("tallygate_store_corrected_rows_total")
		if err != nil || corrected < excluded {
			return false, err
		}
		left, err := m.downloads(lastYear)
		return left <= events-excluded, err
	})
	if err != nil {
		return nil, err
	}
	watch.lap("until reports show it")

	if err := m.awaitTotals(); err != nil {
		return nil, err
	}
	watch.idleLap("until totals are done")

	return watch.laps, errors.Join(watch.err, m.checkDownloads(lastYear, events-excluded), m.checkEvents("uncounted = 'excluded'", excluded))
}
