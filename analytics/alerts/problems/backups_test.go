package problems

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBackedUpMeansThatALostServerCanBeRestored(t *testing.T) {
	old := now.Add(-9 * day)
	local := Observed{LocalBackup: now, LocalStatisticsBackup: now}

	for name, c := range map[string]struct {
		copies           Observed
		age              time.Duration // of the statistics
		peers            int           // other analytics nodes
		kind, says, flaw string
	}{
		"both parts are elsewhere": {copies: Observed{Backup: now, StatisticsBackup: now}, age: 30 * day},
		"the file is on the node's disk": {
			copies: local, age: 30 * day,
			kind: "statistics-on-one-disk", says: "--copied-elsewhere", flaw: "on the server’s own disk",
		},
		"that is no problem in the first week": {copies: local, age: 7 * day, flaw: "on the server’s own disk"},
		"nor with a second analytics node":     {copies: local, age: 30 * day, peers: 1},
		"the share is no longer mounted": {
			copies: Observed{Backup: old, StatisticsBackup: old, LocalBackup: now}, age: 30 * day,
			kind: "statistics-on-one-disk", says: "is mounted",
		},
		"the file has only the catalog": {
			copies: Observed{Backup: now}, age: 30 * day,
			kind: "statistics-on-one-disk", says: "no backup of them", flaw: "missing the statistics",
		},
		"the archive has no catalog": {
			copies: Observed{StatisticsBackup: now}, age: 8 * day,
			kind: "catalog-on-one-disk", says: "--archive-passphrase-file", flaw: "missing the catalog",
		},
		"it has none in the first week": {copies: Observed{StatisticsBackup: now}, age: 7 * day, flaw: "missing the catalog"},
		"it has none, and the file is old": {
			copies: Observed{Backup: old, StatisticsBackup: now}, age: 30 * day,
			kind: "backup-old", says: "--archive-passphrase-file",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.cluster.Nodes = w.cluster.Nodes[:1+c.peers]
			w.node(0).Observed = c.copies
			for i := range w.cluster.Nodes {
				w.storeOn(i, c.age)
			}

			var got Problem
			if list := (viewer{view: w.store.View(), now: now}).backupProblems(&w.cluster); len(list) > 0 {
				got = list[0]
			}
			assert.Equal(t, c.kind, got.Kind, "kind of the problem %+v", got)
			assert.Contains(t, got.Cause+got.Action.Text, c.says, "cause and remedy")

			state := BackupStateOf(w.cluster.Nodes)
			assert.Equal(t, c.flaw, state.Flaw(), "Flaw")
			assert.Equal(t, c.flaw != "", state.Complete().IsZero(), "whether a complete backup is missing; its time is %s", state.Complete())
		})
	}
}

func TestTheCheckOfBackupsNamesTheNodeThatIsAway(t *testing.T) {
	w := newWorld(t)
	for i := range w.cluster.Nodes {
		w.node(i).Observed = Observed{}
	}
	w.away(1, time.Minute)

	got, _ := (&Findings{nodes: nodeFacts{Cluster: w.cluster, at: now}}).describe(Backups)
	assert.Equal(t, "unknown while "+w.node(1).Name+" doesn’t respond", got, "summary of the check")
}

func TestPackagesNeedABackupWithoutStatisticsToo(t *testing.T) {
	w := newWorld(t)
	w.cluster.Nodes = w.cluster.Nodes[:1]

	list := viewer{view: w.store.View(), now: now.Add(7 * day)}.backupProblems(&w.cluster)
	require.Len(t, list, 1, "problems")
	assert.Equal(t, "catalog-on-one-disk", list[0].Kind, "kind of the problem")
}

func TestACompleteBackupOnAnyDiskEndsTheProblemOfAnIncompleteOne(t *testing.T) {
	w := newWorld(t)
	w.storeOn(0, day)
	w.node(0).HalfBackup.Time, w.node(0).LocalStatisticsBackup = now.Add(-time.Minute), now

	assert.Empty(t, w.list(Scope{Cluster: true}), "problems")
}
