package node

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// If a promise is added or reworded, or a test is renamed or deleted, docs/promises-tests.txt must change too.
func TestEachPromiseHasExistingTests(t *testing.T) {
	untested := readPromises(t)
	require.NotEmpty(t, untested, "promises")

	list, err := os.ReadFile("../docs/promises-tests.txt")
	require.NoError(t, err)
	entries := strings.Split(strings.TrimSpace(string(list)), "\n\n")[1:] // the first paragraph is a comment

	for _, entry := range entries {
		lines := strings.Split(entry, "\n")
		firstWords, tests := lines[0], lines[1:]

		before := len(untested)
		untested = slices.DeleteFunc(untested, func(promise string) bool { return strings.HasPrefix(promise, firstWords) })
		assert.Equal(t, 1, before-len(untested), "promises that begin with %q", firstWords)
		assert.NotEmpty(t, tests, "tests of %q", firstWords)

		for _, test := range tests {
			folder, name, _ := strings.Cut(strings.TrimSpace(test), " ")
			assert.True(t, hasTest(t, folder, name), "%s exists in %s", name, folder)
		}
	}
	assert.Empty(t, untested, "promises without tests")
}

// readPromises returns the items of the lists in docs/promises.md, each as one line.
func readPromises(t *testing.T) (promises []string) {
	t.Helper()
	page, err := os.ReadFile("../docs/promises.md")
	require.NoError(t, err)

	for _, item := range regexp.MustCompile(`(?m)^- (.*(?:\n  .*)*)`).FindAllStringSubmatch(string(page), -1) {
		promises = append(promises, strings.Join(strings.Fields(item[1]), " "))
	}
	return promises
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
