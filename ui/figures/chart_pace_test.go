package figures

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPaceFollowsTheNeighborUnlessItIsSparse(t *testing.T) {
	busy := stepPart{elapsed: 0.3, part: tally{total: 10}, whole: tally{total: 100}}
	assert.InDelta(t, 0.1, busy.of(state{}, line{}), 0.001, "beside a busy week")

	sparse := stepPart{elapsed: 0.3, part: tally{total: 1}, whole: tally{total: 10}}
	assert.InDelta(t, 0.3, sparse.of(state{}, line{}), 0.001, "beside a sparse week")
}

func TestTheFirstMinutesOfAStepHaveNoPace(t *testing.T) {
	st := stateOf(t, "period=today")
	st.now = st.period.Step.Start(st.now).Add(2 * time.Minute)

	list, err := new(handler).stepParts(t.Context(), st)
	require.NoError(t, err)
	assert.Empty(t, list)
}
