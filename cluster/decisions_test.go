package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/consensus/voters"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// newIdle returns the node "self" with a catalog of the given nodes. It runs gossip, but no raft and no
// services, so only the test changes its catalog.
func newIdle(t *testing.T, nodes ...*catalog.Node) *Cluster {
	t.Helper()
	opts := testOptions(t, "self")
	opts.NodeID, opts.KeyFile = "self", filepath.Join(t.TempDir(), keyFileName)
	key, _, err := keys.NewCluster()
	noError(t, err)
	noError(t, key.Write(opts.KeyFile))
	c, err := Open(opts)
	noError(t, err)
	t.Cleanup(func() { noError(t, c.Close(context.Background())) })
	for _, n := range nodes {
		c.set(t, catalog.Op{Node: n})
	}
	return c
}

// set changes the catalog of an idle node.
func (c *Cluster) set(t *testing.T, ops ...catalog.Op) {
	t.Helper()
	store := catalog.StoreAt(c.View())
	result, changes := store.Apply(c.command(ops...))
	noError(t, errors.Join(result.Err(), c.replica.Commit(store.View(), changes, nil)))
}

// meet lets a node hear of another one that only runs gossip.
func (c *Cluster) meet(t *testing.T, meta membership.Meta) *membership.Membership {
	t.Helper()
	key := c.ring.Key()
	other, err := membership.New(membership.Options{NodeID: meta.ID, Name: meta.ID, Bind: "127.0.0.1:0", Key: key, ClusterLabel: key.ClusterID, Meta: meta})
	noError(t, err)
	t.Cleanup(func() { other.Close() })
	eventually(t, "gossip", func() error { return c.gossip.Contact(t.Context(), other.Address()) })
	return other
}

var nodeKey, otherNodeKey = ed25519.PublicKey(make([]byte, 32)), ed25519.PublicKey(bytes.Repeat([]byte{1}, 32))

// listed returns a node of a catalog.
func listed(id, name string, state catalog.NodeState) *catalog.Node {
	return &catalog.Node{ID: id, Name: name, Region: "eu", State: state, PublicKey: nodeKey}
}

func memberNamed(name string) *catalog.Node { return listed(name, name, catalog.NodeMember) }

func voterNamed(name string) *catalog.Node {
	n := memberNamed(name)
	n.Voter = true
	return n
}

func TestDecideAdmission(t *testing.T) {
	t.Parallel()
	demoted := memberNamed("demoted")
	demoted.Unseated = 5
	view := newIdle(t, voterNamed("voter"), demoted, memberNamed("stopped"), listed("left", "left", catalog.NodeLeft),
		listed("removed", "stopped", catalog.NodeRemoved), listed("old", "voter", catalog.NodeLeft), listed("back", "voter-replaced-back", catalog.NodeMember)).View()
	for name, tt := range map[string]struct {
		id, name, region string
		key              ed25519.PublicKey
		unshared         bool
		want             string // the code of the refusal, or the node to store
	}{
		"new node":                        {"new", "new", "us", nodeKey, false, "new us member voter=false unseated=0"},
		"member":                          {"voter", "voter", "eu", nodeKey, false, "unchanged"},
		"voter with another name":         {"voter", "other", "eu", nodeKey, false, "other eu member voter=true unseated=0"},
		"former voter in another region":  {"demoted", "demoted", "us", nodeKey, false, "demoted us member voter=false unseated=5"},
		"node that left":                  {"left", "left", "eu", nodeKey, false, "left eu member voter=false unseated=0"},
		"name of a node that left":        {"new", "left", "eu", nodeKey, false, "left eu member voter=false unseated=0"},
		"member with another key":         {"voter", "voter", "eu", otherNodeKey, false, rpc.CodeOtherKey},
		"name of a running member":        {"new", "voter", "eu", nodeKey, false, rpc.CodeNameTaken},
		"name of a stopped member":        {"new", "stopped", "eu", nodeKey, false, rpc.CodeNameTaken + ", advised to remove it"},
		"member with the name of another": {"demoted", "voter", "eu", nodeKey, true, rpc.CodeNameTaken},
		"removed node with a successor":   {"removed", "stopped", "eu", nodeKey, true, rpc.CodeRemoved},
		"replaced node":                   {"old", "voter", "eu", nodeKey, false, rpc.CodeNameTaken + ", advised to remove it"},
		"replaced node with events":       {"old", "voter", "us", nodeKey, true, "voter-replaced-old us member voter=false unseated=0"},
		"replaced node with another key":  {"old", "voter", "eu", otherNodeKey, true, rpc.CodeNameTaken + ", advised to remove it"},
		"replaced node that has moved":    {"back", "voter", "us", nodeKey, false, "voter-replaced-back us member voter=false unseated=0"},
		"replaced node that is back":      {"back", "voter", "eu", nodeKey, false, "unchanged"},
	} {
		in := rpc.JoinRequest{NodeID: tt.id, Name: tt.name, Region: tt.region, Unshared: tt.unshared}
		n, refused := decideAdmission(view, in, tt.key, func(id string) bool { return id != "stopped" })
		got := "unchanged"
		if refused != nil {
			got = refused.Code
			if strings.Contains(refused.Message, "tallygate remove") {
				got += ", advised to remove it"
			}
		} else if n != nil {
			got = fmt.Sprintf("%s %s %s voter=%t unseated=%d", n.Name, n.Region, n.State, n.Voter, n.Unseated)
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestLimitsOfClocksAndFormatsOfNewNodes(t *testing.T) {
	t.Parallel()
	c := newIdle(t, listed("removed", "removed", catalog.NodeRemoved), listed("left", "left", catalog.NodeLeft))
	const f = catalog.Format
	for _, tt := range []struct {
		id       string
		offset   time.Duration
		min, max int
		code     string
	}{
		{id: "new", offset: 10 * time.Second, min: f, max: f, code: ""},
		{id: "new", offset: 10*time.Second + 1, min: f, max: f, code: rpc.CodeClockOff},
		{id: "new", offset: -10*time.Second - 1, min: f, max: f, code: rpc.CodeClockOff},
		{id: "a/b", offset: 0, min: f, max: f, code: rpc.CodeBadRequest},
		{id: "left", offset: time.Hour, min: f, max: f, code: ""},
		{id: "removed", offset: time.Hour, min: f, max: f, code: rpc.CodeClockOff},
		{id: "new", offset: 0, min: 1, max: f - 1, code: rpc.CodeVersion},
		{id: "new", offset: 0, min: f + 1, max: f + 1, code: rpc.CodeVersion},
	} {
		if err := c.checkCompatible(rpc.JoinRequest{NodeID: tt.id, Formats: rpc.Formats{Min: tt.min, Max: tt.max}}, tt.offset); rpc.CodeOf(err) != tt.code {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

func TestOnlyMembersMayConnectAndGossip(t *testing.T) {
	t.Parallel()
	demoted := memberNamed("demoted")
	demoted.Unseated = 5
	c := newIdle(t, voterNamed("voter"), demoted, listed("left", "left", catalog.NodeLeft), listed("removed", "removed", catalog.NodeRemoved))
	for i, tt := range [][2]error{
		{c.allowed(keys.NodeIdentity{ID: "voter", PublicKey: nodeKey}), nil},
		{c.allowed(keys.NodeIdentity{ID: "unknown", PublicKey: nodeKey}), nil}, // this node's catalog may be behind
		{c.allowed(keys.NodeIdentity{ID: "voter", PublicKey: otherNodeKey}), errOtherKey},
		{c.allowed(keys.NodeIdentity{ID: "left", PublicKey: nodeKey}), errLeft},
		{c.allowed(keys.NodeIdentity{ID: "left", PublicKey: nodeKey, Voter: true, AsOf: c.View().Version()}), errLeft},
		{c.allowed(keys.NodeIdentity{ID: "left", PublicKey: nodeKey, Voter: true, AsOf: c.View().Version() + 1}), nil}, // it has returned
		{c.allowed(keys.NodeIdentity{ID: "removed", PublicKey: nodeKey}), errRemoved},
		{c.checkVote(keys.NodeIdentity{ID: "voter"}), nil},
		{c.checkVote(keys.NodeIdentity{ID: "demoted", AsOf: 5}), errUnseated},
		{c.checkVote(keys.NodeIdentity{ID: "demoted", AsOf: 6}), nil},
	} {
		if !errors.Is(tt[0], tt[1]) {
			t.Errorf("case %d: got %v, want %v", i, tt[0], tt[1])
		}
	}
	noError(t, errors.Join(c.checkGossip(membership.Meta{ID: "left", Name: "voter"}), c.checkGossip(membership.Meta{ID: "new", Name: "new"})))
	wantError(t, c.checkGossip(membership.Meta{ID: "removed", Name: "new"}), "was removed")
	wantError(t, c.checkGossip(membership.Meta{ID: "new", Name: "voter"}), "belongs to node voter")
	_, err := c.issueCertificate("left", nil)
	wantError(t, err, "is not a member")
	_, err = c.issueCertificate("unknown", nil)
	wantError(t, err, "is not a member")

	// Only a voter is trusted as one.
	_, deltas := fetcher{c}.Deltas(t.Context(), replication.Peer{ID: "demoted", Voter: true}, replication.DeltasRequest{})
	_, snapshot := fetcher{c}.Snapshot(t.Context(), replication.Peer{ID: "demoted"})
	if !errors.Is(deltas, errNoVoter) || !errors.Is(snapshot, errNoVoter) {
		t.Errorf("fetching from a nonvoter: %v and %v", deltas, snapshot)
	}
}

func TestVotersOfTheJoinAnswerCountUntilTheCatalogIsAsNew(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("promoted"))
	c.joined.votes, c.joined.needed = []string{"promoted", "unknown"}, 2
	if !c.votes("promoted") || !c.votes("unknown") || c.votes("other") {
		t.Error("an outdated catalog decides")
	}
	if c.set(t, catalog.Op{Node: memberNamed("other")}); c.votes("promoted") {
		t.Error("an outdated answer decides")
	}

	// The next answer replaces the voters, even if its certificates are invalid.
	c.applyJoinAnswer(rpc.JoinAnswer{CatalogVersion: 3, Members: []rpc.JoinMember{{ID: "other", Voter: true}, {ID: "promoted"}}})
	if !c.votes("other") || c.votes("promoted") || c.votes("unknown") || c.caughtUp(c.View()) {
		t.Error("the latest answer doesn't decide")
	}
	if c.set(t, catalog.Op{Node: memberNamed("third")}); !c.caughtUp(c.View()) {
		t.Error("the catalog of the answer counts as outdated")
	}
}

func TestWhenStrangersAtTheSeedsStopANode(t *testing.T) {
	t.Parallel()
	key, other, down, busy := rpc.Errorf(rpc.CodeWrongKey, "key"), rpc.Errorf(rpc.CodeOtherCluster, "other"), rpc.ErrUnreachable, rpc.Errorf(rpc.CodeUnavailable, "busy")
	fresh, alone := newIdle(t), newIdle(t, voterNamed("self"))
	member, onlyVoter := newIdle(t, memberNamed("self"), voterNamed("a")), newIdle(t, voterNamed("self"), memberNamed("a"))
	serving := newIdle(t, voterNamed("self"))
	serving.set(t, organization("acme").Ops[0], catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "p", Type: catalog.File}})
	for name, tt := range map[string]struct {
		c              *Cluster
		failed         []error
		alone, refused bool
	}{
		"new node, seeds down":                   {fresh, []error{down}, false, false},
		"new node, a stranger and a seed down":   {fresh, []error{down, other}, false, true},
		"new node, a stranger and a busy member": {fresh, []error{key, busy}, false, false},
		"single node without packages":           {alone, []error{other}, false, true},
		"single node with packages":              {serving, []error{other}, true, false},
		"member, all have another key":           {member, []error{key, keys.ErrPin}, false, true},
		"member, another key and a seed down":    {member, []error{key, down}, false, false},
		"member, another cluster":                {member, []error{other}, false, false},
		"only voter, all have another key":       {onlyVoter, []error{key}, false, false},
	} {
		if alone, refused := tt.c.decideStrangers(tt.failed); alone != tt.alone || (refused != nil) != tt.refused {
			t.Errorf("%s: got alone=%t, %v", name, alone, refused)
		}
	}

	// Only a new, empty cluster suggests a lost disk.
	for c, want := range map[*Cluster]error{alone: errLostDisk, serving: nil, member: nil} {
		c.suspectLostDisk()
		if !errors.Is(c.Ready(), want) {
			t.Errorf("after gossip of another cluster: got %v, want %v", c.Ready(), want)
		}
	}
}

func TestWhichErrorsAreRetriedAndWhichStopANode(t *testing.T) {
	code := func(code string) error { return rpc.Errorf(code, "%s", code) }
	for want, errs := range map[string][]error{
		"retried": {
			consensus.ErrNotLeader, consensus.ErrClosed, rpc.ErrUnreachable, rpc.ErrRefused, rpc.ErrWrongNode, context.DeadlineExceeded, context.Canceled, ErrNoLeader,
			code(codeNotLeader), code(rpc.CodeUnavailable), code(rpc.CodeInternal), code(rpc.CodeUnknownPath),
			proposalError(consensus.ErrNotLeader), proposalError(consensus.ErrClosed),
		},
		"returned": {
			consensus.ErrTooLarge, catalog.ErrCommandDamaged, ErrClosed, code(rpc.CodeForbidden), code(codeQuorum), code(codeReplacing),
			rpc.AsError(proposalError(consensus.ErrTooLarge)), rpc.AsError(proposalError(catalog.ErrCommandDamaged)), rpc.AsError(proposalError(catalog.ErrCommandFormat)),
		},
		"stops": {
			code(rpc.CodeWrongKey), code(rpc.CodeOtherCluster), code(rpc.CodeNameTaken), code(rpc.CodeRemoved), code(rpc.CodeOtherKey), code(rpc.CodeCopy),
			code(rpc.CodeClockOff), code(rpc.CodeVersion), keys.ErrPin, keys.ErrUntrusted, keys.ErrOtherCluster,
		},
	} {
		for _, err := range errs {
			if retryable(err) != (want == "retried") || (refusalOf(err) != nil) != (want == "stops") {
				t.Errorf("%v: want %s", err, want)
			}
		}
	}
}

func TestLeaderOfTheLatestTermIsBelieved(t *testing.T) {
	t.Parallel()
	c := newIdle(t, voterNamed("a"), voterNamed("b"))
	for i, tt := range []struct {
		id    string
		term  uint64 // 0: it doesn't lead
		state membership.State
		want  string
	}{
		{id: "a", term: 5, state: membership.StateAlive, want: "a"},
		{id: "b", term: 4, state: membership.StateAlive, want: "a"},
		{id: "b", term: 0, state: membership.StateAlive, want: "a"},
		{id: "b", term: 6, state: membership.StateSuspect, want: "b"},
		{id: "b", term: 6, state: membership.StateDead, want: ""},
		{id: "a", term: 5, state: membership.StateAlive, want: "a"},
		{id: "a", term: 0, state: membership.StateAlive, want: ""},
		{id: "a", term: 9, state: membership.StateAlive, want: "a"},
		{id: "a", term: 3, state: membership.StateAlive, want: "a"}, // the higher term was forged
		{id: "b", term: 4, state: membership.StateAlive, want: "b"},
	} {
		c.learnLeader(membership.Member{Meta: membership.Meta{ID: tt.id, Extra: map[uint16]uint64{factLeads: tt.term}}, State: tt.state})
		if got := c.Leader(); got != tt.want {
			t.Errorf("step %d: the leader is %q, want %q", i, got, tt.want)
		}
	}
	c.leader.learn("b", 7)
	if err := c.timeoutError(context.DeadlineExceeded); !errors.Is(err, ErrLate) || !slices.Equal(c.Voters(), []string{"b", "a"}) {
		t.Errorf("with a leader, a timeout is %v, and the voters are %q", err, c.Voters())
	}
}

func TestQuorumNeedsMoreThanHalfOfTheVoters(t *testing.T) {
	t.Parallel()
	c := newIdle(t, voterNamed("self"), voterNamed("a"), memberNamed("edge"))
	check := func(voters string, lost, others bool) {
		t.Helper()
		if c.withoutQuorum() != lost || c.othersHaveQuorum() != others {
			t.Errorf("%s: without a quorum: %t, the others could have one: %t", voters, c.withoutQuorum(), c.othersHaveQuorum())
		}
	}
	check("one of two", true, false)
	c.set(t, catalog.Op{Node: voterNamed("b")})
	check("one of three", true, true)
	c.meet(t, membership.Meta{ID: "a"})
	check("two of three", false, true)
	wantError(t, c.Leaderless(), "Start these voters again: b.")
	wantError(t, c.Leaderless(), "tallygate recover")
	wantError(t, newIdle(t, memberNamed("self"), voterNamed("a")).Leaderless(), "tallygate restore") // no voter is left
	c.meet(t, membership.Meta{ID: "b"})
	wantError(t, c.Leaderless(), "try again in a moment")
	wantError(t, newIdle(t, voterNamed("self")).Leaderless(), "its raft data is lost")
	wantError(t, newIdle(t, memberNamed("self")).Leaderless(), "try again in a moment")

	// Each time without a leader is logged.
	now, w := time.Now(), &watch{c: c}
	w.checkLeader(now)
	w.checkLeader(now.Add(leaderlessAfter))
	c.leader.learn("edge", 1)
	w.checkLeader(now)
	if w.logged || !w.leaderless.IsZero() {
		t.Errorf("with a leader, the watch has logged=%t, and no leader since %v", w.logged, w.leaderless)
	}
}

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

func TestGossipDecidesWhoMayBecomeAVoter(t *testing.T) {
	t.Parallel()
	c := newIdle(t, voterNamed("self"), memberNamed("away"), memberNamed("draining"), memberNamed("old"), listed("left", "left", catalog.NodeLeft))
	c.meet(t, membership.Meta{ID: "draining", Roles: membership.RoleEligible | membership.RoleVoter, Flags: membership.FlagDraining, Formats: [2]int{1, catalog.Format}, ClusterPort: 1})
	c.meet(t, membership.Meta{ID: "old", Formats: [2]int{1, catalog.Format - 1}, ClusterPort: 2})
	want := []voters.Candidate{
		{ID: "away", Name: "away", Region: "eu"},
		{ID: "draining", Name: "draining", Region: "eu", Address: "127.0.0.1:1", Alive: true, Compatible: true, Draining: true, Open: true},
		{ID: "old", Name: "old", Region: "eu", Address: "127.0.0.1:2", Alive: true, Never: true},
		{ID: "self", Name: "self", Region: "eu", Address: c.address, Alive: true, Compatible: true, Marked: true},
	}
	eventually(t, "the candidates", func() error {
		got := clusterAdapter{c}.Candidates()
		for i := range got {
			if got[i].Since.Before(c.started) {
				t.Errorf("%s has its state since before this node's start", got[i].ID)
			}
			got[i].Since = time.Time{}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	})
	c.departures.onlyVoter.Store(new("draining"))
	if got := (clusterAdapter{c}).Candidates(); !got[1].Never || got[3].Never {
		t.Errorf("while draining leaves, got %+v", got)
	}
}

func TestOwnRegionAndTheLeaderAreAskedFirst(t *testing.T) {
	t.Parallel()
	c := newIdle(t, voterNamed("far"), voterNamed("near"), memberNamed("edge"))
	for id, region := range map[string]string{"far": "us", "near": "eu", "edge": "eu"} {
		c.meet(t, membership.Meta{ID: id, Region: region, CatalogVersion: 2})
	}
	asked := func(want ...rpc.Peer) func() error {
		return holds(func() bool { return slices.Equal(c.leaderCandidates(), want) })
	}
	eventually(t, "the nearest voter first", asked(rpc.Peer{ID: "near"}, rpc.Peer{ID: "far"}))
	eventually(t, "only the leader", func() error {
		c.leader.learn("far", 1)
		return asked(rpc.Peer{ID: "far"})()
	})
	eventually(t, "the peers to fetch from", holds(func() bool {
		c.leader.learn("far", 1)
		got := fetcher{c}.Peers()
		slices.SortFunc(got, func(a, b replication.Peer) int { return strings.Compare(a.ID, b.ID) })
		return slices.Equal(got, []replication.Peer{{ID: "edge", Version: 2}, {ID: "far", Voter: true, Leader: true, Version: 2}, {ID: "near", Voter: true, Version: 2}})
	}))
}

func TestNameOfSeveralNodesMeansTheLatest(t *testing.T) {
	t.Parallel()
	c := newIdle(t, listed("1", "n", catalog.NodeLeft), listed("3", "n", catalog.NodeLeft), listed("2", "n", catalog.NodeRemoved), listed("0", "n", catalog.NodeLeft))
	if c.findNode("n").ID != "0" || c.findNode("3").ID != "3" {
		t.Errorf("found %s by name and %s by ID", c.findNode("n").ID, c.findNode("3").ID)
	}
	if gone, _, err := c.Remove(t.Context(), "2", false); err != nil || gone.ID != "2" { // without a leader
		t.Errorf("removing a removed node: %+v, %v", gone, err)
	}
	c.set(t, catalog.Op{Node: listed("4", "n", catalog.NodeLeft)})
	c.set(t, catalog.Op{Node: memberNamed("other")})
	if last := c.findNode("n"); last.ID != "4" || c.hasSuccessor(last) || !c.hasSuccessor(c.findNode("0")) {
		t.Errorf("found %s by name, or the wrong one has a successor", last.ID)
	}
	if _, _, err := c.Remove(t.Context(), "unknown", false); !errors.Is(err, ErrUnknownMember) {
		t.Errorf("removing an unknown node: %v", err)
	}
}

func TestAddressesOfMembersSurviveARestart(t *testing.T) {
	dir := t.TempDir()
	heard := func(id string, state membership.State, port uint16) membership.Member {
		return membership.Member{
			Meta:    membership.Meta{ID: id, Name: "name", Region: "eu", ClusterPort: port},
			Address: netip.MustParseAddrPort("192.0.2.1:1"), State: state, Self: id == "self",
		}
	}
	const alive = membership.StateAlive
	noError(t, openPeers(dir).learn([]membership.Member{heard("dead", alive, 2), heard("moved", alive, 2), heard("removed", alive, 2)}, func(string) bool { return true }))
	noError(t, openPeers(dir).learn([]membership.Member{heard("dead", membership.StateDead, 3), heard("moved", alive, 3), heard("removed", alive, 3), heard("self", alive, 3)},
		func(id string) bool { return id != "removed" }))
	want := []peer{{"dead", "name", "eu", "192.0.2.1:1", "192.0.2.1:2"}, {"moved", "name", "eu", "192.0.2.1:1", "192.0.2.1:3"}}
	if got := openPeers(dir).all(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAdvertisedAndOwnAddresses(t *testing.T) {
	for _, tt := range []struct{ given, listen, want string }{
		{"::ffff:192.0.2.1", "127.0.0.1:1", "192.0.2.1"},
		{"", "192.0.2.2:1", "192.0.2.2"},
		{"", "localhost:1", "127.0.0.1"},
		{"0.0.0.0", ":1", "--advertise"},
		{"node.example", ":1", "--advertise"},
		{"", "nowhere", "listen address"},
	} {
		if got, err := advertised(tt.given, tt.listen); !strings.Contains(fmt.Sprint(err), tt.want) && (err != nil || got.String() != tt.want) {
			t.Errorf("%+v: got %v, %v", tt, got, err)
		}
	}
	for listen, want := range map[string][2]bool{"localhost:1": {true, false}, "0.0.0.0:1": {true, false}, "192.0.2.99:1": {false, true}} {
		if got := [2]bool{listensOn(listen, netip.MustParseAddr("127.0.0.1")), listensOn(listen, netip.MustParseAddr("192.0.2.99"))}; got != want {
			t.Errorf("%s listens on loopback and on 192.0.2.99: %v", listen, got)
		}
	}
}

func TestWatchActsOnTheOwnStateInTheCatalog(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("self"))
	w := &watch{c: c}
	w.check()
	if len(c.joinAgain)+len(c.failed) > 0 {
		t.Error("a member joins again, or stops")
	}
	c.set(t, catalog.Op{Node: listed("self", "self", catalog.NodeLeft)})
	w.check()
	if len(c.joinAgain) != 1 || len(c.failed) > 0 {
		t.Error("a replaced node doesn't ask for its admission")
	}
	c.set(t, catalog.Op{Node: listed("self", "self", catalog.NodeRemoved)})
	w.check()
	if len(c.failed) != 1 {
		t.Error("a removed node doesn't stop")
	}
}

// Without a leader, a voter signs a certificate only for a known voter that has the current key.
func TestOnlyStrandedVotersGetACertificateWithoutALeader(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	csr, err := n.ring.CSR()
	noError(t, err)
	self := n.returningMember(rpc.JoinRequest{NodeID: n.ID(), CSR: csr})
	if self == nil || newIdle(t, voterNamed("a")).returningMember(rpc.JoinRequest{NodeID: "a", CSR: csr}) != nil {
		t.Fatal("a member isn't recognized by its key")
	}
	for _, tt := range []struct {
		stranded, voter bool
		generation      int
		want            bool
	}{
		{stranded: true, voter: true, generation: 1, want: true},
		{stranded: false, voter: true, generation: 1},
		{stranded: true, voter: false, generation: 1},
		{stranded: true, voter: true, generation: 0},
	} {
		node := *self
		node.Voter = tt.voter
		answer, ok := n.certifyStranded(rpc.JoinRequest{CSR: csr, Stranded: tt.stranded, KeyGeneration: tt.generation}, &node)
		if ok != tt.want || ok != answer.OnlyCertificate {
			t.Errorf("%+v: got a certificate: %t", tt, ok)
		}
	}
	left := listed("left", "left", catalog.NodeLeft)
	left.PublicKey = n.ring.PublicKey()
	if c := newIdle(t, left); c.returningMember(rpc.JoinRequest{NodeID: "left", CSR: csr}) != nil || c.returningMember(rpc.JoinRequest{NodeID: "unknown", CSR: csr}) != nil {
		t.Error("a node that is no member counts as one")
	}
}

func TestOnlyAnEmptyNodeReplacesOneThatIsAway(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("away"), memberNamed("gossips"), memberNamed("other"))
	c.opts.Grace = time.Nanosecond
	c.meet(t, membership.Meta{ID: "gossips"})
	for _, tt := range []struct {
		in   rpc.JoinRequest
		want string
	}{
		{in: rpc.JoinRequest{NodeID: "new", Name: "away"}, want: "cannot replace"}, // it tries, but isn't the leader
		{in: rpc.JoinRequest{NodeID: "new", Name: "gossips"}, want: "was running a moment ago"},
		{in: rpc.JoinRequest{NodeID: "new", Name: "away", CatalogVersion: 1}, want: "<nil>"},
		{in: rpc.JoinRequest{NodeID: "other", Name: "away"}, want: "<nil>"},
	} {
		if err := c.replacePredecessor(t.Context(), tt.in); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s as %s: got %v, want %s", tt.in.NodeID, tt.in.Name, err, tt.want)
		}
	}
}

func TestWhereANodeLooksForMembers(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("self"), memberNamed("away"), memberNamed("runs"))
	runs := c.meet(t, membership.Meta{ID: "runs", ClusterPort: 7}).Address().String()
	c.opts.Join = []string{c.GossipAddress(), c.ClusterAddress(), "127.0.0.1:1", runs, "127.0.0.1:1"}
	c.peers.list = []peer{{ID: "away", Gossip: "127.0.0.1:2", Cluster: "127.0.0.1:3"}, {ID: "here", Gossip: c.GossipAddress()}, {ID: "runs", Gossip: runs}}
	if got, want := c.seeds(t.Context()), []string{"127.0.0.1:1", runs, "127.0.0.1:3"}; !slices.Equal(got, want) {
		t.Errorf("the seeds are %q, want %q", got, want)
	}
	if got := fmt.Sprint(c.vacantAddresses(t.Context())); got != "[127.0.0.1:1 127.0.0.1:2]" {
		t.Errorf("an empty node may run at %s", got)
	}
	c.peers.list[2].Cluster = "127.0.0.1:4" // gossip is newer
	for id, want := range map[string]string{"self": c.ClusterAddress(), "runs": "127.0.0.1:7", "away": "127.0.0.1:3", "unknown": ""} {
		if got, err := c.resolve(id); got != want || (err != nil) != (want == "") {
			t.Errorf("%s is at %q, %v; want %q", id, got, err, want)
		}
	}
	if c.set(t, catalog.Op{Node: listed("away", "away", catalog.NodeLeft)}); len(c.vacantAddresses(t.Context())) > 0 {
		t.Error("the node searches although no member is away")
	}
}

func TestEachOptionAnnouncesItsRole(t *testing.T) {
	t.Parallel()
	c := newIdle(t)
	for _, role := range []membership.Roles{membership.RoleEligible, membership.RoleAnalytics, membership.RoleDNS} {
		other := &Cluster{ring: c.ring, listener: c.listener, opts: Options{
			NeverVote: role != membership.RoleEligible, Analytics: role == membership.RoleAnalytics, DNS: role == membership.RoleDNS,
		}}
		if got := other.meta().Roles; got != role {
			t.Errorf("got the roles %v, want %v", got, role)
		}
	}
}

func TestOldKeyIsKeptWhileTheCertificateOrASecretNeedsIt(t *testing.T) {
	t.Parallel()
	c := newIdle(t)
	first, old := c.ring.Key(), c.sealer.NewDataKey()
	next, authority, err := first.Rotate()
	noError(t, err)
	noError(t, errors.Join(c.setKey(next), c.ring.SetAuthority(authority)))
	c.set(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", KeyGeneration: 2, Authorities: [][]byte{authority.Certificate()}}})
	follow := func(step string, generations, announced int) {
		t.Helper()
		noError(t, c.followRotation(c.View()))
		c.reportKey()
		file, err := keys.ReadKey(c.opts.KeyFile)
		noError(t, err)
		self, _ := c.gossip.Member("self")
		if key := c.ring.Key(); key.Generation() != 2 || len(key.Generations) != generations || len(file.Generations) != generations || self.KeyInUse != announced {
			t.Errorf("%s: the node has %v, its key file %v, and it announces %d", step, key.Generations, file.Generations, self.KeyInUse)
		}
	}
	follow("without a new certificate", 2, 1)
	if len(c.renewNow) == 0 {
		t.Error("the node doesn't renew its certificate at once")
	}
	noError(t, c.signSelf())
	c.set(t, catalog.Op{DataKey: old})
	follow("with an old data key", 2, 2)
	ops, err := c.sealer.Rewrap(c.View())
	noError(t, err)
	c.set(t, ops...)
	follow("at the end", 1, 2)

	// The operator's file is only replaced by a newer key of its cluster.
	newer, _, err := c.ring.Key().Rotate()
	noError(t, err)
	for file, want := range map[*keys.Key]*keys.Key{first: c.ring.Key(), newer: nil, keystest.New(t).Key: nil} {
		noError(t, errors.Join(file.Write(c.opts.KeyFile), c.updateKeyFile()))
		if got, err := keys.ReadKey(c.opts.KeyFile); err != nil || !slices.Equal(got.Generations, cmp.Or(want, file).Generations) {
			t.Errorf("the file with the %v has the %v, %v", file, got, err)
		}
	}
}
