package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// SmallDisk mounts a file system in memory until the test ends. size is as in tmpfs(5): 640m.
func SmallDisk(t *testing.T, size string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EACCES) {
			t.Skip("needs root to mount file systems")
		}
		t.Fatal(err)
	}
	t.Cleanup(func() {
		assert.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH))
	})
	return dir
}

// FillDisk writes a file that takes all free space.
func FillDisk(t *testing.T, dir string) (remove func()) {
	t.Helper()
	path := filepath.Join(dir, "filler")
	f, err := os.Create(path)
	require.NoError(t, err)
	block := make([]byte, 64<<10)
	for size := len(block); size > 0; {
		if _, err := f.Write(block[:size]); errors.Is(err, syscall.ENOSPC) {
			size /= 2
		} else if err != nil {
			t.Fatal(err)
		}
	}
	f.Close()
	return func() {
		require.NoError(t, os.Remove(path))
	}
}

// KeepDiskFull is like [FillDisk], but also starts a process that keeps writing, so that any freed space is soon used up again.
func KeepDiskFull(t *testing.T, dir string) (remove func()) {
	t.Helper()
	removeFiller := FillDisk(t, dir)

	const script = `while sleep 0.1; do head -c 64M /dev/zero >>"$0" 2>/dev/null; done`
	writer := StartProcess(t, "the program that fills the disk", exec.Command("sh", "-c", script, filepath.Join(dir, "filler")))
	return func() {
		writer.Kill()
		removeFiller()
	}
}

// Disk is a file system that can fail.
type Disk struct {
	Dir string

	t     *testing.T
	image string
}

// NewDisk creates a disk and mounts it until the test ends.
func NewDisk(t *testing.T) *Disk {
	t.Helper()
	Needs(t, "mount", "mkfs.ext4", "e2fsck")
	if os.Geteuid() != 0 {
		t.Skip("needs root to mount file systems")
	}
	d := &Disk{Dir: t.TempDir(), t: t, image: filepath.Join(t.TempDir(), "disk")}
	require.NoError(t, os.WriteFile(d.image, nil, 0o600))
	// sparse
	require.NoError(t, os.Truncate(d.image, 1<<30))
	Command(t, "mkfs.ext4", "-q", "-J", "size=8", "-N", "4096", d.image) // small tables are quick to copy
	d.mount()
	t.Cleanup(func() {
		assert.NoError(t, syscall.Unmount(d.Dir, syscall.MNT_DETACH))
	})
	return d
}

func (d *Disk) mount() {
	d.t.Helper()
	Command(d.t, "mount", "-o", "loop,noinit_itable", d.image, d.Dir)
}

// Fail makes the kernel treat the disk as broken: it becomes read-only.
func (d *Disk) Fail() {
	d.t.Helper()
	Command(d.t, "mount", "-o", "remount,abort", d.Dir)
}

// Repair checks and remounts the disk, as an operator would. No process may use it.
func (d *Disk) Repair() {
	d.t.Helper()
	d.detach()
	// Its exit code isn't zero if it corrected something.
	if out, err := exec.Command("e2fsck", "-f", "-y", d.image).CombinedOutput(); err != nil {
		d.t.Logf("e2fsck: %v\n%s", err, out)
	}
	d.mount()
}

// detach unmounts the disk and replaces its image with a copy. Another mount namespace may still hold the old file system, and
// mounting the original image again would reuse that file system.
func (d *Disk) detach() {
	d.t.Helper()
	Command(d.t, "umount", d.Dir)
	Command(d.t, "cp", "--sparse=always", d.image, d.image+".copy")
	require.NoError(d.t, os.Rename(d.image+".copy", d.image))
}

// writeLimits are the files that limit the writes of a control group to a disk, for cgroup v1 and
// v2.
var writeLimits = []struct{ root, file, rule string }{
	{"/sys/fs/cgroup/blkio", "blkio.throttle.write_iops_device", "%d:%d %d"},
	{"/sys/fs/cgroup", "io.max", "%d:%d wiops=%d"},
}

// LimitWrites limits the writes per second of a node to the disk, until the test ends.
func (d *Disk) LimitWrites(n *Node, writes int) {
	d.t.Helper()
	info, err := os.Stat(d.Dir)
	require.NoError(d.t, err)
	device, pid := info.Sys().(*syscall.Stat_t).Dev, []byte(strconv.Itoa(n.process.cmd.Process.Pid))
	for _, limit := range writeLimits {
		var group string
		if group, err = os.MkdirTemp(limit.root, "tallygate-"); err != nil {
			continue
		}
		d.t.Cleanup(func() {
			_ = os.WriteFile(filepath.Join(limit.root, "cgroup.procs"), pid, 0o600) // fails if the node has ended
			assert.NoError(d.t, os.Remove(group))
		})
		rule := fmt.Sprintf(limit.rule, unix.Major(device), unix.Minor(device), writes)
		if err = os.WriteFile(filepath.Join(group, limit.file), []byte(rule), 0o600); err != nil {
			continue
		}
		if err = os.WriteFile(filepath.Join(group, "cgroup.procs"), pid, 0o600); err == nil {
			return
		}
	}
	d.t.Skipf("can't limit disk writes: %v", err)
}
