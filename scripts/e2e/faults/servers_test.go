package faults

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.MainInSandbox(m)) }

// dnsServer is the DNS server of the sandbox.
type dnsServer struct {
	mu        sync.Mutex
	addresses map[string]string // IPv4 addresses by name, without the final dot
	silent    bool              // doesn't respond
}

// startDNSServer makes all programs in the sandbox use a DNS server of the test.
func startDNSServer(t *testing.T) *dnsServer {
	t.Helper()
	harness.NeedsSandbox(t)
	s := &dnsServer{addresses: map[string]string{}}
	conn, err := net.ListenPacket("udp", "127.0.0.1:53")
	require.NoError(t, err)
	server := &dns.Server{PacketConn: conn, Handler: s}
	go server.ActivateAndServe()
	t.Cleanup(func() { conn.Close() })
	config := filepath.Join(t.TempDir(), "resolv.conf")
	require.NoError(t, os.WriteFile(config, []byte("nameserver 127.0.0.1\noptions timeout:1 attempts:1\n"), 0o644))
	require.NoError(t, syscall.Mount(config, "/etc/resolv.conf", "", syscall.MS_BIND, ""))
	t.Cleanup(func() { _ = syscall.Unmount("/etc/resolv.conf", syscall.MNT_DETACH) })
	return s
}

func (s *dnsServer) set(name, address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addresses[name] = address
}

func (s *dnsServer) silence(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silent = on
}

func (s *dnsServer) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	s.mu.Lock()
	address, silent := s.addresses[strings.TrimSuffix(strings.ToLower(q.Question[0].Name), ".")], s.silent
	s.mu.Unlock()
	if silent {
		return
	}
	answer := new(dns.Msg).SetReply(q)
	switch {
	case address == "":
		answer.Rcode = dns.RcodeNameError
	case q.Question[0].Qtype == dns.TypeA:
		answer.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(address)}}
	}
	_ = w.WriteMsg(answer)
}

// addAddress assigns an address to the loopback interface.
func addAddress(t *testing.T, address string) {
	t.Helper()
	harness.Command(t, "ip", "addr", "add", address+"/32", "dev", "lo")
	t.Cleanup(func() { harness.Command(t, "ip", "addr", "del", address+"/32", "dev", "lo") })
}

// serve starts a web server until the test ends. It closes the connection after each request.
func serve(t *testing.T, address string, handler http.HandlerFunc) {
	t.Helper()
	l, err := net.Listen("tcp", address)
	require.NoError(t, err)
	s := &http.Server{Handler: handler}
	s.SetKeepAlivesEnabled(false)
	go s.Serve(l)
	t.Cleanup(func() { s.Close() })
}

const manifest = `{"schemaVersion":2}`

// serveManifests is a registry that neither allows anonymous access nor offers tokens, so the
// gateway proxies its images.
func serveManifests(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v2/" {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
	_, _ = io.WriteString(w, manifest)
}

// checkDownload fails the test if a download isn't redirected.
func checkDownload(t *testing.T, n *harness.Node) {
	t.Helper()
	if resp := n.Get("GET", "get.acme.test", "/dl/1.tgz"); resp.StatusCode != http.StatusFound {
		t.Errorf("download: got %s, want 302", resp.Status)
	}
}

// sendEvent sends an event and returns the status code.
func sendEvent(t *testing.T, n *harness.Node, value string) int {
	t.Helper()
	client := &http.Client{Timeout: harness.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	req, err := http.NewRequest("POST", "http://"+n.Gateway+"/events", strings.NewReader(fmt.Sprintf(`{"v":%q}`, value)))
	require.NoError(t, err)
	req.Host = "get.acme.test"
	resp, err := client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

const catalog = `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: telemetry, type: event, domains: [get.acme.test], incoming_path: /events}
  - {owner: acme, name: rocket, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}
`
