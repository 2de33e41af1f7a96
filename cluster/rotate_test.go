package cluster

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestRotationWaitsForEachMemberAtEachStage(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("old"), memberNamed("trusts"), memberNamed("uses"), memberNamed("away"), listed("left", "left", catalog.NodeLeft))
	c.meet(t, membership.Meta{ID: "old", KeyGeneration: 1, KeyInUse: 1})
	c.meet(t, membership.Meta{ID: "trusts", KeyGeneration: 2, KeyInUse: 1})
	c.meet(t, membership.Meta{ID: "uses", KeyGeneration: 2, KeyInUse: 2})
	for _, tt := range []struct {
		stage catalog.RotationStage
		force bool
		want  string
	}{
		{stage: catalog.RotationTrust, want: "away old"},
		{stage: catalog.RotationUse, want: "away old trusts"},
		{stage: catalog.RotationUse, force: true, want: "old trusts"},
	} {
		c.set(t, catalog.Op{Cluster: &catalog.Cluster{
			ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 1, Authorities: [][]byte{{1}},
			Rotation: &catalog.KeyRotation{Generation: 2, Stage: tt.stage, Sealed: []byte{1}},
		}})
		if begun, err := c.beginRotation(t.Context(), tt.force); tt.force && begun.Generation != 2 || !tt.force && rpc.CodeOf(err) != codeUnresponsive {
			t.Errorf("another request with force=%t: got %+v, %v", tt.force, begun, err)
		}
		if got := strings.Join(c.laggingMembers(), " "); got != tt.want {
			t.Errorf("%+v: waits for %q", tt, got)
		}
	}
	c.set(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 2, Authorities: [][]byte{{1}}}})
	wantError(t, c.followRotation(c.View()), "copy a cluster.key with that generation")
}

func TestOldKeyIsKeptWhileTheCertificateOrASecretNeedsIt(t *testing.T) {
	t.Parallel()
	c := newIdle(t)
	first, old := c.ring.Key(), c.sealer.NewDataKey()
	next, authority, err := first.Rotate()
	require.NoError(t, err)
	require.NoError(t, errors.Join(c.setKey(next), c.ring.SetAuthority(authority)))
	c.set(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 2, Authorities: [][]byte{authority.Certificate()}}})
	follow := func(step string, generations, announced int) {
		t.Helper()
		require.NoError(t, c.followRotation(c.View()))
		c.reportKey()
		file, err := keys.ReadKey(c.opts.KeyFile)
		require.NoError(t, err)
		self, _ := c.gossip.Member("self")
		if key := c.ring.Key(); key.Generation() != 2 || len(key.Generations) != generations || len(file.Generations) != generations || self.KeyInUse != announced {
			t.Errorf("%s: the node has %v, its key file %v, and it announces %d", step, key.Generations, file.Generations, self.KeyInUse)
		}
	}
	follow("without a new certificate", 2, 1)
	if len(c.renewNow) == 0 {
		t.Error("the node doesn't renew its certificate at once")
	}
	require.NoError(t, c.signSelf())
	c.set(t, catalog.Op{DataKey: old})
	follow("with an old data key", 2, 2)
	ops, err := c.sealer.Rewrap(c.View())
	require.NoError(t, err)
	c.set(t, ops...)
	follow("at the end", 1, 2)

	// The operator's file is only replaced by a newer key of its cluster.
	newer, _, err := c.ring.Key().Rotate()
	require.NoError(t, err)
	for file, want := range map[*keys.Key]*keys.Key{first: c.ring.Key(), newer: nil, keystest.New(t).Key: nil} {
		require.NoError(t, errors.Join(file.Write(c.opts.KeyFile), c.updateKeyFile()))
		if got, err := keys.ReadKey(c.opts.KeyFile); err != nil || !slices.Equal(got.Generations, cmp.Or(want, file).Generations) {
			t.Errorf("the file with the %v has the %v, %v", file, got, err)
		}
	}
}
