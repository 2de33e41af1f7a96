package pagetest

import (
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/ui/pagetest/fake"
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
	d := s.see("/?view=chart")
	d = s.see(d.within("#series").link("Countries"))
	if got := names(d); !slices.Equal(got, []string{"China", "France", "Germany", "India", "United"}) {
		t.Fatalf("default lines %q", got)
	}
	// All links keep the chosen lines.
	for _, link := range []string{"Last 7 days", "linux", "Percent"} {
		if got := names(s.see(d.link(link))); len(got) != 5 {
			t.Errorf("lines after %s: %q", link, got)
		}
	}
	two := s.see("/?by=country&line2=germany&line4=JP")
	chart := two.within("#series")
	equal(t, "lines", names(two), []string{"Germany", "Japan"})
	equal(t, "columns", chart.texts("th")[:3], []string{"day", "Germany", "Japan"})
	equal(t, "link to remove Germany", chart.attr(".chip-remove", "href"), "/?by=country&line4=JP")
	equal(t, "lines after adding France", names(s.see(chart.link("Add France"))), []string{"France", "Germany", "Japan"})
	s.see(s.see("/panel/series?in=p-server&by=version&line1=4.2.1").link("Major")).want("Downloads per day by major version").within(".lines").want("4 ")
	if got := names(s.see(chart.link("Companies"))); !slices.Contains(got, "CERN") {
		t.Errorf("lines by company: %q", got)
	}
}
