package golive

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const (
	bucketURL = "https://" + storage + "/backups/gateway"
	accessKey = "ACMEBACKUPS"
	secretKey = "k3y/of+the/bucket"
)

// bucket is a real S3 server behind a proxy for HTTPS.
type bucket struct {
	requests, writes clients

	t                *testing.T
	time             *harness.Timeline
	address          string
	root, attributes string // directories
	server           *harness.Process
}

func startBucket(t *testing.T, network *harness.Network, authority *harness.Authority, timeline *harness.Timeline) *bucket {
	b := &bucket{t: t, time: timeline, address: harness.FreeAddress(t), root: t.TempDir(), attributes: t.TempDir()}
	require.NoError(t, os.Mkdir(b.root+"/backups", 0o700))
	b.acceptOnly(secretKey)

	network.Serve(authority, storage, &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			b.requests.add(r.In.RemoteAddr)
			r.Out.URL.Scheme, r.Out.URL.Host = "http", b.address
		},
		ModifyResponse: b.noteWrite,
		ErrorLog:       log.New(io.Discard, "", 0),
	})
	return b
}

// noteWrite counts a stored object, and gives it the timeline's date, because the server reports the times of its files.
func (b *bucket) noteWrite(resp *http.Response) error {
	if resp.Request.Method != http.MethodPut || resp.StatusCode != http.StatusOK {
		return nil
	}

	b.writes.add(resp.Request.RemoteAddr)
	return os.Chtimes(filepath.Join(b.root, resp.Request.URL.Path), b.time.Now(), b.time.Now())
}

// acceptOnly starts or restarts the server with a secret key.
func (b *bucket) acceptOnly(secret string) {
	if b.server != nil {
		b.server.Kill()
	}

	program, err := harness.LookPath("versitygw")
	require.NoError(b.t, err)
	b.server = b.time.Start(nil, "the S3 server", program,
		program, "--quiet", "--port", b.address, "--access", accessKey, "--secret", secret, "posix", "--sidecar", b.attributes, b.root)

	harness.WaitFor(b.t, "the S3 server", func() error {
		b.server.Alive()
		conn, err := net.Dial("tcp", b.address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
