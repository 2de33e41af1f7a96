// Package program runs programs of the operator, such as DNS hooks and credential helpers. They are
// often scripts, which start other programs that may hang or outlive them.
package program

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"syscall"
	"time"
)

// closeTime is how long a program's children may keep its output open after it has ended.
const closeTime = time.Second

// Command is like [exec.CommandContext], but when the context ends, it also ends the processes that
// the program has started. Use [Output] or [CombinedOutput] to run it.
func Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = closeTime
	return cmd
}

// Output runs a command and returns its standard output. It waits until the program ends, but not for children that continue in
// the background, such as agents. The error is [ErrTooLong], or comes from [exec.Cmd.Run].
func Output(cmd *exec.Cmd) ([]byte, error) {
	var out output
	cmd.Stdout = &out
	return out.run(cmd)
}

// CombinedOutput is like [Output], but also returns what the program writes to its standard error.
func CombinedOutput(cmd *exec.Cmd) ([]byte, error) {
	var out output
	cmd.Stdout, cmd.Stderr = &out, &out
	return out.run(cmd)
}

// ErrTooLong is returned for a program that writes more than 64 KiB.
var ErrTooLong = errors.New("its response is larger than 64 KiB")

const maxOutput = 64 << 10 // bytes

// output stores the output of a program, up to maxOutput.
type output struct {
	kept bytes.Buffer
	full bool
}

func (o *output) Write(b []byte) (int, error) {
	if o.kept.Len()+len(b) > maxOutput {
		o.full = true
		return 0, ErrTooLong
	}
	return o.kept.Write(b)
}

func (o *output) run(cmd *exec.Cmd) ([]byte, error) {
	err := cmd.Run()
	switch {
	case o.full:
		err = ErrTooLong
	case errors.Is(err, exec.ErrWaitDelay):
		err = nil
	}
	return o.kept.Bytes(), err
}
