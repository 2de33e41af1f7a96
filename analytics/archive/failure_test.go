package archive

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheTimeOfTheFirstFailureSurvivesRestarts(t *testing.T) {
	to, _ := newDirectory(t)
	refusal := errTest
	first := newArchive(t, &hookedDestination{to, func(string) error { return refusal }}, "n1", &fakeStore{dir: t.TempDir()}, 0)
	_ = first.Sync(t.Context())
	since := first.Status().FailingSince
	require.False(t, since.IsZero(), "the first failure has no time")

	second := NewArchive(first.opts)
	for rounds := range 2 {
		got := second.Status()
		assert.NotEmpty(t, got.Error, "error in the status, %d rounds after the restart", rounds)
		assert.WithinDuration(t, since, got.FailingSince, 0, "time of the first failure, %d rounds after the restart", rounds)

		_ = second.Sync(t.Context())
	}

	moved := first.opts
	moved.Place = "elsewhere"
	if got := NewArchive(moved).Status(); got.Error != "" {
		t.Errorf("at another place: got %+v, want no error", got)
	}

	refusal = nil
	require.NoError(t, second.Sync(t.Context()))
	if got := NewArchive(first.opts).Status(); got.Error != "" {
		t.Errorf("after a success: got %+v, want no error", got)
	}
}
