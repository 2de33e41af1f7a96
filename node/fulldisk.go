package node

import (
	"errors"
	"regexp"
	"syscall"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
)

// fullBelow is the free space in bytes below which a disk counts as full. Writes that fail leave a little.
const fullBelow = 16 << 20

const fullDiskRemedy = "Free some space, or enlarge the disk, but delete none of the node’s own files"

// noSpace matches the errors of a full disk. DuckDB and NATS keep only their text.
var noSpace = regexp.MustCompile(`(?i)no space left|dis[ck] quota exceeded`)

// diskIsFull reports whether the data directory has no room for more data or files.
func (n *storageLayer) diskIsFull() bool {
	// A user's quota doesn't show in the disk's figures.
	failed := errors.Join(n.analytics.StoreErr(), n.analytics.Ready())
	if failed != nil && noSpace.MatchString(failed.Error()) {
		return true
	}
	return n.diskHasLessThan(fullBelow)
}

// cacheReserve is the free space that caches don't use. It is above the 256 MiB at which the spool stops recording.
const cacheReserve = 384 << 20

func (n *storageLayer) diskHasRoomForCaches() bool { return !n.diskHasLessThan(cacheReserve) }

// diskHasLessThan reports whether the data directory is known to lack that many bytes, or room for another file.
func (n *storageLayer) diskHasLessThan(bytes uint64) bool {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(n.settings.DataDir, &disk); err != nil {
		return false
	}

	lacksSpace := disk.Blocks > 0 && disk.Bavail*uint64(disk.Bsize) < bytes
	lacksInodes := disk.Files > 0 && disk.Ffree == 0
	return lacksSpace || lacksInodes
}

// fullDiskFailure describes this node's full disk, or returns nil.
func (n *clusterLayer) fullDiskFailure(storeFailed bool) *notify.Failure {
	if !n.diskIsFull() {
		return nil
	}

	// The raft log may have room for an election, but not for a message. The node then leads again after each failure.
	leader := n.cluster.Leader()
	leadsInVain := leader == n.id && (storeFailed || n.cluster.CommitErr() != nil)

	return &notify.Failure{
		Key:   "disk-low on " + n.settings.Name,
		Title: "The disk of " + n.settings.Name + " is full.",
		Detail: "Downloads continue, but may not be counted. The configuration can’t be changed, certificates aren’t renewed, " +
			"and no other messages are sent. " + fullDiskRemedy + ".",
		Silent: leader != "" && !leadsInVain,
	}
}
