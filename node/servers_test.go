package node

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/certificates/certtest"
)

// startServer starts an HTTP server that ends with the test, and returns its URL.
func startServer(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// servePrivately starts an HTTPS server that is only trusted with the returned PEM file.
func servePrivately(t *testing.T, handler http.HandlerFunc) (host, authority string) {
	cert, key := certtest.Files(t, time.Now().Add(time.Hour), "localhost")
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return "localhost:" + portText(server.Listener.Addr().String()), cert
}

// networkDatabase returns a database of countries and networks with a record for each CIDR.
func networkDatabase(t testing.TB, records map[string]mmdbtype.Map) []byte {
	t.Helper()
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "test"})
	require.NoError(t, err)
	for cidr, record := range records {
		_, network, err := net.ParseCIDR(cidr)
		require.NoError(t, err)
		require.NoError(t, tree.Insert(network, record))
	}
	var b bytes.Buffer
	_, err = tree.WriteTo(&b)
	require.NoError(t, err)
	return b.Bytes()
}

// databaseOrigin serves a [networkDatabase]. It returns 503 until up is set.
func databaseOrigin(t *testing.T, records map[string]mmdbtype.Map) (address string, up *atomic.Bool) {
	t.Helper()
	database := networkDatabase(t, records)
	up = new(atomic.Bool)
	return startServer(t, func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			http.Error(w, "maintenance", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write(database) // the node will retry
	}), up
}

// nameServer returns 127.0.0.1 for every name, and writes the questions to log. Until up is set, no name exists.
func nameServer(t *testing.T, up *atomic.Bool, log io.Writer) (address string) {
	t.Helper()
	packets, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	ready := make(chan struct{})
	server := &dns.Server{PacketConn: packets, NotifyStartedFunc: func() { close(ready) }, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		m, question := new(dns.Msg).SetReply(q), q.Question[0]
		fmt.Fprintln(log, dns.TypeToString[question.Qtype], question.Name)
		header := dns.RR_Header{Name: question.Name, Rrtype: question.Qtype, Class: dns.ClassINET}
		switch {
		case !up.Load():
			m.Rcode = dns.RcodeNameError
		case question.Qtype == dns.TypeA:
			m.Answer = []dns.RR{&dns.A{Hdr: header, A: net.IPv4(127, 0, 0, 1)}}
		case question.Qtype == dns.TypeSOA && dns.CountLabel(question.Name) == 2:
			m.Answer = []dns.RR{&dns.SOA{Hdr: header, Ns: question.Name, Mbox: question.Name}}
		}
		_ = w.WriteMsg(m) // the node will retry
	})}
	go server.ActivateAndServe()
	<-ready
	t.Cleanup(func() { _ = server.Shutdown() })
	return packets.LocalAddr().String()
}

// mailServer starts a mail server that accepts any login. It writes logins and decoded messages to log, each at once.
func mailServer(t *testing.T, log io.Writer) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return mailSession{log}, nil }))
	server.AllowInsecureAuth = true
	go server.Serve(listener)
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

type mailSession struct{ log io.Writer }

func (mailSession) Mail(string, *smtp.MailOptions) error { return nil }
func (mailSession) Rcpt(string, *smtp.RcptOptions) error { return nil }
func (mailSession) Reset()                               {}
func (mailSession) Logout() error                        { return nil }
func (mailSession) AuthMechanisms() []string             { return []string{"PLAIN", "XOAUTH2"} }
func (s mailSession) Auth(string) (sasl.Server, error)   { return s, nil }

func (s mailSession) Next(login []byte) (challenge []byte, done bool, err error) {
	if len(login) > 0 {
		_, err = fmt.Fprintln(s.log, "login", strings.NewReplacer("\x00", " ", "\x01", " ").Replace(string(login)))
	}
	return nil, len(login) > 0, err
}

func (s mailSession) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	fmt.Fprint(s.log, strings.NewReplacer("=\r\n", "", "=3D", "=").Replace(string(text)))
	return err
}
