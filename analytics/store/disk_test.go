package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// While the disk fills up, each write stores all its rows or none. After the disk gets more space,
// all writes succeed once.
func TestWritesAreAtomicOnAFullDisk(t *testing.T) {
	dir := smallDisk(t, "4m")
	s := open(t, Options{Dir: dir})
	batch := func(sequence uint64) Message {
		var events []*event.Event
		for i := range 500 {
			e := pullOf(fmt.Sprint(i%7), byte(i), time.Now())
			e.Path = fmt.Sprintf("/%x/%x/%x", e.ID, i*7919, sequence) // doesn't compress
			events = append(events, e)
		}
		return message(sequence, events...)
	}
	var failed error
	sequence := uint64(0)
	for failed == nil && sequence < 1000 {
		sequence++
		_, failed = s.Write(t.Context(), []Message{batch(sequence)})
	}
	if failed == nil {
		t.Fatal("the disk was never full")
	}
	t.Logf("write %d failed: %v", sequence, failed)
	if _, err := s.Write(t.Context(), []Message{batch(sequence)}); err == nil {
		t.Log("second attempt succeeded")
	}
	if out, err := exec.Command("mount", "-o", "remount,size=256m", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	testwait.For(t, "a write succeeds on the larger disk", func() error {
		_, err := s.Write(t.Context(), []Message{batch(sequence)})
		return err
	})
	mustWrite(t, s, batch(sequence+1))
	want := fmt.Sprintf("%d,%d", (sequence+1)*500, sequence+1)
	const rows = `SELECT count(*), count(DISTINCT sequence) FROM events_raw`
	expectRows(t, s, rows, want)
	expectRows(t, restart(t, s), rows, want)
}

func TestStoreOpensOnceTheDiskHasSpace(t *testing.T) {
	dir := smallDisk(t, "16k")
	s := open(t, Options{Dir: dir})
	if err := s.Err(); !errors.Is(err, ErrUnavailable) {
		t.Fatalf("on a full disk: %v, want %v", err, ErrUnavailable)
	}
	if _, err := s.QueryContext(t.Context(), "SELECT 1"); !errors.Is(err, ErrUnavailable) {
		t.Errorf("query: %v, want %v", err, ErrUnavailable)
	}
	if _, err := s.Write(t.Context(), []Message{message(1, fullEventWithoutUniqueID())}); err == nil {
		t.Error("write on a full disk succeeded")
	}
	if out, err := exec.Command("mount", "-o", "remount,size=64m", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	mustWrite(t, s, message(1, fullEventWithoutUniqueID()))
	assert.NoError(t, s.Err())
}

// A database copy for another node can be repeated, an event can't.
func TestDisposableWorkStopsBeforeTheDiskIsFull(t *testing.T) {
	const minFree = 8 << 20
	dir := smallDisk(t, "32m")
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Options{Dir: dir, MinFree: minFree})
		serve(t, s)
		for _, c := range []struct {
			name        string
			held, other int // MiB
			want        error
		}{
			{name: "enough space", held: 8},
			{name: "stopping wouldn't help", held: 1, other: 19},
			{name: "less than twice MinFree is left", held: 20, want: ErrDisk},
			{name: "later work"},
		} {
			work, done := s.Disposable(t.Context())
			err := errors.Join(os.WriteFile(filepath.Join(dir, "other"), make([]byte, c.other<<20), 0o600),
				os.WriteFile(filepath.Join(s.ExportDir(), "copy"), make([]byte, c.held<<20), 0o600))
			require.NoError(t, err, c.name)

			time.Sleep(maintainInterval * 3 / 2)
			assert.ErrorIs(t, context.Cause(work), c.want, "%s: why the work was stopped", c.name)

			done()
			synctest.Wait()
		}
	})
}

// smallDisk mounts a file system of the given size.
func smallDisk(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+size, "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("needs root to mount a small disk: %s", out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
			t.Logf("umount: %s", out)
		}
	})
	return dir
}
