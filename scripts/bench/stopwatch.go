package main

import (
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"
)

// stopwatch measures a node together with the commands of a job.
type stopwatch struct {
	node    *process // nil: only commands
	started time.Time
	before  time.Duration // the node's CPU time at the start

	commandCPU    time.Duration
	commandMemory int64

	laps []lap
	err  error // of reading the node's figures
}

func startStopwatch(node *process) *stopwatch {
	before, err := node.cpu()
	return &stopwatch{node: node, started: time.Now(), before: before, err: errors.Join(err, node.resetPeak())}
}

// run runs a command, and adds its cost.
func (s *stopwatch) run(cmd *exec.Cmd) error {
	if err := runCommand(cmd); err != nil {
		return err
	}

	s.commandCPU += cpuOf(cmd)
	s.commandMemory = max(s.commandMemory, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss<<10)
	return nil
}

// lap notes the cost since the start.
func (s *stopwatch) lap(what string) {
	l := lap{what: what, cpu: s.commandCPU, elapsed: time.Since(s.started), memory: s.commandMemory}
	if s.node != nil {
		used, cpuErr := s.node.cpu()
		memory, memoryErr := s.node.peak()
		l.cpu += used - s.before
		l.memory = max(l.memory, memory)
		s.err = errors.Join(s.err, cpuErr, memoryErr)
	}
	s.laps = append(s.laps, l)
}

// idleLap is like [stopwatch.lap], for use after [process.awaitIdle]. It subtracts the time that it took to detect that the node is
// idle.
func (s *stopwatch) idleLap(what string) {
	s.lap(what)
	s.laps[len(s.laps)-1].elapsed -= idleAfter
}

// runCommand runs a command. If the command fails, the error includes its output.
func runCommand(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

func cpuOf(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}
