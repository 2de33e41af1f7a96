package archive

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
)

// openableBucket is a private bucket that a test can make public.
type openableBucket struct {
	*s3test.Server
	url, dir string
}

func newOpenableBucket(t *testing.T) openableBucket {
	dir := filepath.Join(t.TempDir(), "events")
	require.NoError(t, os.Mkdir(dir, 0o700))

	objects := s3test.New(filepath.Dir(dir))
	service := httptest.NewServer(objects)
	t.Cleanup(service.Close)
	return openableBucket{objects, service.URL + "/events?region=r", dir}
}

func (b openableBucket) open(t *testing.T) Destination {
	to, err := Bucket{b.url, "key", "secret"}.Open(nil)
	require.NoError(t, err)
	return to
}

func TestNothingIsWrittenToAPublicBucket(t *testing.T) {
	b := newOpenableBucket(t)
	b.Public.Store(true)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	withoutKeys, err := Open(b.url, "")
	require.NoError(t, err)
	m := &fakeStore{dir: t.TempDir()}
	m.add(t, 3, 800)

	for name, to := range map[string]Destination{"with keys": b.open(t), "without keys": withoutKeys} {
		a := newArchive(t, to, "n1", m, 0)
		require.ErrorIs(t, Probe(t.Context(), a.opts), ErrPublic, name)
		require.ErrorIs(t, a.Sync(t.Context()), ErrPublic, name)
		assert.True(t, a.Status().IsPublic, name)

		export := newExport(t, &fakeExports{rows: map[string]int64{"acme": 1}}, to, fixedClock(noon))
		require.ErrorIs(t, export.Once(t.Context()), ErrPublic, name)
		assert.Empty(t, listFiles(t, b.dir), name)
	}

	inPrivateNetwork, err := Open(b.url+"&private-network=true", "")
	require.NoError(t, err)
	require.NoError(t, newArchive(t, inPrivateNetwork, "n1", m, 0).Sync(t.Context()))
	m.check(t, inPrivateNetwork)
}

func TestEventsExpireFromABucketThatBecomesPublic(t *testing.T) {
	b := newOpenableBucket(t)
	m := &fakeStore{dir: t.TempDir()}
	m.add(t, 3, 800) // April
	m.add(t, 4, 800)
	require.NoError(t, newArchive(t, b.open(t), "n1", m, 0).Sync(t.Context()))

	b.Public.Store(true)
	may := m.list[1].Path
	m.list = m.list[1:]
	m.add(t, 5, 800)
	a := newArchive(t, b.open(t), "n1", m, 24*time.Hour)
	a.opts.Clock = func(time.Time) (time.Time, error) { return time.Date(2026, 5, 9, 0, 0, 0, 0, time.UTC), nil }

	require.ErrorIs(t, a.Sync(t.Context()), ErrPublic)
	assert.Equal(t, []string{claimFile, may}, eventFiles(t, b.dir))

	b.Public.Store(false)
	require.NoError(t, a.Sync(t.Context()))
	assert.Empty(t, a.Status().Error)
	assert.False(t, a.Status().IsPublic)
	m.check(t, a.opts.Destination)
}

func TestOnlyARefusalShowsThatABucketIsPrivate(t *testing.T) {
	b := newOpenableBucket(t)
	for status, isPrivate := range map[int]bool{
		http.StatusForbidden: true, http.StatusBadRequest: true, http.StatusOK: true, // a sign-in page
		http.StatusServiceUnavailable: false, http.StatusTooManyRequests: false,
	} {
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") == "" {
				s3test.WriteError(w, status, "Answer")
				return
			}
			b.ServeHTTP(w, r)
		}))
		t.Cleanup(service.Close)

		err := replaceBytes(t.Context(), openableBucket{url: service.URL + "/events?region=r"}.open(t), "file", []byte("text"))
		assert.Equal(t, isPrivate, err == nil, "status %d: %v", status, err)
	}
}
