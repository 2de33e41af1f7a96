package analytics

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// authority is a CA for node certificates.
type authority struct {
	cert tls.Certificate
	pool *x509.CertPool
}

func newAuthority() (*authority, error) {
	cert, err := certificate(nil, "authority")
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert.Leaf)
	return &authority{cert, pool}, nil
}

func certificate(by *tls.Certificate, name string) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, DNSNames: []string{"node"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
		KeyUsage:    x509.KeyUsageDigitalSignature,
	}
	signer, parent := any(key), template
	if by == nil {
		template.IsCA, template.BasicConstraintsValid = true, true
		template.KeyUsage |= x509.KeyUsageCertSign
	} else {
		signer, parent = by.PrivateKey, by.Leaf
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

func certificateName(state *tls.ConnectionState) (string, error) {
	if len(state.PeerCertificates) == 0 {
		return "", errors.New("no certificate")
	}
	return state.PeerCertificates[0].Subject.CommonName, nil
}

// secure sets the TLS configuration of a node.
func (a *authority) secure(id string, c *Cluster) error {
	cert, err := certificate(&a.cert, id)
	if err != nil {
		return err
	}
	c.Identify = certificateName
	c.ServerTLS = &tls.Config{
		Certificates: []tls.Certificate{cert}, ClientCAs: a.pool, ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
	}
	c.ClientTLS = func(node string) *tls.Config {
		return &tls.Config{
			Certificates: []tls.Certificate{cert}, RootCAs: a.pool, ServerName: "node", MinVersion: tls.VersionTLS13,
			VerifyConnection: func(state tls.ConnectionState) error {
				if name, err := certificateName(&state); err != nil || name != node {
					return fmt.Errorf("server isn't node %s: %w", node, err)
				}
				return nil
			},
		}
	}
	return nil
}

// nodeList is a list of nodes that changes.
type nodeList struct{ nodes atomic.Pointer[[]peers.Peer] }

func newList(nodes ...peers.Peer) *nodeList {
	l := &nodeList{}
	l.Set(nodes...)
	return l
}

func (l *nodeList) Set(nodes ...peers.Peer) { l.nodes.Store(&nodes) }
func (l *nodeList) Nodes() []peers.Peer     { return slices.Clone(*l.nodes.Load()) }

// storeMemory gives DuckDB one thread. Several busy-wait for each other when the CPU is loaded.
const storeMemory = 180 << 20

// cluster runs several nodes in one process, with real connections.
type cluster struct {
	t         testing.TB
	authority *authority
	list      *nodeList

	mu      sync.Mutex // guards the fields below
	peers   map[string]peers.Peer
	servers map[string]*httptest.Server
	voters  []string
	cut     map[string]bool   // unreachable nodes
	salts   map[string][]byte // hashes by month
}

func newCluster(t testing.TB, voters ...string) *cluster {
	t.Helper()
	a, err := newAuthority()
	require.NoError(t, err)
	return &cluster{
		t: t, authority: a, list: newList(), voters: voters,
		peers: map[string]peers.Peer{}, servers: map[string]*httptest.Server{}, cut: map[string]bool{}, salts: map[string][]byte{},
	}
}

// caller calls other nodes on behalf of the node self.
type caller struct {
	*cluster
	self string
}

// Stream implements [peers.Caller] over HTTP.
func (c caller) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	c.mu.Lock()
	server, cut := c.servers[node], c.cut[node] || c.cut[c.self]
	c.mu.Unlock()
	if server == nil || cut {
		return nil, errors.New("unreachable")
	}
	var body []byte
	if in != nil {
		var err error
		if body, err = cbor.Marshal(in); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, server.URL+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, errors.New(resp.Status)
	}
	return resp.Body, nil
}

func (c *cluster) updatePeer(id string, f func(*peers.Peer)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	p.ID = id
	f(&p)
	c.peers[id] = p
	var all []peers.Peer
	for _, p := range c.peers {
		all = append(all, p)
	}
	c.list.Set(all...)
}

func (c *cluster) peer(id string) peers.Peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peers[id]
}

// cutOff makes calls from and to a node fail, or work again. Its stream can still be read.
func (c *cluster) cutOff(id string, cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut[id] = cut
}

// restart starts a stopped node again with its data.
func (c *cluster) restart(n *node, change ...func(*Options)) *node {
	c.t.Helper()
	same := func(o *Options) { o.Dir, o.Retention = n.options.Dir, n.options.Retention }
	return c.start(n.options.NodeID, n.options.Store, append(change, same)...)
}

func (c *cluster) start(id string, store bool, change ...func(*Options)) *node {
	c.t.Helper()
	o := Options{
		Dir: c.t.TempDir(), NodeID: id, NodeName: id, Region: "eu", MinFree: 1, Store: store, StoreMemory: storeMemory,
		Logger: slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("node", id),
		Cluster: &Cluster{
			Peers: c.list, Caller: caller{c, id}, NATSListen: "127.0.0.1:0",
			Voters: func() []string { c.mu.Lock(); defer c.mu.Unlock(); return c.voters },
			SaltHashes: peers.SaltHashes{
				Hash: func(month string) ([]byte, uint64) {
					c.mu.Lock()
					defer c.mu.Unlock()
					return c.salts[month], uint64(min(len(c.salts[month]), 1))
				},
				SetHash: func(_ context.Context, month string, hash []byte, version uint64) error {
					c.mu.Lock()
					defer c.mu.Unlock()
					if version == 0 && c.salts[month] == nil {
						c.salts[month] = hash
					}
					return nil
				},
			},
			Announce: func(complete bool) {
				if p := c.peer(id); p.Complete != complete || p.Incomplete == complete {
					c.updatePeer(id, func(p *peers.Peer) { p.Complete, p.Incomplete = complete, !complete })
				}
			},
		},
	}
	require.NoError(c.t, c.authority.secure(id, o.Cluster))
	for _, f := range change {
		f(&o)
	}
	n := run(c.t, o)
	mux := http.NewServeMux()
	for path, h := range n.Handlers() {
		mux.Handle("POST "+path, h)
	}
	server := httptest.NewServer(mux)
	c.mu.Lock()
	c.servers[id] = server
	c.mu.Unlock()
	c.updatePeer(id, func(p *peers.Peer) {
		p.Analytics, p.Alive, p.NATSAddress, p.Region = store, true, n.NATSAddress(), o.Region
	})
	stop := n.stop
	n.stop = sync.OnceFunc(func() {
		server.CloseClientConnections()
		server.Close()
		stop()
		c.updatePeer(id, func(p *peers.Peer) { p.Alive = false })
	})
	c.t.Cleanup(n.stop)
	return n
}

// settled waits until every store has the spooled events of all nodes.
func (c *cluster) settled(nodes ...*node) {
	c.t.Helper()
	for _, owner := range nodes {
		last := owner.spool.Status().Last
		for _, n := range nodes {
			testwait.Until(c.t, n.self+" has the events of "+owner.self, func() bool {
				return n.store == nil || last == 0 ||
					slices.ContainsFunc(n.manager.Streams(), func(s status.Stream) bool { return s.Node == owner.self && s.Sequence >= last })
			})
		}
	}
}

func (n *node) hash() string {
	n.t.Helper()
	h, err := n.store.Hash(context.Background())
	require.NoError(n.t, err)
	return h
}

// mixed returns events whose rows depend on each other: pulls that count as one, and events with
// the same unique id. Some are late.
func mixed(dice *mathrand.Rand, n int) []*event.Event {
	var list []*event.Event
	now := time.Now()
	for range n {
		e := &event.Event{
			ID: event.NewID(now), Time: now.Add(-time.Duration(dice.IntN(120)) * time.Second), Type: event.ManifestFetch,
			Owner: "acme", PackageID: "p1", Package: "rocket", SourceID: [16]byte{byte(1 + dice.IntN(5))}, Countable: true, Status: 200,
		}
		if dice.IntN(10) == 0 {
			e.Time = e.Time.Add(-10 * time.Minute)
		}
		if dice.IntN(3) == 0 {
			e.Type, e.UniqueID = event.Custom, fmt.Sprint(dice.IntN(30))
		}
		list = append(list, e)
	}
	return list
}

// compareReports calls each method with the same arguments, and expects the same results.
func compareReports(t *testing.T, got, want *report.Client) {
	zone, err := time.LoadLocation("Asia/Tokyo")
	require.NoError(t, err)
	day := func(n int) time.Time {
		y, m, d := time.Now().In(zone).Date()
		return time.Date(y, m, d+n, 0, 0, 0, 0, zone)
	}
	for method, bound := range reflect.ValueOf(want).Methods() {
		if method.Name == "Do" {
			continue
		}
		values := []any{
			t.Context(),
			report.Query{Owner: "acme", From: day(-1), To: day(1), Zone: zone},
			report.Day, report.ByType, report.PerEvent, 3,
			day(-3), day(-1),
			report.Span{From: day(-3), To: day(-1)},
			report.Span{From: day(-1), To: day(1)},
			[]report.Dimension{report.ByType},
			[2]report.Dimension{report.ByType, report.ByPackage},
			[]string{"type"},
			[]uint32{64500},
			report.Cursor{},
			report.CompanyList{Earlier: report.Span{From: day(-3), To: day(-1)}, Scale: 1, Limit: 3},
			report.Selection{Owner: "acme"},
		}
		var args []reflect.Value
		for in := range bound.Type().Ins() {
			i := slices.IndexFunc(values, func(v any) bool { return reflect.TypeOf(v).AssignableTo(in) })
			require.NotEqual(t, -1, i, "%s takes a %s; add one to the values of this test", method.Name, in)
			args, values = append(args, reflect.ValueOf(values[i])), slices.Delete(values, i, i+1)
		}
		call := func(r *report.Client) string {
			out := reflect.ValueOf(r).MethodByName(method.Name).Call(args)
			text, err := json.Marshal(out[0].Interface())
			assert.NoError(t, err, "encoding the result of %s", method.Name)
			assert.True(t, out[1].IsNil(), "%s failed: %v", method.Name, out[1])
			return string(text)
		}
		if got, want := call(got), call(want); got != want {
			t.Errorf("%s: got %s, want %s", method.Name, got, want)
		}
	}
}

func TestAnalyticsNodesStoreTheSameRows(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	a, b, gateway := c.start("a", true), c.start("b", true), c.start("g", false)
	nodes := []*node{a, b, gateway}
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			dice := mathrand.New(mathrand.NewPCG(uint64(i), 1))
			for range 20 {
				assert.NoError(t, n.Recorder().Store(context.Background(), mixed(dice, 1+dice.IntN(6))))
			}
		})
	}
	wg.Wait()
	// Events that arrive while b is down reach it later.
	b.stop()
	dice := mathrand.New(mathrand.NewPCG(9, 9))
	for range 10 {
		require.NoError(t, gateway.Recorder().Store(t.Context(), mixed(dice, 3)))
	}
	c.settled(a, gateway)
	b = c.restart(b)
	nodes = []*node{a, b, gateway}
	c.settled(nodes...)
	if got, want := b.hash(), a.hash(); got != want {
		t.Errorf("hashes %s and %s", got, want)
	}
	if rows := a.query(`SELECT count(*) || ' ' || count(*) FILTER (counted) FROM events`); strings.HasPrefix(rows, "0") {
		t.Errorf("all and counted rows: %s, want some rows", rows)
	}
	testwait.Until(t, "the gateway sees that both stores are up to date", func() bool {
		st := gateway.Status(t.Context()).Spool
		return len(st.Readers) == 2 && st.Pending == 0 && st.Unshipped == 0 && st.Readers[0].Behind == 0
	})

	// The gateway has no store and asks an analytics node.
	q := report.Query{Owner: "acme"}
	want, err := a.Reports().Totals(t.Context(), q)
	require.NoError(t, err)
	for _, n := range nodes {
		n.Identify(catalog.NewStore().View(), nil) // a store needs a catalog to know its orphans
	}
	compareReports(t, gateway.Reports(), report.New(a.store))
	if _, err := gateway.Reports().Top(t.Context(), q, "nonsense", 5); !errors.Is(err, report.ErrQuery) {
		t.Errorf("invalid dimension: %v, want %v", err, report.ErrQuery)
	}

	var out bytes.Buffer
	result, err := gateway.SQL().Write(t.Context(), &out, sql.All, `SELECT count(*) AS n FROM events`, sql.CSV)
	require.NoError(t, err)
	assert.EqualValues(t, 1, result.Rows, "rows of the SQL result")
	assert.Regexp(t, "^n\n", out.String(), "SQL result as CSV")

	var refused *sql.Refused
	if _, err := gateway.SQL().Write(t.Context(), io.Discard, sql.All, `SELECT * FROM glob('*')`, sql.CSV); !errors.As(err, &refused) {
		t.Errorf("forbidden statement: %v, want a refusal", err)
	}
	page, err := gateway.SQL().Page(t.Context(), sql.All, `SELECT 1 AS one, NULL AS none`, 10)
	require.NoError(t, err)
	assert.Equal(t, "1", *page.Rows[0][0], "cell with a number")
	assert.Nil(t, page.Rows[0][1], "cell with NULL")

	a.stop()
	got, err := gateway.Reports().Totals(t.Context(), report.Query{Owner: "acme"})
	require.NoError(t, err, "totals from the second node")
	assert.Equal(t, want, got, "totals from the second node")

	b.stop()
	if _, err := gateway.Reports().Totals(t.Context(), report.Query{Owner: "acme"}); !errors.Is(err, peers.ErrNoAnalytics) {
		t.Errorf("without analytics nodes: %v, want %v", err, peers.ErrNoAnalytics)
	}
}

func TestNodesShareTheSalt(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "x")
	a, b := c.start("a", false), c.start("b", false)
	sourceID := func(n *node) [16]byte {
		e := &event.Event{}
		n.Enricher().Enrich(e, event.Source{Addr: netip.MustParseAddr("192.0.2.1")})
		return e.SourceID
	}
	testwait.Until(t, "two of three voters have agreed on a salt", func() bool {
		return !a.Status(t.Context()).Salt.Local && !b.Status(t.Context()).Salt.Local
	})
	if sourceID(a) != sourceID(b) {
		t.Error("two voters use different salts")
	}
	c.cutOff("g", true)
	gateway := c.start("g", false)
	assert.True(t, gateway.Status(t.Context()).Salt.Local, "an unreachable node uses its own salt")
	assert.NotEqual(t, sourceID(a), sourceID(gateway), "source ID on an unreachable node")

	c.cutOff("g", false)
	testwait.Until(t, "the node uses the cluster's salt", func() bool { return !gateway.Status(t.Context()).Salt.Local })
	if sourceID(gateway) != sourceID(a) {
		t.Error("the node uses another salt than the cluster")
	}
}

// A node without analytics knows which days are deleted, so that it refuses to import events that
// would be dropped.
func TestNodesWithoutAnalyticsKnowExpiredDays(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a")
	gateway := c.start("b", false)
	if gateway.Expired(time.Now().AddDate(0, 0, -40)) {
		t.Error("a day counts as deleted although no analytics node runs")
	}
	a := c.start("a", true, keepingDays(30))
	old := gateway.putOld(40)
	c.settled(a, gateway)
	a.expire(old)
	gateway.expired = &peers.Expired{Self: "b", Peers: c.list, Caller: caller{c, "b"}} // asks again
	assert.True(t, a.Expired(old), "the old day has expired on the analytics node")
	assert.False(t, a.Expired(time.Now()), "today has expired on the analytics node")
	assert.False(t, gateway.Expired(old.AddDate(0, 0, 1)), "the day after the old one has expired on the gateway")
	assert.True(t, gateway.Expired(old), "the old day has expired on the gateway")
}
