package harness

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLaterFlagsOverrideEarlierOnes(t *testing.T) {
	got := withoutOverridden(strings.Fields("--name a --analytics --join x --retention -1 --name=b --join y --no-analytics"))
	assert.Equal(t, "--join x --retention -1 --name=b --join y --no-analytics", strings.Join(got, " "))
}
