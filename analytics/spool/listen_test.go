package spool

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// issue returns a certificate signed by parent, or a CA certificate if parent is nil.
func issue(t *testing.T, parent *tls.Certificate) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: "test"}, DNSNames: []string{"spool"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		KeyUsage:    x509.KeyUsageDigitalSignature,
	}
	signer, by := any(key), template
	if parent == nil {
		template.IsCA, template.BasicConstraintsValid = true, true
		template.KeyUsage |= x509.KeyUsageCertSign
	} else {
		signer, by = parent.PrivateKey, parent.Leaf
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by, &key.PublicKey, signer)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// serverTLS returns the configuration of a server that trusts clients of its own CA.
func serverTLS(t *testing.T, ca *tls.Certificate) *tls.Config {
	pool := x509.NewCertPool()
	pool.AddCert(ca.Leaf)
	return &tls.Config{Certificates: []tls.Certificate{issue(t, ca)}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13}
}

func TestListeningNeedsVerifiedCertificates(t *testing.T) {
	identify := func(*tls.ConnectionState) (string, error) { return "r", nil }
	for name, o := range map[string]Options{
		"without TLS":                {Identify: identify},
		"with optional certificates": {Identify: identify, TLS: &tls.Config{ClientAuth: tls.RequestClientCert, VerifyConnection: func(tls.ConnectionState) error { return nil }}},
		"with any certificate":       {Identify: identify, TLS: &tls.Config{ClientAuth: tls.RequireAnyClientCert}},
		"without the node's names":   {TLS: &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert}},
	} {
		o.Dir, o.Node, o.Listen = t.TempDir(), "n", "127.0.0.1:0"
		if _, err := Open(o); err == nil {
			t.Errorf("Open listens %s", name)
		}
	}
	if got := open(t, Options{}).Addr(); got != "" {
		t.Errorf("listens at %s by default", got)
	}
}

func TestReadersMayOnlyReadAndReportTheirPosition(t *testing.T) {
	ca := new(issue(t, nil))
	config, reader := serverTLS(t, ca), issue(t, ca)
	s := open(t, Options{Listen: "127.0.0.1:0", TLS: config, Identify: func(state *tls.ConnectionState) (string, error) {
		if !state.PeerCertificates[0].Equal(reader.Leaf) {
			return "r2", errors.New("not a member")
		}
		return "r1", nil
	}})
	mustPublish(t, s, "a")
	dial := func(certificates ...tls.Certificate) (*nats.Conn, error) {
		return nats.Connect("tls://"+s.Addr(), nats.TLSHandshakeFirst(), nats.NoReconnect(), nats.Timeout(testwait.Timeout),
			nats.Secure(&tls.Config{RootCAs: config.ClientCAs, ServerName: "spool", Certificates: certificates, MinVersion: tls.VersionTLS13}),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	}
	for name, certificates := range map[string][]tls.Certificate{"no": nil, "another CA's": {issue(t, new(issue(t, nil)))}, "an unknown node's": {issue(t, ca)}} {
		if conn, err := dial(certificates...); err == nil {
			conn.Close()
			t.Errorf("connected with %s certificate", name)
		}
	}
	conn, err := dial(reader)
	require.NoError(t, err)
	defer conn.Close()
	s.Disconnect("r2") // another node
	reply, err := conn.Request("$JS.API.STREAM.MSG.GET."+s.stream, []byte(`{"seq":1}`), testwait.Timeout)
	require.NoError(t, err, "reading a message")
	assert.Contains(t, string(reply.Data), `"data":"AAAA`, "reply with the message")

	assert.NoError(t, ReportPosition(conn, "n1", "r1", Position{Incarnation: s.Status().Incarnation, Sequence: 1}, testwait.Timeout))
	for _, subject := range []string{PositionSubject("n1", "r2"), s.subject, "$JS.API.STREAM.DELETE." + s.stream, "$JS.API.STREAM.PURGE." + s.stream} {
		_, err := conn.Request(subject, nil, testwait.Timeout)
		assert.ErrorIs(t, err, nats.ErrNoResponders, "a reader's request to %s", subject)
	}
	tryReplySubjects(t, s, conn)
	st := s.Status()
	require.Len(t, st.Readers, 1, "Readers")
	assert.Equal(t, "r1", st.Readers[0].Node, "reader")

	s.Disconnect("r1")
	testwait.Until(t, "the connection is closed", conn.IsClosed)
}

// tryReplySubjects asks the server to send replies to subjects on which a reader may not publish.
// The replies would purge the stream, or add a message.
func tryReplySubjects(t *testing.T, s *Spool, conn *nats.Conn) {
	t.Helper()
	next := "$JS.API.CONSUMER.MSG.NEXT." + s.stream + ".c"
	ask := func(subject, request string) {
		t.Helper()
		_, err := conn.Request(subject, []byte(request), testwait.Timeout)
		require.NoError(t, err)
	}
	ask("$JS.API.CONSUMER.CREATE."+s.stream+".c", `{"stream_name":"`+s.stream+`","config":{"name":"c","deliver_policy":"new","ack_policy":"none"}}`)
	for _, subject := range []string{"$JS.API.STREAM.PURGE." + s.stream, s.subject} {
		require.NoError(t, conn.PublishRequest(next, subject, []byte(`{"no_wait":true}`)))
	}
	ask(next, `{"no_wait":true}`) // is answered after the requests above
	for _, subject := range []string{"$JS.API.STREAM.PURGE." + s.stream, PositionSubject("n1", "r2")} {
		ask("$JS.API.CONSUMER.CREATE."+s.stream, `{"stream_name":"`+s.stream+`","config":{"deliver_subject":"`+subject+`","deliver_policy":"all","ack_policy":"none","headers_only":true}}`)
	}
	ask(next, `{"no_wait":true}`) // its answer takes the same path as the replies
	state := mustStream(t, s).CachedInfo().State
	assert.EqualValues(t, 1, state.FirstSeq, "the stream was changed: FirstSeq")
	assert.EqualValues(t, 1, state.LastSeq, "the stream was changed: LastSeq")
}
