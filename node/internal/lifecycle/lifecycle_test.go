package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func TestStepsStopLastInFirstOut(t *testing.T) {
	s := New(quiet())
	var order []string
	for _, name := range []string{"store", "spool", "listeners"} {
		s.Push(name, func(context.Context) error { order = append(order, name); return nil })
	}
	require.NoError(t, s.Stop(t.Context()))
	if want := []string{"listeners", "spool", "store"}; !slices.Equal(order, want) {
		t.Errorf("stopped %v, want %v", order, want)
	}

	require.NoError(t, s.Stop(t.Context()), "second Stop")
	assert.Len(t, order, 3, "stopped steps after a second Stop")
}

func TestStopContinuesAfterAFailedStep(t *testing.T) {
	s := New(quiet())
	stopped := false
	s.Push("store", func(context.Context) error { stopped = true; return nil })
	s.Push("spool", func(context.Context) error { return errors.New("disk gone") })
	err := s.Stop(t.Context())
	assert.ErrorContains(t, err, "stop spool: disk gone")
	if !stopped {
		t.Error("the step below the failed one was not stopped")
	}
}

func TestStopContinuesAfterTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(quiet())
		stopped, release := false, make(chan struct{})
		s.Push("store", func(context.Context) error { stopped = true; return nil })
		s.Push("spool", func(context.Context) error { <-release; return nil })
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err := s.Stop(ctx)
		close(release)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorContains(t, err, "spool")

		if !stopped {
			t.Error("the step below the stuck one was not stopped")
		}
	})
}
