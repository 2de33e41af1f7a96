package life

import (
	"errors"
	"runtime"
	"strings"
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
	p, ok := pick(w, w.model.present())
	canSetClock := runtime.GOARCH == "amd64"
	if !ok || !canSetClock {
		return false
	}

	n := w.anyAnalyticsNode()
	if w.sealAwaitsMerge(n) {
		return false
	}

	// A node with peers deletes nothing in its first hour of running time, which no clock shortens.
	for _, other := range w.nodesBut(n) {
		w.remove(other)
	}
	w.computeTotals(n, p)
	w.rememberStates()

	// Nodes rewrite files that are a day old or from the future. With the same clock as in an earlier step, those of
	// that step would be neither. The clock can't get later each time, because nodes doubt a step of over 50 hours.
	w.note("a day passes")
	n.clockAhead = max(25*time.Hour, 48*time.Hour-time.Duration(w.daysPassed)*time.Hour)
	w.daysPassed++
	w.restart(n)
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
	return true
}

// computeTotals waits until all old days have totals. A restart ends the pause after late events. The node then
// works from the newest day to the oldest, so it is done when it logs a day that is older than all others.
func (w *world) computeTotals(n *node, p pkg) {
	n.debug = true
	w.restart(n)
	n.debug = false

	oldest := w.oldDay + 1
	f := w.newFile(jsonLines, p)
	w.appendLine(f, oldest)
	w.importFile(n, f)

	w.await("the totals of old days", func() error {
		if !strings.Contains(n.Log(), w.date(oldest)+" to ") {
			return errors.New("the log doesn't name the oldest day")
		}
		return nil
	})
}
