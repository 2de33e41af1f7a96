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

var latePanels = regexp.MustCompile(`hx-get="(/panel/[^"]*)" hx-trigger="load`)

// pageSet lists pages to measure, and the size of the synthetic history on which they are measured.
type pageSet struct {
	days, packages, companies int

	pages []measuredPage
}

type measuredPage struct {
	name, path string
	want       string // a text that the page must have
}

// companyLists covers two periods of 28 days and a few earlier days, without which the pages wouldn't compare the periods.
var companyLists = pageSet{days: 60, packages: 20, companies: 20_000, pages: []measuredPage{
	{"overview", "/?owner=acme", "Company "},
	{"all companies", "/companies?owner=acme&wait=1", "Company "},
	{"new", "/companies?owner=acme&wait=1&stage=new", "Company "},
	{"growing", "/companies?owner=acme&wait=1&stage=growing", "Company "},
	{"gone quiet", "/companies?owner=acme&wait=1&stage=quiet", "Gone quiet"}, // with few events, the list may be empty
}}

// filteredPages are pages that read individual events, most of which are in month files. The synthetic companies are all in one country.
var filteredPages = pageSet{days: 365, packages: 50, companies: 250, pages: []measuredPage{
	{"overview, 28 days", "/?owner=acme", "Company "},
	{"a company, 28 days", "/companies/Company%2020?owner=acme", "United States"},
	{"a company, one year", "/companies/Company%2020?owner=acme&period=1y", "United States"},
	{"overview of one country, 28 days", "/?owner=acme&country=US", "Company "},
	{"overview of one country, one year", "/?owner=acme&country=US&period=1y", "Company "},
}}

// companies measures the lists of companies, a company's page and the overview, each with the panels that it loads lazily.
func (b *bench) companies() error {
	if err := b.comparePages(filteredPages); err != nil {
		return err
	}
	return b.comparePages(companyLists)
}

func (b *bench) comparePages(set pageSet) error {
	events := cmp.Or(b.size, historyEvents)

	var catalog strings.Builder
	catalog.WriteString("organizations: [{name: acme}]\npackages:\n")
	for i := range set.packages {
		fmt.Fprintf(&catalog, "  - {id: package-%d, owner: acme, name: package-%[1]d, type: docker, backend_registry: registry.example}\n", i)
	}

	var contenders []contender
	for _, build := range b.builds() {
		template, err := b.prepareSynthetic(build.binary, catalog.String(), "-events", strconv.Itoa(events), "-days", strconv.Itoa(set.days),
			"-packages", strconv.Itoa(set.packages), "-companies", strconv.Itoa(set.companies))
		if err != nil {
			return err
		}
		if err := template.moveOldMonths(); err != nil {
			return err
		}
		contenders = append(contenders, b.onCopies(build.name, template, set.view))
	}
	return b.compare(fmt.Sprintf("Pages with %d companies and %d events in %d days", set.companies, events, set.days), contenders)
}

// moveOldMonths runs a stopped node until its old months are in files.
func (p *process) moveOldMonths() error {
	if err := p.start(2); err != nil {
		return err
	}
	defer p.halt()

	_, err := p.awaitMonthFiles()
	return err
}

func (set pageSet) view(m *meter) (laps []lap, err error) {
	for _, page := range set.pages {
		watch := startStopwatch(m.process)
		text, err := m.view(page.path)
		if err == nil {
			text, err = m.loadLate(text, latePanels)
		}
		watch.lap(page.name)

		if err := errors.Join(err, watch.err); err != nil {
			return nil, err
		}
		if !strings.Contains(text, page.want) {
			return nil, fmt.Errorf("%s doesn't show %q", page.path, page.want)
		}
		laps = append(laps, watch.laps...)
	}
	return laps, nil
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
