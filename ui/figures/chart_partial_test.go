package figures

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// partialWeeks begins on a Wednesday and ends on a Monday, with two whole weeks between them.
const partialWeeks = "from=2026-11-04&to=2026-11-23&step=week"

func TestPartialWeeksAreDrawnAtTheirPace(t *testing.T) {
	covered := map[int]float64{0: 0.5, 3: 0.2}
	for name, tt := range map[string]struct {
		line line
		want []int64
	}{
		"steady":          {line{Counts: []int64{35, 70, 80, 16}, Covered: covered}, []int64{70, 70, 80, 80}},
		"a fall":          {line{Counts: []int64{35, 70, 80, 4}, Covered: covered}, []int64{70, 70, 80, 20}},
		"no counts":       {line{Counts: []int64{0, 70, 80, 0}, Covered: covered}, []int64{0, 70, 80, 0}},
		"an unknown pace": {line{Counts: []int64{75, 70, 80, 9}}, []int64{75, 70, 80, -1}},
		"a level":         {line{Counts: []int64{5, 70, 80, 9}, IsLevel: true}, []int64{5, 70, 80, 9}},
		"the first week":  {line{Counts: []int64{0, 0, 0, 9}, Covered: covered, Began: 3}, []int64{0, 0, 0, 9}},
	} {
		c := newChart(stateOf(t, partialWeeks), []line{tt.line}, nil, "")
		assert.Equal(t, tt.want, c.Lines[0].Values, "%s: heights", name)
	}
}

func TestPartialWeeksKeepTheirCountsAndAreLabeled(t *testing.T) {
	c := newChart(stateOf(t, partialWeeks), []line{{Counts: []int64{5, 70, 80, 9}, Covered: map[int]float64{0: 0.5, 3: 0.2}}}, nil, "")

	assert.Equal(t, []string{"9"}, c.Rows[0].Cells, "last week in the table")
	assert.Equal(t, "avg. 75/week", c.Lines[0].End.Value, "mean")

	require.Len(t, c.Data.PartialEnds, 2, "labels")
	assert.Equal(t, "5 of 7 days", c.Data.PartialEnds[0].Text, "label of the first week")
	assert.Equal(t, "1 of 7 days", c.Data.PartialEnds[1].Text, "label of the last week")
}
