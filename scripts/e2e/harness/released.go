package harness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Releases returns the released commits, the oldest first.
func Releases(t *testing.T) (commits []string) {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(Root(), "scripts", "releases.txt"))
	require.NoError(t, err)

	for line := range strings.Lines(string(list)) {
		fields := strings.Fields(line)
		if len(fields) > 0 && fields[0] != "#" {
			commits = append(commits, fields[0])
		}
	}
	return commits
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
