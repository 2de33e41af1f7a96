package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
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
		"newer build":               {func(in *rpc.JoinRequest) { in.Formats = rpc.Formats{Min: catalog.Format + 1, Max: catalog.Format + 2} }, rpc.CodeVersion, "run the same version"},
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
		in.NodeID, in.Name, in.Started, in.Clock = n.opts.NodeID, n.opts.Name, n.started, in.Clock.Add(-time.Hour)
	}); err != nil {
		t.Errorf("returning member with another clock: %v", err)
	}
}

// startInFormat starts the first node of a cluster whose catalog was created in an older format.
func startInFormat(t *testing.T, opts Options, format int) *node {
	t.Helper()
	opts.firstFormat = format
	return start(t, opts)
}

// proposeInNewestFormat proposes a command that the previous release can't read.
func (n *node) proposeInNewestFormat(name string) error {
	cmd := organization(name)
	cmd.Format = catalog.Format
	result, err := n.Propose(testContext(n.t), cmd)
	return errors.Join(err, result.Err())
}

func TestNewClusterHasTheNewestFormat(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	assert.Equal(t, catalog.Format, n.View().Format())
	assert.True(t, n.AllUpgraded(), "all members are upgraded")
}

func TestLeaderRaisesAnOldCatalogUnaskedAndNoFurther(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		n := startInFormat(t, testOptions(t, "n1"), 1)
		testwait.Until(t, "the format of the previous release", func() bool { return n.View().Format() == catalog.OldestFormat })

		n.write("acme")
		assert.Equal(t, catalog.OldestFormat, n.View().Format(), "format after an ordinary change")
	})
}

func TestAbsentMemberBlocksOnlyTheNewestFormat(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	view, _ := catalog.NewStore().View().Preview(catalog.Actor{Kind: "local"}, time.Now(), []catalog.Op{
		{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", Authorities: [][]byte{{1}}, Format: 1}},
		{Node: listed(catalog.NewID(), "absent", catalog.NodeMember)},
	})

	assert.Empty(t, n.unableToRead(view, catalog.OldestFormat), "members that block the format of the previous release")
	assert.Equal(t, []string{"absent"}, n.unableToRead(view, catalog.Format), "members that block the newest format")
}

func TestUpgradedMemberThatIsDownDoesNotBlockTheNewestFormatAfterARestart(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := startInFormat(t, testOptions(t, "n1"), catalog.OldestFormat)
		edge := joinWithoutVote(t, first, "n2")
		testwait.Until(t, "the stored format of n2", func() bool { return first.peers.get(edge.ID()).Format == catalog.Format })
		stopAll(edge, first)

		require.NoError(t, first.restart(nil).proposeInNewestFormat("acme"))
	})
}

// The first command of a newer format raises the format of the catalog, but only if all members can
// read it.
func TestNewerFormatWaitsForAllMembers(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := startInFormat(t, testOptions(t, "n1"), catalog.OldestFormat)
		nodes := []*node{first, start(t, joinOptions(t, first, "n2", "us")), start(t, joinOptions(t, first, "n3", "ap"))}
		awaitStable(t, nodes, 3)

		old := nodes[2]
		old.announce(func(m *membership.Meta) { m.Formats[1] = catalog.OldestFormat })
		for i, n := range nodes[:2] {
			testwait.Until(t, n.opts.Name+" to see the older format", func() bool { return !n.AllUpgraded() })
			n.write(fmt.Sprint("ordinary", i))
			require.ErrorContains(t, n.proposeInNewestFormat("early"), "upgrade", "%s proposed a command that %s can't read", n.opts.Name, old.opts.Name)
		}

		old.announce(func(m *membership.Meta) { m.Formats[1] = catalog.Format })
		testwait.For(t, "the command to be accepted", func() error { return first.proposeInNewestFormat("late") })
		assert.Equal(t, catalog.Format, first.View().Format(), "format of the catalog")
		testwait.Until(t, "all members to count as upgraded", first.AllUpgraded)
		awaitStable(t, nodes, 3)
	})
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
		"an older node is refused":                 {reads: catalog.OldestFormat, code: rpc.CodeVersion},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader := startInFormat(t, testOptions(t, "n1"), catalog.OldestFormat)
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

func TestOnlyAFormatThatThePreviousReleaseCannotReadIsAnnounced(t *testing.T) {
	t.Parallel()
	for format, want := range map[int]int{1: 1, catalog.OldestFormat: 1, catalog.Format: 0} {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		opts := testOptions(t, "n1")
		opts.Logger = slog.New(slog.NewTextHandler(log, nil))

		n := startInFormat(t, opts, format)
		require.NoError(t, n.proposeInNewestFormat("acme"))
		n.stop()
		n.restart(nil).stop()

		logged, err := os.ReadFile(log.Name())
		require.NoError(t, errors.Join(err, log.Close()))
		assert.Equal(t, want, strings.Count(string(logged), "data=catalog"), "announcements from format %d:\n%s", format, logged)
	}
}

func TestUpgradedClusterFollowsNewRulesWithoutRaisingItsFormat(t *testing.T) {
	t.Parallel()
	n := startInFormat(t, testOptions(t, "n1"), catalog.OldestFormat)
	n.write("acme")
	propose := func(ops ...catalog.Op) error {
		result, err := n.Propose(testContext(t), n.command(ops...))
		return errors.Join(err, result.Err())
	}
	declaring := func(variable string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{
			ID: "beat", Owner: "acme", Name: "beat", Type: catalog.Event, Routes: []catalog.Route{{ID: "r", IncomingPath: "/beat"}},
			Telemetry: &catalog.Telemetry{Declared: true, Variables: []string{variable}},
		}}
	}

	x := &catalog.Exclusion{ID: "x", Owner: "acme", Query: "variable:tools.name!=make", QueryFormat: catalog.ListsFormat}
	require.NoError(t, propose(declaring("tools"), catalog.Op{Exclusion: x}))
	require.ErrorContains(t, propose(declaring("nodes")), `must have the list with "tools.name"`)
	assert.Equal(t, catalog.OldestFormat, n.View().Format(), "format of the catalog")
}
