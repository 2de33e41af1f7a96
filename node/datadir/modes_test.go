package datadir

import (
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckModesLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, CheckModes(dir))
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Empty(t, left, "files left in the directory")
}

func TestFixedModesAreRefusedIfKeysWouldBe(t *testing.T) {
	for mode, refused := range map[fs.FileMode]bool{0o600: false, 0o700: false, 0o750: false, 0o660: true, 0o755: true, 0o777: true} {
		err := checkMode("/data", mode)
		if refused {
			assert.ErrorContains(t, err, "file_mode=0600", "mode %04o", mode)
		} else {
			assert.NoError(t, err, "mode %04o", mode)
		}
	}
}
