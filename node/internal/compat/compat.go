// Package compat helps tests check that commands, flags, routes, metrics and other interfaces of released
// versions still exist.
package compat

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var release = flag.Bool("release", false, "add new interfaces to testdata/offered.txt; later versions must keep them")

const file = "testdata/offered.txt"

// Keep checks that this build still offers every interface in testdata/offered.txt. The parameter "now" lists the build's
// interfaces, one per element. Additions are allowed. Before a release, add them to the file with
// `make test PACKAGE='node node/cli' ARGS='-run InterfacesAreCompatible -release'`.
func Keep(t *testing.T, now []string) {
	t.Helper()
	data, err := os.ReadFile(file)
	isFirstRelease := *release && os.IsNotExist(err)
	if !isFirstRelease {
		require.NoError(t, err)
	}

	promised := strings.FieldsFunc(string(data), func(r rune) bool { return r == '\n' })
	for _, line := range promised {
		if !slices.Contains(now, line) {
			t.Errorf("released versions have this, but this build doesn't: %s", line)
		}
	}
	if !*release || t.Failed() {
		return
	}
	all := slices.Compact(slices.Sorted(slices.Values(append(promised, now...))))
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(all, "\n")+"\n"), 0o644))
}
