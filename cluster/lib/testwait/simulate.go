package testwait

import (
	"testing"
	"testing/synctest"
	"time"
)

// Simulate is [synctest.Test] for tests of whole nodes. Their time begins at the real one, like the dates of their files. After
// the test's cleanups, a minute passes, because the last operations of memberlist and raft end by timeouts.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()

	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
}
