package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// tryJoin sends the request of a joining node that doesn't exist.
func (n *node) tryJoin(t *testing.T, change func(*rpc.JoinRequest)) error {
	t.Helper()
	csr, err := n.ring.CSR()
	require.NoError(t, err)
	in := rpc.JoinRequest{
		ClusterID: n.ring.Key().ClusterID, KeyGeneration: 1, NodeID: catalog.NewID(), Name: "asking", Region: "eu",
		CSR: csr, Version: "test", Formats: rpc.Formats{Min: 1, Max: catalog.Format}, Clock: time.Now(), Voter: "auto",
	}
	change(&in)
	_, err = n.client.Join(testContext(t), n.GossipAddress(), in)
	return err
}

func TestIncompatibleNodesAreRefused(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	for name, c := range map[string]struct {
		change func(*rpc.JoinRequest)
		code   string
		want   string
	}{
		"clock ahead":               {func(in *rpc.JoinRequest) { in.Clock = in.Clock.Add(time.Minute) }, rpc.CodeClockOff, "ahead of"},
		"clock behind":              {func(in *rpc.JoinRequest) { in.Clock = in.Clock.Add(-time.Hour) }, rpc.CodeClockOff, "behind"},
		"older build":               {func(in *rpc.JoinRequest) { in.Formats = rpc.Formats{} }, rpc.CodeVersion, "run the same version"},
		"newer build":               {func(in *rpc.JoinRequest) { in.Formats = rpc.Formats{Min: 7, Max: 9} }, rpc.CodeVersion, "run the same version"},
		"member of another cluster": {func(in *rpc.JoinRequest) { in.ClusterID = catalog.NewID() }, rpc.CodeOtherCluster, "--join"},
		"invalid node ID":           {func(in *rpc.JoinRequest) { in.NodeID = "../../etc" }, rpc.CodeBadRequest, "node.id"},
		"invalid request for a known node ID": {func(in *rpc.JoinRequest) {
			in.NodeID, in.Name = n.opts.NodeID, n.opts.Name
			in.CSR = []byte("no request")
		}, rpc.CodeBadRequest, ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := n.tryJoin(t, c.change)
			assert.Equal(t, c.code, rpc.CodeOf(err), "code of the error %v", err)
			assert.ErrorContains(t, err, c.want)
		})
	}
	if n.View().Count(catalog.KindNode) != 1 {
		t.Error("the catalog contains a refused node")
	}
	// A returning member is accepted, because the leader's clock may be the wrong one.
	if err := n.tryJoin(t, func(in *rpc.JoinRequest) {
		in.NodeID, in.Name, in.Clock = n.opts.NodeID, n.opts.Name, in.Clock.Add(-time.Hour)
	}); err != nil {
		t.Errorf("returning member with another clock: %v", err)
	}
}

// The first command of a newer format raises the format of the catalog, but only if all members can
// read it.
func TestNewerFormatWaitsForAllMembers(t *testing.T) {
	t.Parallel()
	nodes := threeVoters(t)
	if format := nodes[0].View().Format(); format != 1 {
		t.Fatalf("a new cluster has format %d, want 1, which the previous release can read", format)
	}
	org := catalog.Organization{ID: "noted", Name: "noted", Notes: []catalog.Note{{ID: "n", Date: "2026-11-30", Text: "x"}}}
	propose := func(n *node) error {
		result, err := n.Propose(testContext(t), catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Organization: &org}))
		return errors.Join(err, result.Err())
	}
	old := nodes[2]
	old.announce(func(m *membership.Meta) { m.Formats[1] = 1 })
	testwait.For(t, "the others to see the older format", func() error {
		for _, n := range nodes[:2] {
			if behind := n.unableToRead(n.View(), catalog.Format); !slices.Equal(behind, []string{old.opts.Name}) {
				return fmt.Errorf("got members with an older format: %q", behind)
			}
			if format := n.CommonFormat(); format != 1 {
				return fmt.Errorf("all members read format %d", format)
			}
		}
		return nil
	})
	for _, n := range nodes[:2] {
		require.ErrorContains(t, propose(n), "upgrade", "%s proposed a command that %s can't read", n.opts.Name, old.opts.Name)
	}
	old.announce(func(m *membership.Meta) { m.Formats[1] = catalog.Format })
	testwait.For(t, "the command to be accepted", func() error { return propose(nodes[0]) })
	if format := nodes[0].View().Format(); format != catalog.Format {
		t.Errorf("the catalog has format %d, want %d", format, catalog.Format)
	}
	if format := nodes[0].CommonFormat(); format != catalog.Format {
		t.Errorf("all members read format %d, want %d", format, catalog.Format)
	}
	awaitStable(t, nodes, 3)
}

// No record of a node needs a newer format, so the test sets the newer format on the command.
func TestAdmissionThatNeedsANewerFormatRaisesIt(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		reads    int
		admitted bool
		code     string
	}{
		"a node that reads the format is admitted": {reads: catalog.Format, admitted: true},
		"an older node is refused":                 {reads: 1, code: rpc.CodeVersion},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader := start(t, testOptions(t, "n1"))
			in := rpc.JoinRequest{NodeID: catalog.NewID(), Formats: rpc.Formats{Min: 1, Max: tt.reads}}
			cmd := leader.command(catalog.Op{Node: listed(in.NodeID, "asking", catalog.NodeMember)})
			cmd.Format = catalog.Format

			ctx := testContext(t)
			done := make(chan error, 1)
			go func() {
				result, err := leader.commitNodeRecord(ctx, in, cmd)
				done <- errors.Join(err, result.Err())
			}()

			select {
			case <-ctx.Done():
				t.Fatal("the admission hangs")
			case err := <-done:
				if tt.admitted {
					require.NoError(t, err, "admission")
				} else {
					require.Equal(t, tt.code, rpc.CodeOf(err), "code of the error %v", err)
				}
			}
			if admitted := leader.View().NodeByID(in.NodeID) != nil; admitted != tt.admitted {
				t.Errorf("the node is in the catalog: %t, want %t", admitted, tt.admitted)
			}
		})
	}
}

func TestChangesOfTheCommonFormatAreReported(t *testing.T) {
	t.Parallel()
	n1 := start(t, testOptions(t, "n1"))
	if format := n1.CommonFormat(); format != catalog.Format {
		t.Errorf("a single node starts with format %d, want %d", format, catalog.Format)
	}

	n2 := start(t, joinOptions(t, n1, "n2", "eu"))
	testwait.For(t, "both nodes to report a format", func() error {
		n2.announce(func(m *membership.Meta) { m.Formats[1] = 2 })
		if n1.CommonFormat() != 2 || n2.CommonFormat() != catalog.Format { // n2 only pretends to the other
			return fmt.Errorf("got the formats %d and %d", n1.CommonFormat(), n2.CommonFormat())
		}
		return nil
	})
}

// A change of routes never waits for an upgrade. After an upgrade, the change raises the format for its audit entry.
func TestAuditFormatWaitsForAllMembers(t *testing.T) {
	t.Parallel()
	nodes := threeVoters(t)
	changes := 0
	change := func(n *node) (stored string) {
		changes++
		p := &catalog.Package{ID: "p", Owner: "acme", Name: "cli", Type: catalog.File, Routes: []catalog.Route{
			{ID: "a", IncomingPath: "/same"}, {ID: "b", IncomingPath: fmt.Sprint("/", changes)},
		}}
		result, err := n.Propose(testContext(t), catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true},
			catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}}, catalog.Op{Package: p}))
		err = errors.Join(err, result.Err())
		require.NoError(t, err)
		for e := range n.View().Audit(catalog.AuditQuery{ID: "p"}) {
			return e.After
		}
		return ""
	}
	followers := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n.leads() })
	readsUpTo := func(format int) {
		followers[0].announce(func(m *membership.Meta) { m.Formats[1] = format })
		testwait.For(t, "the others to see the format", func() error {
			for _, n := range nodes {
				if n != followers[0] && n.CommonFormat() != format {
					return fmt.Errorf("%s sees format %d", n.opts.Name, n.CommonFormat())
				}
			}
			return nil
		})
	}
	readsUpTo(catalog.AuditListsFormat - 1)
	for _, n := range nodes {
		stored := change(n)
		assert.Contains(t, stored, "/same", "audit entry that %s stored while an older member runs", n.opts.Name)
		assert.Equal(t, 1, n.View().Format(), "catalog format on %s while an older member runs", n.opts.Name)
	}
	readsUpTo(catalog.Format)
	if stored := change(followers[1]); strings.Contains(stored, "/same") {
		t.Errorf("after the upgrade, got %s, want only the changed route", stored)
	}
	awaitStable(t, nodes, 3)
}
