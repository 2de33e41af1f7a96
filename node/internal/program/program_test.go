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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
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
func child(t *testing.T, path string) (pid int) {
	t.Helper()
	testwait.For(t, "the process ID of the child", func() (err error) {
		text, _ := os.ReadFile(path + ".child")
		pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
		return err
	})
	return pid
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
	testwait.Until(t, "the child to end", func() bool { return gone(pid) })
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
	out, err := Output(Command(t.Context(), path))
	assert.NoError(t, err)
	assert.Equal(t, "done\n", string(out), "output of the program")

	pid := child(t, path)
	if gone(pid) {
		t.Error("the child was stopped")
	}
	assert.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
}
