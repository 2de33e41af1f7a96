package harness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// PreviousRelease returns the last released commit.
func PreviousRelease(t *testing.T) string {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(Root(), "scripts", "releases.txt"))
	require.NoError(t, err)

	lines := strings.Split(strings.TrimSpace(string(list)), "\n")
	return strings.Fields(lines[len(lines)-1])[0]
}

// Released returns the path of the binary of a released commit, which it builds once. In a sandbox, that works only if Go has
// the commit's modules already, so the Makefile builds those binaries first.
func Released(t *testing.T, commit string) string {
	t.Helper()
	target := filepath.Join("bin", "released", commit, "tallygate")
	binary := filepath.Join(Root(), target)
	if _, err := os.Stat(binary); err != nil {
		Command(t, "make", "-C", Root(), target)
	}
	return binary
}
