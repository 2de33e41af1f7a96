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
			tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: current, KeyGeneration: 1, Authorities: [][]byte{{1}}}})
			for range 3 {
				require.NoError(t, tm.moveAccount())
			}
			a, err := tm.i.account()
			require.NoError(t, err)
			if known[a.Key] || a.Next != "" || a.Cluster != current {
				t.Errorf("the account still has a key of the original cluster, or no final one: %s", a.Cluster)
			}
			version := a.version
			require.NoError(t, tm.moveAccount())
			if a, err = tm.i.account(); err != nil || a.version != version {
				t.Errorf("the key was replaced again (%v)", err)
			}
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
	tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: current, KeyGeneration: 1, Authorities: [][]byte{{1}}}})

	propose, writes := first.i.opts.ProposeAs, 0
	first.i.opts.ProposeAs = func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
		if writes++; writes > 1 {
			return catalog.Result{}, errDeposed
		}
		return propose(ctx, term, cmd)
	}
	if err := first.moveAccount(); !errors.Is(err, errDeposed) {
		t.Fatalf("got %v, want %v", err, errDeposed)
	}
	next := tc.lead(t, issuer)
	require.NoError(t, next.moveAccount())
	a, err = next.i.account()
	require.NoError(t, err)
	if a.Next != "" || a.Cluster != current || a.Generation != 1 {
		t.Errorf("the key change didn't end: the key is of generation %d, and the next one is stored: %t", a.Generation, a.Next != "")
	}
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
	if len(issuer.issued) != 2 || issuer.created != 1 {
		t.Errorf("%d certificates were issued, and %d accounts were created; want 2 and 1", len(issuer.issued), issuer.created)
	}
}

// The leader stops between the issuer's answer and the write to the catalog, and the next one orders a
// certificate at once.
func TestAccountIsFoundAfterAnInterruptedKeyChange(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	cluster := &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: catalog.NewID(), KeyGeneration: 1, Authorities: [][]byte{{1}}}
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
		t.Fatalf("got %v, want %v", err, errDeposed)
	}
	next := tc.lead(t, issuer)
	tc.domain(t, "acme", "docs.acme.org", catalog.Verified)
	next.scanAndWait()
	assert.NoError(t, next.moveAccount())
	if issuer.created != 1 || len(issuer.issued) != 2 {
		t.Errorf("%d accounts and %d certificates were created, want 1 and 2", issuer.created, len(issuer.issued))
	}
}

// The leader stops while it replaces the account's key, and then the cluster's key is replaced again. Anyone
// with the second cluster key could read the account's next one.
func TestAccountKeyIsAsNewAsTheClusterKey(t *testing.T) {
	for name, earlier := range map[string]bool{"interrupted": false, "started by an earlier version": true} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			issuer := newFakeACME(t, tc)
			cluster := catalog.Cluster{ID: catalog.ClusterObject, ClusterID: catalog.NewID(), KeyGeneration: 1, Authorities: [][]byte{{1}}}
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
			if a, err = tm.i.account(); err != nil || a.Key == half.Key || a.Key == half.Next || a.Generation != 3 || a.Next != "" {
				t.Errorf("the account has an old key, of generation %d (%v)", a.Generation, err)
			}
		})
	}
}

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
	if len(second.issued) != 4 || asked.Load() != once {
		t.Errorf("the second issuer issued %d certificates, want 4; the first got %d requests, then %d", len(second.issued), once, asked.Load())
	}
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
	if len(issuer.issued) != 2 {
		t.Error(tm.i.store.failing("get.acme.org"))
	}
}

func TestLeaderWithoutIssuersKnowsTheThumbprint(t *testing.T) {
	tc := newTestCluster(t)
	want, err := tc.lead(t, newFakeACME(t, tc)).i.thumbprint(t.Context())
	require.NoError(t, err)
	if got, err := tc.issuer(&leadership{}, "b").thumbprint(t.Context()); got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
