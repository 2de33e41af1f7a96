package node

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// If a test is renamed or deleted, docs/promises.md must change, too.
func TestPromisesNameExistingTests(t *testing.T) {
	page, err := os.ReadFile("../docs/promises.md")
	require.NoError(t, err)
	names := regexp.MustCompile("`([a-z0-9/]+)`|Test[A-Z][A-Za-z0-9]*")
	checked, folder := 0, ""
	for _, m := range names.FindAllStringSubmatch(string(page), -1) {
		if m[1] != "" {
			folder = m[1]
			continue
		}
		checked++
		if !hasTest(t, folder, m[0]) {
			t.Errorf("docs/promises.md: %s doesn't exist in %q", m[0], folder)
		}
	}
	if checked < 30 {
		t.Errorf("docs/promises.md names only %d tests, want at least 30", checked)
	}
}

func hasTest(t *testing.T, folder, name string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("..", folder, "*_test.go"))
	require.NoError(t, err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		if strings.Contains(string(source), "func "+name+"(") {
			return true
		}
	}
	return false
}
