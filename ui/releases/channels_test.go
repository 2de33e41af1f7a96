package releases

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestColumnsLeaveOutOtherProductsOfARepository(t *testing.T) {
	p := &catalog.Package{Type: catalog.File, PublicCounts: []string{"crates:rocket", "npm:rocket"}, Routes: []catalog.Route{{
		IncomingPath: "/{version}/{file}", OutgoingURL: new("https://github.com/Acme/rocket/releases/download/cli-v{version}/{file}"),
	}}}
	sources := publiccounts.Sources(p)
	columns := channelColumns(p, []publiccounts.Counter{
		{Source: sources[0], History: &publiccounts.History{Versions: map[string]int64{"cli-v1.2.0": 1200, "v1.2.0": 7, "cli-v1.1.0": 0}}},
		{Source: sources[1], History: &publiccounts.History{Versions: map[string]int64{"1.2.0": 30}}},
		{Source: sources[2], History: new(publiccounts.History)},
	})

	require.Len(t, columns, 2)
	assert.Equal(t, "1,200", columns[0].Downloads("1.2.0"))
	assert.Equal(t, "0", columns[0].Downloads("1.1.0"))
	assert.Equal(t, "30", columns[1].Downloads("1.2.0"))
	assert.Empty(t, columns[1].Downloads("1.1.0"), "an unknown count isn't zero")
}
