package report_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestCloneSharesNothingThatCallersCanChange(t *testing.T) {
	type result struct {
		Stacks map[string][]report.ValueSeries
		Point  *report.Point
		Empty  []report.Row
		None   []report.Row
	}
	sample := func() result {
		return result{
			Stacks: map[string][]report.ValueSeries{"version": {{Key: "1.0", Counts: []int64{1, 2}}}},
			Point:  &report.Point{Time: time.Date(2026, 1, 1, 0, 0, 0, 0, time.FixedZone("JST", 9*3600)), Count: 3},
			Empty:  []report.Row{},
		}
	}

	original := sample()
	copied := report.Clone(original).(result)
	assert.Equal(t, sample(), copied, "the copy")

	copied.Stacks["version"][0].Counts[0] = 9
	copied.Stacks["platform"] = nil
	copied.Point.Count = 9
	assert.Equal(t, sample(), original, "the original after changes to the copy")
}
