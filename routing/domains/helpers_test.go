package domains

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const base = "gw.example.org"

// zones is a recursive name server that answers from a list of records.
type zones struct {
	address string

	mu      sync.Mutex
	records []dns.RR
	fail    map[string]int // error code by name; -1: no response
	queries int
}

func newZones(t testing.TB, records ...string) *zones {
	t.Helper()
	z := &zones{fail: make(map[string]int)}
	z.set(t, records...)
	stream, err := net.Listen("tcp", "127.0.0.1:0") // TCP first, because fewer of its ports are free
	require.NoError(t, err)
	z.address = stream.Addr().String()
	packets, err := net.ListenPacket("udp", z.address)
	require.NoError(t, err)
	for _, s := range []*dns.Server{{PacketConn: packets, Handler: z}, {Listener: stream, Handler: z}} {
		ready := make(chan struct{})
		s.NotifyStartedFunc = func() { close(ready) }
		go s.ActivateAndServe()
		<-ready
		t.Cleanup(func() { s.Shutdown() })
	}
	return z
}

// set replaces all records.
func (z *zones) set(t testing.TB, records ...string) {
	t.Helper()
	var list []dns.RR
	for _, text := range records {
		rr, err := dns.NewRR(text)
		require.NoError(t, err)
		list = append(list, rr)
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	z.records = list
}

// failWith makes queries for some names fail with a code, or get no response if it is -1.
func (z *zones) failWith(code int, names ...string) {
	z.mu.Lock()
	defer z.mu.Unlock()
	for _, name := range names {
		z.fail[name] = code
	}
}

// asked returns the number of queries so far.
func (z *zones) asked() int {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.queries
}

// repair ends all failures.
func (z *zones) repair() {
	z.mu.Lock()
	defer z.mu.Unlock()
	clear(z.fail)
}

// at returns the records of a name. For a name without records, it returns the matching wildcard records.
func (z *zones) at(name string) (list []dns.RR) {
	var wild []dns.RR
	for _, rr := range z.records {
		if rr.Header().Name == name {
			list = append(list, rr)
		} else if rest, ok := strings.CutPrefix(rr.Header().Name, "*"); ok && strings.HasSuffix(name, rest) {
			rr = dns.Copy(rr)
			rr.Header().Name = name
			wild = append(wild, rr)
		}
	}
	if len(list) == 0 {
		return wild
	}
	return list
}

func (z *zones) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.queries++
	m := new(dns.Msg).SetReply(q)
	name, qtype := q.Question[0].Name, q.Question[0].Qtype
	for range 20 {
		if code, ok := z.fail[plain(name)]; ok {
			if code < 0 {
				return
			}
			m.Rcode = code
			break
		}
		exists, alias := false, ""
		for _, rr := range z.at(name) {
			exists = true
			if c, ok := rr.(*dns.CNAME); ok && qtype != dns.TypeCNAME {
				alias = c.Target
			}
			if rr.Header().Rrtype == qtype || alias != "" {
				m.Answer = append(m.Answer, rr)
			}
		}
		for _, rr := range z.records {
			exists = exists || strings.HasSuffix(rr.Header().Name, "."+name)
		}
		if !exists {
			m.Rcode = dns.RcodeNameError
		}
		if name = alias; name == "" {
			break
		}
	}
	if _, packet := w.RemoteAddr().(*net.UDPAddr); packet {
		size := dns.MinMsgSize
		if o := q.IsEdns0(); o != nil {
			size = int(o.UDPSize())
		}
		m.Truncate(size)
	}
	w.WriteMsg(m)
}

// testVerifier is a leader's [Verifier], with a catalog without consensus.
type testVerifier struct {
	t testing.TB
	*Verifier
	zones *zones
	store *catalog.Store

	mu  sync.Mutex
	now time.Time
}

func members() []netip.Addr { return []netip.Addr{netip.MustParseAddr("192.0.2.9")} }

func newTestVerifier(t testing.TB, records ...string) *testVerifier {
	t.Helper()
	v := &testVerifier{t: t, zones: newZones(t, records...), store: catalog.NewStore(), now: time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)}
	propose := func(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
		result, changes := v.store.Apply(cmd)
		v.Committed(changes)
		return result, nil
	}
	v.Verifier = New(Options{
		View: v.store.View, Propose: propose,
		ProposeAs: func(ctx context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			return propose(ctx, cmd)
		},
		Shown:    func(context.Context, uint64) error { return nil },
		Resolver: patientResolver(v.zones.address), Base: base, Grace: 72 * time.Hour,
		Members: members,
		Now:     func() time.Time { v.mu.Lock(); defer v.mu.Unlock(); return v.now },
	})

	v.apply(
		catalog.Op{Organization: &catalog.Organization{ID: "o1", Name: "acme"}},
		catalog.Op{Organization: &catalog.Organization{ID: "o2", Name: "mallory"}},
	)
	return v
}

func (v *testVerifier) apply(ops ...catalog.Op) {
	v.t.Helper()
	result, err := v.opts.Propose(v.t.Context(), catalog.NewCommand(v.opts.Now(), catalog.Actor{Kind: "local"}, ops...))
	require.NoError(v.t, err)
	require.Empty(v.t, result.Errors, "the catalog refused the change: %v", result.Err())
}

// lead runs the leader's checks until the test ends.
func (v *testVerifier) lead() {
	var leader sync.WaitGroup
	leader.Go(func() {
		assert.ErrorIs(v.t, v.Run(v.t.Context(), 1), context.Canceled)
	})
	v.t.Cleanup(leader.Wait)
}

// claim creates a pending claim. Its ID is OWNER/NAME and its code is code-ID.
func (v *testVerifier) claim(owner, name string) (id string) {
	v.t.Helper()
	id = owner + "/" + name
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: id, Owner: owner, Name: name, State: catalog.Pending, Code: "code-" + id}})
	return id
}

// proofOf returns the TXT record that proves a claim, in zone file format.
func (v *testVerifier) proofOf(id string) string {
	d := v.store.View().Domain(id)
	return ProofName(d) + `. 60 IN TXT "` + d.Code + `"`
}

// checkAfter sets the clock forward, checks a claim and returns its new state.
func (v *testVerifier) checkAfter(id string, d time.Duration) catalog.DomainState {
	v.t.Helper()
	v.mu.Lock()
	v.now = v.now.Add(d)
	v.mu.Unlock()
	v.checkClaim(v.t.Context(), 1, id)
	return v.state(id)
}

func (v *testVerifier) state(id string) catalog.DomainState { return v.store.View().Domain(id).State }

func (v *testVerifier) status(id string) Status {
	view := v.store.View()
	return v.Status(view, view.Domain(id))
}

// patientResolver returns a resolver whose timeout only a hang reaches.
func patientResolver(servers ...string) *Resolver {
	return &Resolver{servers: servers, timeout: time.Minute}
}
