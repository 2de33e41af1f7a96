package publiccounts

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
)

var march = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

func daysOfMarch(first, end int) report.Span {
	return report.Span{From: march.AddDate(0, 0, first), To: march.AddDate(0, 0, end)}
}

func TestOnlyKnownDaysAreCountedAndCompared(t *testing.T) {
	for name, tt := range map[string]struct {
		channel   *Channel
		days      []int64
		downloads int64
		change    trend.Change
	}{
		"all days":                     {npm, []int64{100, 100, 100, 100, 200, 200, 200, 200}, 800, trend.Between(800, 400)},
		"the last day is unpublished":  {npm, []int64{100, 100, 100, 100, 100, 100, 100}, 300, trend.Between(300, 300)},
		"a gap in the earlier period":  {npm, []int64{100, -1, 100, 100, 100, 900, 100, 100}, 1200, trend.Between(300, 300)},
		"most earlier days are gaps":   {npm, []int64{100, -1, -1, -1, 100, 100, 100, 100}, 400, trend.Change{}},
		"readings cover parts of days": {gitHub, []int64{10, 100, 100, 100, 100, 100, 100, 10}, 300, trend.Between(200, 200)},
	} {
		c := Counter{Channel: tt.channel, History: &History{First: march, Days: tt.days, Read: march.AddDate(0, 0, 7).Add(time.Hour)}}
		f := c.figure(daysOfMarch(4, 8), daysOfMarch(0, 4))
		assert.Equal(t, tt.downloads, f.Downloads, name)
		assert.Equal(t, tt.change, f.Change, name)
	}
}

func TestDaysOfAGapAreEstimates(t *testing.T) {
	h := &History{Read: march.Add(time.Hour)}
	for _, days := range []int{1, 1, 3, 1, 1} {
		now := h.Read.AddDate(0, 0, days)
		h.count(30, now)
		h.Read = now
	}

	var estimated []int
	for d := range (Counter{Source: rocket, History: h}).DaysIn(report.Span{}) {
		if d.Estimated {
			estimated = append(estimated, d.Date.Day())
		}
	}
	assert.Equal(t, []int{3, 4, 5, 6}, estimated)
}

func TestASourceOfSeveralPackagesIsListedOnce(t *testing.T) {
	of := Counters(func(p *catalog.Package) []Counter {
		return []Counter{
			{Source: rocket, History: &History{First: march.Add(-day), Days: []int64{1, 5}, Read: march.Add(day)}},
			{Source: Source{npm, p.Name}, History: new(History), Hidden: true},
		}
	})
	figures := of.ReportOn(slices.Values([]*catalog.Package{{Name: "a"}, {Name: "b"}}), daysOfMarch(0, 1), report.Span{})

	require.Len(t, figures, 1)
	assert.EqualValues(t, 5, figures[0].Downloads)
	assert.Len(t, figures[0].Packages, 2)
}

func TestEstimatesAreNotCompared(t *testing.T) {
	h := new(History)
	h.spread(800, march, march.AddDate(0, 0, 8), true)
	f := Counter{Channel: homebrew, History: h}.figure(daysOfMarch(4, 8), daysOfMarch(0, 4))

	assert.EqualValues(t, 400, f.Downloads)
	assert.Zero(t, f.Change)
}

// firstDownloads is a gateway whose first download is at a time, or that has none.
type firstDownloads []report.Point

func (f firstDownloads) reports() *report.Client {
	return report.New(nil).Override(report.SeriesKind, f.readSeries)
}

func (f firstDownloads) readSeries(context.Context, report.Query, report.StepArgs) ([]report.Point, error) {
	return f, nil
}

func TestAllTimeBeginsWithTheFirstKnownMonth(t *testing.T) {
	view := newTestReader(t, countedBy("npm:rocket")).store.View()
	of := Counters(func(*catalog.Package) []Counter {
		return []Counter{{Source: Source{npm, "rocket"}, History: &History{First: march.AddDate(0, 0, 9), Days: []int64{1}}}}
	})

	for name, tt := range map[string]struct {
		gateway firstDownloads
		want    time.Time
	}{
		"no downloads":      {nil, march},
		"later downloads":   {firstDownloads{{Time: march.AddDate(0, 2, 0)}}, march},
		"earlier downloads": {firstDownloads{{Time: march.AddDate(0, -1, 0)}}, march.AddDate(0, -1, 0)},
	} {
		start, err := of.StartOfAllTime(t.Context(), tt.gateway.reports(), view, report.Query{From: march.AddDate(-10, 0, 0)})
		require.NoError(t, err)
		assert.Equal(t, tt.want, start, name)
	}
}

func TestAnOutageAtNPMIsUnknown(t *testing.T) {
	tr := newTestReader(t, countedBy("npm:rocket"))
	var rows []string
	for i, n := range []int{0, 0, 5000, 5000, 0, 5000, 0, 0, 0, 0} {
		rows = append(rows, fmt.Sprintf(`{"day":"2026-11-%d","downloads":%d}`, 21+i, n))
	}
	tr.answer("/downloads/", new(`{"downloads":[`+strings.Join(rows, ",")+`]}`))

	tr.round()
	tr.expect(Source{npm, "rocket"}, "0 2026-11-21 [0 0 5000 5000 -1 5000]")
}
