package certificates

import (
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestFormerHostsOfARenamedOwnerKeepHTTPS(t *testing.T) {
	for _, dns := range []bool{false, true} {
		tc := newTestCluster(t)
		tc.store.opts.Names.Base = "gw.example.org"
		issuer := newFakeACME(t, tc)
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}})
		tm := tc.lead(t, issuer)
		if dns {
			tm.useDNS()
		}
		const host = "acme.docker.gw.example.org"
		if _, err := handshake(t, tm.i.store, host); err != nil {
			t.Fatal("before:", err)
		}
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "apex"}})
		if _, err := handshake(t, tm.i.store, host); err != nil {
			t.Errorf("wildcard=%v, current name %q: %v", dns, tc.catalog.View().CurrentName("acme"), err)
		}
	}
}

func TestHostsOfAFormerAddressKeepHTTPS(t *testing.T) {
	for _, next := range []string{"dl.acme.org", "acme.org"} {
		tc := newTestCluster(t)
		tc.store.opts.Names.Base = catalog.LocalBase
		issuer := newFakeACME(t, tc)
		tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 1, Authorities: [][]byte{[]byte("x")}, Format: catalog.Format}})
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}})
		tc.put(t, catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "get.acme.org"}})
		tm := tc.lead(t, issuer)
		hosts := []string{"acme.docker.get.acme.org", "static.get.acme.org"}
		for _, host := range hosts {
			if _, err := handshake(t, tm.i.store, host); err != nil {
				t.Fatal("before:", err)
			}
		}
		tc.put(t, catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: next}})
		for _, host := range hosts {
			if _, err := handshake(t, tm.i.store, host); err != nil {
				t.Errorf("address %s: %s: %v", next, host, err)
			}
		}
	}
}

func TestAddressKeepsItsUploadedCertificateWithoutTheDomain(t *testing.T) {
	tc := newTestCluster(t)
	tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 1, Authorities: [][]byte{[]byte("x")}, Format: catalog.Format}})
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	serial := tc.upload(t, "get.acme.org", "get.acme.org")
	tc.put(t, catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "get.acme.org"}})
	tc.domain(t, "acme", "get.acme.org", catalog.Lost)
	expectSerial(t, tc.otherStore, "get.acme.org", serial)
}

func TestFormerHostOfARenamedOwnerKeepsItsCertificate(t *testing.T) {
	const host = "acme.docker.base.test"
	tc := newTestCluster(t)
	org := catalog.Organization{ID: catalog.NewID(), Name: "acme"}
	tc.put(t, catalog.Op{Organization: new(org)})
	serial := tc.upload(t, host, host)
	for _, org.Name = range []string{"acme-inc", "acme-corp"} {
		tc.put(t, catalog.Op{Organization: new(org)})
		expectSerial(t, tc.store, host, serial)
	}
}

func TestAdminHostKeepsItsCertificateWhoeverClaimsIt(t *testing.T) {
	const host = "admin.example.org"
	tc := newTestCluster(t)
	tc.store.opts.Names.Admin = host
	tc.domain(t, "acme", host, catalog.Pending)
	expectSerial(t, tc.store, host, tc.upload(t, host, host))
	tc.domain(t, "other", host, catalog.Pending)
	expectSerial(t, tc.store, host, tc.upload(t, host, host))
}
