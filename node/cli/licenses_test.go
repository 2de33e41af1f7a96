package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLicensesNeedNoNode(t *testing.T) {
	code, stdout, stderr := runCLI(t, "licenses")
	require.Equal(t, exitDone, code, "exit code; stderr: %s", stderr)
	require.Empty(t, stderr, "stderr")

	for _, want := range []string{"The Go Authors", "The RE2 Authors", "npm package uplot", "github.com/hashicorp/raft@v", "GNU LESSER GENERAL PUBLIC LICENSE"} {
		if !strings.Contains(stdout, want) {
			t.Errorf("the notices lack %q", want)
		}
	}
}
