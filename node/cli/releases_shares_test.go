package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/node/api"
)

func TestReleasesWithShares(t *testing.T) {
	all := []api.PackageRelease{{Version: "1.2"}, {Version: "1.1", Withdrawn: "broken"}}
	week := trend.LastDays(time.Date(2026, 11, 24, 0, 0, 0, 0, time.UTC), 7)

	const want = `VERSION  SHARE  DATE  FILES OR TAGS  STATE
1.2        75%  -     0              -
1.1         0%  -     0              withdrawn: broken

Shares are of 2,000 downloads, 17–23 Nov (UTC).
`
	var got strings.Builder
	require.NoError(t, writeReleasesWithShares(&got, all, &api.ReleasesReport{Span: week, Total: 2000, Downloads: map[string]int64{"1.2": 1500}}))
	assert.Equal(t, want, got.String())
}
