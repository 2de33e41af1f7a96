package filter

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
)

const byPathAndPlugin = "path=/a.tgz&variable:plugins=redis"

func TestAnOlderSegmentKeepsItsMeaning(t *testing.T) {
	want := []report.Filter{{Dimension: "variable:plugins", Values: []string{"redis"}, OnlyFirst: true}}
	assert.Equal(t, want, OfSegment(&catalog.Segment{Query: byPathAndPlugin}))
}

func TestAPageShowsWhatASegmentSelects(t *testing.T) {
	for _, format := range []int{0, catalog.ListsFormat} {
		stored := OfSegment(&catalog.Segment{Query: byPathAndPlugin, QueryFormat: format})
		parameters, _ := url.ParseQuery(display.EncodeQuery(Pairs(stored)))

		onPage, _ := Reader{}.URL(parameters)
		assert.Equal(t, stored, onPage, "format %d", format)
	}
}

func TestExclusionsRefusePaths(t *testing.T) {
	_, err := Reader{}.Exclusion("path!=/a.tgz")
	assert.ErrorContains(t, err, "can't filter by path")
}
