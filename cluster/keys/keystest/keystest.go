// Package keystest creates the keys of a cluster for tests.
package keystest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
)

// Cluster contains the keys of a cluster.
type Cluster struct {
	Key       *keys.Key
	Authority *keys.Authority
}

// New returns the keys of a new cluster.
func New(tb testing.TB) *Cluster {
	tb.Helper()
	k, a, err := keys.NewCluster()
	require.NoError(tb, err)
	return &Cluster{Key: k, Authority: a}
}

// Ring returns the keyring of a member, in a temporary directory. A voter also has the authority.
func (c *Cluster) Ring(tb testing.TB, nodeID string, voter bool) *keys.Keyring {
	tb.Helper()
	ring, err := keys.OpenKeyring(tb.TempDir(), nodeID, c.Key, nil)
	require.NoError(tb, err)
	require.NoError(tb, ring.SetAuthorities([][]byte{c.Authority.Certificate()}))
	Certify(tb, ring, c.Authority, voter, time.Now())
	if voter {
		require.NoError(tb, ring.SetAuthority(c.Authority))
	}
	return ring
}

// Certify gives a node a certificate that is valid from now.
func Certify(tb testing.TB, ring *keys.Keyring, a *keys.Authority, voter bool, now time.Time) {
	tb.Helper()
	csr, err := ring.CSR()
	require.NoError(tb, err)
	der, err := a.Sign(csr, ring.Identity(), voter, now)
	require.NoError(tb, err)
	require.NoError(tb, ring.SetCertificate(der))
}
