package testwait

import (
	"testing"
	"testing/synctest"
	"time"
)

// longestSimulation stands in for the timeout of go test, which doesn't see simulated time.
const longestSimulation = 10 * time.Minute

// Simulate is [synctest.Test] for a test that would otherwise wait in real time. It fails the test if that takes more than ten
// simulated minutes. The time begins at the real one, like the dates of files. After the test's cleanups, a minute passes,
// because the last operations of memberlist and raft end by timeouts.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()

	start := time.Now().Round(0) // without the real monotonic clock
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(start))
		t.Cleanup(func() {
			if took := time.Since(start); took > longestSimulation {
				t.Errorf("the test took %v of simulated time, want at most %v", took, longestSimulation)
			}
			time.Sleep(time.Minute)
		})
		test(t)
	})
}
