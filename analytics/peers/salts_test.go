package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/enrich"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// saltCluster is a cluster of nodes with salts. Messages between them can be lost.
type saltCluster struct {
	t     *testing.T
	list  *nodeList
	month string

	mu      sync.Mutex // guards the fields below
	voters  []string
	nodes   map[string]*Salts
	away    map[string]bool
	lossy   *rand.Rand // nil: no message is lost
	hash    []byte
	version uint64
}

func newSaltCluster(t *testing.T, voters ...string) *saltCluster {
	c := &saltCluster{t: t, list: newList(), month: time.Now().UTC().Format("2006-01"), nodes: map[string]*Salts{}, away: map[string]bool{}}
	for _, id := range voters {
		c.add(id)
	}
	c.setVoters(voters...)
	return c
}

func (c *saltCluster) setVoters(ids ...string) { c.mu.Lock(); defer c.mu.Unlock(); c.voters = ids }

func (c *saltCluster) setAway(id string, away bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.away[id] = away
}

func (c *saltCluster) add(id string) *enrich.Salts {
	c.t.Helper()
	local, err := enrich.OpenSalts(c.t.TempDir(), nil, nil)
	require.NoError(c.t, err)
	s := &Salts{
		Self: id, Peers: c.list, Caller: saltCaller{c, id}, Local: local,
		Voters: func() []string { c.mu.Lock(); defer c.mu.Unlock(); return c.voters },
		Hashes: SaltHashes{
			Hash: func(string) ([]byte, uint64) { c.mu.Lock(); defer c.mu.Unlock(); return c.hash, c.version },
			SetHash: func(_ context.Context, _ string, hash []byte, version uint64) error {
				c.mu.Lock()
				defer c.mu.Unlock()
				if version == c.version {
					c.hash, c.version = hash, version+1
				}
				return nil
			},
		},
	}
	local.UseCluster(s.Get)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[id] = s
	c.list.Set(append(c.list.Nodes(), Peer{ID: id, Alive: true})...)
	return local
}

// saltCaller calls handlers on behalf of a node.
type saltCaller struct {
	*saltCluster
	self string
}

func (c saltCaller) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	c.mu.Lock()
	lost := c.away[node] || c.away[c.self] || c.lossy != nil && c.lossy.IntN(3) == 0
	answerLost := c.lossy != nil && c.lossy.IntN(3) == 0
	s := c.nodes[node]
	c.mu.Unlock()
	if lost || s == nil {
		return nil, errors.New("unreachable")
	}
	body, err := encoding.Marshal(in)
	if err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	s.Handlers()[path].ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, path, bytes.NewReader(body)))
	if answerLost {
		return nil, errors.New("answer lost")
	}
	return w.Result().Body, nil
}

func (c *saltCluster) salt(id string) []byte {
	c.t.Helper()
	salt, err := c.nodes[id].Get(c.t.Context(), c.month)
	if err != nil {
		c.t.Fatalf("%s: %v", id, err)
	}
	return salt
}

func TestNodesAgreeOnASaltDespiteLostMessages(t *testing.T) {
	for seed := range uint64(20) {
		c := newSaltCluster(t, "a", "b", "c")
		c.add("d")
		c.lossy = rand.New(rand.NewPCG(seed, 1))
		var mu sync.Mutex
		got := map[string]int{}
		var wg sync.WaitGroup
		for id, s := range c.nodes {
			wg.Go(func() {
				for range 1000 {
					if salt, err := s.Get(t.Context(), c.month); err == nil {
						mu.Lock()
						defer mu.Unlock()
						got[string(salt)]++
						return
					}
				}
				t.Errorf("seed %d: %s got no salt", seed, id)
			})
		}
		wg.Wait()
		if len(got) != 1 {
			t.Fatalf("seed %d: %d salts, want 1", seed, len(got))
		}
	}
}

func TestSaltIsKeptAfterALeaderChange(t *testing.T) {
	c := newSaltCluster(t, "a", "b", "c")
	c.setAway("c", true)
	want := c.salt("a")
	c.setAway("a", true)
	c.setAway("c", false)
	c.setVoters("c", "b", "a")
	if got := c.salt("c"); !bytes.Equal(got, want) {
		t.Error("the salt changed with the leader")
	}
}

func TestSaltNeedsAMajority(t *testing.T) {
	c := newSaltCluster(t, "a", "b", "c", "d") // half of them are not enough
	c.setAway("b", true)
	c.setAway("c", true)
	_, err := c.nodes["a"].Get(t.Context(), c.month)
	assert.ErrorIs(t, err, errNoVoters)

	if c.version != 0 {
		t.Error("the catalog has the hash of a salt that only one node has")
	}
}

// Clusters of earlier versions have a salt, but no hash of it.
func TestSaltIsKeptWhenAllVotersAreReplaced(t *testing.T) {
	c := newSaltCluster(t, "a")
	old := c.add("old")
	c.setVoters("old")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = old.Serve(ctx) }()
	testwait.Until(t, "the old node uses the cluster's salt", func() bool { return !old.Status().Local })
	cancel()
	<-done
	c.mu.Lock()
	c.hash, c.version = nil, 0
	c.mu.Unlock()
	c.setVoters("a")
	got := c.salt("a")
	assert.Equal(t, old.Backup()[c.month], got, "salt of the new voters")
}

func TestLostSaltIsReplacedOnceAllVotersRespond(t *testing.T) {
	c := newSaltCluster(t, "a", "b", "c")
	c.hash, c.version = []byte("of a lost salt"), 7
	c.setAway("c", true)
	if _, err := c.nodes["a"].Get(t.Context(), c.month); !errors.Is(err, errNoVoters) {
		t.Errorf("while a voter is unreachable: %v, want %v", err, errNoVoters)
	}
	c.setAway("c", false)
	salt := c.salt("a")
	assert.Equal(t, salt, c.salt("b"), "b must have the same salt as a")
	assert.Equal(t, enrich.HashSalt(salt), c.hash, "hash of the salt in the catalog")
}

func TestFirstSaltOfAClusterIsThatOfItsLeader(t *testing.T) {
	c := newSaltCluster(t, "a", "b")
	own := enrich.NewSalt()
	require.NoError(t, c.nodes["a"].Local.Keep(c.month, own))
	salts, _, err := c.nodes["a"].Local.Known(c.month)
	require.NoError(t, err)
	assert.Equal(t, salts[0], c.salt("b"), "b must get the leader's salt, or the leader's clients count twice")
}
