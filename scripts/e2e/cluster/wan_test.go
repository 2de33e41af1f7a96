package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestWANDelaysAndIsolatesRegions tests the network that the other tests use.
func TestWANDelaysAndIsolatesRegions(t *testing.T) {
	harness.Long(t, "waits for delayed and lost packets")
	wan := harness.NewWAN(t, "eu", "us")
	a, b, c := wan.Host("a", "eu", 11), wan.Host("b", "us", 11), wan.Host("c", "eu", 12)
	const serve = `import http.server; http.server.HTTPServer(("0.0.0.0", 80), http.server.BaseHTTPRequestHandler).serve_forever()`
	b.Start(t, "a server in us", nil, "python3", "-c", serve)
	c.Start(t, "a server in eu", nil, "python3", "-c", serve)

	// connect returns the duration of a TCP handshake, which is one round trip.
	connect := func(to *harness.Host) (time.Duration, error) {
		out, err := a.Try(nil, "python3", "-c", fmt.Sprintf(
			`import socket,time; t=time.time(); socket.create_connection(("%s",80),timeout=2); print("%%.6fs" %% (time.time()-t))`, to.Address))
		if err != nil {
			return 0, err
		}
		return time.ParseDuration(strings.TrimSpace(out))
	}
	harness.WaitFor(t, "the servers", func() error {
		_, err := connect(b)
		if err == nil {
			_, err = connect(c)
		}
		return err
	})
	wan.SetPath("eu", "us", harness.Path{Delay: 150 * time.Millisecond})
	d, err := connect(b)
	require.NoError(t, err, "connecting across regions")
	assert.GreaterOrEqual(t, d, 300*time.Millisecond, "time to connect across regions")

	harness.WaitFor(t, "a connection without delay within a region", func() error {
		d, err := connect(c)
		if err == nil && d >= 300*time.Millisecond {
			err = fmt.Errorf("it took %v", d)
		}
		return err
	})

	wan.Isolate("us", true)
	if d, err := connect(b); err == nil {
		t.Errorf("connected to an isolated region in %v", d)
	}
	wan.Isolate("us", false)
	if _, err := connect(b); err != nil {
		t.Errorf("after reconnecting: %v", err)
	}
}
