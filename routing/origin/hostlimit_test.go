package origin

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAHostAtItsLimitDelaysOnlyItself(t *testing.T) {
	limit := NewHostLimit(3)
	releaseSlow, err := limit.Take(t.Context(), "slow.test", 3)
	require.NoError(t, err)

	_, ok := limit.TryTake("slow.test", 1)
	assert.False(t, ok, "the host has nothing to spare")

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = limit.Take(ended, "slow.test", 1)
	require.ErrorIs(t, err, context.Canceled)

	releaseOther, ok := limit.TryTake("other.test", 3)
	require.True(t, ok, "another host has its whole amount")

	releaseSlow()
	releaseOther()
	assert.True(t, limit.IsIdle(), "hosts that hold nothing are forgotten")
}
