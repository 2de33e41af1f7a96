package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// step is one invocation of make, with its results on one commit.
type step struct {
	dir  string
	args []string

	Passed   bool
	Failures int           // number of attempts that ran to the end and failed
	Took     time.Duration // duration of the last attempt
}

func loadStep(dir, args string) (*step, error) {
	s := &step{dir: dir, args: strings.Fields(args)}

	saved, err := os.ReadFile(s.resultFile())
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}

	if err := json.Unmarshal(saved, s); err != nil {
		return nil, fmt.Errorf("read %s: %w; remove it to repeat the step", s.resultFile(), err)
	}
	return s, nil
}

func (s *step) target() string { return s.args[0] }

func (s *step) resultFile() string { return filepath.Join(s.dir, s.target()+".json") }

// log returns the file with the output of the last attempt. Each failed attempt keeps its own.
func (s *step) log() string {
	attempt := s.Failures
	if s.Passed {
		attempt++
	}
	return s.logOf(attempt)
}

func (s *step) logOf(attempt int) string {
	return filepath.Join(s.dir, fmt.Sprintf("%s-%d.log", s.target(), attempt))
}

// run makes an attempt and saves its result. The error is nil if make fails. An attempt that is interrupted, or during which
// the tree changes, doesn't count.
func (s *step) run(ctx context.Context, commit string) error {
	log, err := os.Create(s.logOf(s.Failures + 1))
	if err != nil {
		return err
	}
	defer log.Close()

	// The tests that make starts must end with it, so they share a process group.
	cmd := exec.CommandContext(ctx, "make", append([]string{"VERBOSE=-v"}, s.args...)...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }

	began := time.Now()
	makeErr := cmd.Run()
	if ctx.Err() != nil {
		return fmt.Errorf("%s was interrupted; the next run continues with it", s.target())
	}

	after, err := cleanCommit(ctx)
	if err != nil {
		return fmt.Errorf("after %s: %w", s.target(), err)
	}
	if after != commit {
		return fmt.Errorf("the commit changed to %s during %s; run it again", after, s.target())
	}

	s.Took = time.Since(began).Round(time.Second)
	s.Passed = makeErr == nil
	if !s.Passed {
		s.Failures++
	}

	result, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return os.WriteFile(s.resultFile(), result, 0o644)
}

// String returns the step's line. It names earlier failures, because a test that fails now and then is a fault.
func (s *step) String() string {
	line := fmt.Sprintf("%-20s %9s", strings.Join(s.args, " "), s.Took)
	switch {
	case !s.Passed:
		return "FAILED  " + line + "  see " + s.log()
	case s.Failures > 0:
		return "ok      " + line + "  but it failed before: see " + s.logOf(s.Failures)
	}
	return "ok      " + line
}
