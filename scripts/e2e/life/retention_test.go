package life

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

var (
	usualRetention    = []string{"--retention", fmt.Sprint(retentionDays, "d")}
	mistypedRetention = []string{"--retention", fmt.Sprint(retentionDays/10, "d")}
)

// mistypeRetention lets a day pass with a retention that is shorter than dayInFiles. The days beyond the usual one expire
// meanwhile, which shows that the node had the chance to delete the others.
func (w *world) mistypeRetention() bool {
	n, p, ok := w.pickForExpiry()
	if !ok {
		return false
	}

	w.importDays(n, p, dayInFiles, dayInFiles)
	w.compareOwnStores()
	if w.hasPeerStore(n) {
		w.mistypeAmongPeers(n)
	}

	w.prepareExpiry(n, p)
	n.retention = mistypedRetention
	w.passDay(n)
	w.finishExpiry(n)

	w.cancelShortening(n, w.eventsInFiles())
	return true
}

// mistypeAmongPeers checks that the last node with the usual retention can't leave while another has a mistyped one.
func (w *world) mistypeAmongPeers(n *node) {
	peer := oneOf(w, filter(w.nodesBut(n), hasAnalytics)...)
	for _, other := range w.nodesBut(n) {
		if other != peer {
			w.remove(other)
		}
	}

	n.retention = mistypedRetention
	w.restart(n)
	w.awaitProblem(n, retentionShortens)
	w.compareOwnStores()

	_, err := w.try(peer, "leave")
	if err == nil {
		w.t.Fatalf("%s has left, although %s is about to delete the other copy of its events", peer.name, n.name)
	}
	if !peer.sealsMonths() { // sealed months are another reason to refuse
		require.ErrorContains(w.t, err, "last complete copy", "why %s may not leave", peer.name)
	}

	w.cancelShortening(n, w.eventsInFiles())
}

func (w *world) eventsInFiles() int {
	return len(filter(w.model.visibleEvents(), func(e event) bool { return e.day == dayInFiles }))
}

// mistypeArchiveRetention has a node update its archive with a retention that has ended for all sealed months.
func (w *world) mistypeArchiveRetention() bool {
	n, ok := w.nodeWithSeals()
	if !ok {
		return false
	}

	n.keepAll = false
	n.retention = slices.Concat(usualRetention, []string{"--archive-retention", fmt.Sprint(retentionDays+10, "d")})
	w.updateArchive(n)

	w.cancelShortening(n, len(n.archive.sealed))
	return true
}

// cancelShortening expects a problem that announces the deletion of at least some events, and follows its advice to keep them.
func (w *world) cancelShortening(n *node, atRisk int) {
	p := w.awaitProblem(n, retentionShortens)
	announced, err := strconv.Atoi(strings.ReplaceAll(w.extract(p, `will delete ([\d,]+) event`), ",", ""))
	require.NoError(w.t, err)
	if announced < atRisk {
		w.t.Fatalf("the problem announces %d events, want at least %d", announced, atRisk)
	}

	advice := w.extract(p, `To keep the events, restart the node with (--\S+ \w+)`)
	switch advice {
	case strings.Join(usualRetention, " "):
	case "--archive-retention 0":
		n.keepAll = true
	default:
		w.t.Fatalf("the advice is %s, which the node never had", advice)
	}

	n.retention = usualRetention
	w.restart(n)
	w.compareTable(n)
	w.awaitSolved(n, retentionShortens)
}

// forgetRetention gives a node a long retention, and lets a day pass without the setting. Then the operator returns to the
// usual retention on purpose. The old days expire by the same clock, which shows that only the retention had kept them.
func (w *world) forgetRetention() bool {
	n, p, ok := w.pickForExpiry()
	if !ok {
		return false
	}

	n.retention = []string{"--retention", oneOf(w, "0", "9000d")}
	w.prepareExpiry(n, p)
	had := w.statusOf(n).Recording.Store.Retention

	n.retention, n.keepAll = nil, false
	w.passDay(n)
	w.awaitChanceToDelete(n)
	w.settle()
	w.compareTable(n)

	has := w.statusOf(n).Recording.Store.Retention
	if has != had {
		w.t.Fatalf("%s has the retention %v without the setting, want %v", n.name, has, had)
	}
	w.awaitSolved(n, retentionShortens)

	w.shortenAtOnce(n)
	w.finishExpiry(n)
	return true
}

// awaitChanceToDelete waits until a node has looked for expired days, which it does before it moves a month. An archive
// seals a month in the round after that move.
func (w *world) awaitChanceToDelete(n *node) {
	w.awaitLog(n, "to move its oldest month", "moved a month", "month="+w.month(w.oldDay+1))
	if n.sealsMonths() {
		w.updateArchive(n)
	}
}

// shortenAtOnce returns to the usual retention, and follows the advice to skip the delay.
func (w *world) shortenAtOnce(n *node) {
	n.retention = usualRetention
	w.restart(n)
	advice := w.extract(w.awaitProblem(n, retentionShortens), `restart it once with (--\S+ \w+)`)

	n.retention = slices.Concat(usualRetention, strings.Fields(advice))
	w.restart(n)
	n.retention = usualRetention
	w.awaitSolved(n, retentionShortens)
}
