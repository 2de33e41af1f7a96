// Package golive follows the README, and the pages, from an empty server to the first counted download over HTTPS, in a made-up
// internet with name servers, a certificate issuer and GitHub. It also leaves such a server alone for months, and lets it fail.
package golive

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.MainInSandbox(m)) }

const (
	letsEncrypt = "acme-v02.api.letsencrypt.org"
	forge       = "git.acme.org"
	registry    = "images.acme.org"
	databases   = "download.db-ip.com"
	storage     = "s3.acme.org"
	mailServer  = "mail.acme.org"
	monitor     = "monitor.acme.org"
)

var internet = map[string]string{
	"resolver": "203.0.113.53", "ns.acme.org": "203.0.113.54", letsEncrypt: "203.0.113.2", "github.com": "203.0.113.3",
	forge: "203.0.113.4", registry: "203.0.113.5", databases: "203.0.113.6",
	storage: "203.0.113.10", mailServer: "203.0.113.11", monitor: "203.0.113.12",
}

func TestReadmeLeadsToADownloadOverHTTPS(t *testing.T) {
	harness.Needs(t, "pebble", "curl", "setcap", "setpriv")
	network := harness.NewNetwork(t, internet)
	home, err := os.MkdirTemp("", "home") // others can't enter t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(home) })
	zone := startDNS(t, network, home)
	authority := harness.NewAuthority(t)
	network.Serve(authority, "github.com", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path) }))
	roots := startIssuer(t, network, authority).roots
	server, visitor := network.Host("server", "203.0.113.7"), network.Host("visitor", "203.0.113.99")

	readme, err := os.ReadFile(harness.Root() + "/README.md")
	require.NoError(t, err)
	_, catalog, _ := strings.Cut(string(readme), "```yaml\n")
	catalog, _, _ = strings.Cut(catalog, "```")
	_, block, _ := strings.Cut(string(readme), "```sh skip: scripts/e2e/golive runs it\n")
	block, _, _ = strings.Cut(block, "```")
	require.NoError(t, os.WriteFile(home+"/catalog.yaml", []byte(catalog), 0o644))
	require.NoError(t, os.WriteFile(home+"/roots.pem", roots, 0o644))
	harness.Command(t, "install", "-D", harness.Binary(), home+"/bin/tallygate")
	harness.Command(t, "chown", "-R", "65534", home)
	// shell runs a line as a user without rights, who answers questions with Enter.
	shell := func(line string) []string {
		argv := []string{"env", "-i", "-C", home, "PATH=/usr/sbin:/sbin:" + os.Getenv("PATH"), "SSL_CERT_FILE=roots.pem", "CURL_CA_BUNDLE=roots.pem"}
		if rest, ok := strings.CutPrefix(line, "sudo "); ok {
			return append(argv, "sh", "-c", rest)
		}
		return append(argv, "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c", "exec "+line+" <<END\n\nEND")
	}
	output := func(p *harness.Process, pattern string) (match []string) {
		harness.WaitFor(t, pattern, func() error {
			p.Alive()
			if match = regexp.MustCompile(pattern).FindStringSubmatch(p.Log.String()); match == nil {
				return fmt.Errorf("got %s", p.Log)
			}
			return nil
		})
		return match
	}

	var node *harness.Process
	counted := false
	for line := range strings.Lines(block) {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimSpace(line)
		begun, said := time.Now(), ""
		switch {
		case strings.HasPrefix(line, "bin/tallygate run"):
			node = server.Start(t, line, nil, shell(line)...)
			output(node, "Tallygate is running")
		case strings.Contains(line, " setup "):
			setup := server.Start(t, line, nil, shell(line)...)
			record := output(setup, `(?s)VALUE\n +(\S+) +(\S+) +(\S+)\n.*Waiting for the DNS record`)
			zone.add(t, record[2]+".acme.org. "+record[1]+" "+record[3])
			setup.AwaitExit(0)
			said = setup.Log.String()
		case strings.HasPrefix(line, "curl "):
			_, err = visitor.Try(nil, shell(line)...)
			require.NoError(t, err)
			if file, err := os.ReadFile(home + "/linux.tgz"); string(file) != "/acme/rocket/releases/download/v1.2/rocket-linux.tgz" {
				t.Fatalf("downloaded %q, %v", file, err)
			}
		case strings.Contains(line, " sql "):
			harness.WaitFor(t, "the download to be counted", func() error {
				said, err = server.Try(nil, shell(line)...)
				if counted = regexp.MustCompile(`1\.2\b.*\b1\b`).MatchString(said); !counted {
					return fmt.Errorf("got %s, %w", said, err)
				}
				return nil
			})
		default:
			said, err = server.Try(nil, shell(line)...)
			require.NoError(t, err)
		}
		t.Logf("%.1f s: %s\n%s", time.Since(begun).Seconds(), line, said)
	}
	if !counted {
		t.Fatal("the README doesn't show the count")
	}
	if page, err := visitor.Try(nil, shell("curl -fL http://get.acme.org/admin")...); !strings.Contains(page, "Sign in") {
		t.Errorf("admin pages: %s, %v", page, err)
	}

	// A new binary may not open the ports.
	node.Stop()
	harness.Command(t, "install", harness.Binary(), home+"/bin/tallygate")
	server.Start(t, "new binary", nil, shell("bin/tallygate run")...)
	harness.WaitFor(t, "the closed port to be a problem", func() error {
		if said, err := server.Try(nil, shell("bin/tallygate status")...); !regexp.MustCompile(`problem +Port 443 .*setcap`).MatchString(said) {
			return fmt.Errorf("got %s, %w", said, err)
		}
		return nil
	})
}

// zone has the DNS records of all names.
type zone struct {
	mu      sync.Mutex
	records []dns.RR
	missing map[string]bool // names that the resolver was asked for too early
}

func (z *zone) add(t *testing.T, record string) {
	rr, err := dns.NewRR(record)
	require.NoError(t, err)
	z.mu.Lock()
	defer z.mu.Unlock()
	z.records = append(z.records, rr)
}

// point makes an address the only record of a name.
func (z *zone) point(t *testing.T, name, address string) {
	z.mu.Lock()
	z.records = slices.DeleteFunc(z.records, func(rr dns.RR) bool { return rr.Header().Name == name+"." })
	z.mu.Unlock()

	z.add(t, name+". A "+address)
}

// server answers queries. Like real ones, a resolver remembers that a name was missing.
func (z *zone) server(resolver bool) dns.HandlerFunc {
	return func(w dns.ResponseWriter, q *dns.Msg) {
		z.mu.Lock()
		defer z.mu.Unlock()
		m, name := new(dns.Msg).SetRcode(q, dns.RcodeNameError), strings.ToLower(q.Question[0].Name)
		m.RecursionAvailable, m.Authoritative = resolver, !resolver
		for _, rr := range z.records {
			if rr.Header().Name != name || resolver && z.missing[name] {
				continue
			}
			if m.Rcode = dns.RcodeSuccess; rr.Header().Rrtype == q.Question[0].Qtype {
				m.Answer = append(m.Answer, rr)
			}
		}
		if resolver {
			z.missing[name] = m.Rcode == dns.RcodeNameError
		}
		_ = w.WriteMsg(m) // clients ask again
	}
}

// startDNS starts the name server of acme.org, and the resolver of all hosts in the sandbox.
func startDNS(t *testing.T, network *harness.Network, dir string) *zone {
	z := &zone{missing: map[string]bool{}}
	z.add(t, "acme.org. NS ns.acme.org.")
	for name, address := range internet {
		z.add(t, name+". A "+address)
	}
	for _, name := range []string{"resolver", "ns.acme.org"} {
		address := network.Listen(name) + ":53"
		packets, err := net.ListenPacket("udp", address)
		require.NoError(t, err)
		stream, err := net.Listen("tcp", address)
		require.NoError(t, err)
		for _, s := range []*dns.Server{{PacketConn: packets}, {Listener: stream}} {
			s.Handler = z.server(name == "resolver")
			go s.ActivateAndServe()
			t.Cleanup(func() { _ = s.Shutdown() })
		}
	}
	require.NoError(t, os.WriteFile(dir+"/resolv.conf", []byte("nameserver 203.0.113.53\n"), 0o644))
	require.NoError(t, syscall.Mount(dir+"/resolv.conf", "/etc/resolv.conf", "", syscall.MS_BIND, "")) // only in the sandbox
	t.Cleanup(func() { _ = syscall.Unmount("/etc/resolv.conf", syscall.MNT_DETACH) })
	return z
}

// issuer is pebble at the name of Let's Encrypt.
type issuer struct {
	process *harness.Process
	roots   []byte      // the certificates that clients must trust
	refuses atomic.Bool // new orders
}

func startIssuer(t *testing.T, network *harness.Network, authority *harness.Authority) *issuer {
	cert, key := authority.Issue("localhost")
	config := t.TempDir() + "/pebble.json"
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `{"pebble": {
		"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000", "certificate": %q, "privateKey": %q,
		"httpPort": 80, "tlsPort": 443, "keyAlgorithm": "ecdsa", "retryAfter": {"authz": 1, "order": 1},
		"profiles": {"default": {"description": "90 days", "validityPeriod": 7776000}}}}`, cert, key), 0o600))
	program, err := harness.LookPath("pebble")
	require.NoError(t, err)
	var sandbox *harness.Host
	i := &issuer{}
	i.process = sandbox.Start(t, "pebble", []string{"PEBBLE_VA_NOSLEEP=1"}, program, "-config", config, "-dnsserver", "203.0.113.54:53")

	transport := network.Transport(authority)
	t.Cleanup(transport.CloseIdleConnections)
	proxy := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "https", "localhost:14000"
		if r.In.URL.Path == "/directory" {
			r.Out.URL.Path = "/dir"
		}
	}}
	network.Serve(authority, letsEncrypt, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if i.refuses.Load() && r.URL.Path == "/order-plz" {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"type": "urn:ietf:params:acme:error:rejectedIdentifier", "detail": "forbidden by policy"}`)
			return
		}
		proxy.ServeHTTP(w, r)
	}))

	harness.WaitFor(t, "pebble to respond", func() error {
		resp, err := (&http.Client{Transport: transport}).Get("https://localhost:15000/roots/0")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		i.roots, err = io.ReadAll(resp.Body)
		return err
	})
	own, err := os.ReadFile(authority.File)
	require.NoError(t, err)
	i.roots = append(i.roots, own...)
	return i
}
