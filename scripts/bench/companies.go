package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

const (
	companyCount    = 20_000
	companyPackages = 20
)

var latePanels = regexp.MustCompile(`hx-get="(/panel/[^"]*)" hx-trigger="load`)

// companies measures the overview and each tab of the Companies page.
func (b *bench) companies() error {
	events := cmp.Or(b.size, historyEvents)

	var catalog strings.Builder
	catalog.WriteString("organizations: [{name: acme}]\npackages:\n")
	for i := range companyPackages {
		fmt.Fprintf(&catalog, "  - {id: package-%d, owner: acme, name: package-%[1]d, type: docker, backend_registry: registry.example}\n", i)
	}

	var contenders []contender
	for _, build := range b.builds() {
		// Two periods of 28 days, and some before them, or they wouldn't be compared.
		template, err := b.prepareSynthetic(build.binary, catalog.String(), "-events", strconv.Itoa(events), "-days", "60",
			"-packages", strconv.Itoa(companyPackages), "-companies", strconv.Itoa(companyCount))
		if err != nil {
			return err
		}
		contenders = append(contenders, b.onCopies(build.name, template, (*meter).viewCompanies))
	}
	return b.compare(fmt.Sprintf("Pages with %d companies and %d events in 60 days", companyCount, events), contenders)
}

func (m *meter) viewCompanies() (laps []lap, err error) {
	for _, page := range []struct{ name, path string }{
		{"overview", "/?owner=acme"},
		{"all companies", "/companies?owner=acme&wait=1"},
		{"new", "/companies?owner=acme&wait=1&stage=new"},
		{"growing", "/companies?owner=acme&wait=1&stage=growing"},
		{"gone quiet", "/companies?owner=acme&wait=1&stage=quiet"},
	} {
		watch := startStopwatch(m.process)
		text, err := m.view(page.path)
		if err == nil {
			text, err = m.loadLate(text, latePanels)
		}
		watch.lap(page.name)

		if err := errors.Join(err, watch.err); err != nil {
			return nil, err
		}
		if !strings.Contains(text, "Company ") {
			return nil, fmt.Errorf("%s shows no company", page.path)
		}
		laps = append(laps, watch.laps...)
	}
	return laps, nil
}
