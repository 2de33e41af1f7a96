package archive

import (
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestBucketAddresses(t *testing.T) {
	credentials := filepath.Join(t.TempDir(), "credentials")
	require.NoError(t, os.WriteFile(credentials, []byte("[default]\naws_access_key_id = key\naws_secret_access_key = secret\n"), 0o600))
	for url, want := range map[string]string{
		"https://s3.acme.test/logs?region=eu-1":                              "https://s3.acme.test/logs/day",
		"https://oss-cn-hangzhou.aliyuncs.com/logs/a?region=oss-cn-hangzhou": "https://logs.oss-cn-hangzhou.aliyuncs.com/a/day",
		"https://cos.ap-guangzhou.myqcloud.com/logs-1?region=x&lookup=host":  "https://logs-1.cos.ap-guangzhou.myqcloud.com/day",
	} {
		b, err := openBucket(url, credentials)
		require.NoError(t, err)
		signed, err := b.client.PresignedGetObject(t.Context(), b.name, b.prefix+"day", time.Hour, nil)
		require.NoError(t, err)
		if got, _, _ := strings.Cut(signed.String(), "?"); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

func TestFilesAreAddedToServicesWithoutConditions(t *testing.T) {
	for _, status := range []int{http.StatusNotImplemented, http.StatusBadRequest} {
		_, credentials, dir := startS3(t, "logs")
		plain := s3test.New(filepath.Dir(dir))
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("If-None-Match") != "" {
				s3test.WriteError(w, status, "NotImplemented")
				return
			}
			if r.Method == http.MethodGet {
				s3test.WriteError(w, http.StatusForbidden, "AccessDenied")
				return
			}
			h := r.Header
			assert.Equal(t, "text/csv", h.Get("Content-Type"), "Content-Type")
			assert.NotEmpty(t, h.Get("Content-Md5"), "Content-Md5")
			assert.Contains(t, h.Get("Authorization"), "/eu-1/s3/", "the signature must name the region")

			plain.ServeHTTP(w, r)
		}))
		t.Cleanup(s.Close)
		b, err := openBucket(s.URL+"/logs?region=eu-1&"+trusted, credentials)
		require.NoError(t, err)
		err = b.Add(t.Context(), "day.csv", strings.NewReader("id"), 2)
		require.NoError(t, err, "Add to a service that answers conditions with %d", status)
		data, _ := os.ReadFile(filepath.Join(dir, "day.csv"))
		assert.Equal(t, "id", string(data), "file at a service that answers conditions with %d", status)

		if _, err := b.Read(t.Context(), "day.csv"); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("got %v for a forbidden read, want %v", err, fs.ErrPermission)
		}
	}
}

// startS3 starts an S3 server with an empty bucket for the duration of the test: the program in
// VERSITYGW, as `make e2e-full` does, or [s3test.Server]. It returns the host and port, a credentials file
// in the format of the AWS tools, and the directory of the bucket's objects.
func startS3(t *testing.T, bucket string) (address, credentials, dir string) {
	t.Helper()
	root := t.TempDir()
	dir = filepath.Join(root, bucket)
	require.NoError(t, os.Mkdir(dir, 0o700))
	credentials = filepath.Join(t.TempDir(), "credentials")
	require.NoError(t, os.WriteFile(credentials, []byte("[default]\naws_access_key_id = key\naws_secret_access_key = secret-secret\n"), 0o600))
	program := os.Getenv("VERSITYGW")
	if program == "" {
		fake := s3test.New(root)
		s := httptest.NewServer(fake)
		t.Cleanup(func() {
			if s.Close(); fake.Uploads() > 0 {
				t.Error("the parts of an upload are left, and paid for")
			}
		})
		return s.Listener.Addr().String(), credentials, dir
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	address = l.Addr().String()
	require.NoError(t, l.Close())
	// The sidecar keeps attributes where the file system can't.
	cmd := exec.Command(program, "--port", address, "--access", "key", "--secret", "secret-secret", "posix", "--sidecar", t.TempDir(), root)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	})
	testwait.For(t, "the S3 server listens", func() error {
		c, err := net.Dial("tcp", address)
		if err == nil {
			c.Close()
		}
		return err
	})
	return address, credentials, dir
}
