package cluster

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestRotationWaitsForEachMemberAtEachStage(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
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
				ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 1, Authorities: [][]byte{{1}}, Format: catalog.Format,
				Rotation: &catalog.KeyRotation{Generation: 2, Stage: tt.stage, Sealed: []byte{1}},
			}})

			begun, err := c.beginRotation(t.Context(), tt.force)
			if tt.force {
				assert.Equal(t, 2, begun.Generation, "generation of a forced request in stage %v; the error is %v", tt.stage, err)
			} else {
				assert.Equal(t, codeUnresponsive, rpc.CodeOf(err), "another request in stage %v: code of the error %v", tt.stage, err)
			}

			if got := strings.Join(c.laggingMembers(), " "); got != tt.want {
				t.Errorf("%+v: waits for %q", tt, got)
			}
		}
		c.set(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: "c", KeyGeneration: 2, Authorities: [][]byte{{1}}}})
		assert.ErrorContains(t, c.followRotation(c.View()), "copy a cluster.key with that generation")
	})
}

func TestOldKeyIsKeptWhileTheCertificateOrASecretNeedsIt(t *testing.T) {
	t.Parallel()
	c := newIdle(t)
	first, old := c.ring.Key(), c.sealer.NewDataKey()
	next, authority, err := first.Rotate()
	require.NoError(t, err)
	require.NoError(t, errors.Join(c.setKey(next), c.ring.SetAuthority(authority)))
	c.set(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: "c", KeyGeneration: 2, Authorities: [][]byte{authority.Certificate()}}})
	follow := func(step string, generations, announced int) {
		t.Helper()
		require.NoError(t, c.followRotation(c.View()))
		c.reportKey()
		file, err := keys.ReadKey(c.opts.KeyFile)
		require.NoError(t, err)
		self, _ := c.gossip.Member("self")

		key := c.ring.Key()
		assert.Equal(t, 2, key.Generation(), "%s: generation in use", step)
		assert.Len(t, key.Generations, generations, "%s: generations in the keyring", step)
		assert.Len(t, file.Generations, generations, "%s: generations in the key file", step)
		assert.Equal(t, announced, self.KeyInUse, "%s: announced generation", step)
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

		got, err := keys.ReadKey(c.opts.KeyFile)
		require.NoError(t, err, "reading the file that had the %v", file)
		assert.Equal(t, cmp.Or(want, file).Generations, got.Generations, "generations in the file that had the %v", file)
	}
}
