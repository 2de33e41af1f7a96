package life

import (
	"runtime"
	"time"
)

const (
	retentionDays = 400

	// dayInFiles is in a month that nodes move to files.
	dayInFiles = 150

	// firstOldDay is beyond the retention. Its events stay until a day after its totals were computed.
	firstOldDay = 500
)

// expire lets the days beyond the retention expire, by running a node with tomorrow's clock. The clock is right
// again afterwards, so that nothing expires during other steps.
func (w *world) expire() bool {
	n, p, ok := w.pickForExpiry()
	if ok {
		w.expireOn(n, p)
	}
	return ok
}

func (w *world) expireOn(n *node, p pkg) {
	w.prepareExpiry(n, p)
	w.passDay(n)
	w.finishExpiry(n)
}

// canSetClock is whether the harness can run a node with another clock.
const canSetClock = runtime.GOARCH == "amd64"

// pickForExpiry chooses a node whose old days can expire, and a package for the oldest event.
func (w *world) pickForExpiry() (n *node, p pkg, ok bool) {
	p, ok = pick(w, w.model.present())
	if !ok || !canSetClock {
		return nil, p, false
	}

	n = w.anyAnalyticsNode()
	return n, p, !w.sealAwaitsMerge(n)
}

// prepareExpiry leaves a node alone, with totals of all old days.
func (w *world) prepareExpiry(n *node, p pkg) {
	// A node with peers deletes nothing in its first hour of running time, which no clock shortens.
	for _, other := range w.nodesBut(n) {
		w.remove(other)
	}
	w.computeTotals(n, p)
	w.rememberStates()
}

// passDay restarts a node with a clock by which its totals are older than a day.
func (w *world) passDay(n *node) {
	// Nodes rewrite files that are a day old or from the future. With the same clock as in an earlier step, the files
	// written in that step would be neither. So the clock's lead shrinks each time. The lead can't grow instead, because
	// nodes distrust a jump of over 50 hours.
	w.note("a day passes")
	n.clockAhead = max(25*time.Hour, 48*time.Hour-time.Duration(w.daysPassed)*time.Hour)
	w.daysPassed++
	w.restart(n)
}

// finishExpiry waits until exactly the days beyond the usual retention have expired, and sets the clock right.
func (w *world) finishExpiry(n *node) {
	if n.archive != nil {
		w.finishMonths(n)
	}

	step := 2
	if n.sealsMonths() {
		w.seal(n.archive)
		step = longestMonth + 1
	} else {
		w.model.expire()
	}
	w.compare()
	w.compareTable(n)

	n.clockAhead = 0
	w.restart(n)
	w.compareTable(n)
	w.oldDay += step
}

// computeTotals waits until all old days have totals. A restart ends the pause after late events. The node then
// works from the newest day to the oldest, so it is done when it logs a day that is older than all others.
func (w *world) computeTotals(n *node, p pkg) {
	n.debug = true
	w.restart(n)
	n.debug = false

	oldest := w.oldDay + 1
	w.importDays(n, p, oldest)
	w.awaitLog(n, "to compute the totals of old days", w.date(oldest)+" to ")
}
