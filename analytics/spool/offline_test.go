package spool

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOpenFinishesAnInterruptedDiscard(t *testing.T) {
	o := Options{Dir: t.TempDir(), Node: "n1"}
	left := (&Spool{opts: o}).discardedDir()
	require.NoError(t, os.MkdirAll(filepath.Join(left, "streams"), 0o700))

	s, err := Open(o)
	require.NoError(t, err)
	defer s.Close(t.Context())

	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the discarded events are still there: %v", err)
	}
}
