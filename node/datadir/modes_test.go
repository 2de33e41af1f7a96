package datadir

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckModesLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, CheckModes(dir))
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v; want an empty directory", left, err)
	}
}

func TestFixedModesAreRefusedIfKeysWouldBe(t *testing.T) {
	for mode, refused := range map[fs.FileMode]bool{0o600: false, 0o700: false, 0o750: false, 0o660: true, 0o755: true, 0o777: true} {
		err := checkMode("/data", mode)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "file_mode=0600") {
			t.Errorf("mode %04o: got %v, want refused = %t", mode, err, refused)
		}
	}
}
