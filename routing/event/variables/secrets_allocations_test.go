//go:build !race

package variables

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The race detector empties the pools of package regexp at random.
func TestLookingForASecretDoesNotAllocate(t *testing.T) {
	assert.Zero(t, testing.AllocsPerRun(1, func() { HasSecret("time_to_first_token", "1523") }))
}
