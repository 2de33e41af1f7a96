package figures

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// youngRelease returns a chart in which 1.10 came out in the last, partial week.
func youngRelease(t *testing.T, by split) *chart {
	t.Helper()
	st := stateOf(t, partialWeeks)
	st.split = by

	lines := []line{{Key: "1.9", Label: "1.9", Counts: []int64{8, 80, 80, 4}}, {Key: "1.10", Label: "1.10", Counts: []int64{0, 0, 0, 5}}}
	lines = stacked(lines, []int64{2, 20, 20, 1})
	setCovered(st, lines, []stepPart{{bucket: 0, elapsed: 0.1}, {bucket: 3, elapsed: 0.1}})
	return newChart(st, lines, []int64{10, 100, 100, 10}, "")
}

func TestVersionsAreStackedUpToTheTotal(t *testing.T) {
	c := youngRelease(t, split{By: report.ByVersion})

	require.Len(t, c.Lines, 3, "areas")
	assert.Equal(t, []int64{0, 0, 0, 50}, c.Lines[0].Values, "top of 1.10")
	assert.Equal(t, []int64{80, 80, 80, 90}, c.Lines[1].Values, "top of 1.9")
	assert.Equal(t, []int64{100, 100, 100, 100}, c.Lines[2].Values, "top of the rest")
	assert.Equal(t, []string{"5", "4", "1"}, c.Rows[0].Cells, "last week in the table")
}

func TestVersionsAreLabeledWithTheirTotals(t *testing.T) {
	assert.Equal(t, "172 in total", youngRelease(t, split{By: report.ByVersion}).Lines[1].End.Value)
}

func TestHighestVersionIsChosenWithoutListedReleases(t *testing.T) {
	s := split{By: report.ByVersion}
	s.addNewest(nil, nil, []report.Row{{Key: "1.8", Count: 900}, {Key: "20261230", Count: 90}, {Key: "1.9", Count: 1}})
	assert.GreaterOrEqual(t, s.slot("1.9"), 0, "slot of 1.9")
}

func TestSharesOfWeeksEndWithThePartialOne(t *testing.T) {
	c := youngRelease(t, split{By: report.ByVersion, Shares: true})
	assert.Equal(t, "50% at the end", c.Lines[0].End.Value)
}

func TestItemsOfListsAreNotStacked(t *testing.T) {
	assert.False(t, youngRelease(t, split{By: variablePrefix + "plugins"}).Data.Stacked)
}

func TestNewestReleaseIsChosenHoweverRare(t *testing.T) {
	listed := []Release{{Version: "2.1.0", Latest: true}, {Version: "2.0.0"}}
	for by, want := range map[report.Dimension]string{report.ByVersion: "2.1.0", report.ByMinorVersion: "2.1", report.ByMajorVersion: "2"} {
		s := split{By: by}
		s.addNewest(&catalog.Package{Type: catalog.File}, listed, []report.Row{{Key: "2.0.0", Count: 900}})
		assert.GreaterOrEqual(t, s.slot(want), 0, "slot of %s", want)
	}
}
