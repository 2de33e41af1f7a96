package spool

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// freezableDisk mounts a file system, and returns a function that makes all writes to it wait.
func freezableDisk(t *testing.T) (dir string, freeze func() (thaw func())) {
	t.Helper()
	dir, image := t.TempDir(), filepath.Join(t.TempDir(), "disk")
	for _, argv := range [][]string{{"truncate", "-s", "64M", image}, {"mkfs.ext4", "-q", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Skipf("needs root to mount a disk: %v: %s", err, out)
		}
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
			t.Logf("umount: %s", out)
		}
	})

	return dir, func() func() {
		if out, err := exec.Command("fsfreeze", "--freeze", dir).CombinedOutput(); err != nil {
			t.Skipf("needs root to freeze a disk: %v: %s", err, out)
		}
		return func() {
			if out, err := exec.Command("fsfreeze", "--unfreeze", dir).CombinedOutput(); err != nil {
				t.Errorf("thawing a disk: %v: %s", err, out)
			}
		}
	}
}

func TestSlowDiskDoesNotRestartTheServer(t *testing.T) {
	t.Parallel()
	dir, freeze := freezableDisk(t)
	s := open(t, Options{Dir: dir})
	serve(t, s)
	mustPublish(t, s, "a")
	before := s.Status().Incarnation

	thaw := freeze()
	for attempt := 1; attempt <= maxSilence; attempt++ {
		if _, err := publishWithin(50*time.Millisecond, s, "b", 100); err == nil {
			t.Error("a message was acknowledged that isn't on disk")
		}
		if hangs := errors.Is(s.Writable(), errSlow); hangs != (attempt == maxSilence) {
			t.Errorf("after %d timeouts: %v", attempt, s.Writable())
		}
	}
	thaw()

	testwait.Until(t, "writable again", func() bool { return s.Writable() == nil })
	if got := []uint64{mustPublish(t, s, "b"), mustPublish(t, s, "c")}; !slices.Equal(got, []uint64{2, 3}) {
		t.Errorf("sequences %v, want 2 and 3", got)
	}
	if s.Status().Incarnation != before {
		t.Error("the server was restarted")
	}
}

// After a failed write, the server responds to checks, but to no message.
func TestServerRestartsAfterAFailedWrite(t *testing.T) {
	t.Parallel()
	s := open(t, Options{MaxBytes: 100_000})
	serve(t, s)
	before := s.Status().Incarnation
	_, err := publish(t, s, "a", 20_000)
	require.NoError(t, err)

	obstacle := s.newBlocks().path(2)
	require.NoError(t, os.Symlink("missing/file", obstacle))
	if _, err := publishWithin(200*time.Millisecond, s, "b", 20_000); err == nil {
		t.Fatal("a message was acknowledged without its file")
	}

	testwait.Until(t, "restarted", func() bool { return s.Writable() == nil && s.Status().Incarnation != before })
	if got := mustPublish(t, s, "b"); got != 2 {
		t.Errorf("sequence %d, want 2", got)
	}
}

func TestNamesOfNewFilesAreSyncedBeforeTheAcknowledgement(t *testing.T) {
	s := open(t, Options{MaxBytes: 120_000}) // files of 32 kB
	files := s.running.Load().blocks
	var synced []int
	var refusal error
	files.syncDir = func(dir string) error {
		if dir == files.dir {
			numbers, _ := blockNumbers(dir)
			synced = append(synced, slices.Max(numbers))
		}
		return refusal
	}

	for range 9 {
		_, err := publish(t, s, uuid.NewString(), 10_000)
		require.NoError(t, err)
	}
	if want := []int{1, 2, 3}; !slices.Equal(synced, want) {
		t.Errorf("synced the names of the files %v, want %v", synced, want)
	}

	refusal = errors.New("input/output error")
	_, err := publish(t, s, "refused", 10_000)
	assert.ErrorIs(t, err, refusal, "publishing while syncs fail")
	assert.ErrorIs(t, s.Writable(), ErrBroken, "state after a failed sync")
}

func TestMessageInADeletedFileIsNotAcknowledged(t *testing.T) {
	s := open(t, Options{})
	mustPublish(t, s, "a")
	require.NoError(t, os.Remove(s.newBlocks().path(1)))
	if _, err := publish(t, s, "b", 100); !errors.Is(err, errFileMissing) {
		t.Errorf("error of publishing after the block file was deleted: got %v, want %v", err, errFileMissing)
	}
}
