package catalog

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func node(id, name string, change ...func(*Node)) *Node {
	n := &Node{ID: id, Name: name, Region: "eu", State: NodeMember, PublicKey: bytes.Repeat([]byte{1}, 32)}
	for _, f := range change {
		f(n)
	}
	return n
}

func TestNodesKeepTheirIdentity(t *testing.T) {
	byNode := Actor{Kind: "node", Operator: true}
	voter := func(n *Node) { n.Voter = true }
	state := func(s NodeState) func(*Node) { return func(n *Node) { n.State = s } }
	for name, c := range map[string]struct {
		actor  Actor
		before []*Node
		put    *Node
		code   Code // empty if accepted
	}{
		"first node":                                       {byNode, nil, node("a", "one"), ""},
		"node added by a user":                             {Actor{Kind: "user", ID: "u"}, nil, node("a", "one"), CodeOperatorOnly},
		"a member becomes a voter":                         {byNode, []*Node{node("a", "one")}, node("a", "one", voter), ""},
		"a node that left can't be a voter":                {byNode, nil, node("a", "one", voter, state(NodeLeft)), CodeNodeState},
		"name of another member":                           {byNode, []*Node{node("a", "one")}, node("b", "one"), CodeNodeIdentity},
		"name of a node that left":                         {byNode, []*Node{node("a", "one", state(NodeLeft))}, node("b", "one"), ""},
		"a node that left rejoins":                         {byNode, []*Node{node("a", "one", state(NodeLeft))}, node("a", "one"), ""},
		"a removed node rejoins":                           {byNode, []*Node{node("a", "one", state(NodeRemoved))}, node("a", "one"), CodeNodeState},
		"a removed node rejoins with another name":         {byNode, []*Node{node("a", "one", state(NodeRemoved))}, node("a", "two"), CodeNodeState},
		"another key for the same ID":                      {byNode, []*Node{node("a", "one")}, node("a", "one", func(n *Node) { n.PublicKey = bytes.Repeat([]byte{2}, 32) }), CodeNodeIdentity},
		"invalid key":                                      {byNode, nil, node("a", "one", func(n *Node) { n.PublicKey = []byte("short") }), CodeFieldIsMissing},
		"unknown state":                                    {byNode, nil, node("a", "one", state("gone")), CodeNodeState},
		"a member changes its region and name":             {byNode, []*Node{node("a", "one")}, node("a", "two", func(n *Node) { n.Region = "us" }), ""},
		"a node that left rejoins, but its name is in use": {byNode, []*Node{node("a", "one", state(NodeLeft)), node("b", "one")}, node("a", "one"), CodeNodeIdentity},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewStore()
			for _, n := range c.before {
				mustApply(t, s, Op{Node: n})
			}
			r := applyAs(t, s, c.actor, Op{Node: c.put})
			if c.code == "" {
				require.NoError(t, r.Err())
				if got := s.View().NodeByID(c.put.ID); got == nil || got.Name != c.put.Name || got.Region != c.put.Region {
					t.Errorf("got %+v, want %+v", got, c.put)
				}
				return
			}
			if len(r.Errors) == 0 || r.Errors[0].Code != c.code {
				t.Errorf("got %v, want %s", r.Errors, c.code)
			}
		})
	}
}

func TestClusterObjectIsProtected(t *testing.T) {
	s, one := NewStore(), &Cluster{ID: ClusterObject, ClusterID: "c", KeyGeneration: 1, Format: Format, Authorities: [][]byte{{1}}}
	mustApply(t, s, Op{Cluster: one})
	with := func(edit func(*Cluster)) Op { return Op{Cluster: edited(one, edit)} }
	rotation := func(generation int, stage RotationStage, sealed ...byte) Op {
		return with(func(c *Cluster) { c.Rotation = &KeyRotation{Generation: generation, Stage: stage, Sealed: sealed} })
	}
	checkCases(t, s, Actor{Kind: "node"}, []refusalCase{
		{"another cluster ID", with(func(c *Cluster) { c.ClusterID = "d" }), CodeClusterMismatch, "cluster_id"},
		{"another object ID", with(func(c *Cluster) { c.ID = "other" }), CodeOperationInvalid, "id"},
		{"an older key generation", with(func(c *Cluster) { c.KeyGeneration = 0 }), CodeClusterMismatch, "key_generation"},
		{"an older format", with(func(c *Cluster) { c.Format-- }), CodeClusterMismatch, "format"},
		{"no authority", with(func(c *Cluster) { c.Authorities = nil }), CodeFieldIsMissing, "authorities"},
		{"an empty authority", with(func(c *Cluster) { c.Authorities = [][]byte{{}} }), CodeFieldIsMissing, "authorities[0]"},
		{"an unknown rotation stage", rotation(2, "x", 1), CodeOperationInvalid, "rotation.stage"},
		{"a skipped key generation", rotation(3, RotationTrust, 1), CodeClusterMismatch, "rotation.generation"},
		{"a rotation without the key", rotation(2, RotationTrust), CodeFieldIsMissing, "rotation.sealed"},
		{"the next key generation", rotation(2, RotationTrust, 1), accepted, ""},
		{"the current key generation", rotation(1, RotationUse, 1), accepted, ""},
		{"deleted", remove(KindCluster, ClusterObject), CodeOperationInvalid, ""},
	})
}

func TestSecretsAreListedByPrefix(t *testing.T) {
	s := NewStore()
	secret := func(id, name, value string) Op { return Op{Secret: &Secret{ID: id, Name: name, Sealed: []byte(value)}} }
	mustApply(t, s, secret("1", "a/1", "one"), secret("2", "a/2", "two"), secret("3", "b/1", "three"))
	if got := idsOf(s.View().Secrets("a/")); got != "1 2" {
		t.Errorf("found %s, want 1 and 2", got)
	}
	if got := restored(t, s).View().SecretByName("b/1"); got == nil || string(got.Sealed) != "three" {
		t.Errorf("after a restore: %+v", got)
	}
	checkCases(t, s, Actor{Kind: "node"}, []refusalCase{
		{"no name", secret("x", "", "x"), CodeFieldIsEmpty, "name"},
		{"no value", secret("x", "x", ""), CodeFieldIsMissing, "sealed"},
		{"a duplicate name", secret("x", "a/1", "x"), CodeDuplicate, "name"},
		{"a new value", secret("1", "a/1", "x"), accepted, ""},
	})
}

func TestCommandsThatGovernTheCluster(t *testing.T) {
	for _, op := range everyKind() {
		ref, _ := op.Target()
		want := ref.Kind == KindCluster || ref.Kind == KindNode || ref.Kind == KindDataKey
		for _, op := range []Op{op, {Delete: &ref}} {
			if got := command("x", org("first"), op).Governs(); got != want {
				t.Errorf("%s: got %t, want %t", ref.Kind, got, want)
			}
		}
	}
}
