package certificates

import (
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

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
