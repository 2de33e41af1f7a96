package archive

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
)

func expectNamedOnce(t *testing.T, err, cause error, name string) {
	t.Helper()
	require.ErrorIs(t, err, cause, name)
	assert.Equal(t, 1, strings.Count(err.Error(), name), "occurrences of %s in the error %q", name, err)
}

func TestAnUnreadableFileIsNamedOnce(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, listFile), 0o700))
	_, err := OpenBackup(t.Context(), dir, "")
	expectNamedOnce(t, err, syscall.EISDIR, listFile)

	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s3test.WriteError(w, http.StatusForbidden, "AccessDenied")
	}))
	defer bucket.Close()
	_, err = OpenBackup(t.Context(), bucket.URL+"/events?region=test", "")
	expectNamedOnce(t, err, fs.ErrPermission, listFile)
}

func TestARefusedWriteNamesItsFileOnce(t *testing.T) {
	for _, refused := range []string{claimFile, "owner=acme/", restoreDir + "totals-", listFile} {
		dir, _ := newDirectory(t)
		to := &hookedDestination{dir, func(name string) error {
			if strings.HasPrefix(name, refused) {
				return errTest
			}
			return nil
		}}
		m := &fakeStore{dir: t.TempDir()}
		m.add(t, 1, 80)

		expectNamedOnce(t, newArchive(t, to, "n1", m, 0).Sync(t.Context()), errTest, refused)
	}
}
