package pagetest

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/node/pagetest/fake"
)

func TestChartLinesCanBeChosen(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	names := func(d *doc) (names []string) {
		for _, chip := range d.within(".lines").texts(".chip-turn") {
			names = append(names, strings.Fields(chip)[0])
		}
		slices.Sort(names)
		return names
	}
	d := s.page("/?view=chart", http.StatusOK)
	d = s.page(d.within("#series").link("Countries"), http.StatusOK)
	if got := names(d); !slices.Equal(got, []string{"China", "France", "Germany", "India", "United"}) {
		t.Fatalf("default lines %q", got)
	}
	// All links keep the chosen lines.
	for _, link := range []string{"Last 7 days", "linux", "Shares"} {
		if got := names(s.page(d.link(link), http.StatusOK)); len(got) != 5 {
			t.Errorf("lines after %s: %q", link, got)
		}
	}
	two := s.page("/?by=country&line2=germany&line4=JP", http.StatusOK)
	chart := two.within("#series")
	if got := names(two); !slices.Equal(got, []string{"Germany", "Japan"}) {
		t.Errorf("lines %q", got)
	}
	if got := chart.texts("th")[:3]; !slices.Equal(got, []string{"day", "Germany", "Japan"}) {
		t.Errorf("columns %q", got)
	}
	if got := attr(chart.all(".chip-remove")[0], "href"); got != "/?by=country&line4=JP&view=chart" {
		t.Errorf("link to remove Germany: %q, want \"/?by=country&line4=JP&view=chart\"", got)
	}
	if got := names(s.page(chart.link("Add France"), http.StatusOK)); !slices.Equal(got, []string{"France", "Germany", "Japan"}) {
		t.Errorf("lines after adding France: %q", got)
	}
	if got := names(s.page(chart.link("Companies"), http.StatusOK)); !slices.Contains(got, "CERN") {
		t.Errorf("lines by company: %q", got)
	}
}

func TestChartsByVersionAndInvalidDimensions(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	d := s.page("/packages/acme/docker/server?by=version&line1=4.2.1", http.StatusOK)
	if d = s.page(d.within("#series").link("Major"), http.StatusOK); !strings.Contains(d.text(".lines"), "4 ") || !d.says("Downloads per day by major version") {
		t.Errorf("major versions: %s", d.text(".lines"))
	}
	if d := s.page("/?by=colour", http.StatusOK); !d.says("The chart can’t be divided by “colour”") {
		t.Error("missing notice about an unknown dimension")
	}
	if d := s.page("/?by=country&show=unique_origins", http.StatusOK); !d.says("Unique sources can’t be divided, so the chart shows downloads") {
		t.Error("missing notice that unique sources can't be divided")
	}
}
