package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

// sandboxVariable is set for the test process in the sandbox.
const sandboxVariable = "TALLYGATE_E2E_SANDBOX"

// errNoSandbox is the reason why the tests don't run in a sandbox, or nil if they do.
var errNoSandbox = errors.New("TestMain doesn't call MainInSandbox")

// MainInSandbox is [Main] for tests that create networks and run daemons. It runs the test binary
// again in new network, mount and PID namespaces. So the tests don't change the machine, and all
// their processes end with the test process, even if it is killed. Without the necessary rights,
// which usually only root has, [NeedsSandbox] skips the tests.
func MainInSandbox(m *testing.M) int {
	return withBinary(func() int {
		if os.Getenv(sandboxVariable) != "" {
			if errNoSandbox = setUpSandbox(); errNoSandbox != nil {
				fmt.Fprintln(os.Stderr, "set up the sandbox:", errNoSandbox)
				return 1
			}
			return m.Run()
		}
		if _, err := exec.LookPath("ip"); err != nil {
			errNoSandbox = errors.New("ip is not installed")
			return m.Run()
		}
		probe := exec.Command("unshare", append(sandboxFlags(), "true")...)
		if out, err := probe.CombinedOutput(); err != nil {
			errNoSandbox = fmt.Errorf("needs root to create network, mount and PID namespaces: %w: %s", err, bytes.TrimSpace(out))
			return m.Run()
		}
		// Pdeathsig applies to the thread that started the child.
		runtime.LockOSThread()
		self, err := os.Executable()
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		inner := exec.Command("unshare", append(append(sandboxFlags(), self), os.Args[1:]...)...)
		inner.Env = append(os.Environ(), sandboxVariable+"=1")
		inner.Stdin, inner.Stdout, inner.Stderr = os.Stdin, os.Stdout, os.Stderr
		inner.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		err = inner.Run()
		var exit *exec.ExitError
		switch {
		case err == nil:
			return 0
		case errors.As(err, &exit) && exit.ExitCode() > 0:
			return exit.ExitCode()
		default:
			fmt.Fprintln(os.Stderr, "run the tests in a sandbox:", err)
			return 1
		}
	})
}

func sandboxFlags() []string {
	return []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
}

// setUpSandbox starts the loopback interface and mounts an empty /run, where `ip netns` and
// container tools keep their state.
func setUpSandbox() error {
	if err := syscall.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"); err != nil {
		return fmt.Errorf("mount /run: %w", err)
	}
	_, err := output(exec.Command("ip", "link", "set", "lo", "up"))
	return err
}

// NeedsSandbox skips the test if it doesn't run in a sandbox.
func NeedsSandbox(t *testing.T) {
	t.Helper()
	if errNoSandbox != nil {
		t.Skip(errNoSandbox)
	}
}
