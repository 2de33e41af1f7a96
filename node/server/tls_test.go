package server

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// authority is a CA for tests.
type authority struct {
	root   *x509.Certificate
	signer *ecdsa.PrivateKey
	pool   *x509.CertPool
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{pool: x509.NewCertPool()}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test authority"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	a.signer = newKey(t)
	der, err := x509.CreateCertificate(rand.Reader, template, template, a.signer.Public(), a.signer)
	require.NoError(t, err)
	a.root, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	a.pool.AddCert(a.root)
	return a
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return key
}

// issue makes a certificate and its key, as PEM. change may be nil.
func (a *authority) issue(t *testing.T, name string, change func(*x509.Certificate)) (certPEM, keyPEM []byte) {
	t.Helper()
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: serial, DNSNames: []string{name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if change != nil {
		change(template)
	}
	key := newKey(t)
	der, err := x509.CreateCertificate(rand.Reader, template, a.root, key.Public(), a.signer)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
}

// pairDir has the paths of a certificate and its key.
type pairDir struct{ cert, key string }

func newPairDir(t *testing.T) pairDir {
	dir := t.TempDir()
	return pairDir{cert: filepath.Join(dir, "tls.crt"), key: filepath.Join(dir, "tls.key")}
}

func (d pairDir) write(t *testing.T, certPEM, keyPEM []byte) {
	t.Helper()
	for path, data := range map[string][]byte{d.cert: certPEM, d.key: keyPEM} {
		// Rename into place, as ACME clients do.
		require.NoError(t, os.WriteFile(path+".new", data, 0o600))
		require.NoError(t, os.Rename(path+".new", path))
	}
}

// clock is a clock that tests set forward.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) pass(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// tlsServer is a running HTTPS server with its certificate files.
type tlsServer struct {
	*authority
	pairDir
	files   *Files
	server  *Server
	clock   *clock
	log     *logBuffer
	metrics *prometheus.Registry
}

// newFiles returns the files of a server that isn't running yet.
func newFiles(t *testing.T) *tlsServer {
	t.Helper()
	s := &tlsServer{
		authority: newAuthority(t), pairDir: newPairDir(t), clock: &clock{now: time.Now()},
		log: &logBuffer{}, metrics: prometheus.NewRegistry(),
	}
	s.renew(t, nil)
	files, err := OpenFiles(FilesOptions{
		Certificate: s.cert, Key: s.key, Registerer: s.metrics,
		Logger: slog.New(slog.NewTextHandler(s.log, nil)), now: s.clock.Now,
	})
	require.NoError(t, err)
	s.files = files
	return s
}

func startTLS(t *testing.T, handler http.Handler) *tlsServer {
	t.Helper()
	s := newFiles(t)
	s.server = start(t, Options{Name: "gateway-tls", Handler: handler, Certificates: s.files})
	return s
}

// renew writes a new certificate and its key, and returns its serial number. change may be nil.
func (s *tlsServer) renew(t *testing.T, change func(*x509.Certificate)) string {
	t.Helper()
	certPEM, keyPEM := s.issue(t, "get.acme.org", change)
	s.write(t, certPEM, keyPEM)
	chain, _, err := ReadPEM(certPEM)
	require.NoError(t, err)
	return chain[0].SerialNumber.String()
}

// handshake makes a TLS connection and returns its state. change may be nil.
func (s *tlsServer) handshake(t *testing.T, change func(*tls.Config)) (tls.ConnectionState, error) {
	t.Helper()
	config := &tls.Config{RootCAs: s.pool, ServerName: "get.acme.org", NextProtos: []string{"h2", "http/1.1"}}
	if change != nil {
		change(config)
	}
	conn, err := tls.Dial("tcp", s.server.Address(), config)
	if err != nil {
		return tls.ConnectionState{}, err
	}
	defer conn.Close()
	return conn.ConnectionState(), nil
}

func (s *tlsServer) serial(t *testing.T) string {
	t.Helper()
	state, err := s.handshake(t, nil)
	require.NoError(t, err)
	return state.PeerCertificates[0].SerialNumber.String()
}

func TestHandshakes(t *testing.T) {
	s := startTLS(t, hello())
	tests := map[string]struct {
		change  func(*tls.Config)
		version uint16
		alpn    string
		err     string
	}{
		"a modern client gets TLS 1.3 and HTTP/2":     {version: tls.VersionTLS13, alpn: "h2"},
		"TLS 1.2 is accepted":                         {change: func(c *tls.Config) { c.MaxVersion = tls.VersionTLS12 }, version: tls.VersionTLS12, alpn: "h2"},
		"TLS 1.1 is rejected":                         {change: func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS10, tls.VersionTLS11 }, err: "protocol version not supported"},
		"a client without ALPN gets HTTP/1.1":         {change: func(c *tls.Config) { c.NextProtos = nil }, version: tls.VersionTLS13},
		"a client with HTTP/1.1 only gets it":         {change: func(c *tls.Config) { c.NextProtos = []string{"http/1.1"} }, version: tls.VersionTLS13, alpn: "http/1.1"},
		"an unknown ALPN protocol is rejected":        {change: func(c *tls.Config) { c.NextProtos = []string{"imap"} }, err: "no application protocol"},
		"an unknown name gets the certificate anyway": {change: func(c *tls.Config) { c.ServerName = "evil.example" }, err: "valid for get.acme.org, not evil.example"},
		"no name gets the certificate": {change: func(c *tls.Config) {
			c.ServerName, c.InsecureSkipVerify = "", true
		}, version: tls.VersionTLS13, alpn: "h2"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			state, err := s.handshake(t, tt.change)
			if tt.err != "" {
				assert.ErrorContains(t, err, tt.err)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, tls.VersionName(tt.version), tls.VersionName(state.Version), "TLS version")
			assert.Equal(t, tt.alpn, state.NegotiatedProtocol, "NegotiatedProtocol")
		})
	}
	log := s.log.String()
	assert.NotContains(t, log, "127.0.0.1", "the log names a client")
	assert.NotContains(t, log, "evil", "the log names a client")
}

func TestPlainHTTPOnTheTLSPortGets400(t *testing.T) {
	s := startTLS(t, hello())
	status, err := get(s.server.Address())
	require.NoError(t, err)
	assert.Equal(t, http.StatusBadRequest, status, "status")
}

func TestChangedCertificateIsReloaded(t *testing.T) {
	s := startTLS(t, hello())
	open := tls.Client(dial(t, s.server), &tls.Config{RootCAs: s.pool, ServerName: "get.acme.org"})
	ask(t, open)
	first, second := s.serial(t), s.renew(t, nil)
	if s.serial(t) != first {
		t.Error("the files were checked again before lookInterval had passed")
	}
	if s.clock.pass(lookInterval); s.serial(t) != second {
		t.Error("the new certificate is not used")
	}
	ask(t, open)
	if n := metricValue(t, s.metrics, "tallygate_server_certificate_reloads_total"); n != 1 {
		t.Errorf("%v reloads", n)
	}
	want := float64(s.files.current.Load().Leaf.NotAfter.Unix())
	if got := metricValue(t, s.metrics, "tallygate_server_certificate_expiry_timestamp_seconds"); got != want {
		t.Errorf("expiry %v, want %v", got, want)
	}
	future := s.renew(t, func(c *x509.Certificate) { c.NotBefore = s.clock.Now().Add(time.Minute) })
	if s.clock.pass(lookInterval); s.serial(t) != second {
		t.Error("a certificate is used before it is valid")
	}
	s.clock.pass(time.Minute)
	if got, _ := s.files.GetCertificate(nil); got.Leaf.SerialNumber.String() != future {
		t.Error("the certificate is not used once it is valid")
	}
	// Someone appends the issuer to the file, and then the clock is set back.
	file, err := os.OpenFile(s.cert, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	require.NoError(t, errors.Join(pem.Encode(file, &pem.Block{Type: "CERTIFICATE", Bytes: s.root.Raw}), file.Close()))
	s.clock.pass(-time.Millisecond)
	if got, _ := s.files.GetCertificate(nil); len(got.Certificate) != 2 {
		t.Error("the appended issuer is not used")
	}
}

// metricValue returns the value of a counter or gauge without labels.
func metricValue(t *testing.T, registry *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			m := f.GetMetric()[0]
			return m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

func TestInvalidFilesKeepTheOldCertificate(t *testing.T) {
	tests := map[string]struct {
		change  func(t *testing.T, s *tlsServer)
		message string
	}{
		"truncated certificate": {func(t *testing.T, s *tlsServer) {
			certPEM, _ := s.issue(t, "get.acme.org", nil)
			s.write(t, certPEM[:len(certPEM)/2], nil)
		}, "contains a damaged PEM block"},
		"key of another certificate": {func(t *testing.T, s *tlsServer) {
			certPEM, _ := s.issue(t, "get.acme.org", nil)
			_, keyPEM := s.issue(t, "get.acme.org", nil)
			s.write(t, certPEM, keyPEM)
		}, "doesn't belong to the certificate"},
		"expired": {func(t *testing.T, s *tlsServer) {
			s.renew(t, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
		}, "expired on"},
		"deleted": {func(t *testing.T, s *tlsServer) {
			require.NoError(t, errors.Join(os.Remove(s.cert), os.Remove(s.key)))
		}, "doesn't exist"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			s := startTLS(t, hello())
			first := s.serial(t)
			tt.change(t, s)
			for range 3 {
				s.clock.pass(lookInterval)
				if s.serial(t) != first {
					t.Fatal("the certificate changed")
				}
			}
			if got := strings.Count(s.log.String(), tt.message); got != 1 {
				t.Errorf("%q was logged %d times, want once:\n%s", tt.message, got, s.log)
			}
			corrected := s.renew(t, nil)
			if s.clock.pass(lookInterval); s.serial(t) != corrected {
				t.Error("the corrected certificate is not used")
			}
		})
	}
}

func TestHandshakesSucceedDuringRenewal(t *testing.T) {
	s := startTLS(t, hello())
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				s.clock.pass(lookInterval)
				if _, err := s.handshake(t, nil); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 20 {
		s.renew(t, nil) // not atomic: handshakes may see a new certificate with the old key
	}
	close(stop)
	wg.Wait()
}

func TestDrainOverHTTP2FinishesActiveRequests(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	s := startTLS(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, 2, r.ProtoMajor, "HTTP version that the handler sees")
		assert.Equal(t, "get.acme.org", r.TLS.ServerName, "server name that the handler sees")

		close(entered)
		<-release
		io.WriteString(w, "done")
	}))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.pool, ServerName: "get.acme.org"}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	answered := make(chan error, 1)
	go func() {
		resp, err := (&http.Client{Transport: transport, Timeout: testwait.Timeout}).Get("https://" + s.server.Address() + "/")
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		answered <- err
	}()
	<-entered
	drained := make(chan error, 1)
	go func() { drained <- s.server.Drain(context.Background()) }()
	testwait.Until(t, "the server stops listening", func() bool { return !s.server.Listening() })
	close(release)
	assert.NoError(t, <-answered)
	assert.NoError(t, <-drained)
}
