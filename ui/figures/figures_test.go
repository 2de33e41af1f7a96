package figures

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
)

func TestRecencyOfCompanies(t *testing.T) {
	for days, want := range map[[2]int]string{ // since the first and the last download
		{28, 0}: "New", {29, 0}: "Active", {200, 28}: "Active", {29, 29}: "Quiet", {200, 90}: "Quiet", {200, 91}: "Gone",
	} {
		if got := recency(report.Company{First: noon.AddDate(0, 0, -days[0]), Last: noon.AddDate(0, 0, -days[1])}, noon); got != want {
			t.Errorf("%v: got %s, want %s", days, got, want)
		}
	}
}

func TestColorsOfTheMap(t *testing.T) {
	for count, want := range map[int64]int{9: 1, 10: 2, 49: 2, 50: 3, 199: 3, 200: 4, 499: 4, 500: 5, 1000: 5} {
		if got := levelOf(count, 1000); got != want {
			t.Errorf("%d of 1000: got %d, want %d", count, got, want)
		}
	}
}

func TestSparklinesBeginBeforeTheFirstCount(t *testing.T) {
	for want, counts := range map[Spark][]int64{
		{}: {0, 0, 0},
		{"M250 100L500 75L750 100L1000 0", "M250 100L500 75L750 100L1000 0V100H250z"}: {0, 0, 1, 0, 4},
	} {
		if got := NewSpark(counts); got != want {
			t.Errorf("%v: got %v, want %v", counts, got, want)
		}
	}
}

func TestPublicCountsBelongToTheBucketOfTheirNoon(t *testing.T) {
	history := &publiccounts.History{First: time.Date(2026, 11, 15, 0, 0, 0, 0, time.UTC), Days: []int64{1, 2, -1, 8, 16}}
	for period, want := range map[string][]int64{
		"from=2026-11-16&to=2026-11-18&step=day":                     {2, -1, 8},
		"from=2026-11-16&to=2026-11-18&step=day&tz=America/New_York": {2, -1, 8},
		"from=2026-11-15&to=2026-11-18&step=week":                    {1, -1},
		"from=2026-11-18&to=2026-11-19&step=week":                    {24},
		"from=2026-11-17&to=2026-11-17&step=day":                     {-1},
	} {
		got := byBucket(publiccounts.Counter{History: history}, stateOf(t, period))
		assert.Equal(t, want, got, "%s: counts by bucket", period)
	}
}

func TestEndsOfLinesDoNotOverlap(t *testing.T) {
	var lines []line
	for _, y := range []float64{100, 10, 99, 12} {
		lines = append(lines, line{End: lineEnd{Value: "1", Y: y}})
	}
	spread(lines)
	for i, want := range []float64{93, 10, 79, 24} {
		if got := lines[i].End.Y; got != want {
			t.Errorf("line %d ends at %v, want %v", i, got, want)
		}
	}
}
