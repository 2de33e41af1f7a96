package report_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestAListHasTheTotalOfItsQuery(t *testing.T) {
	s, _ := rolledStore(t, rand.New(rand.NewPCG(3, 9)), 500)
	rollUp(t, s, rollNow)
	r := report.New(s)

	for name, q := range map[string]report.Query{
		"daily totals":  {Measure: report.Downloads},
		"single events": {Measure: report.Downloads, Filters: except(report.ByClient, "curl")},
		"sources":       {Measure: report.UniqueSources},
	} {
		q.From, q.To, q.WithTotal = november(9), november(15), true
		totals, err := r.Totals(t.Context(), q)
		require.NoError(t, err)

		for _, by := range []report.Dimension{report.ByVersion, report.ByResolvedVersion, report.ByCountry, report.ByCompany, report.ByPath} {
			rows, err := r.Top(t.Context(), q, by, 1)
			require.NoError(t, err)
			require.Len(t, rows, 1)
			assert.Equal(t, totals.Of(q.Measure), rows[0].Total, "%s by %s", name, by)
		}
	}
}

func TestTheItemsOfAListAreNoTotal(t *testing.T) {
	rows, err := reader(t, withLists()...).Top(t.Context(), report.Query{Measure: report.Events, WithTotal: true}, byPlugins, 9)
	require.NoError(t, err)
	assert.Zero(t, rows[0].Total)
}
