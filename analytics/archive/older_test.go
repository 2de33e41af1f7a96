package archive

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

// historyUpTo returns the store of the node n1 after some downloads.
func historyUpTo(t *testing.T, downloads int) *history {
	h := newHistory(t, "n1", store.Options{})
	for range downloads {
		h.download("p", daysAgo(1), "")
	}
	return h
}

func TestAnOldImageOverwritesNothing(t *testing.T) {
	to, dir := newDirectory(t)
	newer, image := historyUpTo(t, 3), historyUpTo(t, 1)
	syncAt(t, newArchive(t, to, "n1", newer, 0), 0)

	for range 2 { // the image is put back a second time, with its old ID
		a := newArchive(t, to, "n1", image, 0)
		syncAt(t, a, 0)
		id := a.opts.Database
		syncAt(t, a, 0)

		assert.NotEqual(t, firstDatabase, id, "the old image must get a new database ID")
		assert.Equal(t, id, a.opts.Database, "database ID after the second round")
		assert.Len(t, a.Status().Unmerged, 1, "unmerged months")
	}
	expectRestored(t, "after going back", dir, figures(t, newer.Store))
}

func TestAnOldCopyOfTheArchiveWithNewFileTimesIsUpdated(t *testing.T) {
	h := newHistory(t, "n1", store.Options{})
	h.download("p", daysAgo(3), "")
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)

	h.download("p", daysAgo(3), "")
	h.age()
	putBack := time.Now().Add(2 * clockSkew)
	for _, name := range listFiles(t, dir) {
		require.NoError(t, os.Chtimes(filepath.Join(dir, name), putBack, putBack))
	}

	syncAt(t, newArchive(t, to, "n1", h, 0), 0)
	expectRestored(t, "after a round", dir, figures(t, h.Store))
}

func TestSkippedMessagesDoNotReplaceRowsThatARestoreLeftOut(t *testing.T) {
	gaps := func() []ingest.Gap { return []ingest.Gap{{Node: "n1", From: 3, To: 6}} }
	r := &round{Archive: &Archive{opts: Options{Gaps: gaps}}, positions: []store.Position{{Node: "n1", Sequence: 9}}}

	for sequence, want := range map[uint64]bool{2: true, 4: false, 10: false} {
		if got := r.hasCaughtUp([]store.Position{{Node: "n1", Sequence: sequence}}); got != want {
			t.Errorf("has message %d: %t, want %t", sequence, got, want)
		}
	}
}

func TestAStoreThatCatchesUpKeepsItsID(t *testing.T) {
	to, _ := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", historyUpTo(t, 2), 0), 0)

	image := historyUpTo(t, 1)
	a := newArchive(t, to, "n1", image, 0)
	a.opts.Await = func(context.Context) status.Shortfall { return status.Shortfall{Lacks: "events of node n1"} }
	assert.ErrorIs(t, a.Sync(t.Context()), errCatchingUp, "while another node has the events")

	a.opts.Await = func(context.Context) status.Shortfall {
		image.download("p", daysAgo(1), "")
		return status.Shortfall{}
	}
	syncAt(t, a, 0)
	if a.opts.Database != firstDatabase {
		t.Error("the store took a new ID, although the spool had its events")
	}

	a.opts.Gaps = func() []ingest.Gap { return []ingest.Gap{{Node: "n1", From: 2, To: 3}} }
	syncAt(t, a, 0)
	if a.opts.Database == firstDatabase {
		t.Error("the store kept its ID, although it has skipped an event that the archive has")
	}
}

func TestANewDatabaseInheritsTheRetentionOfItsArchive(t *testing.T) {
	to, dir := newDirectory(t)
	lost := historyUpTo(t, 0)
	lost.download("p", daysAgo(900), "")
	syncAt(t, newArchive(t, to, "n1", lost, 0), 0)

	a := ofNextDatabase(t, to, historyUpTo(t, 0), retention.Default)
	syncAt(t, withSettings(a, retention.Settings{Delay: time.Hour}), oneDay)
	expectRestored(t, "after a start without the setting", dir, figures(t, lost.Store))
}

func TestUnmergedFilesDoNotExpire(t *testing.T) {
	to, dir := newDirectory(t)
	lost := historyUpTo(t, 0)
	lost.download("p", daysAgo(900), "") // as after an import, before the day expires
	syncAt(t, newArchive(t, to, "n1", lost, retention.Default), 0)

	next := ofNextDatabase(t, to, historyUpTo(t, 0), retention.Default)
	syncAt(t, next, oneDay)
	expectRestored(t, "after a round of the next database", dir, figures(t, lost.Store))

	require.NoError(t, os.Remove(filepath.Join(dir, listFile)))
	syncAt(t, next, 2*oneDay)
	expectRestored(t, "after the loss of the list", dir, figures(t, lost.Store))
}

func TestANewerCatalogIsKeptUnderAnotherName(t *testing.T) {
	to, dir := newDirectory(t)
	for _, version := range []int{7, 3, 3, 4} {
		a := newArchive(t, to, "n1", &fakeStore{dir: t.TempDir()}, 0)
		a.opts.Passphrase, a.opts.Catalog = "long enough", &fakeCatalog{cluster: "c1", version: version}
		syncAt(t, a, 0)
	}

	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	var kept string
	for name := range b.OtherCatalogs() {
		content, err := to.Read(t.Context(), name)
		require.NoError(t, err)
		kept += string(content)
	}
	if kept != "version 7 for long enough" {
		t.Errorf("kept: %q, want version 7", kept)
	}
}

func TestANewerCatalogIsReportedUntilItIsRestored(t *testing.T) {
	to, _ := newDirectory(t)
	for _, start := range []struct {
		name       string
		catalog    fakeCatalog
		isReported bool
	}{
		{"at first", fakeCatalog{cluster: "c1", version: 7}, false},
		{"from the image", fakeCatalog{cluster: "c1", version: 3}, true},
		{"after further changes", fakeCatalog{cluster: "c1", version: 9}, true},
		{"after the restore", fakeCatalog{cluster: "c2", version: 8}, false},
	} {
		a := newArchive(t, to, "n1", &fakeStore{dir: t.TempDir()}, 0)
		a.opts.Passphrase, a.opts.Catalog = "long enough", &start.catalog
		syncAt(t, a, 0)

		if got := a.Status().NewerCatalog; (got != "") != start.isReported {
			t.Errorf("%s, the newer catalog is %q", start.name, got)
		}
	}
}

func TestADamagedIDIsReplaced(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, store.DatabaseFile), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, idFile), []byte("01x3abcd"), 0o600))

	id, err := DatabaseID(dir, store.DatabaseFile)
	require.NoError(t, err)
	assert.Regexp(t, validID, id)
}

func TestAStoreThatNeverCatchesUpIsArchivedUnderANewID(t *testing.T) {
	to, _ := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", historyUpTo(t, 2), 0), 0)

	a := newArchive(t, to, "n1", historyUpTo(t, 1), 0)
	a.opts.Await = func(context.Context) status.Shortfall { return status.Shortfall{Lacks: "events of node n1"} }
	a.started = a.started.Add(-catchUpTime)
	syncAt(t, a, 0)
	if a.opts.Database == firstDatabase {
		t.Error("the store kept its ID")
	}
}

func TestAnOldImageKeepsTheArchivesCatalogEvenWithAHigherVersion(t *testing.T) {
	to, _ := newDirectory(t)
	start := func(downloads, version int) *Archive {
		a := newArchive(t, to, "n1", historyUpTo(t, downloads), 0)
		a.opts.Passphrase, a.opts.Catalog = "long enough", &fakeCatalog{cluster: "c1", version: version}
		syncAt(t, a, 0)
		return a
	}
	start(2, 7)

	image := start(1, 9) // its catalog was changed before the first round
	kept, err := to.Read(t.Context(), image.Status().NewerCatalog)
	require.NoError(t, err, "reading the kept catalog")
	assert.Equal(t, "version 7 for long enough", string(kept), "kept catalog")
}
