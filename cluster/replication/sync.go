package replication

import (
	"errors"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	// syncTimeout is how long a change waits for a disk that makes no progress.
	syncTimeout = time.Second
	// slowShown is how long a slow disk is still reported as a problem after it has caught up. Otherwise, operators would hardly
	// ever notice a disk that takes slightly too long for every change.
	slowShown = 30 * time.Second
)

var errSlow = errors.New("a sync took more than a second")

// await waits until the queued views are synced to disk, so that the node never serves a catalog that a power failure could lose.
// It gives up if the disk fails or makes no progress for syncTimeout. Later calls then return immediately, until the disk keeps
// up again. Only one goroutine may call it at a time.
func (d *disk) await() {
	if d == nil {
		return
	}

	for d.worthWaiting() {
		select {
		case <-d.stepped:
		case <-time.After(syncTimeout):
			d.giveUp()
		}
	}
}

// worthWaiting reports whether a working disk has something to sync.
func (d *disk) worthWaiting() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.synced < d.queued && d.lagging == nil
}

// giveUp stops waiting for a slow disk, unless it has just finished.
func (d *disk) giveUp() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.synced == d.queued || d.lagging != nil {
		return
	}

	d.lagging = errSlow
	if time.Since(d.slowAt) >= slowShown {
		d.logger.Warn("the disk is slow; serving catalog changes before they are synced", "elapsed", syncTimeout)
	}
}

// confirm records that a number of views are synced, and how long the last write took.
func (d *disk) confirm(synced uint64, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.synced = synced
	loop.Wake(d.stepped)

	keepsUp := d.synced == d.queued || took < syncTimeout
	if !keepsUp {
		return
	}
	if errors.Is(d.lagging, errSlow) {
		d.slowAt = time.Now()
	}
	d.lagging = nil
}

// problem returns why the disk may lack changes that the node serves, or nil.
func (d *disk) problem() error {
	if d == nil {
		return nil
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lagging == nil && time.Since(d.slowAt) < slowShown {
		return errSlow
	}
	return d.lagging
}

// steppingFile reports each write and sync as progress, because the snapshot of a large catalog takes
// seconds even on a good disk.
type steppingFile struct {
	diskFile
	stepped chan<- struct{}
}

func (f steppingFile) Write(b []byte) (int, error) {
	defer loop.Wake(f.stepped)
	return f.diskFile.Write(b)
}

func (f steppingFile) Sync() error {
	defer loop.Wake(f.stepped)
	return f.diskFile.Sync()
}
