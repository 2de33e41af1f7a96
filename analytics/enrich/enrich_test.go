package enrich

import (
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// fakeDatabase has one address.
type fakeDatabase struct {
	addr   netip.Addr
	result geo.Result
}

func (k fakeDatabase) Lookup(addr netip.Addr) geo.Result {
	if addr == k.addr {
		return k.result
	}
	return geo.Result{}
}

func TestEnrichAddsLocationAndNetwork(t *testing.T) {
	n := enricher(t)
	n.networks = fakeDatabase{netip.MustParseAddr("198.51.100.7"), geo.Result{Country: "DE", City: "Bremen", Latitude: 53, Longitude: 8.8, ASN: 680, Organization: "DFN"}}
	var e event.Event
	n.Enrich(&e, source("::ffff:198.51.100.7"))
	if e.Country != "DE" || e.City != "Bremen" || e.Latitude != 53 || e.ASN != 680 || e.NetworkType != geo.Other || e.Company != "" || e.NetworkSource != event.FromList {
		t.Errorf("got %+v", e)
	}
	e = event.Event{Country: "FR", NetworkType: geo.ISP, ASN: 7, NetworkOwner: "Net"}
	n.Enrich(&e, source("203.0.113.9"))
	if e.Country != "FR" || e.NetworkType != geo.ISP || e.ASN != 7 || e.NetworkOwner != "Net" {
		t.Errorf("unknown address: %+v", e)
	}
	n.SetNetworks(slices.Values([]*catalog.Network{{CIDR: "2001:db8::/48"}, {CIDR: "203.0.113.0/24", Type: catalog.Business, Company: "ACME"}}))
	e = event.Event{}
	if n.Enrich(&e, source("203.0.113.9")); e.Company != "ACME" || e.NetworkOwner != "ACME" {
		t.Errorf("an address that only the operator knows: %+v", e)
	}
}

func TestPseudonymsChangeWithTheMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it is 1 January
		n := enricher(t)
		ids := func(after time.Duration) [2][16]byte {
			time.Sleep(after)
			var e event.Event
			n.Enrich(&e, source("192.0.2.1"))
			return [2][16]byte{e.SourceID, e.EndpointID}
		}
		if first, last, next := ids(0), ids(31*24*time.Hour-1), ids(1); first != last || next[0] == last[0] || next[1] == last[1] {
			t.Errorf("%x at first, %x at the end of the month, then %x", first, last, next)
		}
	})
}

func TestImportedMonthsCannotBeLinked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it is 1 January 2000
		n := enricher(t)
		seen := map[[16]byte]string{}
		for _, at := range []string{"2000-01-01 00:00:00", "2000-01-31 23:59:59", "1999-12-31 23:59:59", "1999-12-01 00:00:00", "1998-12-01 00:00:00"} {
			var e event.Event
			e.Time, _ = time.Parse(time.DateTime, at)
			n.Enrich(&e, source("192.0.2.1"))

			for _, id := range [][16]byte{e.SourceID, e.EndpointID} {
				if month, ok := seen[id]; ok && month != at[:7] {
					t.Errorf("%s has a pseudonym of %s", at, month)
				}
				seen[id] = at[:7]
			}
		}
		if len(seen) != 6 {
			t.Errorf("three months have %d pseudonyms, want two each", len(seen))
		}
	})
}

func TestLocate(t *testing.T) {
	n, addr := enricher(t), netip.MustParseAddr("198.51.100.7")
	n.networks = fakeDatabase{addr, geo.Result{Country: "DE", ASN: 680}}
	n.SetNetworks(slices.Values([]*catalog.Network{{Number: 680, Domain: "dfn.example"}}))
	if got, want := n.Locate(netip.MustParseAddr("::ffff:198.51.100.7")), (catalog.Place{Addr: addr, Country: "DE", ASN: 680, Company: "dfn.example"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func enricher(t testing.TB) *Enricher {
	t.Helper()
	salts, err := OpenSalts(t.TempDir(), nil, nil)
	require.NoError(t, err)
	return New(salts, nil)
}

func source(addr string, headers ...string) event.Source {
	src := event.Source{Header: http.Header{}}
	if addr != "" {
		src.Addr = netip.MustParseAddr(addr)
	}
	for i := 0; i < len(headers); i += 2 {
		src.Header.Add(headers[i], headers[i+1])
	}
	return src
}

// sum hashes a fixed value, so that tests can compare keys.
func sum(k *key) [16]byte { return k.hashes.New().(*hasher).sum([]byte("x")) }

func TestSourceAndEndpointIDs(t *testing.T) {
	n := enricher(t)
	ids := func(src event.Source) (sourceID, endpoint [16]byte) {
		e := &event.Event{}
		n.Enrich(e, src)
		return e.SourceID, e.EndpointID
	}
	tests := map[string]struct {
		a, b                     event.Source
		sameSource, sameEndpoint bool
	}{
		"the same request twice":                       {source("192.0.2.1", "User-Agent", "curl/8"), source("192.0.2.1", "User-Agent", "curl/8"), true, true},
		"another address":                              {source("192.0.2.1"), source("192.0.2.2"), false, false},
		"another user agent":                           {source("192.0.2.1", "User-Agent", "curl/8"), source("192.0.2.1", "User-Agent", "pip/24"), false, true},
		"another language":                             {source("192.0.2.1", "Accept-Language", "de"), source("192.0.2.1", "Accept-Language", "fr"), false, true},
		"another browser hint":                         {source("192.0.2.1", "Sec-CH-UA-Platform", "Linux"), source("192.0.2.1", "Sec-CH-UA-Platform", "macOS"), false, true},
		"another browser":                              {source("192.0.2.1", "Sec-CH-UA", "a"), source("192.0.2.1", "Sec-CH-UA", "b"), false, true},
		"a phone":                                      {source("192.0.2.1", "Sec-CH-UA-Mobile", "?0"), source("192.0.2.1", "Sec-CH-UA-Mobile", "?1"), false, true},
		"same text in another header":                  {source("192.0.2.1", "User-Agent", "a"), source("192.0.2.1", "Accept-Language", "a"), false, true},
		"another Accept header":                        {source("192.0.2.1", "Accept", "a"), source("192.0.2.1", "Accept", "b"), true, true},
		"same text, split differently between headers": {source("192.0.2.1", "User-Agent", "ab", "Accept-Language", "c"), source("192.0.2.1", "User-Agent", "a", "Accept-Language", "bc"), false, true},
		"IPv4 written as IPv6":                         {source("192.0.2.1"), source("::ffff:192.0.2.1"), true, true},
		"IPv6 in the same /64":                         {source("2001:db8::1"), source("2001:db8::2"), false, true},
		"IPv6 in another /64":                          {source("2001:db8:0:1::1"), source("2001:db8:0:2::1"), false, false},
		"IPv6 with another zone":                       {source("fe80::1%eth0"), source("fe80::1%eth1"), true, true},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			sourceA, endpointA := ids(test.a)
			sourceB, endpointB := ids(test.b)
			if (sourceA == sourceB) != test.sameSource || (endpointA == endpointB) != test.sameEndpoint {
				t.Errorf("source %x and %x, endpoint %x and %x", sourceA, sourceB, endpointA, endpointB)
			}
			if sourceA == endpointA || sourceA == [16]byte{} {
				t.Errorf("source %x, endpoint %x", sourceA, endpointA)
			}
		})
	}
	if sourceID, endpoint := ids(source("")); sourceID != [16]byte{} || endpoint != [16]byte{} {
		t.Error("IDs without an address")
	}
	imported := &event.Event{UserAgent: "curl/8"}
	n.Enrich(imported, event.Source{Addr: netip.MustParseAddr("192.0.2.1")})
	if sourceID, _ := ids(source("192.0.2.1", "User-Agent", "curl/8")); imported.SourceID != sourceID {
		t.Error("an import from the same client has another source ID")
	}
}

func TestInstallationsKeepTheirIDAfterAnUpdate(t *testing.T) {
	n := enricher(t)
	id := func(address, agent string) [16]byte {
		e := &event.Event{Type: event.UpdateCheck, UserAgent: agent}
		n.Enrich(e, source(address, "User-Agent", agent))
		return e.SourceID
	}
	first := id("2001:db8::1", "rocket/1.1 (linux) lib/2")
	for _, tt := range []struct {
		address, agent string
		same           bool
	}{
		{"2001:db8::2", "rocket/1.2-rc.1 (linux) lib/3", true},
		{"2001:db8::1", "rocket/1.1 (macos) lib/2", false},
		{"2001:db8:0:1::1", "rocket/1.1 (linux) lib/2", false},
		{"192.0.2.1", "rocket/1.1 (linux) lib/2", false},
	} {
		if same := id(tt.address, tt.agent) == first; same != tt.same {
			t.Errorf("%s at %s: same installation is %v", tt.agent, tt.address, same)
		}
	}
	other := &event.Event{Type: event.UpdateCheck, UserAgent: "rocket/1.1 (linux) lib/2", Platform: "windows"}
	if n.Enrich(other, source("2001:db8::1")); other.SourceID == first {
		t.Error("another platform is the same installation")
	}
}

// After an upgrade, a node keeps the salt until the end of the month.
func TestEarlierSaltsCreateLongPseudonyms(t *testing.T) {
	salt, until := NewSalt(), time.Now().Add(time.Hour)
	if id := sum(newKey(salt, until)); [8]byte(id[:8]) == [8]byte{} || [8]byte(id[8:]) != [8]byte{} {
		t.Errorf("ID with a new salt: %x", id)
	}
	salt[saltBytes-1]++
	if id := sum(newKey(salt, until)); [8]byte(id[:8]) == [8]byte{} || [8]byte(id[8:]) == [8]byte{} {
		t.Errorf("ID with an earlier salt: %x", id)
	}
}

func BenchmarkEnrich(b *testing.B) {
	n := enricher(b)
	src := source("192.0.2.1", "User-Agent", "docker/20.10.24+dfsg1 go/go1.19.8 git-commit/x kernel/y os/linux arch/amd64 UpstreamClient(Docker-Client/20.10.24 \\(linux\\))")
	e := &event.Event{}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		e := *e
		for pb.Next() {
			n.Enrich(&e, src)
		}
	})
}

func TestHashersKeepNoAddress(t *testing.T) {
	h := newKey(NewSalt(), time.Now()).hashes.New().(*hasher)
	if h.sum([]byte{192, 0, 2, 1}); slices.ContainsFunc(h.data, func(b byte) bool { return b != 0 }) {
		t.Errorf("the buffer contains %v", h.data)
	}
}

func TestInstallationsHaveOnePseudonymPerPackageAndMonth(t *testing.T) {
	n := enricher(t)
	now := time.Now()
	enriched := func(packageID, installation, addr string, at time.Time) event.Event {
		e := event.Event{PackageID: packageID, Time: at}
		src := event.Source{Installation: installation}
		src.Addr, _ = netip.ParseAddr(addr) // an imported line may have none
		n.Enrich(&e, src)
		return e
	}

	first := enriched("p1", "secret-one", "192.0.2.1", now)
	if first.SourceID == [16]byte{} || first.EndpointID != first.SourceID {
		t.Errorf("source %x and endpoint %x should be one pseudonym", first.SourceID, first.EndpointID)
	}

	for name, test := range map[string]struct {
		e    event.Event
		same bool
	}{
		"at another address":          {enriched("p1", "secret-one", "198.51.100.7", now), true},
		"without an address":          {enriched("p1", "secret-one", "", now), true},
		"another ID at this address":  {enriched("p1", "secret-two", "192.0.2.1", now), false},
		"this ID in another package":  {enriched("p2", "secret-one", "192.0.2.1", now), false},
		"this ID in an earlier month": {enriched("p1", "secret-one", "192.0.2.1", now.AddDate(0, 0, -40)), false},
	} {
		if same := test.e.SourceID == first.SourceID; same != test.same {
			t.Errorf("%s: same pseudonym is %t", name, same)
		}
	}
}
