package archive

import (
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
)

func expectNamedOnce(t *testing.T, err, cause error, name string) {
	t.Helper()
	if !errors.Is(err, cause) || strings.Count(err.Error(), name) != 1 {
		t.Errorf("got %v, want %q with %s once", err, cause, name)
	}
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
