package harness

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// Timeline moves the clocks of several programs forward together. Unlike [Node.StepClock], it also advances their monotonic
// clocks, so timers fire and requests in progress time out. File times don't change.
type Timeline struct {
	t         *testing.T
	ahead     atomic.Int64 // how far the timeline is ahead of the machine's clock, in nanoseconds
	processes []*Process
}

// NewTimeline returns a timeline that begins now.
func NewTimeline(t *testing.T) *Timeline {
	t.Helper()
	needsClockCode(t)
	return &Timeline{t: t}
}

// Now returns the time that the programs see. It is safe for concurrent use.
func (l *Timeline) Now() time.Time { return time.Now().Add(l.offset().by) }

func (l *Timeline) offset() clockOffset {
	return clockOffset{by: time.Duration(l.ahead.Load()), monotonic: true}
}

// Add includes a running program, from the next [Timeline.Pass] on.
func (l *Timeline) Add(p *Process) { l.processes = append(l.processes, p) }

// Start is like [Host.Start], but the program sees the timeline's time from its first instruction on. argv may begin with
// wrappers, such as env, as long as each one execs the next. The parameter "program" is the path of the final executable.
func (l *Timeline) Start(host *Host, name, program string, argv ...string) *Process {
	l.t.Helper()
	cmd := host.command(context.Background(), argv...)
	p := startProcess(l.t, name, cmd, "", func() error { return startWithClock(cmd, program, l.offset()) })
	l.Add(p)
	return p
}

// Pass advances the clocks of all programs by whole seconds. None of them runs until all have the new time.
func (l *Timeline) Pass(d time.Duration) {
	l.t.Helper()
	l.processes = slices.DeleteFunc(l.processes, (*Process).hasExited)
	for _, p := range l.processes {
		p.signal(syscall.SIGSTOP)
	}

	l.ahead.Add(int64(d))
	for _, p := range l.processes {
		WaitFor(l.t, p.name+" to stop outside of the vDSO", func() error {
			p.signal(syscall.SIGSTOP)
			err := stepClock(p.cmd.Process.Pid, l.offset())
			if errors.Is(err, errReadsClock) {
				p.signal(syscall.SIGCONT)
			}
			return err
		})
	}

	for _, p := range l.processes {
		p.signal(syscall.SIGCONT)
	}
}
