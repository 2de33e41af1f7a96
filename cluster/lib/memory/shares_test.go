package memory

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnalyticsGetAQuarterWithinLimits(t *testing.T) {
	for total, want := range map[int64]int64{0: 1e9, 128 << 20: 64 << 20, 512 << 20: 128 << 20, 1 << 30: 256 << 20, 64 << 30: 1e9} {
		if got := divide(total).Analytics; got != want {
			t.Errorf("%d bytes of memory: got %d for analytics, want %d", total, got, want)
		}
	}
}

func TestOnlySmallMachinesLimitTheirGarbage(t *testing.T) {
	for _, tt := range []struct {
		total   int64
		live    uint64
		percent int
	}{
		{480 << 20, 20 << 20, 100},
		{480 << 20, 80 << 20, 25},
		{480 << 20, 320 << 20, 12},
		{768 << 20, 80 << 20, 100},
		{0, 80 << 20, 100},
	} {
		assert.Equal(t, tt.percent, divide(tt.total).percentOf(tt.live), "GOGC with %d live bytes of %d", tt.live, tt.total)
	}
}

func TestHeapAndAnalyticsLeaveAQuarterOfTheMachine(t *testing.T) {
	for _, total := range []int64{256 << 20, 512 << 20, 64 << 30} {
		s := divide(total)
		assert.NotZero(t, s.Heap, "heap's share of %d bytes", total)
		assert.GreaterOrEqual(t, total-s.Heap-s.Analytics, total/4, "bytes left of %d by the shares %+v", total, s)
	}
}
