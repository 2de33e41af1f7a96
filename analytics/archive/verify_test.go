package archive

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// flipBit damages a file without changing its size, and returns its new content. A second call repairs it.
func flipBit(t *testing.T, name string, at int) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	content[at] ^= 1
	require.NoError(t, os.WriteFile(name, content, 0o600))
	return content
}

func TestStoreAndArchiveHealEachOther(t *testing.T) {
	h := oldHistory(t)
	to, dir := newDirectory(t)
	start := func() *Archive {
		require.NoError(t, h.VerifyFiles(t.Context()))
		a := newArchive(t, to, "n1", h, 0)
		syncAt(t, a, 0)
		return a
	}
	start()
	path := h.MonthFiles()[0].Path
	local, archived := filepath.Join(h.MonthFilesDir(), path), filepath.Join(dir, path)

	for name, fault := range map[string]func(){
		"the store's file is damaged":   func() { flipBit(t, local, 20) },
		"the store's folder is deleted": func() { require.NoError(t, os.RemoveAll(h.MonthFilesDir())) },
		"the archive's file is damaged": func() { flipBit(t, archived, 20) },
	} {
		fault()
		a := start()
		require.NoError(t, check(t.Context(), dir), "%s: check of the archive", name)
		assert.Equal(t, "1 2 3", rowsOf(t, h.Store), "%s: rows in the store", name)
		assert.Empty(t, a.Status().Error, "%s: error in the status", name)
	}

	// If both copies are damaged, neither replaces the other, even if the store hasn't noticed its damage yet.
	damaged := map[string][]byte{local: flipBit(t, local, 20), archived: flipBit(t, archived, 30)}
	a := newArchive(t, to, "n1", h, 0)
	require.NoError(t, a.Sync(t.Context()))
	assert.True(t, h.Partial(), "the store lacks a file when both copies are damaged")
	assert.Contains(t, a.Status().Error, path, "error in the status when both copies are damaged")

	for name, want := range damaged {
		got, err := os.ReadFile(name)
		require.NoError(t, err, "a damaged file must not be deleted")
		assert.True(t, bytes.Equal(want, got), "the damaged file %s was replaced", name)
	}
}

func TestADamagedSealedFileIsReportedUntilItIsPutBack(t *testing.T) {
	h, to, dir := sealedArchive(t)
	a := newArchive(t, to, "n1", h, nodeRetention)
	syncAt(t, a, afterGrace)
	name := a.sealed[daysAgo(400).Format(monthLayout)].Files[0].Name

	flipBit(t, filepath.Join(dir, name), 20)
	a.opts.Now = func() time.Time { return time.Now().Add(afterGrace + 2*oneDay) }
	for range 2 {
		require.NoError(t, a.Sync(t.Context()))
		if !strings.Contains(a.Status().Error, name) {
			t.Errorf("the file isn't named: %+v", a.Status())
		}
	}

	flipBit(t, filepath.Join(dir, name), 20)
	syncAt(t, a, afterGrace+2*oneDay)
	if a.Status().Error != "" {
		t.Errorf("afterwards: %+v, want no error", a.Status())
	}
}

func TestADamagedDayOfTheTableIsWrittenAgain(t *testing.T) {
	h := historyUpTo(t, 1)
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)

	copies, err := to.List(t.Context(), daysDir)
	require.NoError(t, err)
	for name, object := range copies {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), make([]byte, object.Size), 0o600))
	}
	syncAt(t, newArchive(t, to, "n1", h, 0), 0)
	expectTable(t, "after a restart", dir, "1")
}

func TestFilesThatACrashLeftUnfinishedAreDeleted(t *testing.T) {
	dir := t.TempDir()
	left := filepath.Join(dir, unfinished+"1")
	require.NoError(t, os.WriteFile(left, []byte("events"), 0o600))
	require.NoError(t, os.Chtimes(left, time.Now(), time.Now()))

	a := newArchive(t, directory(dir), "n1", &fakeStore{dir: t.TempDir()}, 0)
	for _, after := range []time.Duration{0, 2 * oneDay} {
		syncAt(t, a, after)
		if _, err := os.Stat(left); (err == nil) != (after == 0) {
			t.Errorf("after %v: Stat returned %v; want %s to exist: %v", after, err, left, after == 0)
		}
	}
}

// badSector is a destination that fails to read one file.
type badSector struct {
	Destination
	name string
}

func (b badSector) Get(ctx context.Context, name string, w io.Writer) error {
	if name == b.name {
		return syscall.EIO
	}
	return b.Destination.Get(ctx, name, w)
}

func TestAFileOnABadSectorIsWrittenAgain(t *testing.T) {
	months := &fakeStore{dir: t.TempDir()}
	months.add(t, 0, 80)
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", months, 0), 0)

	name := months.list[0].Path
	flipBit(t, filepath.Join(dir, name), 20)
	syncAt(t, newArchive(t, badSector{to, name}, "n1", months, 0), 0)
	months.check(t, to)
}

func TestVerificationContinuesWithTheNextFileAfterARestart(t *testing.T) {
	const dailyBytes = 64_000_000 // see [store.NextToVerify]
	months := &fakeStore{dir: t.TempDir()}
	months.add(t, 0, dailyBytes)
	months.add(t, 1, 80)
	to, dir := newDirectory(t)
	syncAt(t, newArchive(t, to, "n1", months, 0), 0)

	flipBit(t, filepath.Join(dir, months.list[1].Path), 20)
	for range months.list {
		syncAt(t, newArchive(t, to, "n1", months, 0), 0)
	}
	months.check(t, to)
}
