package memory

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/procfs"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	sampleEvery = 15 * time.Second
	lackShown   = time.Hour // how long a shortage is reported, because the node may not respond until the shortage is over

	// mostFaults is the number of major page faults between two samples above which memory counts as short. Without free memory,
	// Linux drops a program's code or swaps, and reads the same pages again and again. An import that just fits into 512 MB
	// causes up to 700 such faults between two samples, and more with less readahead.
	mostFaults = 3000

	mostPercent = 90 // of the machine's memory
)

// Watch notices that this process lacks memory. It reads only the process's own figures, because the systemd unit hides the
// machine's figures. It is safe for concurrent use.
type Watch struct {
	total int64
	log   *slog.Logger

	mu     sync.Mutex // guards the fields below
	faults uint
	lack   error
	seen   time.Time // when a shortage was last detected
}

// NewWatch returns a watch, which works while Serve runs.
func NewWatch(log *slog.Logger) *Watch { return &Watch{total: OfMachine().Total, log: log} }

func (w *Watch) String() string { return "memory" }

// Serve takes samples until ctx ends.
func (w *Watch) Serve(ctx context.Context) error {
	self, err := procfs.Self()
	if err != nil {
		return suture.ErrDoNotRestart // only Linux has the figures
	}

	for range loop.NowAndEvery(ctx, sampleEvery) {
		stat, statErr := self.Stat()
		status, statusErr := self.NewStatus()
		if statErr == nil && statusErr == nil {
			w.judge(time.Now(), int64(status.RssAnon), stat.MajFlt)
		}
	}
	return ctx.Err()
}

// judge evaluates a sample, and records a lack of memory. used is the number of bytes that the system can't reclaim, and faults
// the number of major page faults since the start.
func (w *Watch) judge(now time.Time, used int64, faults uint) {
	w.mu.Lock()
	defer w.mu.Unlock()

	isThrashing := faults-w.faults > mostFaults
	isNearlyFull := w.total > 0 && used > w.total/100*mostPercent
	w.faults = faults
	if !isThrashing && !isNearlyFull {
		return
	}

	w.lack = fmt.Errorf("at %s, the node used %d of %d MiB", now.UTC().Format("15:04 MST"), used>>20, w.total>>20)
	if isThrashing {
		w.lack = fmt.Errorf("%w, and so little was free that the system kept reading parts of the node from disk again", w.lack)
	}
	if now.Sub(w.seen) > lackShown {
		w.log.Warn("this node lacks memory; add some, or stop other programs", "err", w.lack)
	}
	w.seen = now
}

// Lack describes a lack of memory within the last hour, or returns nil.
func (w *Watch) Lack(now time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if now.Sub(w.seen) > lackShown {
		return nil
	}
	return w.lack
}
