package certificates

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestCertificateReturnsWithTheDomainOfTheSameOwner(t *testing.T) {
	const host = "dl.harbor.example"
	for name, hasOwnerID := range map[string]bool{"uploaded to this version": true, "uploaded to 0.6.0": false} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			remove := func(d *catalog.Domain) {
				tc.put(t, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: d.ID}})
			}
			d := tc.domain(t, "harbor", host, catalog.Verified)
			tc.now = time.Now()
			serial := tc.upload(t, host, host)
			if !hasOwnerID {
				tc.removeOwnerID(t, host)
			}

			remove(d)
			expectAlert(t, tc.store, host)
			tc.domain(t, "harbor", host, catalog.Pending)
			expectAlert(t, tc.store, host)
			list := tc.store.List()
			require.Len(t, list, 1, "listed certificates")
			assert.Contains(t, list[0].Problem, "pending", "problem of a certificate that waits for the domain's verification")

			d = tc.domain(t, "harbor", host, catalog.Verified)
			expectSerial(t, tc.store, host, serial)

			// The owner is renamed, and another one takes its name and domain.
			remove(d)
			tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: tc.catalog.View().OwnerID("harbor"), Name: "port"}})
			d = tc.domain(t, "harbor", host, catalog.Verified)
			expectAlert(t, tc.store, host)
			expectAlert(t, tc.otherStore, host)

			remove(d)
			tc.domain(t, "port", host, catalog.Verified)
			expectSerial(t, tc.otherStore, host, serial)
		})
	}
}

// removeOwnerID stores an uploaded certificate as version 0.6.0 did.
func (tc *testCluster) removeOwnerID(t *testing.T, host string) {
	t.Helper()
	view, sealer := tc.catalog.View(), tc.store.opts.Sealer
	var st stored
	_, err := unseal(view, sealer, ownPrefix+host, &st)
	require.NoError(t, err)

	st.OwnerID = ""
	op, err := sealOp(view, sealer, ownPrefix+host, st)
	require.NoError(t, err)
	tc.put(t, op)
}
