package faults

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// serveRaw accepts connections and calls respond after the first bytes of a request.
func serveRaw(t *testing.T, address string, respond func(net.Conn)) {
	t.Helper()
	l, err := net.Listen("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = conn.Read(make([]byte, 4<<10))
				respond(conn)
			}()
		}
	}()
}

// sendEndlessBody sends a body until the client closes the connection.
func sendEndlessBody(conn net.Conn) {
	_, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nTransfer-Encoding: chunked\r\n\r\n")
	chunk := fmt.Sprintf("%x\r\n%s\r\n", 64<<10, strings.Repeat("x", 64<<10))
	for err == nil {
		_, err = io.WriteString(conn, chunk)
	}
}

// TestDownloadsContinueWithBrokenOrigins requests images and projects from origins that are silent,
// endless or send invalid HTTP. The node must cancel these requests and use little memory, while
// downloads continue.
func TestDownloadsContinueWithBrokenOrigins(t *testing.T) {
	harness.NeedsSandbox(t)
	n := harness.StartNode(t)
	n.Apply(catalog)
	origins := []struct {
		name    string
		respond func(net.Conn)
	}{
		{"endless", sendEndlessBody},
		{"silent", func(conn net.Conn) { _, _ = conn.Read(make([]byte, 1)) }},
		{"slow", func(conn net.Conn) {
			for _, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\nX: "); err == nil; _, err = io.WriteString(conn, "a") {
				time.Sleep(50 * time.Millisecond)
			}
		}},
		{"garbage", func(conn net.Conn) { _, _ = io.WriteString(conn, strings.Repeat("\x00\xffgarbage", 1000)) }},
	}
	for i, origin := range origins {
		address := fmt.Sprintf("127.0.0.1:%d", 8000+i)
		serveRaw(t, address, origin.respond)
		n.Apply(fmt.Sprintf(`
packages:
  - {owner: acme, name: %[1]s, type: docker, domains: [get.acme.test], backend_registry: %[2]q, repository_name: acme/%[1]s, plain_http: true}
  - {owner: acme, name: py-%[1]s, type: python, domains: [get.acme.test], repository_url: "http://%[2]s/simple/", plain_http: true}
`, origin.name, address))
	}
	before, files := n.PeakMemory(), n.OpenFiles()
	client := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}} // gives up early
	done := make(chan struct{})
	pending := 0
	for _, origin := range origins {
		for _, path := range []string{
			"/v2/acme/" + origin.name + "/manifests/1", "/v2/acme/" + origin.name + "/blobs/sha256:" + strings.Repeat("0", 64), "/simple/py-" + origin.name + "/",
		} {
			for range 5 {
				pending++
				go func() {
					defer func() { done <- struct{}{} }()
					req, err := http.NewRequest("GET", "http://"+n.Gateway+path, nil)
					if err != nil {
						t.Error(err)
						return
					}
					req.Host = "get.acme.test"
					resp, err := client.Do(req)
					if err != nil {
						return // timeout
					}
					defer resp.Body.Close()
					if _, err := io.Copy(io.Discard, resp.Body); err == nil && resp.StatusCode < 400 {
						t.Errorf("%s: got %s, want an error", path, resp.Status)
					}
				}()
			}
		}
	}
	for pending > 0 {
		select {
		case <-done:
			pending--
		default:
			checkDownload(t, n)
		}
	}
	if growth := n.PeakMemory() - before; growth > 256<<20 {
		t.Errorf("the requests used %d MB of memory", growth>>20)
	}
	harness.WaitFor(t, "the connections to be closed", func() error {
		checkDownload(t, n)
		if now := n.OpenFiles(); now > files+10 {
			return fmt.Errorf("%d are open, were %d", now, files)
		}
		return nil
	})
}
