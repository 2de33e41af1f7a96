package harness

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// binaryVariable is the path of the binary under test. It is set for test processes in a sandbox,
// which don't build it again.
const binaryVariable = "TALLYGATE_E2E_BINARY"

// Main builds the binary under test and runs the tests of a package. Call it from TestMain:
// os.Exit(harness.Main(m)).
func Main(m *testing.M) int {
	return withBinary(m.Run)
}

func withBinary(run func() int) int {
	if os.Getenv(binaryVariable) != "" {
		return run()
	}
	dir, err := os.MkdirTemp("", "tallygate-e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary := filepath.Join(dir, "tallygate")
	build := exec.Command("go", "build", "-o", binary, "./node/tallygate")
	build.Dir = Root()
	build.Stderr = os.Stderr
	if err := build.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "build the binary under test:", err)
		return 1
	}
	if err := os.Setenv(binaryVariable, binary); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return run()
}

// Binary returns the path of the binary under test. The Makefile sets TALLYGATE_E2E_BUILD to the
// binary's hash. Reading it makes go test discard cached results when the binary changes.
func Binary() string {
	_ = os.Getenv("TALLYGATE_E2E_BUILD")
	return os.Getenv(binaryVariable)
}

// clientVariable is the path of a build without cgo. If it is set, that build sends the commands of all tests.
const clientVariable = "TALLYGATE_E2E_CLIENT"

// Client returns the path of a build without cgo. It skips the test unless TALLYGATE_E2E_CLIENT names one.
func Client(t *testing.T) string {
	t.Helper()
	client := os.Getenv(clientVariable)
	if client == "" {
		t.Skip("runs in make check: it needs the client, which takes minutes to build")
	}
	return client
}

// binaryFor returns the path of the build that runs a command.
func binaryFor(args []string) string {
	needsWholeProgram := len(args) > 0 && slices.Contains([]string{"run", "restore", "recover"}, args[0])
	if needsWholeProgram {
		return Binary()
	}
	return cmp.Or(os.Getenv(clientVariable), Binary())
}

// Root returns the repository's top directory.
func Root() string {
	dir, err := os.Getwd()
	if err != nil {
		panic(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			panic("no go.mod in any parent directory")
		}
		dir = filepath.Dir(dir)
	}
}
