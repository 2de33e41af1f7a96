package figures

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestFillAddsPointsToBuckets(t *testing.T) {
	p, _ := parsePeriod(query(t, "from=2026-11-01&to=2026-11-05"), noon)
	starts := p.buckets()
	got := fill(starts, []report.Point{
		{Time: starts[0].Add(-time.Hour), Count: 100}, // before the period, so not included
		{Time: starts[0], Count: 1},
		{Time: starts[2].Add(time.Hour), Count: 2}, // between two buckets
		{Time: starts[2], Count: 4},
	})
	if want := []int64{1, 0, 6, 0, 0}; !slices.Equal(got, want) {
		t.Errorf("counts of the chart's buckets: got %v, want %v", got, want)
	}
}

func TestWeeksStartOnMonday(t *testing.T) {
	for day := range 7 {
		at := time.Date(2026, 11, 23+day, 15, 0, 0, 0, time.UTC)
		if got := report.Week.Start(at).Format(dateLayout); got != "2026-11-23" {
			t.Errorf("the week of %s begins on %s", at.Format(dateLayout), got)
		}
	}
	if got := report.Week.Start(time.Date(2026, 11, 22, 0, 0, 0, 0, time.UTC)).Format(dateLayout); got != "2026-11-16" {
		t.Errorf("the week of Sunday, 22 November begins on %s, want 2026-11-16", got)
	}
	kathmandu := time.FixedZone("", 5*3600+45*60)
	at := time.Date(2026, 11, 23, 15, 50, 30, 7, kathmandu)
	assert.Equal(t, "15:00", report.Hour.Start(at).Format("15:04"), "start of the hour in Kathmandu")
}

func TestLevels(t *testing.T) {
	for top, want := range map[int64][]int64{
		0:  {0, 1},
		1:  {0, 1},
		3:  {0, 1, 2, 3},
		5:  {0, 2, 4, 6},
		10: {0, 5, 10}, // never 2.5 downloads
		95: {0, 25, 50, 75, 100},
	} {
		if got := levels(top); !slices.Equal(got, want) {
			t.Errorf("levels(%d) = %v, want %v", top, got, want)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		top := rapid.Int64Range(0, 1<<50).Draw(t, "top")
		got := levels(top)
		last := got[len(got)-1]
		require.Zero(t, got[0], "first level of %v", got)
		require.GreaterOrEqual(t, last, top, "last level of %v, for values up to %d", got, top)
		require.LessOrEqual(t, last, 2*max(top, 1), "last level of %v, for values up to %d", got, top)
		require.LessOrEqual(t, len(got), 6, "number of levels in %v", got)
	})
}

func TestTicks(t *testing.T) {
	for n := 1; n <= 400; n++ {
		got := ticks(n)
		require.NotEmpty(t, got, "ticks(%d)", n)
		require.LessOrEqual(t, len(got), 9, "length of ticks(%d) = %v", n, got)
		require.Equal(t, n-1, got[len(got)-1], "last of ticks(%d) = %v", n, got)
		require.GreaterOrEqual(t, got[0], 0, "first of ticks(%d) = %v", n, got)
	}
}

func TestOnlyWholeBucketsAreJoined(t *testing.T) {
	st := stateOf(t, "from=2026-11-04&to=2026-12-06&step=week") // from a Wednesday into the future
	covered := map[int]float64{0: 0.5, 3: 0.75}
	c := newChart(st, []line{{Label: "People", Counts: []int64{1, 2, 4, 3, 0}, Covered: covered}, {Label: "Automation", Counts: []int64{0, 4, 4, 0, 0}, Covered: covered}}, nil, "")

	l := c.Lines[0]
	assert.Equal(t, "M250 102L500 0", l.Path, "path through whole weeks")
	assert.Equal(t, "M0 102L250 102M500 0L750 0", l.Dotted, "level ends for partial weeks")
	assert.Equal(t, "avg. 3/week", l.End.Value, "label at the end of the line")

	if c.Lines[1].End.Y-c.Lines[0].End.Y < endHeight {
		t.Errorf("the names overlap: %+v", c.Lines)
	}

	require.Len(t, c.Rows, 4, "rows of the table")
	assert.Equal(t, "so far", c.Rows[0].Partial, "remark on the current week")
	assert.Equal(t, "in part", c.Rows[3].Partial, "remark on the first week")
	assert.Equal(t, "/?from=2026-11-04&to=2026-11-08", c.Rows[3].Href, "link of the first week")
}

func TestWeekendsAreShaded(t *testing.T) {
	c := newAxis(stateOf(t, "from=2026-11-01&to=2026-11-11")) // from a Sunday
	if want := []band{{"0%", "5%", "2.5%", ""}, {"55%", "20%", "65%", ""}}; !slices.Equal(c.Bands, want) {
		t.Errorf("%v, want %v", c.Bands, want)
	}
}

func TestPaths(t *testing.T) {
	if got := polyline([]int64{7}, 7); got != "M0 0h6" {
		t.Errorf("path of a single point: %q, want \"M0 0h6\"", got)
	}
}

func TestSharesEndWithTheLastSevenDays(t *testing.T) {
	st := stateOf(t, "from=2026-11-01&to=2026-11-08")
	st.split.Shares = true
	lines := []line{{Key: "1.9", Counts: []int64{9, 1, 1, 1, 1, 2, 0, 0}}}
	setLastWeek(lines, tally{total: 60, byKey: map[string]int64{"1.9": 6}})
	c := newChart(st, lines, []int64{10, 10, 10, 10, 10, 10, 10, 0}, "")
	if got, want := c.Lines[0].End.Value, "10% last 7 days"; got != want {
		t.Errorf("share at the end of the chart's line: got %q, want %q", got, want)
	}
}
