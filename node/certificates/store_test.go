package certificates

import (
	"context"
	"crypto/tls"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/node/server"
)

// testCluster is a catalog with the stores of two nodes that read it.
type testCluster struct {
	catalog    *catalog.Store
	store      *Store
	otherStore *Store // on another node
	now        time.Time
}

func newTestCluster(t testing.TB) *testCluster {
	t.Helper()
	c := keystest.New(t)
	tc := &testCluster{catalog: catalog.NewStore(), now: time.Now()}
	sealer := keys.NewSealer(c.Ring(t, "a", true))
	dk := sealer.NewDataKey()
	tc.put(t, catalog.Op{DataKey: dk})
	opts := Options{View: tc.catalog.View, Sealer: sealer, Names: Names{Base: "base.test"}, Now: func() time.Time { return tc.now }}
	tc.store = NewStore(opts)
	opts.Sealer = keys.NewSealer(c.Ring(t, "b", false))
	tc.otherStore = NewStore(opts)
	return tc
}

func (tc *testCluster) put(t testing.TB, ops ...catalog.Op) {
	t.Helper()
	actor := catalog.Actor{Kind: "node", Operator: true}
	result, _ := tc.catalog.Apply(catalog.NewCommand(time.Now(), actor, ops...))
	require.NoError(t, result.Err())
}

// domain creates or changes an owner's claim to a domain.
func (tc *testCluster) domain(t testing.TB, owner, name string, state catalog.DomainState) *catalog.Domain {
	t.Helper()
	if !tc.catalog.View().HasOwner(owner) {
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: owner}})
	}
	d := &catalog.Domain{ID: catalog.NewID(), Name: name, Owner: owner, State: state}
	if before := tc.catalog.View().Claim(owner, name); before != nil {
		d.ID = before.ID
	}
	tc.put(t, catalog.Op{Domain: d})
	return d
}

// upload uploads a new certificate and returns its serial number.
func (tc *testCluster) upload(t testing.TB, domain string, names ...string) string {
	t.Helper()
	certPEM, keyPEM := certtest.New(t, tc.now.Add(time.Hour), names...)
	op, info, err := tc.store.Put(domain, certPEM, keyPEM)
	require.NoError(t, err)
	tc.put(t, op)
	return info.Serial
}

// handshake returns the serial number of the certificate that a client gets for a name.
func handshake(t testing.TB, s server.Certificates, name string) (serial string, err error) {
	t.Helper()
	clientConn, serverConn := net.Pipe()
	defer clientConn.Close()
	defer serverConn.Close()
	srv := tls.Server(serverConn, &tls.Config{GetCertificate: s.GetCertificate, MinVersion: tls.VersionTLS12})
	go srv.Handshake()
	client := tls.Client(clientConn, &tls.Config{ServerName: name, InsecureSkipVerify: true}) // self-signed certificates
	if err := client.Handshake(); err != nil {
		return "", err
	}
	return client.ConnectionState().PeerCertificates[0].SerialNumber.Text(16), nil
}

func expectSerial(t *testing.T, s server.Certificates, name, serial string) {
	t.Helper()
	got, err := handshake(t, s, name)
	if assert.NoError(t, err, "handshake for %q", name) {
		assert.Equal(t, serial, got, "serial served for %q", name)
	}
}

// expectAlert checks that the handshake fails with the alert unrecognized_name.
func expectAlert(t *testing.T, s server.Certificates, name string) {
	t.Helper()
	_, err := handshake(t, s, name)
	var op *net.OpError
	assert.ErrorAs(t, err, &op, "the handshake for %q must fail with the alert unrecognized_name", name)
	assert.ErrorContains(t, err, "unrecognized name", "the handshake for %q must fail with the alert unrecognized_name", name)
}

func TestUploadedCertificateIsServedOnEveryNode(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Asserted)
	first := tc.upload(t, "Get.Acme.org.", "get.acme.org")
	expectSerial(t, tc.store, "get.acme.org", first)
	expectSerial(t, tc.otherStore, "get.acme.org", first)
	expectSerial(t, tc.otherStore, "GET.acme.ORG", first)

	certPEM, keyPEM := certtest.New(t, tc.now.Add(time.Hour), "get.acme.org")
	put, _, _ := tc.store.Put("get.acme.org", certPEM, keyPEM)
	remove, _ := tc.store.Delete("GET.acme.org")
	second := tc.upload(t, "get.acme.org", "get.acme.org")
	expectSerial(t, tc.store, "get.acme.org", second)
	expectSerial(t, tc.otherStore, "get.acme.org", second)
	for _, late := range []catalog.Op{put, remove} {
		result, _ := tc.catalog.Apply(catalog.NewCommand(tc.now, catalog.Actor{Kind: "node", Operator: true}, late))
		require.Len(t, result.Errors, 1, "errors of a late change to the first certificate")
		assert.Equal(t, catalog.CodeVersionMismatch, result.Errors[0].Code, "late change to the first certificate: %v", result.Err())
	}

	op, ok := tc.store.Delete("get.acme.org")
	if !ok {
		t.Fatal("Delete found no certificate")
	}
	tc.put(t, op)
	expectAlert(t, tc.otherStore, "get.acme.org")
}

func TestUnknownNameGetsAnAlert(t *testing.T) {
	tc := newTestCluster(t)
	tc.upload(t, "get.acme.org", "get.acme.org")
	for _, name := range []string{"other.acme.org", "acme.org", "x.get.acme.org", "*.acme.org", "../../x", strings.Repeat("a.", 120) + "org"} {
		expectAlert(t, tc.store, name)
	}
}

func TestExactNameIsPreferredToWildcard(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Asserted)
	wild := tc.upload(t, "*.docker.base.test", "*.docker.base.test")
	exact := tc.upload(t, "acme.docker.base.test", "acme.docker.base.test")
	expectSerial(t, tc.store, "other.docker.base.test", wild)
	expectSerial(t, tc.store, "acme.docker.base.test", exact)
	expectAlert(t, tc.store, "a.b.docker.base.test")
	expectAlert(t, tc.store, "docker.base.test")
}

func TestCertificateIsNotServedForTheNextOwner(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Asserted)
	serial := tc.upload(t, "get.acme.org", "get.acme.org")
	tc.domain(t, "acme", "get.acme.org", catalog.Failing)
	expectSerial(t, tc.otherStore, "get.acme.org", serial)
	tc.domain(t, "acme", "get.acme.org", catalog.Lost)
	expectAlert(t, tc.otherStore, "get.acme.org")
	tc.domain(t, "evil", "get.acme.org", catalog.Verified)
	expectAlert(t, tc.otherStore, "get.acme.org")
	list := tc.otherStore.List()
	require.Len(t, list, 1, "listed certificates")
	assert.Equal(t, "acme", list[0].Owner, "owner of the certificate")
	assert.Contains(t, list[0].Problem, "not acme's any more", "problem of the certificate")

	const host = "kim.docker.base.test"
	tc.put(t, catalog.Op{User: &catalog.User{ID: "kim", Name: "kim"}})
	expectSerial(t, tc.store, host, tc.upload(t, host, host))
	tc.put(t, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindUser, ID: "kim"}})
	expectAlert(t, tc.store, host)
	if first := tc.store.firstUploaded(); !first.IsZero() {
		t.Errorf("the metric shows the expiry %s of a certificate that isn't served", first)
	}
}

// An operator may upload the certificate before the domain is verified.
func TestCertificateUploadedForAPendingDomain(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Pending)
	serial := tc.upload(t, "get.acme.org", "get.acme.org")
	expectAlert(t, tc.otherStore, "get.acme.org")
	list := tc.otherStore.List()
	require.Len(t, list, 1, "listed certificates")
	assert.Equal(t, "acme", list[0].Owner, "owner of the certificate")
	assert.Contains(t, list[0].Problem, "pending", "problem of the certificate")

	tc.domain(t, "evil", "get.acme.org", catalog.Verified)
	expectAlert(t, tc.otherStore, "get.acme.org")
	tc.domain(t, "evil", "get.acme.org", catalog.Lost)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	expectSerial(t, tc.otherStore, "get.acme.org", serial)

	tc.domain(t, "acme", "new.acme.org", catalog.Pending)
	tc.domain(t, "evil", "new.acme.org", catalog.Pending)
	certPEM, keyPEM := certtest.New(t, tc.now.Add(time.Hour), "new.acme.org")
	var wrong *Mistake
	_, _, err := tc.store.Put("new.acme.org", certPEM, keyPEM)
	require.ErrorAs(t, err, &wrong, "with two claims to the name")
	assert.Contains(t, wrong.Message, "acme, evil", "with two claims to the name, the message must name both owners")
}

func TestCertificateFollowsARenamedOwner(t *testing.T) {
	tc := newTestCluster(t)
	d := tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	serial := tc.upload(t, "get.acme.org", "get.acme.org")
	org := *tc.catalog.View().Organization("acme")
	org.Name = "acme-inc"
	tc.put(t, catalog.Op{Organization: &org})
	if now := tc.catalog.View().Domain(d.ID); now.Owner != "acme-inc" {
		t.Fatalf("got owner %s, want acme-inc", now.Owner)
	}
	expectSerial(t, tc.otherStore, "get.acme.org", serial)
	leaf, list := tc.store.Present("get.acme.org").Leaf, tc.store.List()
	want := Info{
		Domain: "get.acme.org", Owner: "acme-inc", Kind: "own", Names: []string{"get.acme.org"}, Serial: serial, NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter,
		UpdatedAt: tc.catalog.View().SecretByName(ownPrefix + "get.acme.org").UpdatedAt, Warning: list[0].Warning, Problem: "expires soon; upload a new one",
	}
	if !reflect.DeepEqual(list, []Info{want}) {
		t.Errorf("listed certificates after the owner was renamed: got %+v, want only %+v", list, want)
	}
}

// If the admin pages were served at an owner's domain, browsers would keep the session cookie for
// that domain, and send it to any server to which the owner points the domain later.
func TestOnlyServesOneHost(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "evil", "get.evil.org", catalog.Verified)
	evil, admin := tc.upload(t, "get.evil.org", "get.evil.org"), tc.upload(t, "admin.test", "admin.test")
	expectSerial(t, tc.store, "get.evil.org", evil)
	only := tc.store.Only("admin.test")
	expectSerial(t, only, "admin.test", admin)
	expectSerial(t, only, "ADMIN.test", admin)
	expectAlert(t, only, "get.evil.org")
	expectAlert(t, only, "")
	pair := tc.store.Present("admin.test")
	tc.store.opts.Files = files{pair}
	expectSerial(t, only, "", admin)
}

func TestHandshakeWithoutNameGetsACertificate(t *testing.T) {
	tc := newTestCluster(t)
	_, err := handshake(t, tc.store, "")
	assert.NoError(t, err)
	expectAlert(t, tc.store, "unknown.acme.org")
}

// A certificate may contain more names than the one it was uploaded for.
func TestCertificateIsOnlyServedForTheNameItWasUploadedFor(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tc.domain(t, "acme", "old.acme.org", catalog.Verified)
	serial := tc.upload(t, "get.acme.org", "get.acme.org", "old.acme.org", "*.acme.org")
	expectSerial(t, tc.otherStore, "get.acme.org", serial)
	tc.domain(t, "acme", "old.acme.org", catalog.Lost)
	tc.domain(t, "evil", "old.acme.org", catalog.Verified)
	expectAlert(t, tc.otherStore, "old.acme.org")
	expectAlert(t, tc.otherStore, "new.acme.org")
}

func TestExpiredCertificateIsTheLastChoice(t *testing.T) {
	tc := newTestCluster(t)
	exact := tc.upload(t, "a.acme.org", "a.acme.org")
	tc.now = tc.now.Add(2 * time.Hour)
	expectSerial(t, tc.store, "a.acme.org", exact)
	wild := tc.upload(t, "*.acme.org", "*.acme.org")
	expectSerial(t, tc.store, "a.acme.org", wild)
	info, ok := tc.store.Of("*.acme.org")
	require.True(t, ok, "*.acme.org has no certificate")
	assert.Equal(t, wild, info.Serial, "serial of the wildcard")

	if first := tc.store.firstUploaded(); !first.After(tc.now) {
		t.Errorf("the metric shows the expiry %s of the replaced certificate", first)
	}
	tc.now = tc.now.Add(2 * time.Hour) // both are expired now
	other, err := parsePair(certtest.New(t, tc.now.Add(time.Hour), "other.example"))
	require.NoError(t, err)
	tc.store.opts.Files = files{other}
	expectSerial(t, tc.store, "a.acme.org", exact)
	if first := tc.store.firstUploaded(); !first.Equal(tc.store.Present("a.acme.org").Leaf.NotAfter) {
		t.Errorf("the metric shows %s, want the first expiry", first)
	}
}

// files has the certificate of --gateway-tls-cert.
type files struct{ pair *tls.Certificate }

func (f files) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) { return f.pair, nil }

func TestValidCertificateIsPreferredToExpiredFile(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	pair, err := parsePair(certtest.New(t, tc.now.Add(30*time.Minute), "get.acme.org"))
	require.NoError(t, err)
	tc.store.opts.Files = files{pair}
	serial := tc.upload(t, "get.acme.org", "get.acme.org")
	expectSerial(t, tc.store, "get.acme.org", pair.Leaf.SerialNumber.Text(16))
	tc.now = tc.now.Add(45 * time.Minute)
	expectSerial(t, tc.store, "get.acme.org", serial)
	tc.now = tc.now.Add(time.Hour) // both are expired now
	expectSerial(t, tc.store, "get.acme.org", pair.Leaf.SerialNumber.Text(16))
}

// For names that it doesn't cover, the file is the last choice.
func TestIssuedCertificateIsPreferredToFileForOtherNames(t *testing.T) {
	const host = "acme.docker.base.test"
	tc := newTestCluster(t)
	tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "acme"}})
	certPEM, keyPEM := certtest.New(t, tc.now.Add(time.Hour), host)
	pair, err := parsePair(certtest.New(t, tc.now.Add(time.Hour), "other.example"))
	require.NoError(t, err)
	tc.store.opts.Files = files{pair}
	NewIssuer(tc.store, IssuerOptions{
		Self: "a", Leader: func() string { return "b" }, Directories: []string{"https://ca.example/dir"},
		Call: func(context.Context, string, string, any, any) error { // the leader orders a certificate
			op, err := sealOp(tc.catalog.View(), tc.store.opts.Sealer, acmePrefix+host, stored{Certificate: string(certPEM), Key: string(keyPEM)})
			tc.put(t, op)
			return err
		},
	})
	issued, err := parsePair(certPEM, keyPEM)
	require.NoError(t, err)
	expectSerial(t, tc.store, "stranger.example", pair.Leaf.SerialNumber.Text(16))
	expectSerial(t, tc.store, host, issued.Leaf.SerialNumber.Text(16))
}

func TestPutRejectsUnusableCertificates(t *testing.T) {
	tc := newTestCluster(t)
	certPEM, keyPEM := certtest.New(t, tc.now.Add(time.Hour), "get.acme.org")
	_, otherKey := certtest.New(t, tc.now.Add(time.Hour), "get.acme.org")
	expired, expiredKey := certtest.New(t, tc.now.Add(-time.Minute), "get.acme.org")
	for name, tt := range map[string]struct {
		domain         string
		cert, key      []byte
		field, message string
	}{
		"no domain":                          {"", certPEM, keyPEM, "domain", "must not be empty"},
		"URL":                                {"https://get.acme.org", certPEM, keyPEM, "domain", "not a domain name"},
		"wildcard in the middle":             {"a.*.acme.org", certPEM, keyPEM, "domain", "not a domain name"},
		"certificate for another name":       {"other.acme.org", certPEM, keyPEM, "certificate", "is for get.acme.org"},
		"wildcard, certificate for one host": {"*.acme.org", certPEM, keyPEM, "certificate", "is for get.acme.org"},
		"key of another certificate":         {"get.acme.org", certPEM, otherKey, "key", "doesn't belong to the certificate"},
		"expired certificate":                {"get.acme.org", expired, expiredKey, "certificate", "expired on"},
		"no certificate":                     {"get.acme.org", nil, keyPEM, "certificate", "contains no PEM certificate"},
		"no key":                             {"get.acme.org", certPEM, nil, "key", "contains no PEM private key"},
		"certificate above MaxPEMBytes":      {"get.acme.org", make([]byte, MaxPEMBytes+1), keyPEM, "certificate", "the limit is"},
		"key above MaxPEMBytes":              {"get.acme.org", certPEM, make([]byte, MaxPEMBytes+1), "key", "the limit is"},
		"certificate and key swapped":        {"get.acme.org", keyPEM, certPEM, "certificate", "contains no PEM certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := tc.store.Put(tt.domain, tt.cert, tt.key)
			var wrong *Mistake
			require.ErrorAs(t, err, &wrong)
			assert.Equal(t, tt.field, wrong.Field, "Field")
			assert.Contains(t, wrong.Message, tt.message, "Message")
		})
	}
}

func TestSnapshotContainsNoPrivateKey(t *testing.T) {
	tc := newTestCluster(t)
	tc.upload(t, "get.acme.org", "get.acme.org")
	var snapshot strings.Builder
	require.NoError(t, tc.catalog.WriteSnapshot(&snapshot))
	if strings.Contains(snapshot.String(), "PRIVATE KEY") {
		t.Error("the snapshot contains the private key in plain text")
	}
}

func TestNamesOwner(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Asserted)
	tc.domain(t, "acme", "pending.acme.org", catalog.Pending)
	tc.domain(t, "acme", "earlier.base.test", catalog.Asserted)
	names := Names{Base: "base.test", Former: []string{"old.base.test", "test"}, Admin: "admin.test"}
	for host, want := range map[string]struct {
		owner        string
		ours, serves bool
	}{
		"get.acme.org":              {owner: "acme", ours: false, serves: true},
		"pending.acme.org":          {ours: false, serves: false},
		"unknown.org":               {ours: false, serves: false},
		"acme.docker.base.test":     {owner: "acme", ours: false, serves: true},
		"acme.gateway.base.test":    {owner: "acme", ours: false, serves: true},
		"nobody.docker.base.test":   {owner: "nobody", ours: false, serves: false},
		"x.acme.docker.base.test":   {ours: true, serves: false},
		"*.docker.base.test":        {ours: true, serves: false},
		"base.test":                 {ours: true, serves: true},
		"static.base.test":          {ours: true, serves: true},
		"www.base.test":             {ours: true, serves: false},
		"admin.test":                {ours: true, serves: true},
		"get.acme.org.base.test":    {ours: true, serves: false},
		"evilbase.test":             {ours: true, serves: false},
		"eviltest":                  {ours: false, serves: false},
		"earlier.base.test":         {owner: "acme", ours: false, serves: true},
		"acme.docker.old.base.test": {owner: "acme", ours: false, serves: true},
		"acme.docker.base.test.io":  {ours: false, serves: false},
	} {
		owner, ours, serves := names.Owner(tc.catalog.View(), host)
		assert.Equal(t, want.owner, owner, "owner of %s", host)
		assert.Equal(t, want.ours, ours, "whether %s is the gateway's own name", host)
		assert.Equal(t, want.serves, serves, "whether %s is served", host)
	}
}

func TestCertifiable(t *testing.T) {
	for name, want := range map[string]bool{
		"get.acme.org": true, "acme.docker.gw.example.org": true, "xn--bcher-kva.example": true,
		"localhost": false, "acme.docker.gateway.localhost": false, "10.0.0.1": false, "intranet": false,
		"*.acme.org": false, "a.internal": false, "printer.local": false,
	} {
		if got := Certifiable(name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestRenewalIsDueAfterTwoThirdsOfTheLifetime(t *testing.T) {
	from := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	if at := (facts{from: from, to: from.Add(90 * 24 * time.Hour)}).renewal(); !at.Equal(from.Add(60 * 24 * time.Hour)) {
		t.Errorf("got %s, want 60 days after %s", at, from)
	}
}

func TestReplacedCertificateIsNotReported(t *testing.T) {
	tc := newTestCluster(t)
	tc.upload(t, "a.acme.org", "a.acme.org")
	tc.now = tc.now.Add(2 * time.Hour)
	if got := tc.store.Failing(); !slices.Equal(got, []string{"a.acme.org"}) {
		t.Errorf("got %q, want the expired one", got)
	}
	certPEM, keyPEM := certtest.New(t, tc.now.AddDate(1, 0, 0), "*.acme.org")
	op, info, err := tc.store.Put("*.Acme.org", certPEM, keyPEM)
	require.NoError(t, err)
	require.WithinDuration(t, info.NotAfter.Add(-14*24*time.Hour), info.WarnAt(), 0, "the warning must start 14 days before the expiry")

	tc.put(t, op)
	troubled, valid := tc.store.Troubled()
	assert.Empty(t, troubled, "troubled certificates")
	assert.Equal(t, 1, valid, "valid certificates")
	assert.Empty(t, tc.store.Failing(), "failing certificates")
}
