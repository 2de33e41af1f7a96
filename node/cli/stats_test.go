package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	analytics "github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/node/api"
)

func days(counts ...int64) (points []analytics.Point) {
	for i, n := range counts {
		points = append(points, analytics.Point{Time: time.Date(2026, 11, 1+i, 0, 0, 0, 0, time.UTC), Count: n})
	}
	return points
}

func TestSummaryAsText(t *testing.T) {
	s := api.SummaryReport{
		Measure: analytics.Downloads, Change: "Downloads rose by 20%.", Today: new(int64(7)), Days: days(0, 1, 399, 800),
		Versions:  []analytics.Row{{Key: "1.2\x1b[2J", Count: 1195}, {Count: 5}},
		Countries: []analytics.Row{{Key: "DE", Label: "DE", Count: 1200}},
		Coverage:  &analytics.Coverage{Unknown: 1200},
	}
	s.Zone, s.Totals = "UTC", analytics.Totals{Downloads: 1200, UniqueSources: 30, Companies: -1}
	s.Previous = &api.TotalsReport{Totals: analytics.Totals{Downloads: 1000}}

	period := analytics.Span{From: s.Days[0].Time, To: s.Days[0].Time.AddDate(0, 0, 4)}
	s.From, s.To = period.From, period.To
	s.Sources = &trend.Average{PerDay: 99}
	s.DownloadSources, s.MonthlyDownloadSources = &trend.Average{PerDay: 12.2, Previous: new(9.5)}, []trend.MonthlySources{{Span: period, Count: 30}}
	s.Installations = &api.InstallationsSummary{
		Average: trend.Average{PerDay: 40}, End: analytics.PeriodEnd{From: period.From, To: period.To, Days: 4},
		Count: 50, Versions: []analytics.Row{{Key: "1.2", Count: 45}},
	}

	const want = `acme/rocket, 1 Nov 2026 – 4 Nov 2026 (4 days, UTC)

Downloads                     1,200 (previous period: 1,000)
Sources per day               12 (previous period: 9.5)
Active installations per day  40
Today so far                  7 (not in these totals)

Downloads rose by 20%.

·▁▄█  up to 800 per day

INSTALLATIONS BY LAST VERSION, 1–4 Nov (4 days)
  1.2  45   90%

VERSIONS
  1.2 [2J  1,195  >99%
  Unknown      5   <1%

CLIENTS
  curl  1,200  100%

COUNTRIES
  Germany  1,200  100%

UNIQUE SOURCES
  1–4 Nov  30

Sources and installations are counted in UTC days.
The company is known for 0% of the downloads.
`
	var got strings.Builder
	require.NoError(t, writeSummary(&got, "acme/rocket", &statistics{s, []analytics.Row{{Key: "curl", Count: 1200}}}))
	assert.Equal(t, want, got.String())
}

func TestTodayComesFirstInAnEmptyPeriod(t *testing.T) {
	var got strings.Builder
	writeTotals(&got, &api.SummaryReport{Measure: analytics.Downloads, Today: new(int64(2))})

	const want = "Today so far\t2 (not in these totals)\nDownloads\t0\nCompanies seen\t0\n"
	if got.String() != want {
		t.Errorf("printed totals when only today has downloads: got %q, want %q", &got, want)
	}
}

func TestLongChartHasWholeWeeks(t *testing.T) {
	counts := make([]int64, 59)
	for i := range counts {
		counts[i] = 10
	}
	var got strings.Builder
	writeChart(&got, days(counts...))
	if want := "\n████████  up to 70 per 7 days\n"; got.String() != want {
		t.Errorf("chart of 59 days with 10 downloads each: got %q, want %q", &got, want)
	}
}
