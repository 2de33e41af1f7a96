package filter

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

type recordedVersions string

func (r recordedVersions) reports() *report.Client {
	return report.New(nil).Override(report.VersionsKind, r.readVersions)
}

func (r recordedVersions) readVersions(context.Context, report.Query, report.NoArgs) ([]string, error) {
	return strings.Fields(string(r)), nil
}

func TestRangesSelectRecordedVersions(t *testing.T) {
	const recorded recordedVersions = "0.9 0f2a9c1 1 1.5.0 v1.5.3-alpine 1.6.0-rc.1 1.6.0 1.10 2.0b1 2.x latest"
	for term, want := range map[string]string{
		"version=<1.6":        "0.9 1.5.0 v1.5.3-alpine",
		"version=<= 1.5":      "0.9 1.5.0 v1.5.3-alpine",
		"version!=>1.6":       "1.10 2.0b1 2.x",
		"version=>=1.5.1, <2": "v1.5.3-alpine 1.6.0-rc.1 1.6.0 1.10",
		"version=1.*":         "1 1.5.0 v1.5.3-alpine 1.6.0-rc.1 1.6.0 1.10",
		"version=1.1.*":       "",
		"version=1.6.*":       "1.6.0-rc.1 1.6.0",
		"version=2.x":         "",
		"page=<1.6":           "",
	} {
		filters, err := Reader{}.Terms([]string{term})
		require.NoError(t, err)
		ranges, err := ReadRanges(t.Context(), recorded.reports(), report.Query{Filters: filters})
		require.NoError(t, err, term)

		got := strings.Join(ranges.Apply(filters)[0].Values[1:], " ")
		assert.Equal(t, want, got, term)
	}
}

func TestUnknownRangesAreRefused(t *testing.T) {
	for _, text := range []string{"^1.2", "~1.2", "1*", "~>1.5", "1.2 - 1.6", "<1.6-rc.1", "<1 || >2"} {
		if _, err := (Reader{}).Values(report.ByVersion, text); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}

func TestRangesAreNotStored(t *testing.T) {
	for query, isRange := range map[string]bool{"version=%3C1.6": true, "version!=1.*": true, "version=1.x": false, "version=%3Cscript": false} {
		_, exclusionErr := Reader{}.Exclusion(query)
		_, _, segmentErr := Reader{}.Segment(query, false)
		assert.Equal(t, isRange, exclusionErr != nil, "whether %s is refused as an exclusion (error: %v)", query, exclusionErr)
		assert.Equal(t, isRange, segmentErr != nil, "whether %s is refused as a segment (error: %v)", query, segmentErr)

		mistakes := SegmentMistakes(query)
		assert.Equal(t, isRange, len(mistakes) > 0, "whether the segment %s has mistakes: %v", query, mistakes)
	}
}

func TestRangesChangeNeitherEachOtherNorTheQuery(t *testing.T) {
	filters := []report.Filter{{Dimension: report.ByVersion, Values: []string{"1.*", "3.*"}}}
	ranges, err := ReadRanges(t.Context(), recordedVersions("1.0 2.0 3.0").reports(), report.Query{Filters: filters})
	require.NoError(t, err)

	if got := strings.Join(ranges.Apply(filters)[0].Values, " "); got != "1.* 3.* 1.0 3.0" {
		t.Errorf("the ranges select %q", got)
	}
	if got := strings.Join(filters[0].Values, " "); got != "1.* 3.*" {
		t.Errorf("the query now has %q", got)
	}
}
