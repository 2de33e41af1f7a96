package harness

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Process is a program that runs until the test ends.
type Process struct {
	Log *Log

	t      *testing.T
	name   string
	cmd    *exec.Cmd
	exited chan struct{}
}

// StartProcess starts a program in its own process group. It is killed when the test ends, and its
// output is logged if the test failed.
func StartProcess(t *testing.T, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	return startProcess(t, name, cmd, "", cmd.Start)
}

// startProcess is [StartProcess] with another function to start cmd. If logFile is set, the output is
// appended there instead of being logged.
func startProcess(t *testing.T, name string, cmd *exec.Cmd, logFile string, start func() error) *Process {
	t.Helper()
	p := &Process{Log: &Log{}, t: t, name: name, cmd: cmd, exited: make(chan struct{})}
	if logFile != "" {
		file, err := os.OpenFile(logFile, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		require.NoError(t, err)
		t.Cleanup(func() { file.Close() })
		p.Log.file = file
	}
	cmd.Stdout, cmd.Stderr = p.Log, p.Log
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
	require.NoError(t, start())
	go func() {
		cmd.Wait() //nolint:errcheck // it may have been killed
		close(p.exited)
	}()
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() && logFile == "" {
			t.Logf("log of %s:\n%s", name, p.Log)
		}
	})
	return p
}

// Exited returns a channel that is closed when the program has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

func (p *Process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// Alive fails the test if the program has exited. Call it while waiting for the program.
func (p *Process) Alive() {
	p.t.Helper()
	select {
	case <-p.exited:
		p.t.Fatalf("%s exited:\n%s", p.name, p.Log)
	default:
	}
}

// AwaitExit waits until the program exits on its own, with one of these codes.
func (p *Process) AwaitExit(codes ...int) {
	p.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(Patience):
		p.t.Fatalf("%s is still running:\n%s", p.name, p.Log)
	}
	if got := p.cmd.ProcessState.ExitCode(); !slices.Contains(codes, got) {
		p.t.Fatalf("%s exited with %d, want one of %v:\n%s", p.name, got, codes, p.Log)
	}
}

// Stop ends the program with SIGTERM and returns its exit code.
func (p *Process) Stop() int {
	p.t.Helper()
	require.NoError(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-p.exited:
	case <-time.After(Patience):
		p.t.Fatalf("%s did not exit after SIGTERM:\n%s", p.name, p.Log)
	}
	return p.cmd.ProcessState.ExitCode()
}

// signal sends a signal to the program and its children.
func (p *Process) signal(s syscall.Signal) {
	p.t.Helper()
	require.NoError(p.t, syscall.Kill(-p.cmd.Process.Pid, s))
}

// PeakMemory returns the program's highest resident memory, in bytes (VmHWM of proc(5)), or zero
// once it has exited.
func (p *Process) PeakMemory() int64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	_, after, _ := strings.Cut(string(status), "VmHWM:")
	line, _, _ := strings.Cut(after, "\n")
	var kilobytes int64
	fmt.Sscan(line, &kilobytes) //nolint:errcheck // zero if missing
	return kilobytes << 10
}

// Kill ends the program and its children with SIGKILL.
func (p *Process) Kill() {
	select {
	case <-p.exited:
	default:
		syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) //nolint:errcheck // it may have just exited
		<-p.exited
	}
}

// Log keeps the last 256 KiB of a process's output.
type Log struct {
	file *os.File // gets a copy; may be nil

	mu  sync.Mutex
	buf []byte
}

func (b *Log) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.file != nil {
		b.file.Write(p) //nolint:errcheck // the tests don't need it
	}
	const limit = 256 << 10
	b.buf = append(b.buf, p...)
	if len(b.buf) > limit {
		b.buf = append(b.buf[:0], b.buf[len(b.buf)-limit:]...)
	}
	return len(p), nil
}

func (b *Log) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.buf)
}
