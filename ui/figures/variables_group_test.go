package figures

import (
	"slices"
	"testing"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

func TestGroupsOfVariablesShrinkWithMoreEvents(t *testing.T) {
	for _, test := range []struct {
		panels int
		events int64
		want   []int
	}{
		{0, 0, nil},
		{12, 0, []int{12}},
		{10, 5_000_000, []int{10}},
		{24, 300_000, []int{1, 2, 4, 8, 9}},
		{13, 300_000, []int{1, 2, 4, 6}},
		{7, 20_000_000, []int{3, 3, 1}},
		{13, 100_000_000, slices.Repeat([]int{1}, 13)},
	} {
		got := slicesx.Map(groupVariables(make([]dimension, test.panels), test.events), func(group []dimension) int { return len(group) })
		if !slices.Equal(got, test.want) {
			t.Errorf("%d panels of %d events: got groups of %v, want %v", test.panels, test.events, got, test.want)
		}
	}
}
