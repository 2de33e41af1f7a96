package archive

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTimeOfTheFirstFailureSurvivesRestarts(t *testing.T) {
	to, _ := newDirectory(t)
	refusal := errTest
	first := newArchive(t, &hookedDestination{to, func(string) error { return refusal }}, "n1", &fakeStore{dir: t.TempDir()}, 0)
	_ = first.Sync(t.Context())
	since := first.Status().FailingSince

	second := NewArchive(first.opts)
	for rounds := range 2 {
		if got := second.Status(); got.Error == "" || since.IsZero() || !got.FailingSince.Equal(since) {
			t.Errorf("after %d rounds: got %+v, want a failure since %v", rounds, got, since)
		}
		_ = second.Sync(t.Context())
	}

	moved := first.opts
	moved.Place = "elsewhere"
	if got := NewArchive(moved).Status(); got.Error != "" {
		t.Errorf("at another place: got %+v", got)
	}

	refusal = nil
	require.NoError(t, second.Sync(t.Context()))
	if got := NewArchive(first.opts).Status(); got.Error != "" {
		t.Errorf("after a success: got %+v", got)
	}
}
