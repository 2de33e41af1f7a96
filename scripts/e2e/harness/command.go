package harness

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Patience limits each wait for something that must happen: a condition, a response, the end of a
// command. It only ends tests that would hang, so it is long enough for a very busy machine.
const Patience = 5 * time.Minute

// WaitFor polls a condition for up to [Patience].
func WaitFor(t *testing.T, what string, ok func() error) {
	t.Helper()
	WaitUpTo(t, Patience, what, ok)
}

// WaitUpTo is [WaitFor] with another limit.
func WaitUpTo(t *testing.T, limit time.Duration, what string, ok func() error) {
	t.Helper()
	begun := time.Now()
	for {
		err := ok()
		if err == nil {
			return
		}
		waited := time.Since(begun)
		if waited > limit {
			t.Fatalf("waited %v for %s: %v", limit, what, err)
		}
		// Frequent checks would take the processor from the nodes during a long wait.
		time.Sleep(min(max(waited/5, 20*time.Millisecond), 500*time.Millisecond))
	}
}

// Command runs a client and returns its standard output.
func Command(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	out, err := output(exec.CommandContext(ctx, name, args...))
	require.NoError(t, err)
	return out
}

// output runs a command and returns its standard output. An error includes both outputs.
func output(cmd *exec.Cmd) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s: %w\n%s%s", strings.Join(cmd.Args, " "), err, stdout.String(), stderr.String())
	}
	return stdout.String(), nil
}

// Needs skips the test if a program isn't installed.
func Needs(t *testing.T, commands ...string) {
	t.Helper()
	for _, c := range commands {
		if _, err := LookPath(c); err != nil {
			t.Skipf("%s is not installed", c)
		}
	}
}

// Long skips the test in `make test-integration`. In the skip message, the reason follows the word "it", so start with a verb.
func Long(t *testing.T, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs in make e2e-full: it " + reason)
	}
}

// NeedsOneDay is for tests that expect their downloads under "today". Shortly before midnight (UTC), it waits for the new day.
func NeedsOneDay(t *testing.T) {
	t.Helper()
	const day, longestTest = 24 * time.Hour, 10 * time.Minute

	if left := time.Until(time.Now().Truncate(day).Add(day)); left < longestTest {
		t.Logf("waiting %v for the next day", left.Round(time.Second))
		time.Sleep(left)
	}
}

// LookPath returns the path of a program in the project's .tools directory, in PATH, or in
// /usr/sbin, which only root has in PATH.
func LookPath(name string) (string, error) {
	for _, file := range []string{filepath.Join(Root(), ".tools", name), name, filepath.Join("/usr/sbin", name)} {
		if path, err := exec.LookPath(file); err == nil {
			return path, nil
		}
	}
	return "", &exec.Error{Name: name, Err: exec.ErrNotFound}
}
