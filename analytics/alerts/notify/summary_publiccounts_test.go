package notify

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// nothingCounted returns the totals of a gateway without downloads.
func nothingCounted(context.Context, report.Query, report.NoArgs) (report.Totals, error) {
	return report.Totals{}, nil
}

func TestASummaryHasALineForEachSource(t *testing.T) {
	w := newWorld(t)
	w.must(catalog.Op{Package: &catalog.Package{ID: "kite", Owner: "acme", Name: "kite", Type: catalog.File, PublicCounts: []string{"pypi:kite", "npm:kite", "github:acme/kite"}}})
	week := lastWeek(w.now)
	histories := map[string]*publiccounts.History{
		"pypi":   {First: week.from.AddDate(0, 0, -7), Days: slices.Concat(slices.Repeat([]int64{1000}, 7), slices.Repeat([]int64{1500}, 7))},
		"npm":    {First: week.from, Days: []int64{4, -1, 5}, Estimated: []bool{true}},
		"github": {Read: w.now, Total: 4321},
	}

	s := w.node()
	s.opts.Reports = w.reports().Override(report.TotalsKind, nothingCounted)
	s.opts.Counters = func(p *catalog.Package) (list []publiccounts.Counter) {
		for _, source := range publiccounts.Sources(p) {
			list = append(list, publiccounts.Counter{Source: source, History: histories[source.Key]})
		}
		return list
	}

	m, err := s.summary(t.Context(), subject{name: "acme", owner: "acme"}, week)
	require.NoError(t, err)
	assert.Equal(t, "acme: No downloads through the gateway last week", m.Title)
	assert.Contains(t, m.Text, "\n\nDownloads that other services counted:\nPyPI (kite): 10,500 (up 50%)\nnpm (kite): about 9 on 2 of 7 days\n"+
		"GitHub releases (acme/kite): unknown for this period, 4,321 of all time\n\n")
	require.Len(t, m.Summary.PublicCounts, 3)
	assert.Nil(t, m.Summary.PublicCounts[2].Downloads, "an unknown period isn't zero")

	inGermany := s.query(subject{owner: "acme"}, week.from, week.to).Where(report.Filter{Dimension: report.ByCountry, Values: []string{"DE"}})
	assert.Equal(t, "\n\nThe counts of other services are left out, because they can be filtered only by package.", s.addPublicCounts(new(Summary), inGermany, week))
	assert.Empty(t, s.addPublicCounts(new(Summary), s.query(subject{owner: "orbit"}, week.from, week.to), week), "another owner")
}
