//go:build linux

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFilesOfAnotherUserAreNamed(t *testing.T) {
	const service = 54321
	for file, isNamed := range map[string]bool{"node.lock": true, "spool/1.blk": true, "lost+found": false, "spool/lost+found": false, "my.backup": false} {
		dir := t.TempDir()
		if err := os.Chown(dir, service, service); err != nil {
			t.Skip("needs root")
		}
		spool := filepath.Join(dir, "spool")
		require.NoError(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Mkdir(spool, 0o700), os.Chown(spool, service, service),
			os.WriteFile(filepath.Join(dir, file), nil, 0o600), syscall.Setresuid(service, service, 0)))

		got := CheckOwner(dir)
		require.NoError(t, syscall.Setresuid(0, 0, 0))

		if isNamed {
			assert.ErrorContains(t, got, file+" belongs to the user root", file)
			assert.ErrorContains(t, got, "chown -R 54321 "+dir, file)
		} else {
			assert.NoError(t, got, file)
		}
	}
}
