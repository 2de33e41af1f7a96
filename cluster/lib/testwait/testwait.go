// Package testwait lets tests wait for a state that other goroutines bring about.
//
// Unlike testify's Eventually, it checks the state on the test's own goroutine. A check may therefore stop the test, and may set
// variables that the test reads afterwards.
package testwait

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// Timeout is long enough for a very busy machine. Only a failing test waits that long.
const Timeout = 2 * time.Minute

// Pauses grow with the time waited, because many checks query a store, and would take the processor from the awaited work.
const (
	minPause = 2 * time.Millisecond
	maxPause = 250 * time.Millisecond
)

// For waits until check returns nil. After [Timeout], it fails the test with the last error. The parameter "what"
// names the awaited state.
func For(t testing.TB, what string, check func() error) {
	t.Helper()
	poll(t, Timeout, what, check)
}

// ForAssertions is [For] for a state with several parts. It waits until all assertions hold in one attempt, and otherwise
// reports the assertions that failed in the last attempt.
func ForAssertions(t testing.TB, what string, attempt func(check *assert.Assertions)) {
	t.Helper()
	For(t, what, func() error {
		var failed failures
		attempt(assert.New(&failed))
		return errors.Join(failed...)
	})
}

// failures collects the failed assertions of one attempt.
type failures []error

func (f *failures) Errorf(format string, args ...any) { *f = append(*f, fmt.Errorf(format, args...)) }

// Until is [For] for a condition that has no details to report.
func Until(t testing.TB, what string, condition func() bool) {
	t.Helper()
	Within(t, Timeout, what, condition)
}

// Within is [Until] with another timeout, and returns the time waited. It is for tests in simulated time, where a short timeout
// can't fail by chance.
func Within(t testing.TB, timeout time.Duration, what string, condition func() bool) time.Duration {
	t.Helper()
	return poll(t, timeout, what, func() error {
		if !condition() {
			return errors.New("the condition is still false")
		}
		return nil
	})
}

func poll(t testing.TB, timeout time.Duration, what string, check func() error) time.Duration {
	t.Helper()
	start := time.Now()
	for {
		err := check()
		waited := time.Since(start)
		if err == nil {
			return waited
		}
		if waited >= timeout {
			t.Fatalf("waited %v for %q: %v", timeout, what, err)
		}

		pause := min(max(waited/10, minPause), maxPause)
		time.Sleep(min(pause, timeout-waited))
	}
}

// OneDay is for tests that depend on what "today" is. Shortly before midnight (UTC), it waits for the new day.
func OneDay(t testing.TB) {
	t.Helper()
	const day, longestTest = 24 * time.Hour, 10 * time.Minute

	if left := time.Until(time.Now().Truncate(day).Add(day)); left < longestTest {
		t.Logf("waiting %v for the next day", left.Round(time.Second))
		time.Sleep(left)
	}
}
