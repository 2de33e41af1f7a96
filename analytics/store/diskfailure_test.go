package store

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lostEnv is the directory of the child process that loses its database.
const lostEnv = "TALLYGATE_TEST_LOST"

// DuckDB would end the process: part of a commit is written, and the append-only log can't be
// truncated.
func TestDiskFailureDuringACommitDoesNotEndTheProcess(t *testing.T) {
	if dir := os.Getenv(lostEnv); dir != "" {
		loseDatabase(t, dir)
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), lostEnv+"="+t.TempDir())
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	require.NoError(t, err)
}

func loseDatabase(t *testing.T, dir string) {
	s := open(t, Options{Dir: dir})
	one := func(sequence uint64) []Message { return []Message{message(sequence, pullOf("p", 1, time.Now()))} }
	mustWrite(t, s, one(1)...)
	log := s.Path() + ".wal"
	if out, err := exec.Command("chattr", "+a", log).CombinedOutput(); err != nil {
		t.Skipf("needs root to make the log append-only: %s", out)
	}
	defer func() { _ = exec.Command("chattr", "-a", log).Run() }()
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx) }()
	signal.Ignore(syscall.SIGXFSZ)
	room := uint64(fileSize(log)) + 100
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: room, Max: room}))
	if _, err := s.Write(t.Context(), one(2)); !errors.Is(err, errLost) {
		t.Fatalf("write that exceeds the limit: %v, want %v", err, errLost)
	}
	if _, err := s.Write(t.Context(), one(2)); !errors.Is(err, ErrUnavailable) {
		t.Errorf("next write: %v, want %v", err, ErrUnavailable)
	}
	if _, err := s.QueryContext(t.Context(), "SELECT 1"); !errors.Is(err, ErrUnavailable) {
		t.Errorf("next query: %v, want %v", err, ErrUnavailable)
	}
	if err := s.Err(); !errors.Is(err, errLost) {
		t.Errorf("Err: %v, want %v", err, errLost)
	}
	cancel()
	<-served
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("close: %v", err)
	}
}
