package certificates

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Anyone with the key of the original cluster can read the backup's account key.
func TestRestoredClusterReplacesTheAccountKey(t *testing.T) {
	const old, current = "01890000-0000-7000-8000-00000000000a", "01890000-0000-7000-8000-00000000000b"
	for name, stored := range map[string]accountSecret{
		"backup":                             {Cluster: old, Generation: 3},
		"backup of an earlier version":       {Generation: 1},
		"backup made while the key changed":  {Cluster: old, Generation: 1, Next: "new"},
		"earlier version, changing the key":  {Generation: 1, Next: "new"},
		"backup of a key's first generation": {Cluster: old},
	} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			issuer := newFakeACME(t, tc)
			tm := newTerm(t.Context(), tc.issuer(&leadership{term: 1}, "a", issuer), 1)
			known := make(map[string]bool)
			for _, key := range []*string{&stored.Key, &stored.Next} {
				if key == &stored.Next && stored.Next == "" {
					continue
				}
				_, text, err := newKey()
				require.NoError(t, err)
				*key, known[text] = text, true
			}
			require.NoError(t, tm.putAccount(stored, 0))
			tc.now = tc.now.Add(time.Minute)
			tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: current, KeyGeneration: 1, Authorities: [][]byte{{1}}}})
			for range 3 {
				require.NoError(t, tm.moveAccount())
			}
			a, err := tm.i.account()
			require.NoError(t, err)
			assert.False(t, known[a.Key], "the account still has a key of the original cluster")
			assert.Empty(t, a.Next, "pending key after the key change")
			assert.Equal(t, current, a.Cluster, "cluster of the account")

			version := a.version
			require.NoError(t, tm.moveAccount())
			a, err = tm.i.account()
			require.NoError(t, err, "reading the account after the second move")
			assert.Equal(t, version, a.version, "account version: a second move must not replace the key again")
		})
	}
}

// The original cluster's key was replaced more often than the new one's. The key change fails after the issuer
// accepted the new key, and another leader continues.
func TestInterruptedKeyChangeContinuesAfterARestore(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	first := tc.lead(t, issuer)
	first.scanAndWait()
	a, err := first.i.account()
	require.NoError(t, err)
	require.NoError(t, first.putAccount(accountSecret{Cluster: catalog.NewID(), Key: a.Key, Generation: 2}, a.version))
	current := catalog.NewID()
	tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: current, KeyGeneration: 1, Authorities: [][]byte{{1}}}})

	propose, writes := first.i.opts.ProposeAs, 0
	first.i.opts.ProposeAs = func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
		if writes++; writes > 1 {
			return catalog.Result{}, errDeposed
		}
		return propose(ctx, term, cmd)
	}
	if err := first.moveAccount(); !errors.Is(err, errDeposed) {
		t.Fatalf("error of a key change whose leader is deposed after the first write: got %v, want %v", err, errDeposed)
	}
	next := tc.lead(t, issuer)
	require.NoError(t, next.moveAccount())
	a, err = next.i.account()
	require.NoError(t, err)
	assert.Empty(t, a.Next, "pending key after the key change")
	assert.Equal(t, current, a.Cluster, "cluster of the account")
	assert.Equal(t, 1, a.Generation, "generation of the account key")

	if _, err := next.authorities[0].client.GetAccount(t.Context(), acme.Account{PrivateKey: a.key}); err != nil {
		t.Errorf("the issuer doesn't know the account's key: %v", err)
	}
}

// Issuers let an external account binding expire, or accept it once.
func TestKnownAccountNeedsNoBinding(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	issuer.binding = "one-time-key"
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tc.lead(t, issuer).scanAndWait()
	tc.domain(t, "acme", "docs.acme.org", catalog.Verified)
	tc.lead(t, issuer).scanAndWait() // the next leader
	assert.Len(t, issuer.issued, 2, "issued certificates")
	assert.Equal(t, 1, issuer.created, "created accounts")
}

// The leader stops between the issuer's answer and the write to the catalog, and the next one orders a
// certificate at once.
func TestAccountIsFoundAfterAnInterruptedKeyChange(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	cluster := &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: catalog.NewID(), KeyGeneration: 1, Authorities: [][]byte{{1}}}
	tc.put(t, catalog.Op{Cluster: cluster})
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	first := tc.lead(t, issuer)
	first.scanAndWait()
	rotated := *cluster
	rotated.KeyGeneration = 2
	tc.put(t, catalog.Op{Cluster: &rotated})
	propose, writes := first.i.opts.ProposeAs, 0
	first.i.opts.ProposeAs = func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
		if writes++; writes > 1 {
			return catalog.Result{}, errDeposed
		}
		return propose(ctx, term, cmd)
	}
	if err := first.moveAccount(); !errors.Is(err, errDeposed) {
		t.Fatalf("error of a key change whose leader is deposed after the first write: got %v, want %v", err, errDeposed)
	}
	next := tc.lead(t, issuer)
	tc.domain(t, "acme", "docs.acme.org", catalog.Verified)
	next.scanAndWait()
	assert.NoError(t, next.moveAccount())
	assert.Equal(t, 1, issuer.created, "created accounts")
	assert.Len(t, issuer.issued, 2, "issued certificates")
}

// The leader stops while it replaces the account's key, and then the cluster's key is replaced again. Anyone
// with the second cluster key could read the account's next one.
func TestAccountKeyIsAsNewAsTheClusterKey(t *testing.T) {
	for name, earlier := range map[string]bool{"interrupted": false, "started by an earlier version": true} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			issuer := newFakeACME(t, tc)
			cluster := catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: catalog.NewID(), KeyGeneration: 1, Authorities: [][]byte{{1}}}
			rotate := func() {
				next := cluster
				tc.put(t, catalog.Op{Cluster: &next})
				cluster.KeyGeneration++
			}
			rotate()
			tc.domain(t, "acme", "get.acme.org", catalog.Verified)
			tm := tc.lead(t, issuer)
			tm.scanAndWait()
			a, err := tm.i.account()
			require.NoError(t, err)
			rotate()
			half := a.accountSecret
			_, half.Next, err = newKey()
			require.NoError(t, err)
			if !earlier {
				half.NextGeneration = 2
			}
			require.NoError(t, tm.putAccount(half, a.version))
			rotate()
			for range 3 {
				require.NoError(t, tm.moveAccount())
			}
			a, err = tm.i.account()
			require.NoError(t, err)
			assert.NotEqual(t, half.Key, a.Key, "the account still has its key from before the interrupted change")
			assert.NotEqual(t, half.Next, a.Key, "the account has the key that the interrupted change prepared")
			assert.Equal(t, 3, a.Generation, "generation of the account key")
			assert.Empty(t, a.Next, "pending key after the key change")
		})
	}
}

// This test runs in real time, because orders wait for a mutex while the ACME library pauses between its attempts.
func TestIssuerThatIsDownIsAskedOnce(t *testing.T) {
	tc := newTestCluster(t)
	first, second := newFakeACME(t, tc), newFakeACME(t, tc)
	tm := tc.lead(t, first, second)
	var asked atomic.Int32
	transport := tm.i.client.Transport
	tm.i.client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == first.host && r.URL.Path == "/dir" {
			asked.Add(1)
			return nil, errors.New("connection timed out")
		}
		return transport.RoundTrip(r)
	})
	for _, name := range []string{"a.acme.org", "b.acme.org", "c.acme.org"} {
		tc.domain(t, "acme", name, catalog.Verified)
	}
	tm.scanAndWait()
	once := asked.Load()
	tc.domain(t, "acme", "d.acme.org", catalog.Verified)
	tm.scanAndWait()
	assert.Len(t, second.issued, 4, "certificates from the second issuer")
	assert.Equal(t, once, asked.Load(), "requests to the issuer that is down, after another scan")
}

// A restored copy of the cluster changes the account's key, and the issuer refuses the original's signatures.
func TestLostAccountIsReplaced(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scanAndWait()
	clear(issuer.accounts)
	issuer.refuse = func(order) (*acme.Problem, string) {
		if len(issuer.accounts) > 0 {
			return nil, ""
		}
		return &acme.Problem{Type: acme.ProblemTypeMalformed, Status: http.StatusBadRequest, Detail: "JWS verification error"}, ""
	}
	tc.now = tc.now.AddDate(0, 0, 61)
	for range 2 {
		tm.scanAndWait()
		tc.now = tc.now.Add(time.Hour)
	}
	assert.Len(t, issuer.issued, 2, "issued certificates; reported problem: %q", tm.i.store.failing("get.acme.org"))
}

func TestLeaderWithoutIssuersKnowsTheThumbprint(t *testing.T) {
	tc := newTestCluster(t)
	want, err := tc.lead(t, newFakeACME(t, tc)).i.thumbprint(t.Context())
	require.NoError(t, err)
	got, err := tc.issuer(&leadership{}, "b").thumbprint(t.Context())
	require.NoError(t, err)
	assert.Equal(t, want, got, "thumbprint")
}
