package program

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// script returns the path of a program that runs a shell script.
func script(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "program")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+text), 0o700))
	return path
}

// child waits until the program has written the process ID of its child, and returns it.
func child(t *testing.T, path string) int {
	t.Helper()
	for {
		text, _ := os.ReadFile(path + ".child")
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			return pid
		}
		time.Sleep(time.Millisecond)
	}
}

func TestChildrenEndWithTheContext(t *testing.T) {
	path := script(t, "sleep 3600 & echo $! >$0.child; wait")
	ctx, cancel := context.WithCancel(t.Context())
	cmd := Command(ctx, path)
	ended := make(chan error, 1)
	go func() {
		_, err := CombinedOutput(cmd)
		ended <- err
	}()
	pid := child(t, path)
	cancel()
	if err := <-ended; err == nil {
		t.Error("no error, although the program was stopped")
	}
	for !gone(pid) {
		time.Sleep(time.Millisecond)
	}
}

// gone reports whether a process has ended. Its parent may not have waited for it yet.
func gone(pid int) bool {
	if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
		return true
	}
	stat, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	return err == nil && strings.Contains(string(stat), ") Z ")
}

func TestChildInTheBackgroundIsNoError(t *testing.T) {
	path := script(t, "echo done; sleep 3600 & echo $! >$0.child")
	if out, err := Output(Command(t.Context(), path)); err != nil || string(out) != "done\n" {
		t.Errorf("got %q, %v; want the program's output", out, err)
	}
	pid := child(t, path)
	if gone(pid) {
		t.Error("the child was stopped")
	}
	assert.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
}
