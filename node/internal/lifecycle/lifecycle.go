// Package lifecycle stops the parts of a process in order: named steps run last in, first out, with one deadline.
// The same steps also clean up after a failed start.
package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

// Stack is a stack of steps. It is not safe for concurrent use.
type Stack struct {
	logger *slog.Logger
	steps  []step
}

type step struct {
	name string
	stop func(context.Context) error
}

// New returns an empty stack.
func New(logger *slog.Logger) *Stack { return &Stack{logger: logger} }

// Push adds a step that must run before all steps pushed so far.
func (s *Stack) Push(name string, stop func(context.Context) error) {
	s.steps = append(s.steps, step{name, stop})
}

// Stop runs all steps, even if some fail, and removes them. It doesn't wait for a step after the deadline, but
// returns an error and continues with the next one.
func (s *Stack) Stop(ctx context.Context) error {
	var errs []error
	for _, st := range slices.Backward(s.steps) {
		begun := time.Now()
		done := make(chan error, 1)
		go func() { done <- st.stop(ctx) }()
		var err error
		select {
		case err = <-done:
		case <-ctx.Done():
			// If the step has ended at the same time, prefer its result.
			select {
			case err = <-done:
			case <-time.After(100 * time.Millisecond):
				err = fmt.Errorf("not finished in time: %w", context.Cause(ctx))
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("stop %s: %w", st.name, err))
		}
		s.logger.Debug("stopped", "part", st.name, "elapsed", time.Since(begun), "err", err)
	}
	s.steps = nil
	return errors.Join(errs...)
}
