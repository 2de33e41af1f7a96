package operations

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/unmatched"
)

func TestUnmatchedRequestsOfAllNodesAreAdded(t *testing.T) {
	now := time.Now()
	insights := map[string]insight{}
	for i := range unmatchedRows {
		insights[fmt.Sprint(i)] = insight{Unmatched: []unmatched.Row{
			{Host: "a.test", Path: "/x", Count: 2, Last: now.Add(-time.Duration(i))}, {Host: fmt.Sprint("b", i), Path: "/x", Count: 1},
		}}
	}
	want := unmatched.Row{Host: "a.test", Path: "/x", Count: 2 * unmatchedRows, Last: now}
	rows := allUnmatched(insights)
	require.Len(t, rows, unmatchedRows, "rows")
	assert.Equal(t, want, rows[0], "first row")
}
