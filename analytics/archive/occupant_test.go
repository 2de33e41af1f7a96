//go:build unix

package archive

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A pipe stands in for a file on a mount that hangs.
func TestFindOccupantGivesUpOnAFileThatHangs(t *testing.T) {
	for _, hanging := range []string{claimFile, listFile} {
		t.Run(hanging, func(t *testing.T) {
			dir := directory(t.TempDir())
			err := errors.Join(os.MkdirAll(filepath.Dir(dir.path(listFile)), 0o700), syscall.Mkfifo(dir.path(hanging), 0o600))
			if hanging == listFile {
				err = errors.Join(err, claim{Node: "oslo", Listed: true}.write(t.Context(), dir))
			}
			require.NoError(t, err)

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			writer := make(chan *os.File)
			go func() {
				f, _ := os.OpenFile(dir.path(hanging), os.O_WRONLY, 0) // waits for the reader
				cancel()
				writer <- f
			}()
			got, err := FindOccupant(ctx, string(dir), "")
			(<-writer).Close()

			if got != nil {
				err = got.ListErr
			}
			assert.Equal(t, hanging == listFile, got != nil, "an occupant is found: %+v", got)
			assert.ErrorIs(t, err, context.Canceled)
		})
	}
}
