package node

import (
	"errors"
	"regexp"
	"syscall"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
)

// fullBelow is the free space in bytes below which a disk counts as full. It isn't zero, because a little space remains free when
// writes begin to fail.
const fullBelow = 16 << 20

const fullDiskRemedy = "Free some space, or enlarge the disk, but delete none of the node’s own files"

// noSpace matches the error messages of a full disk. DuckDB and NATS pass on only the text of such errors, so errors.Is can't
// detect them.
var noSpace = regexp.MustCompile(`(?i)no space left|dis[ck] quota exceeded`)

// diskIsFull reports whether the data directory has no room for more data or files.
func (n *storageLayer) diskIsFull() bool {
	// Check the errors first, because an exceeded user quota doesn't show in the disk's free space.
	failed := errors.Join(n.analytics.StoreErr(), n.analytics.Ready())
	if failed != nil && noSpace.MatchString(failed.Error()) {
		return true
	}
	return n.diskHasLessThan(fullBelow)
}

// cacheReserve is the free space that caches don't use. It is above the 256 MiB at which the spool stops recording.
const cacheReserve = 384 << 20

func (n *storageLayer) diskHasRoomForCaches() bool { return !n.diskHasLessThan(cacheReserve) }

// diskHasLessThan reports whether the data directory's disk is known to have fewer free bytes than given, or no room for another
// file.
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

	// The raft log may have room for an election, but not for storing a notification. The node is then reelected after each
	// failure, although it can't commit anything.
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
