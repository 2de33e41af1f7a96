package restore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/node/datadir"
	"github.com/tallygate/tallygate/routing/event"
)

const (
	passphrase      = "correct horse battery"
	backupRetention = 900 * 24 * time.Hour
)

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)))
}

// storeWith opens the store in a directory, and adds a download for each of these messages of one stream.
func storeWith(t *testing.T, dir string, sequences ...uint64) *store.Store {
	t.Helper()
	s, err := store.Open(store.Options{Dir: dir, Threads: 1})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })

	for _, sequence := range sequences {
		at := time.Date(2026, 3, int(sequence), 0, 0, 0, 0, time.UTC)
		e := &event.Event{ID: event.NewID(at), Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: "p", Countable: true}
		_, err := s.Write(t.Context(), []store.Message{{Node: "n1", Incarnation: [16]byte{1}, Sequence: sequence, Events: []*event.Event{e}}})
		require.NoError(t, err)
	}
	return s
}

// catalogBackup returns a backup with this month's salt.
func catalogBackup(t *testing.T) []byte {
	t.Helper()
	return backupOf(t, catalog.NewStore().View())
}

// backupOf is catalogBackup for any catalog.
func backupOf(t *testing.T, view *catalog.View) []byte {
	t.Helper()
	var file bytes.Buffer
	salts := map[string][]byte{datadir.SaltAttachment + time.Now().UTC().Format("2006-01"): bytes.Repeat([]byte{7}, 32)}
	sealer := keys.NewSealer(keystest.New(t).Ring(t, "first", true))
	_, err := backup.Write(&file, view, sealer, backup.Options{Passphrase: passphrase, Now: time.Now(), Attachments: salts})
	require.NoError(t, err)
	return file.Bytes()
}

// fullBackup returns a backup with the downloads of messages 1 and 2.
func fullBackup(t *testing.T) []byte {
	t.Helper()
	return backupThatLacks(t, "")
}

// snapshot is the result of snapshotOfTwoDownloads.
var snapshot struct {
	mu       sync.Mutex // guards the rest
	database []byte
	contents status.Contents
}

// snapshotOfTwoDownloads returns the snapshot of a store with messages 1 and 2. All tests share it, and must not change it.
func snapshotOfTwoDownloads(t *testing.T) (database []byte, contents status.Contents) {
	t.Helper()
	snapshot.mu.Lock()
	defer snapshot.mu.Unlock()

	if snapshot.database == nil {
		path, contents, err := storeWith(t, t.TempDir(), 1, 2).Snapshot(t.Context())
		require.NoError(t, err)
		database, err := os.ReadFile(path)
		require.NoError(t, err)
		snapshot.database, snapshot.contents = database, contents
	}
	return snapshot.database, snapshot.contents
}

// backupThatLacks is fullBackup with a note about missing events.
func backupThatLacks(t *testing.T, lacks string) []byte {
	t.Helper()
	database, contents := snapshotOfTwoDownloads(t)
	description, err := json.Marshal(status.CopyInfo{Contents: contents, Lacks: lacks, Retention: new(backupRetention)})
	require.NoError(t, err)

	var file bytes.Buffer
	require.NoError(t, backup.WriteFull(&file, passphrase, backup.Full{Catalog: catalogBackup(t), Description: description, Database: bytes.NewReader(database)}))
	return file.Bytes()
}

func from(file []byte) Source {
	return Source{Location: "-", Stdin: bytes.NewReader(file), Passphrase: passphrase, FormerPassphrase: passphrase}
}

// filesOf returns the files and folders below a directory, with their contents.
func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path)
		files[path] = string(content)
		return err
	}))
	return files
}

func TestRestoreForgetsTheReadersOfTheOldCluster(t *testing.T) {
	dir := t.TempDir()
	readers := filepath.Join(dir, "spool", "readers.json")
	write(t, readers, "{}")

	r, err := Run(t.Context(), from(catalogBackup(t)), Target{Dir: dir})
	require.NoError(t, err)
	assert.True(t, r.HasSalt, "HasSalt")
	assert.True(t, r.HasCatalog, "HasCatalog")
	assert.False(t, r.HasStore, "HasStore")
	assert.Nil(t, r.Statistics, "Statistics")

	if exists(readers) {
		t.Error("the spool still keeps events for the old nodes")
	}
}

func TestRefusedBackupsChangeNothing(t *testing.T) {
	file, parent := fullBackup(t), t.TempDir()
	used := filepath.Join(parent, "used")
	_, err := Run(t.Context(), from(file), Target{Dir: used})
	require.NoError(t, err)
	write(t, filepath.Join(used, "spool", "readers.json"), "{}")
	require.NoError(t, os.Mkdir(filepath.Join(parent, "empty"), 0o700))
	before := filesOf(t, parent)

	cut := file[:len(file)-1]
	for _, name := range []string{"used", "empty", "new"} {
		_, err := Run(t.Context(), from(cut), Target{Dir: filepath.Join(parent, name), Replace: true})
		assert.ErrorIs(t, err, backup.ErrDamaged, "restore of a cut file into the %s directory", name)
	}
	_, err = Run(t.Context(), from(file), Target{Dir: used})
	assert.ErrorContains(t, err, "add --replace", "without Replace")

	if !maps.Equal(filesOf(t, parent), before) {
		t.Error("the directories have changed")
	}

	_, err = Check(t.Context(), from(cut))
	assert.ErrorIs(t, err, backup.ErrDamaged, "check of a cut file")

	c, err := Check(t.Context(), from(file))
	require.NoError(t, err, "check")
	assert.EqualValues(t, 2, c.Statistics.Downloads, "downloads in the checked backup")
	assert.Len(t, c.Salts, 1, "salts in the checked backup")
}

func TestEventsOfTheDirectoryAreKept(t *testing.T) {
	dir := t.TempDir()
	storeDir := filepath.Join(dir, "analytics")
	id, err := archive.DatabaseID(storeDir, store.DatabaseFile)
	require.NoError(t, err)
	s := storeWith(t, storeDir, 2, 3)
	_, err = s.MoveMonth(t.Context(), time.Now().AddDate(1, 0, 0))
	require.NoError(t, errors.Join(err, s.Close(t.Context())))

	r, err := Run(t.Context(), from(fullBackup(t)), Target{Dir: dir, Replace: true})
	require.NoError(t, err)
	summary, err := storeWith(t, storeDir).Summary(t.Context())
	require.NoError(t, err)
	assert.EqualValues(t, 3, summary.Downloads, "downloads in the merged store")
	assert.Equal(t, summary, r.Statistics.Summary, "summary that the restore reports")

	next, err := archive.DatabaseID(storeDir, store.DatabaseFile)
	require.NoError(t, err)
	assert.NotEqual(t, id, next, "the database needs a new ID, or it would replace the earlier one's files in an archive")

	assert.True(t, r.Merged, "the stores must be merged")
	assert.True(t, r.HasStore, "HasStore")
	assert.Empty(t, r.SetAside, "folder that was set aside")
	require.NotNil(t, r.Retention, "retention")
	assert.Equal(t, backupRetention, *r.Retention, "retention")

	ofCatalog, ofStatistics := datadir.LastBackup(dir)
	assert.WithinDuration(t, r.CatalogTime, ofCatalog, 0, "time of the catalog's last backup")
	assert.WithinDuration(t, r.CatalogTime, ofStatistics, 0, "time of the last backup of the statistics")
}

func TestEventsOfAMissingFileThatTheBackupLacksAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		inFile, late []uint64
		want         map[string]int64
	}{
		"the backup has them":        {inFile: []uint64{1, 2}, late: []uint64{3}},
		"it lacks two":               {inFile: []uint64{1, 2, 3, 4}, want: map[string]int64{"2026-03": 2}},
		"late events don't hide one": {inFile: []uint64{1, 2, 3}, late: []uint64{4, 5}, want: map[string]int64{"2026-03": 1}},
	} {
		dir := t.TempDir()
		storeDir := filepath.Join(dir, "analytics")
		s := storeWith(t, storeDir, c.inFile...)
		_, err := s.MoveMonth(t.Context(), time.Now().AddDate(1, 0, 0))
		require.NoError(t, errors.Join(err, s.Close(t.Context())))
		require.NoError(t, storeWith(t, storeDir, c.late...).Close(t.Context()))
		require.NoError(t, os.RemoveAll(s.MonthFilesDir()))

		r, err := Run(t.Context(), from(fullBackup(t)), Target{Dir: dir, Replace: true})
		require.NoError(t, err)
		if !maps.Equal(r.GivenUp, c.want) {
			t.Errorf("%s: given up %v, want %v", name, r.GivenUp, c.want)
		}
	}
}

func TestADamagedMonthFileThatTheBackupCannotReplaceIsKept(t *testing.T) {
	dir := t.TempDir()
	s := storeWith(t, filepath.Join(dir, "analytics"), 1, 2, 3)
	_, err := s.MoveMonth(t.Context(), time.Now().AddDate(1, 0, 0))
	require.NoError(t, err)
	name := s.MonthFiles()[0].Path
	require.NoError(t, s.Close(t.Context()))
	write(t, filepath.Join(s.MonthFilesDir(), name), "most rows")

	r, err := Run(t.Context(), from(fullBackup(t)), Target{Dir: dir, Replace: true})
	require.NoError(t, err)
	kept, err := os.ReadFile(filepath.Join(r.DamagedFiles, name))
	require.NoError(t, err, "the damaged file must be kept")
	assert.Equal(t, "most rows", string(kept), "content of the damaged file")
}

func TestARestoreKeepsTheRetentionThatOnlyTheSpoolKnows(t *testing.T) {
	dir := t.TempDir()
	id, err := datadir.NodeID(dir)
	require.NoError(t, err)
	readers := fmt.Sprintf(`{%q: {"told": "2026-03-01T00:00:00Z", "retention": %d}}`, id, backupRetention)
	write(t, filepath.Join(dir, "spool", "readers.json"), readers)

	r, err := Run(t.Context(), from(catalogBackup(t)), Target{Dir: dir, Replace: true})
	require.NoError(t, err)
	require.NotNil(t, r.Retention, "Retention")
	assert.Equal(t, backupRetention, *r.Retention, "Retention")
}

func TestAFileOnTheSameDiskProvesACopyElsewhereOnlyOnANewServer(t *testing.T) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "daily.backup")
	write(t, file, string(catalogBackup(t)))

	for _, isNew := range []bool{true, false} {
		_, err := Run(t.Context(), Source{Location: file, Passphrase: passphrase}, Target{Dir: dir, Replace: true})
		require.NoError(t, err)
		if at, _ := datadir.LastLocalBackup(dir); at.IsZero() != isNew {
			t.Errorf("new server: %t; the last local backup is of %v", isNew, at)
		}
	}
}

func TestABackupFromElsewhereIsNeverRecordedAsLocal(t *testing.T) {
	dir := t.TempDir()

	for _, server := range []string{"a new server", "a used server"} {
		_, err := Run(t.Context(), from(catalogBackup(t)), Target{Dir: dir, Replace: true})
		require.NoError(t, err)
		if at, _ := datadir.LastLocalBackup(dir); !at.IsZero() {
			t.Errorf("%s has a local backup of %v, want none", server, at)
		}
	}
}

func TestStatisticsReplaceADamagedDatabase(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "analytics", store.DatabaseFile), strings.Repeat("damaged", 5000))
	write(t, filepath.Join(dir, "cluster.key"), "stays")
	write(t, filepath.Join(dir, "analytics", archive.LeftoversFile), "null")
	earlier := filepath.Join(dir, "analytics", asidePrefix+"20260301T000000Z", store.DatabaseFile)
	write(t, earlier, "stays")

	source := from(fullBackup(t))
	source.StatisticsOnly = true
	r, err := Run(t.Context(), source, Target{Dir: dir})
	require.NoError(t, err)
	key, _ := os.ReadFile(filepath.Join(dir, "cluster.key"))
	assert.Equal(t, "stays", string(key), "cluster key")
	assert.Nil(t, r.Catalog, "the catalog must not be restored")

	if exists(filepath.Join(r.SetAside, archive.LeftoversFile)) {
		t.Error("the list of former archives was set aside")
	}
	assert.FileExists(t, earlier, "what an earlier restore has set aside must stay in place")
	assert.FileExists(t, filepath.Join(dir, "analytics", retention.File), "the retention must stay in place")

	assert.False(t, r.Merged, "a damaged database must not be merged")
	assert.EqualValues(t, 2, r.Statistics.Downloads, "restored downloads")
	assert.FileExists(t, filepath.Join(r.SetAside, store.DatabaseFile), "the damaged database must be set aside")
}

func TestNodeDoesNotStartInPlaceOfAnInterruptedRestore(t *testing.T) {
	dir := t.TempDir()
	left := filepath.Join(dir, stagingFolder, store.DatabaseFile)
	write(t, left, "half")
	assert.ErrorContains(t, CheckFinished(dir), "run `tallygate restore` again", "in a new directory")

	_, err := Run(t.Context(), from(fullBackup(t)), Target{Dir: dir})
	require.NoError(t, err)
	write(t, left, "half")
	require.NoError(t, CheckFinished(dir), "in the directory of a node")
	assert.NoFileExists(t, left, "in the directory of a node")
}

func TestAnInterruptedRestoreIsNoticedOnTheStoresOwnDisk(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, storeFolder, stagingFolder, store.DatabaseFile), "half")

	assert.ErrorContains(t, CheckFinished(dir), "run `tallygate restore` again")
}

func TestAnInterruptedRestoreIsNoticedAfterItHasSavedTheNodeID(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, stagingFolder, store.DatabaseFile), "whole")
	_, err := datadir.NodeID(dir)
	require.NoError(t, err)

	assert.ErrorContains(t, CheckFinished(dir), "run `tallygate restore` again")
}

func TestOnlyTheDamagedStoreIsSetAside(t *testing.T) {
	dir := t.TempDir()
	storeDir := filepath.Join(dir, storeFolder)
	write(t, filepath.Join(storeDir, store.DatabaseFile), strings.Repeat("damaged", 5000))
	write(t, filepath.Join(storeDir, store.HoldFile), "an archive")
	write(t, filepath.Join(storeDir, "lost+found", "1"), "")

	_, err := Run(t.Context(), from(fullBackup(t)), Target{Dir: dir})
	require.NoError(t, err)

	assert.FileExists(t, filepath.Join(storeDir, store.HoldFile))
	assert.DirExists(t, filepath.Join(storeDir, "lost+found"))
}

func TestNodeRemovesTheBackupThatAKilledRestoreWasMerging(t *testing.T) {
	dir := t.TempDir()
	left := filepath.Join(dir, storeFolder, store.IncomingFolder, store.DatabaseFile)
	write(t, left, "a value that was erased later")

	require.NoError(t, CheckFinished(dir))
	assert.NoFileExists(t, left)
}

func TestOnlyACompleteBackupFillsGaps(t *testing.T) {
	for lacks, firstMissing := range map[string]uint64{"": 3, "its beginning": 1} {
		dir := t.TempDir()
		require.NoError(t, storeWith(t, filepath.Join(dir, "analytics"), 9).Close(t.Context()))
		path := filepath.Join(dir, "analytics", peers.GapsFile)
		write(t, path, `[{"node":"n1","from":1,"to":9}]`)

		_, err := Run(t.Context(), from(backupThatLacks(t, lacks)), Target{Dir: dir, Replace: true})
		require.NoError(t, err)

		gaps, err := peers.OpenGaps(path)
		require.NoError(t, err)
		got := gaps.List()
		require.Len(t, got, 1, "gaps if the backup lacks %q", lacks)
		assert.Equal(t, firstMissing, got[0].From, "start of the gap if the backup lacks %q", lacks)
		assert.EqualValues(t, 9, got[0].To, "end of the gap if the backup lacks %q", lacks)
	}
}

func TestAFailedRestoreNamesTheStepAndTheFile(t *testing.T) {
	file := fullBackup(t)
	for name, step := range map[string]string{
		"node.id":                   "read the node's ID",
		"last-backup":               "record the time of the backup",
		"last-backup-of-statistics": "install the statistics",
	} {
		dir := t.TempDir()
		blocked := filepath.Join(dir, name)
		require.NoError(t, os.Mkdir(blocked, 0o700))

		_, err := Run(t.Context(), from(file), Target{Dir: dir})
		require.ErrorContains(t, err, step+": ", "a folder in place of %s", name)
		assert.Equal(t, 1, strings.Count(err.Error(), blocked), "mentions of the path of %s in %q", name, err)
	}

	missing := filepath.Join(t.TempDir(), "daily.backup")
	_, err := Check(t.Context(), Source{Location: missing})
	require.ErrorIs(t, err, fs.ErrNotExist, "a missing file")
	assert.Regexp(t, "^"+regexp.QuoteMeta("read the backup: open "+missing), err.Error(), "a missing file")
}
