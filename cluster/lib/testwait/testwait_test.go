package testwait

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// panicking is a test that panics with the message of its failure.
type panicking struct{ testing.TB }

func (panicking) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestWaitingEndsWithTheFirstSuccess(t *testing.T) {
	checks := 0
	Until(t, "the third check", func() bool {
		checks++
		return checks >= 3
	})

	assert.Equal(t, 3, checks, "checks")
}

func TestATimeoutNamesTheStateAndTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		assert.PanicsWithValue(t, `waited 2m0s for "a leader": no votes`, func() {
			For(panicking{t}, "a leader", func() error { return errors.New("no votes") })
		})
	})
}

func TestAStateJustAfterTheTimeoutIsTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		assert.Panics(t, func() {
			Within(panicking{t}, time.Second, "a late state", func() bool { return time.Since(start) > time.Second })
		})
	})
}

func TestAllAssertionsMustHoldInOneAttempt(t *testing.T) {
	attempts := 0
	ForAssertions(t, "a multiple of six", func(check *assert.Assertions) {
		attempts++
		check.Zero(attempts % 2)
		check.Zero(attempts % 3)
	})

	assert.Equal(t, 6, attempts, "attempts")
}

func TestATimeoutNamesTheFailedAssertion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func() { assert.Contains(t, recover(), "number of votes") }()

		ForAssertions(panicking{t}, "a leader", func(check *assert.Assertions) { check.Equal(2, 1, "number of votes") })
	})
}
