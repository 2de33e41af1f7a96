package life

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// longestMonth is in days.
const longestMonth = 31

// maxRounds is the number of rounds in which a node must rewrite and seal its old months.
const maxRounds = 4

// finishMonths has a node whose clock is ahead rewrite its old months, and seal them if its archive keeps all rows.
// Without imports, a node has a round only when it starts, and moves months afterwards.
func (w *world) finishMonths(n *node) {
	const oldRows = "SELECT count(*) FROM events WHERE time < '%s'"
	for range maxRounds {
		w.awaitRound(n)
		unmoved := w.unmovedMonths(n.archive)
		awaitsSeal := n.archive.keepsAll && n.Count(oldRows, w.date(retentionDays)) > 0
		if len(unmoved) == 0 && !awaitsSeal {
			return
		}

		w.await(n.name+" to move its months to files", func() error {
			for _, month := range unmoved {
				if !strings.Contains(n.Log(), month) {
					return errors.New("the log doesn't name " + month)
				}
			}
			return nil
		})
		w.restart(n)
	}
	w.t.Fatalf("%s hasn't rewritten and sealed its old months in %d rounds", n.name, maxRounds)
}

// unmovedMonths returns the months that the archive still has as days, although they should be in files after a day.
// They are named as in a node's log.
func (w *world) unmovedMonths(a *archive) (months []string) {
	for _, name := range slices.Concat(w.dayFiles(a, "_recent"), w.dayFiles(a, correctingDays)) {
		dir := filepath.Dir(name)
		owner, month := filepath.Base(filepath.Dir(dir)), filepath.Base(dir)

		isRetained := month == "month="+w.month(dayInFiles)
		isToBeSealed := a.keepsAll && month < "month="+w.month(retentionDays)
		if isRetained || isToBeSealed {
			months = append(months, fmt.Sprint(owner, " ", month))
		}
	}
	return months
}

// seal lets the model's months beyond the retention expire as a whole, and gives the archive their events.
func (w *world) seal(a *archive) {
	m := w.model
	deleted := m.eventsWhere(func(e event) bool { return e.day > retentionDays && !m.expired[e.day] })
	months := map[string]bool{}
	for _, e := range deleted {
		months[w.month(e.day)] = true
		if !a.months[w.month(e.day)] { // what a restore brings back for a sealed month stays out of the table
			e.wasExcluded = m.excluded(e)
			a.sealed[e.number] = e
		}
	}

	var days []int
	for day := retentionDays; day <= w.oldDay+longestMonth; day++ {
		if months[w.month(day)] {
			days = append(days, day)
		}
	}
	for _, day := range days {
		if m.expired[day] && !a.months[w.month(day)] {
			a.unsealed[day] = true
		}
	}

	m.expire()
	for _, day := range days {
		m.expired[day], a.months[w.month(day)] = true, true
	}
}

// nodeWithSeals returns a node whose archive has the only copy of some events. If no such node exists,
// it makes a node seal its old months.
func (w *world) nodeWithSeals() (*node, bool) {
	n, ok := pick(w, filter(w.nodes, func(n *node) bool { return n.sealsMonths() && len(n.archive.sealed) > 0 }))
	if ok {
		return n, true
	}

	n, p, ok := w.pickForExpiry()
	mayAwaitMerge := ok && n.archive != nil && n.archive.hasEarlierFiles
	if !ok || mayAwaitMerge {
		return nil, false
	}

	w.giveArchive(n)
	n.keepAll, n.archive.keepsAll = true, true
	w.updateArchive(n)
	w.expireOn(n, p)
	w.settle()
	return n, true
}

// isSealed reports whether the archive of a node has sealed the month of an event. Imports refuse it, even if a restore
// has brought rows of its day back.
func (w *world) isSealed(e event) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.archive != nil && n.archive.months[w.month(e.day)] })
}

// awaitSeals waits until the nodes have read the seals of their archives.
func (w *world) awaitSeals() {
	for _, n := range w.nodes {
		if n.archive != nil && len(n.archive.months) > 0 {
			w.awaitRound(n)
		}
	}
}

// sealAwaitsMerge reports whether a node can't seal an old month, because an earlier database has files of it in the archive.
func (w *world) sealAwaitsMerge(n *node) bool {
	isOld := func(month string) bool { return month < w.month(retentionDays) }
	return n.sealsMonths() && slices.ContainsFunc(w.awaitRound(n), isOld)
}

func (n *node) sealsMonths() bool { return n.archive != nil && n.archive.keepsAll }

// giveUpArchive lets a stopped node delete its old rows, which it would hold for an archive.
func (w *world) giveUpArchive(n *node) {
	w.note("%s no longer holds rows for an archive", n.name)
	require.NoError(w.t, os.Remove(filepath.Join(n.Dir, "analytics", "rows-held-for-archive")))
}
