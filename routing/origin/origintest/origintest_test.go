package origintest

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryUserOfTheClientRunsTheTable(t *testing.T) {
	holdsClient := regexp.MustCompile(`\*origin\.Client\b`)
	module := os.DirFS("../../..")
	users, tested := map[string]bool{}, map[string]bool{}

	visit := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" {
			return err
		}

		source, err := fs.ReadFile(module, name)
		isTest := strings.HasSuffix(name, "_test.go")
		switch {
		case isTest && strings.Contains(string(source), "origintest.Run("):
			tested[path.Dir(name)] = true
		case !isTest && holdsClient.Match(source):
			users[path.Dir(name)] = true
		}
		return err
	}
	for _, folder := range []string{"routing", "analytics", "ui", "node"} {
		require.NoError(t, fs.WalkDir(module, folder, visit))
	}

	require.NotEmpty(t, users, "packages with an origin.Client")
	for folder := range users {
		assert.True(t, tested[folder], "%s has an origin.Client, so one of its tests must call origintest.Run", folder)
	}
}
