package wire

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheLimitOfAFileFollowsTheMemory(t *testing.T) {
	for _, c := range []struct {
		memory, ofOwners, ofOperators int64
	}{
		{0, 8 << 20, 512 << 20},
		{256 << 20, 4 << 20, 4 << 20},
		{2 << 30, 8 << 20, 32 << 20},
		{64 << 30, 8 << 20, 512 << 20},
	} {
		assert.Equal(t, c.ofOwners, ApplyLimit(c.memory, false).Bytes, "for owners, with %d bytes", c.memory)
		assert.Equal(t, c.ofOperators, ApplyLimit(c.memory, true).Bytes, "for operators, with %d bytes", c.memory)
	}
	assert.Contains(t, ApplyLimit(2<<30, true).Exceeded().Message, "this node's memory allows 32 MiB")
}
