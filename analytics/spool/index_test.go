package spool

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIndexIsDroppedOnlyIfItMayHideAWrongSequence(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(s *Spool, data []byte) error
		dropped bool
	}{
		"after a stop":  {func(*Spool, []byte) error { return nil }, false},
		"after a crash": {func(s *Spool, _ []byte) error { return os.WriteFile(s.runningPath(), nil, 0o600) }, true},
		"with a wrong sequence": {func(s *Spool, data []byte) error {
			data[len(data)/2+9] ^= 1 // adds 2^40 to the sequence of the third message
			return os.WriteFile(s.newBlocks().path(1), data, 0o600)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, Options{})
			for i := range 4 {
				mustPublish(t, s, fmt.Sprint(i))
			}
			if _, err := os.Stat(s.runningPath()); err != nil {
				t.Errorf("a crash would go unnoticed: %v", err)
			}
			s.Close(t.Context())

			data, err := os.ReadFile(s.newBlocks().path(1))
			require.NoError(t, errors.Join(err, test.prepare(s, data), s.dropDoubtfulIndex()))
			_, err = os.Stat(filepath.Join(s.newBlocks().dir, "index.db"))
			if dropped := errors.Is(err, fs.ErrNotExist); dropped != test.dropped {
				t.Errorf("index dropped: %v, want %v", dropped, test.dropped)
			}
		})
	}
}

func FuzzScanSequences(f *testing.F) {
	f.Add([]byte("\x0c\x00\x00\x80\x01\x00\x00\x00\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, plausible := scanSequences(data); !plausible && len(data) < 2*recordHead {
			t.Error("a single record can't be ahead of the first")
		}
	})
}
