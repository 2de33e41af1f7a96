package e2e

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestHTTP2Floods sends frames that are cheap for the client and expensive for the server. The node
// must close the connection or handle them at low cost, and keep serving other clients.
func TestHTTP2Floods(t *testing.T) {
	t.Parallel()
	harness.Long(t, "sends floods")
	authority := harness.NewAuthority(t)
	cert, key := authority.Issue("get.acme.test")
	n := harness.StartNode(t, "--gateway-tls-listen", "127.0.0.1:0", "--gateway-tls-cert", cert, "--gateway-tls-key", key)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // a registry that never responds
	require.NoError(t, err)
	defer silent.Close()
	n.Apply(hostileCatalog(silent.Addr().String()))
	before := n.PeakMemory()

	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	header := func(fields ...string) []byte {
		block.Reset()
		for i := 0; i < len(fields); i += 2 {
			require.NoError(t, encoder.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1], Sensitive: true}))
		}
		return bytes.Clone(block.Bytes())
	}
	request := header(":method", "GET", ":scheme", "https", ":authority", "get.acme.test", ":path", "/v2/acme/app/manifests/1")
	more := header("x", strings.Repeat("a", 8000))
	for _, tt := range []struct {
		name  string
		close bool // the server must close the connection
		limit int  // how often to send the frames
		send  func(f *http2.Framer, i int) error
	}{
		{name: "canceled requests (CVE-2023-44487)", close: false, limit: 50000, send: func(f *http2.Framer, i int) error {
			stream := uint32(2*i + 1)
			if err := f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: request, EndStream: true, EndHeaders: true}); err != nil {
				return err
			}
			return f.WriteRSTStream(stream, http2.ErrCodeCancel)
		}},
		{name: "endless header (CVE-2023-45288)", close: true, limit: 10000, send: func(f *http2.Framer, i int) error {
			if i == 0 {
				return f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: request, EndStream: true})
			}
			return f.WriteContinuation(1, false, more)
		}},
		{name: "pings without reading the responses (CVE-2019-9512)", close: true, limit: 5000000, send: func(f *http2.Framer, _ int) error {
			return f.WritePing(false, [8]byte{})
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			conn, err := tls.Dial("tcp", n.GatewayTLS, &tls.Config{RootCAs: authority.ClientConfig().RootCAs, ServerName: "get.acme.test", NextProtos: []string{"h2"}})
			require.NoError(t, err)
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(harness.Patience))
			_, err = io.WriteString(conn, http2.ClientPreface)
			require.NoError(t, err)
			framer := http2.NewFramer(conn, conn)
			err = framer.WriteSettings()
			sent := 0
			for ; err == nil && sent < tt.limit; sent++ {
				err = tt.send(framer, sent)
			}
			isOpen := err == nil || strings.Contains(err.Error(), "timeout")
			if tt.close && isOpen {
				t.Errorf("the connection is still open after %d frames: %v", sent, err)
			}
			if resp := n.Get("GET", "get.acme.test", "/dl/1/linux.tgz"); resp.StatusCode != 302 {
				t.Errorf("other client: got %s, want 302", resp.Status)
			}
		})
	}
	if grown := n.PeakMemory() - before; grown > 256<<20 {
		t.Errorf("the floods used %d MB of memory", grown>>20)
	}
}
