package harness

import (
	"os"
	"syscall"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// EXT4_IOC_SHUTDOWN stops a file system at once. With EXT4_GOING_FLAGS_NOLOGFLUSH, it writes neither
// cached data nor its journal; see the kernel's documentation of ext4.
const (
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// CutPower simulates a power failure: it kills the nodes at the same moment, and discards all writes that haven't reached their
// disks. It then mounts the disks again, so that the nodes can be restarted.
func CutPower(disks map[*Node]*Disk) {
	// Kill the nodes first, so that they can't react to their failing disks. Don't wait for them to exit, so that shutting down a
	// disk can still interrupt a sync in progress.
	for n := range disks {
		n.process.signal(syscall.SIGKILL)
	}
	for _, d := range disks {
		d.shutDown()
	}
	for n := range disks {
		n.Kill() // waits until it has exited
	}

	for _, d := range disks {
		d.detach()
		d.mount() // replays the journal
	}
}

func (d *Disk) shutDown() {
	d.t.Helper()
	dir, err := os.Open(d.Dir)
	require.NoError(d.t, err)
	defer dir.Close()

	if err := unix.IoctlSetPointerInt(int(dir.Fd()), ext4Shutdown, ext4NoLogFlush); err != nil {
		d.t.Fatalf("shut down the file system at %s: %v", d.Dir, err)
	}
}
