package harness

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// StepClock sets the offset between the node's wall clock and the machine's. The clock steps at
// once, as when an operator corrects it, and the monotonic clock is unaffected. File times don't
// change, and a restarted node has the right clock.
//
// Time namespaces have no wall clock, and static binaries have no library to replace. But both C
// and Go read the clock through code that the kernel maps into each process (vdso(7)). StepClock
// overwrites that code.
func (n *Node) StepClock(t *testing.T, by time.Duration) {
	t.Helper()
	needsClockCode(t)
	WaitFor(t, "the node to stop outside of the vDSO", func() error {
		n.Pause()
		defer n.Resume()
		return stepClock(n.process.cmd.Process.Pid, clockOffset{by: by})
	})
}

func needsClockCode(t *testing.T) {
	t.Helper()
	if runtime.GOARCH != "amd64" {
		t.Skip("changing a process's clock is only supported on amd64")
	}
}

// clockOffset is how far a process's wall clock is ahead of the machine's.
type clockOffset struct {
	by        time.Duration
	monotonic bool // whether its other clocks are ahead, too
}

// startWithClock starts cmd and traces it until it executes the given program, possibly through wrappers such as env. It then
// applies the clock offset, before the program runs its first instruction.
func startWithClock(cmd *exec.Cmd, program string, offset clockOffset) error {
	wanted, err := os.Stat(program)
	if err != nil {
		return err
	}

	runtime.LockOSThread() // only the thread that started the trace may use it
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr.Ptrace = true
	if err := cmd.Start(); err != nil {
		return err
	}

	pid := cmd.Process.Pid
	for {
		var status syscall.WaitStatus
		if _, err := syscall.Wait4(pid, &status, 0, nil); err != nil {
			return fmt.Errorf("wait for the program to stop: %w", err)
		}

		running, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
		if err != nil {
			return fmt.Errorf("%s ended before it executed %s: %w", cmd, program, err)
		}
		if os.SameFile(running, wanted) {
			return errors.Join(stepClock(pid, offset), syscall.PtraceDetach(pid))
		}

		signal := status.StopSignal()
		if signal == syscall.SIGTRAP { // don't forward SIGTRAP, which only notifies the tracer of an exec
			signal = 0
		}
		if err := syscall.PtraceCont(pid, int(signal)); err != nil {
			return err
		}
	}
}

// clockCode replaces the three clock functions: each does the system call and adds seconds to the
// result. The eight zero bytes stand for the seconds.
var clockCode = map[string][]byte{
	"__vdso_clock_gettime": {
		0xb8, 228, 0, 0, 0, 0x0f, 0x05, // mov eax, SYS_clock_gettime; syscall
		0x85, 0xff, 0x75, 13, // test edi, edi; jnz ret: only CLOCK_REALTIME
		0x48, 0xb9, 0, 0, 0, 0, 0, 0, 0, 0, // mov rcx, seconds
		0x48, 0x01, 0x0e, // add [rsi], rcx
		0xc3, // ret
	},
	"__vdso_gettimeofday": {
		0xb8, 96, 0, 0, 0, 0x0f, 0x05, // mov eax, SYS_gettimeofday; syscall
		0x48, 0x85, 0xff, 0x74, 13, // test rdi, rdi; jz ret: only the time zone was asked for
		0x48, 0xb9, 0, 0, 0, 0, 0, 0, 0, 0, // mov rcx, seconds
		0x48, 0x01, 0x0f, // add [rdi], rcx
		0xc3, // ret
	},
	"__vdso_time": {
		0x57, 0x31, 0xff, // push rdi; xor edi, edi
		0xb8, 201, 0, 0, 0, 0x0f, 0x05, 0x5f, // mov eax, SYS_time; syscall; pop rdi
		0x48, 0xb9, 0, 0, 0, 0, 0, 0, 0, 0, // mov rcx, seconds
		0x48, 0x01, 0xc8, // add rax, rcx
		0x48, 0x85, 0xff, 0x74, 3, // test rdi, rdi; jz ret
		0x48, 0x89, 0x07, // mov [rdi], rax
		0xc3, // ret
	},
}

// stepClock writes [clockCode] into a stopped process.
func stepClock(pid int, offset clockOffset) error {
	start, end, err := vdso(pid)
	if err != nil {
		return err
	}
	if err := checkStopped(pid, start, end); err != nil {
		return err
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer memory.Close()
	image := make([]byte, end-start)
	if _, err := memory.ReadAt(image, int64(start)); err != nil {
		return fmt.Errorf("read the vDSO: %w", err)
	}
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return fmt.Errorf("read the vDSO: %w", err)
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return fmt.Errorf("read the vDSO: %w", err)
	}
	written := 0
	for _, s := range symbols {
		code := bytes.Clone(clockCode[s.Name])
		if code == nil {
			continue
		}
		if uint64(len(code)) > s.Size {
			return fmt.Errorf("%s has %d bytes, need %d", s.Name, s.Size, len(code))
		}
		if offset.monotonic {
			code = bytes.Replace(code, []byte{0x75, 13}, []byte{0x90, 0x90}, 1) // nop instead of jnz
		}
		binary.LittleEndian.PutUint64(code[bytes.Index(code, make([]byte, 8)):], uint64(int64(offset.by/time.Second)))
		if _, err := memory.WriteAt(code, int64(start+s.Value)); err != nil {
			return fmt.Errorf("write %s: %w", s.Name, err)
		}
		written++
	}
	if written != len(clockCode) {
		return fmt.Errorf("found %d of %d clock functions", written, len(clockCode))
	}
	return nil
}

// vdso returns the address range of the vDSO in a process.
func vdso(pid int) (start, end uint64, err error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if strings.HasSuffix(strings.TrimSpace(line), "[vdso]") {
			_, err := fmt.Sscanf(line, "%x-%x", &start, &end)
			return start, end, err
		}
	}
	return 0, 0, errors.New("the process has no vDSO")
}

// errReadsClock means that a thread has stopped in the code that is to be replaced.
var errReadsClock = errors.New("it is reading the clock")

// checkStopped returns an error unless all threads of a process are stopped outside of an address
// range.
func checkStopped(pid int, start, end uint64) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return err
	}
	for _, thread := range threads {
		at, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/syscall", pid, thread.Name()))
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // the thread has ended
		} else if err != nil {
			return err
		}
		fields := strings.Fields(string(at))
		if len(fields) < 3 {
			return fmt.Errorf("thread %s is running", thread.Name())
		}
		if pc, err := strconv.ParseUint(fields[len(fields)-1], 0, 64); err != nil || pc >= start && pc < end {
			return fmt.Errorf("thread %s: %w", thread.Name(), errors.Join(errReadsClock, err))
		}
	}
	return nil
}
