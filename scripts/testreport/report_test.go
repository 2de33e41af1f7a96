package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const skippingTests = `package sample

import (
	"testing"
)

func TestPasses(t *testing.T)  { t.Log("curl is not installed, but this test runs") }
func TestLong(t *testing.T)    { t.Skip("runs in make e2e-full: it takes minutes") }
func TestMount(t *testing.T)   { t.Skip("needs root to mount a disk: exit status 32\nmount: permission denied") }
func TestOdd(t *testing.T)     { t.Log("an earlier message"); t.Skip("the disk is too large") }
func TestSilent(t *testing.T)  { t.SkipNow() }

func TestPrograms(t *testing.T) {
	for _, program := range []string{"wget", "helm", "curl", "wget"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			t.Skip(program + " is not installed")
		})
	}
}
`

// eventsOf runs a test file, which may fail, and returns the output of `go test -json`.
func eventsOf(t *testing.T, source string) io.Reader {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module " + module + "sample\ngo 1.26\n", "sample_test.go": source} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	goTest := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off")
	goTest.Dir = dir
	events, err := goTest.Output()
	if len(events) == 0 {
		t.Fatalf("go test printed nothing: %v", err)
	}
	return bytes.NewReader(events)
}

func TestSkippedTestsAreCountedByReason(t *testing.T) {
	results, err := readResults(eventsOf(t, skippingTests), func(event) {})
	require.NoError(t, err)
	var got strings.Builder
	writeSkipped(&got, results)

	const want = `Why tests were skipped:
    3  not installed: curl, wget
    1  need root, with the right to mount file systems and create namespaces
    1  not installed: helm (make e2e-full builds what is missing)
    1  run by make e2e-full
    1  sample: TestSilent gives no reason
    1  sample: the disk is too large
`
	assert.Equal(t, want, got.String())
}

func TestSlowestAreTenTopLevelTests(t *testing.T) {
	results := []result{
		{testID: testID{"node", "TestParallel/slow"}, seconds: 30},
		{testID: testID{"node", "TestParallel"}, seconds: 0},
		{testID: testID{"ui", "TestSerial/half"}, seconds: 20},
		{testID: testID{"ui", "TestSerial"}, seconds: 40},
	}
	for _, letter := range "ABCDEFGHIJ" {
		results = append(results, result{testID: testID{"cluster", "Test" + string(letter)}, seconds: 1})
	}

	var got strings.Builder
	writeSlowest(&got, results)

	lines := strings.Split(strings.TrimSpace(got.String()), "\n")[1:]
	require.Len(t, lines, 10, "tests in:\n%s", &got)
	assert.Equal(t, "   40 s  ui TestSerial", lines[0], "slowest test in:\n%s", &got)
	assert.Equal(t, "   30 s  node TestParallel", lines[1], "second slowest test in:\n%s", &got)
}
