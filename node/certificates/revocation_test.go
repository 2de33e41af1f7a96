package certificates

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestRevocationSurvivesFailures(t *testing.T) {
	const name = "get.acme.org"
	for what, next := range map[string]func(*testing.T, *testCluster, *term) error{
		"the operator repeats the command": func(t *testing.T, _ *testCluster, tm *term) error {
			_, err := tm.i.store.Renew(t.Context(), name, true)
			return err
		},
		"the next leader continues": func(_ *testing.T, _ *testCluster, tm *term) error {
			if err := tm.finishRevocations(); err != nil {
				return err
			}
			tm.scanAndWait()
			return tm.finishRevocations()
		},
		"the domain is lost": func(t *testing.T, tc *testCluster, tm *term) error {
			tc.domain(t, "acme", name, catalog.Lost)
			err := tm.finishRevocations()
			tc.domain(t, "acme", name, catalog.Verified)
			tm.scanAndWait()
			return err
		},
	} {
		for _, failing := range []string{"order", "revoke"} {
			t.Run(failing+" fails and "+what, func(t *testing.T) {
				testwait.Simulate(t, func(t *testing.T) {
					tc := newTestCluster(t)
					tc.domain(t, "acme", name, catalog.Verified)
					issuer := newFakeACME(t, tc)
					first := tc.lead(t, issuer)
					first.scanAndWait()
					first.outage("/" + failing)
					if _, err := first.i.store.Renew(t.Context(), name, true); err == nil {
						t.Fatal("the issuer's error is missing")
					}
					tc.now = tc.now.Add(time.Hour)
					tm := tc.lead(t, issuer)
					require.NoError(t, next(t, tc, tm))
					served, _ := tc.store.Of(name)
					assert.Contains(t, issuer.revoked, "1", "the leaked serial must be revoked")
					assert.Equal(t, "acme", served.Kind, "kind of the served certificate")
					assert.NotContains(t, issuer.revoked, served.Serial, "the served serial must not be revoked")

					if left := tm.revocations(); len(left) > 0 {
						t.Errorf("%d revocations are left", len(left))
					}
				})
			})
		}
	}
}
