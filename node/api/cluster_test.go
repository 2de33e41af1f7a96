package api

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// openCluster opens a member of a cluster in this process, with real sockets. It also returns the path
// of the cluster's key for further members.
func openCluster(t *testing.T, name, keyFile string, join ...string) (*cluster.Cluster, string) {
	t.Helper()
	dir := t.TempDir()
	c, err := cluster.Open(cluster.Options{
		Dir: dir, NodeID: catalog.NewID(), Name: name, Region: "eu", Version: "test",
		GossipListen: "127.0.0.1:0", ClusterListen: "127.0.0.1:0", KeyFile: keyFile, Join: join,
		Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	tree := suture.New("test", suture.Spec{EventHook: func(suture.Event) {}})
	for _, s := range c.Services() {
		tree.Add(s)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := tree.ServeBackground(ctx)
	t.Cleanup(func() {
		end, stop := context.WithTimeout(context.Background(), time.Minute)
		defer stop()
		cancel()
		<-done
		_ = c.Close(end)
	})
	return c, filepath.Join(dir, "cluster.key")
}

func TestOnThreeNodes(t *testing.T) {
	first, key := openCluster(t, "n1", "")
	second, _ := openCluster(t, "n2", key, first.GossipAddress())
	third, _ := openCluster(t, "n3", key, first.GossipAddress())
	nodes := []*cluster.Cluster{second, first, third}
	for _, c := range nodes {
		require.NoError(t, c.Joined(t.Context()))
	}
	fill(t, second)
	env := newTestEnvWith(t, second)
	t.Run("concurrent changes", func(t *testing.T) { testConcurrentChanges(t, env, nodes) })
	t.Run("permissions on a follower", func(t *testing.T) { testPermissionsOnAFollower(t, env, nodes) })
}

// All requests go to the first of the nodes. Successful changes must arrive on all.
func testPermissionsOnAFollower(t *testing.T, env *testEnv, nodes []*cluster.Cluster) {
	operations := env.api.operations
	for _, op := range operations {
		right := rights[op.id]
		for _, c := range callers {
			want := expected(&op, right.who, c.user, c.rights)
			if want == op.status && op.scope == catalog.ScopeWrite {
				continue // below
			}
			env.as(c.user, op.method, right.path, right.body).expect(t, want)
		}
	}
	// Allowed changes, each of another object.
	skipped := []string{"updateOrganization", "deleteOrganization", "convertUser", "createErasure"}
	for _, op := range operations {
		if op.scope != catalog.ScopeWrite || slices.Contains(skipped, op.id) || op.id == "deletePackage" {
			continue
		}
		right, who := rights[op.id], "ann"
		if right.who == operators {
			who = "root"
		}
		env.as(who, op.method, right.path, right.body).expect(t, op.status)
	}
	want := nodes[0].View()
	for i, c := range nodes {
		waitForVersion(t, c, want.Version())
		if got := c.View(); got.Version() == want.Version() {
			assert.Equal(t, want.Digest(), got.Digest(), "digest of the catalog of node %d", i)
			assert.Equal(t, want.AuditCount(), got.AuditCount(), "audit entries of node %d", i)
		}
	}
}

// waitForVersion waits until a member has a version of the catalog.
func waitForVersion(t *testing.T, c *cluster.Cluster, version uint64) {
	t.Helper()
	testwait.For(t, "a member to catch up", func() error {
		if got := c.View().Version(); got < version {
			return fmt.Errorf("it has version %d, want %d", got, version)
		}
		return nil
	})
}

// If three clients change the same version of an object, one succeeds, and the others get the new
// version.
func testConcurrentChanges(t *testing.T, env *testEnv, nodes []*cluster.Cluster) {
	first := nodes[0]
	apis := []*testEnv{env}
	for _, c := range nodes[1:] {
		waitForVersion(t, c, first.View().Version())
		apis = append(apis, &testEnv{tb: t, catalog: c, api: New(Options{Catalog: c, Identify: env.api.opts.Identify, BaseDomain: base, Logger: slog.New(slog.DiscardHandler)})})
	}
	for i := range 3 {
		tag := env.as("ann", "GET", acme+"/npm", "").Header().Get("ETag")
		answers := make(chan response, len(apis))
		for at, api := range apis {
			go func() {
				answers <- api.as([]string{"ann", "bob"}[at%2], "PUT", acme+"/npm", fmt.Sprintf(`{"type":"npm","name":"@acme/ui","website":"n%d-%d.example"}`, at, i), "If-Match", tag)
			}()
		}
		var won []string
		for range apis {
			got := <-answers
			m, _ := got.json(t).(map[string]any)
			switch got.Code {
			case 200:
				won = append(won, fmt.Sprint(m["website"]))
			case 409:
				current, _ := m["current"].(map[string]any)
				assert.NotNil(t, current["website"], "current website in the conflict %s", got.Body)
				assert.NotEqual(t, tag, got.Header().Get("ETag"), "the conflict must have the current ETag")
			default:
				t.Fatalf("got status %d, want 200 or 409: %s", got.Code, got.Body)
			}
		}
		for _, c := range nodes {
			waitForVersion(t, first, c.View().Version())
		}
		require.Len(t, won, 1, "successful changes")
		assert.Equal(t, won[0], first.View().Package("npm").Website, "stored website")
	}
	// Routes can be added concurrently, because this needs no version of the package.
	const routes = 36
	before := len(first.View().Package("file").Routes)
	answers := make(chan response, routes)
	for i := range routes {
		go func() {
			answers <- apis[i%len(apis)].as("ann", "POST", acme+"/file/routes", fmt.Sprintf(`{"incoming_path":"/at-once/%d"}`, i))
		}()
	}
	for range routes {
		(<-answers).expect(t, 201)
	}
	for _, c := range nodes {
		waitForVersion(t, first, c.View().Version())
	}
	if n := len(first.View().Package("file").Routes); n != before+routes {
		t.Errorf("%d routes were added, want %d", n-before, routes)
	}
}
