package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// makefile notes each target that runs. The second one fails until the file bin/mended exists.
const makefile = `
first third:
	@echo $@ $(BASE) >>bin/ran
second:
	@echo $@ >>bin/ran
	@test -e bin/mended
untidy:
	@touch left-over
`

// enterRepository makes a repository with the Makefile the working directory.
func enterRepository(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("MAKEFLAGS", "")
	write(t, "Makefile", makefile)
	write(t, ".gitignore", "bin\n")

	runGit(t, "init", "--quiet")
	runGit(t, "add", ".")
	commit(t)
}

func commit(t *testing.T) {
	runGit(t, "-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false", "commit", "--quiet", "--allow-empty", "-m", "test")
}

func runGit(t *testing.T, args ...string) {
	t.Helper()
	_, err := git(t.Context(), args...)
	require.NoError(t, err)
}

func write(t *testing.T, file, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
}

// verifyAll returns the targets that ran, and the output.
func verifyAll(t *testing.T) (ran, output string, err error) {
	var out strings.Builder
	err = verify(t.Context(), &out, "bin/verify", []string{"first", "second", "third BASE=old"})

	noted, _ := os.ReadFile("bin/ran")
	_ = os.Remove("bin/ran")
	return strings.Join(strings.Fields(string(noted)), " "), out.String(), err
}

func TestVerifyContinuesOnlyOnTheSameCommit(t *testing.T) {
	enterRepository(t)

	ran, output, err := verifyAll(t)
	assert.Error(t, err, "at first:\n%s", output)
	assert.Equal(t, "first second third old", ran, "at first: steps that ran")
	assert.Contains(t, output, "FAILED  second", "at first")

	write(t, "bin/mended", "")
	ran, output, err = verifyAll(t)
	require.NoError(t, err, "on the same commit:\n%s", output)
	assert.Equal(t, "second", ran, "on the same commit: steps that ran")
	assert.Equal(t, 3, strings.Count(output, "\nok "), "on the same commit: passed steps in:\n%s", output)
	assert.Contains(t, output, "failed before", "on the same commit")

	commit(t)
	ran, output, err = verifyAll(t)
	require.NoError(t, err, "on the next commit:\n%s", output)
	assert.Equal(t, "first second third old", ran, "on the next commit: steps that ran")
	assert.NotContains(t, output, "failed before", "on the next commit")
}

func TestVerifyRefusesChangesToTheTree(t *testing.T) {
	enterRepository(t)

	for _, when := range []string{"during a step", "before the first step"} {
		err := verify(t.Context(), t.Output(), "bin/verify", []string{"untidy", "first"})
		assert.ErrorContains(t, err, "left-over", "a change %s", when)
	}
}

func TestSkippedAreTheTestsThatNoStepRan(t *testing.T) {
	got := skipped([]string{
		"govulncheck skipped: can't reach the vulnerability database\n",
		"--- SKIP: TestLong (0.00s)\n--- SKIP: TestHelm (0.00s)\n",
		"--- PASS: TestLong (9.10s)\n--- PASS: TestClients (2.00s)\n    --- SKIP: TestClients/uv (0.00s)\n",
		"--- SKIP: TestLong (0.00s)\n",
	})

	want := []string{"govulncheck skipped: can't reach the vulnerability database", "TestClients/uv", "TestHelm"}
	if !slices.Equal(got, want) {
		t.Errorf("checks and tests listed as skipped: got %q, want %q", got, want)
	}
}
