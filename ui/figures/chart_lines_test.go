package figures

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestLinesKeepTheirColors(t *testing.T) {
	st := stateOf(t, "period=7d")
	places := func(href string) map[string]string {
		_, text, _ := strings.Cut(href, "?")
		found := map[string]string{}
		for key, values := range query(t, text) {
			if strings.HasPrefix(key, "line") {
				found[values[0]] = key
			}
		}
		return found
	}
	st.split.By = report.ByCountry
	for _, country := range []string{"DE", "FR", "US"} {
		st.split.add(country)
	}
	before := places(st.href())
	for _, country := range []string{"FR", "JP"} { // removed, added
		after := places(st.toggled(report.ByCountry, country))
		for _, other := range []string{"DE", "US"} {
			assert.NotEmpty(t, before[other], "place of %s at first", other)
			assert.Equal(t, before[other], after[other], "place of %s with %s toggled", other, country)
		}
		if (after[country] == "") != (country == "FR") {
			t.Errorf("%s toggled: %v", country, after)
		}
	}

	href := st.toggled(report.ByVersion, "1.0")
	assert.Len(t, places(href), 1, "lines after choosing the first version, at %s", href)
	assert.Contains(t, href, "by=version", "link of the first version")

	for _, country := range []string{"GB", "NL", "SE"} {
		st.split.add(country)
	}
	if href := st.toggled(report.ByCountry, "NO"); href != "" {
		t.Errorf("a seventh line leads to %s", href)
	}
	for _, country := range []string{"DE", "FR", "US", "GB", "NL"} {
		st.split.Values[st.split.slot(country)] = nil
	}
	if href := st.toggled(report.ByCountry, "SE"); href != "/?period=7d" {
		t.Errorf("without the last line: %s, want /?period=7d", href)
	}
}

func TestSharesSkipBucketsWithoutCounts(t *testing.T) {
	st := stateOf(t, "from=2026-11-20&to=2026-11-23&step=day")
	st.split = split{By: report.ByCountry, Shares: true}
	c := newChart(st, []line{{Slot: 4, Label: "France", Counts: []int64{3, 0, 3, 9}}, {Slot: 1, Label: "Japan", Counts: []int64{1, 0, 3, 0}}}, []int64{4, 0, 12, 9}, "")
	if got, want := c.Lines[0].Path, "M0 51L666.7 153L1000 0"; got != want {
		t.Errorf("path %s, want %s", got, want)
	}
	if got := c.Levels[len(c.Levels)-1].Label; got != "100%" {
		t.Errorf("the highest level is %s", got)
	}
	if got := c.Rows[1].Cells; !slices.Equal(got, []string{"25%", "25%"}) {
		t.Errorf("cells %q", got)
	}
}

func TestSendersBelowOnePercentHaveNoLine(t *testing.T) {
	for _, tt := range []struct {
		people, automation, unknown int64
		want                        []string
	}{
		{people: 600, automation: 390, unknown: 10, want: []string{"Total", "People", "Automation", "Unclassified"}},
		{people: 600, automation: 391, unknown: 9, want: []string{"Total", "People", "Automation"}},
		{people: 9, automation: 991, want: []string{"Total", "Automation"}},
		{people: 5, automation: 5, unknown: 990, want: nil},
	} {
		senders := []line{
			{Slot: peopleSlot, Label: "People", Counts: []int64{tt.people}},
			{Slot: automationSlot, Label: "Automation", Counts: []int64{tt.automation}},
			{Slot: greySlot, Label: "Unclassified", Counts: []int64{tt.unknown}},
		}

		var got []string
		for _, l := range withTotal(senders, []int64{1000}) {
			got = append(got, l.Label)
		}
		assert.Equal(t, tt.want, got, "lines for %+v", tt)
	}
}
