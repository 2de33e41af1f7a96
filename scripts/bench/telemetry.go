package main

import (
	"cmp"
	"errors"
	"fmt"
	"html"
	"regexp"
	"strconv"
	"strings"
)

const telemetryCatalog = `
organizations: [{name: acme}]
packages:
  - {id: telemetry, owner: acme, name: heartbeat, type: event, incoming_path: /beat, installation_id: instance,
     variables: [status, runner, database, mode, language, nodes, task_count, seconds, uptime, run]}
`

const telemetryVariables = 10

// Parts of a package's page.
var (
	lateVariables = regexp.MustCompile(`hx-get="(/panel/variables[^"]*)" hx-trigger="load`)
	lateValues    = regexp.MustCompile(`hx-get="(/panel/values/[^"]*)"`)
	variablePanel = regexp.MustCompile(`(?s)<section [^>]*id="(variable-[0-9a-f]+)".*?</section>`)
)

// telemetry measures the page of an event package, and the panels that a browser loads after it.
func (b *bench) telemetry() error {
	events := cmp.Or(b.size, historyEvents)

	var contenders []contender
	for _, build := range b.builds() {
		// Generate 29 days, because the page's period of 28 days ends yesterday.
		template, err := b.prepareSynthetic(build.binary, telemetryCatalog, "-telemetry", "-events", strconv.Itoa(events*29/28), "-days", "29")
		if err != nil {
			return err
		}
		contenders = append(contenders, b.onCopies(build.name, template, (*meter).viewTelemetry))
	}
	return b.compare(fmt.Sprintf("Telemetry with %d events in 28 days", events), contenders)
}

func (m *meter) viewTelemetry() ([]lap, error) {
	whole := startStopwatch(m.process)
	page, err := m.view("/packages/acme/event/heartbeat")
	if err != nil {
		return nil, err
	}
	page, err = m.loadLate(page, lateVariables)
	if err != nil {
		return nil, err
	}

	if !lateValues.MatchString(page) {
		return nil, errors.New("the page loads no variables later, as with few events; try more -events")
	}

	panels := startStopwatch(m.process)
	page, err = m.loadLate(page, lateValues)
	if err != nil {
		return nil, err
	}
	panels.lap("ten panels")
	whole.lap("with their page")

	shown := map[string]bool{}
	for _, panel := range variablePanel.FindAllStringSubmatch(page, -1) {
		hasFigures := !strings.Contains(panel[0], `class="state"`) // this class marks a loading, failed or empty panel
		if hasFigures {
			shown[panel[1]] = true
		}
	}
	if len(shown) != telemetryVariables {
		return nil, fmt.Errorf("the page shows %d variables, want %d", len(shown), telemetryVariables)
	}
	return append(panels.laps, whole.laps...), errors.Join(panels.err, whole.err)
}

// loadLate appends the panels that a page loads later. Like the page, it requests one after the other.
func (m *meter) loadLate(page string, urls *regexp.Regexp) (string, error) {
	for _, found := range urls.FindAllStringSubmatch(page, -1) {
		panel, err := m.view(html.UnescapeString(found[1]))
		if err != nil {
			return "", err
		}
		page += panel
	}
	return page, nil
}
