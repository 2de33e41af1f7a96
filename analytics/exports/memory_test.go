package exports

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// peakMemory returns the process's peak resident memory in bytes since the last call, DuckDB's
// included; 0 on systems other than Linux.
func peakMemory(t *testing.T) (bytes int64) {
	t.Helper()
	text, err := os.ReadFile("/proc/self/status")
	if os.IsNotExist(err) {
		return 0
	}
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	_, err = fmt.Sscan(rest, &bytes)
	require.NoError(t, err)
	// resets the peak
	require.NoError(t, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0))
	return bytes << 10
}
