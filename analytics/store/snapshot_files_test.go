package store

import (
	"bytes"
	"io"
	"os"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// backUp returns the snapshot for a backup.
func backUp(t *testing.T, s *Store) ([]byte, status.Contents) {
	t.Helper()
	path, contents, err := s.SnapshotWithFiles(t.Context())
	require.NoError(t, err)
	snapshot, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.Remove(path))
	return snapshot, contents
}

// unpacked returns the options of a store that [Unpack] has made from a backup of s.
func unpacked(t *testing.T, s *Store) Options {
	t.Helper()
	snapshot, contents := backUp(t, s)
	o := Options{Dir: t.TempDir(), Threads: 1, Clock: trusted}
	require.NoError(t, Unpack(t.Context(), o, bytes.NewReader(snapshot), contents))
	return o
}

func TestABackupCarriesOnlyFilesWhoseRowsAreAllValid(t *testing.T) {
	erase := func(t *testing.T, s *Store) {
		c := newCatalog(t)
		c.must(catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "a", Variable: "email"}})
		c.tell(s)
	}

	spring := springStore(t, Options{})
	mustClose(t, spring)

	for name, c := range map[string]struct {
		change           func(*testing.T, *Store)
		versions, months string
	}{
		"no change": {versions: "1 2 3 4 5 6", months: "Mar Apr May"},
		"a late row": {versions: "1 2 3 4 5 6 7", months: "Mar Apr May", change: func(t *testing.T, s *Store) {
			mustWrite(t, s, message(3, downloadOf("7", dayOf2024(4, 5))))
		}},
		"an expired row": {versions: "2 3 4 5 6", months: "Apr May", change: func(t *testing.T, s *Store) {
			s.opts.Retention = untilMidMarch()
			_, err := s.Expire(t.Context(), time.Now().AddDate(0, 0, 2))
			require.NoError(t, err)
		}},
		"a replaced row": {versions: "1 2 4 5 6 7", months: "Mar May", change: func(t *testing.T, s *Store) {
			correction := downloadOf("7", time.Now())
			correction.UniqueID = "order-7"
			mustWrite(t, s, message(3, correction))
		}},
		"an erasure that has begun": {versions: "1 2 3 4 5 6", months: "NULL", change: func(t *testing.T, s *Store) {
			erase(t, s)
			_, err := s.beginPass(t.Context())
			require.NoError(t, err)
		}},
		"a damaged file": {versions: "3 4 5 6", months: "Apr May", change: func(t *testing.T, s *Store) {
			damageFile(t, s, "a bit that DuckDB doesn't notice")
		}},
		"a file without a checksum": {versions: "1 2 3 4 5 6", months: "Mar May", change: func(t *testing.T, s *Store) {
			mustExec(t, s, `UPDATE archive_files SET sha256 = NULL WHERE month(oldest) = 4`)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := openCopy(t, spring)
			if c.change != nil {
				c.change(t, s)
			}

			restored := open(t, unpacked(t, s))
			expectRestored(t, restored, c.versions, c.months)
			expectSame(t, restored, s, hashOfAllRows, downloadsByDay)
			require.NoError(t, restored.VerifyFiles(t.Context()))
			assert.False(t, restored.Partial(), "the restored store lacks files")
		})
	}

	t.Run("a finished erasure", func(t *testing.T) {
		s := springStore(t, Options{})
		withVariable, err := os.ReadFile(s.folder.fileName(s.MonthFiles()[1].Path))
		require.NoError(t, err)
		erase(t, s)
		rejudge(t, s)

		snapshot, contents := backUp(t, s)
		assert.Positive(t, contents.RowsInFiles, "rows in carried files")
		assert.False(t, bytes.Contains(snapshot, withVariable), "the backup has the file with the variable")
		assert.False(t, bytes.Contains(snapshot, []byte("kim@example.org")), "the backup has the value")
		expectSame(t, open(t, unpacked(t, s)), s, hashOfAllRows)
	})
}

func TestABackupReportsADamagedFile(t *testing.T) {
	s := springStore(t, Options{})
	path, intact := damageFile(t, s, "a bit that DuckDB doesn't notice")
	_, contents := backUp(t, s)
	assert.True(t, contents.Partial, "the backup is marked as partial")
	require.NoError(t, s.HealFile(t.Context(), path, fetching(intact)))

	s.opts.Fault = once("copying", func() error {
		damageFile(t, s, "a bit that DuckDB doesn't notice")
		return nil
	})
	_, _, err := s.SnapshotWithFiles(t.Context())
	assert.ErrorIs(t, err, ErrDamaged, "damage after the files were verified")
	assert.Zero(t, dirSize(s.ExportDir()), "bytes left of the snapshot")
}

func TestABackupReadsFilesThatGotTheirChecksumLater(t *testing.T) {
	s := springStore(t, Options{})
	path, _ := damageFile(t, s, "a sector of the rows")
	sum, err := checksumOf(s.folder.fileName(path))
	require.NoError(t, err)
	mustExec(t, s, `UPDATE archive_files SET version = 12, sha256 = `+sqltext.Quote(sum)+` WHERE file = `+sqltext.Quote(path))

	_, _, err = restart(t, s).SnapshotWithFiles(t.Context())
	assert.ErrorContains(t, err, path)
}

func TestDamagedFilesOfABackupAreRefused(t *testing.T) {
	whole, contents := backUp(t, springStore(t, Options{}))
	flipped := slices.Clone(whole)
	flipped[contents.FilesOffset+10] ^= 1
	failure := fail()

	for name, c := range map[string]struct {
		snapshot io.Reader
		want     error
	}{
		"a wrong bit":         {bytes.NewReader(flipped), ErrDamaged},
		"without files":       {bytes.NewReader(whole[:contents.FilesOffset]), ErrSnapshot},
		"without a last byte": {bytes.NewReader(whole[:len(whole)-1]), ErrSnapshot},
		"with another byte":   {bytes.NewReader(append(slices.Clone(whole), 0)), ErrSnapshot},
		"an error at the end": {io.MultiReader(bytes.NewReader(whole), iotest.ErrReader(failure)), failure},
	} {
		o := Options{Dir: t.TempDir(), Threads: 1}
		assert.ErrorIs(t, Unpack(t.Context(), o, c.snapshot, contents), c.want, name)
		assert.NoDirExists(t, o.incomingDir(), name)
	}
}

func TestCarriedFilesAreMergedWithLaterChanges(t *testing.T) {
	s := springStore(t, Options{})
	backup, before := unpacked(t, s), s.MonthFiles()

	correction := downloadOf("7", time.Now())
	correction.UniqueID = "order-7"
	mustWrite(t, s, message(3, correction))
	damageFile(t, s, "a sector of the rows")

	s = restoreInto(t, s, backup)
	expectRestored(t, s, "1 2 4 5 6 7", "Mar May")
	assert.Equal(t, before[0].SHA256, s.MonthFiles()[0].SHA256, "checksum of the restored file")
	assert.NotEqual(t, before[0].Path, s.MonthFiles()[0].Path, "an interrupted installation tells the stores apart by these paths")
}
