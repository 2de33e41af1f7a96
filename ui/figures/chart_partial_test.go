package figures

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// partialWeeks begins on a Wednesday and ends on a Monday, with two whole weeks between them.
const partialWeeks = "from=2026-11-04&to=2026-11-23&step=week"

func TestPartialWeeksAreNoLowerThanTheirNeighbors(t *testing.T) {
	for name, tt := range map[string]struct {
		line line
		want []int64
	}{
		"lower counts":          {line{Counts: []int64{5, 70, 80, 9}}, []int64{70, 70, 80, 80}},
		"higher counts":         {line{Counts: []int64{75, 70, 80, 99}}, []int64{75, 70, 80, 99}},
		"no counts":             {line{Counts: []int64{0, 70, 80, 0}}, []int64{70, 70, 80, 80}},
		"before counting began": {line{Counts: []int64{0, 70, 80, 9}, Began: 1}, []int64{0, 70, 80, 80}},
	} {
		c := newChart(stateOf(t, partialWeeks), []line{tt.line}, nil, "")
		assert.Equal(t, tt.want, c.Lines[0].Values, "%s: heights", name)
	}
}

func TestPartialWeeksKeepTheirCountsAndAreLabeled(t *testing.T) {
	c := newChart(stateOf(t, partialWeeks), []line{{Counts: []int64{5, 70, 80, 9}}}, nil, "")

	assert.Equal(t, []string{"9"}, c.Rows[0].Cells, "last week in the table")
	assert.Equal(t, "avg. 75/week", c.Lines[0].End.Value, "mean")

	require.Len(t, c.Data.PartialEnds, 2, "labels")
	assert.Equal(t, "5 of 7 days", c.Data.PartialEnds[0].Text, "label of the first week")
	assert.Equal(t, "1 of 7 days", c.Data.PartialEnds[1].Text, "label of the last week")
}
