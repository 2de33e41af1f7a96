package catalog

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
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
		"first node":                               {actor: byNode, put: node("a", "one")},
		"node added by a user":                     {actor: Actor{Kind: "user", ID: "u"}, put: node("a", "one"), code: CodeOperatorOnly},
		"a member becomes a voter":                 {actor: byNode, before: []*Node{node("a", "one")}, put: node("a", "one", voter)},
		"a node that left can't be a voter":        {actor: byNode, put: node("a", "one", voter, state(NodeLeft)), code: CodeNodeState},
		"name of another member":                   {actor: byNode, before: []*Node{node("a", "one")}, put: node("b", "one"), code: CodeNodeIdentity},
		"name of a node that left":                 {actor: byNode, before: []*Node{node("a", "one", state(NodeLeft))}, put: node("b", "one")},
		"a node that left rejoins":                 {actor: byNode, before: []*Node{node("a", "one", state(NodeLeft))}, put: node("a", "one")},
		"a removed node rejoins":                   {actor: byNode, before: []*Node{node("a", "one", state(NodeRemoved))}, put: node("a", "one"), code: CodeNodeState},
		"a removed node rejoins with another name": {actor: byNode, before: []*Node{node("a", "one", state(NodeRemoved))}, put: node("a", "two"), code: CodeNodeState},
		"another key for the same ID": {
			actor:  byNode,
			before: []*Node{node("a", "one")},
			put:    node("a", "one", func(n *Node) { n.PublicKey = bytes.Repeat([]byte{2}, 32) }),
			code:   CodeNodeIdentity,
		},
		"invalid key":                          {actor: byNode, put: node("a", "one", func(n *Node) { n.PublicKey = []byte("short") }), code: CodeFieldIsMissing},
		"unknown state":                        {actor: byNode, put: node("a", "one", state("gone")), code: CodeNodeState},
		"a member changes its region and name": {actor: byNode, before: []*Node{node("a", "one")}, put: node("a", "two", func(n *Node) { n.Region = "us" })},
		"a node that left rejoins, but its name is in use": {actor: byNode, before: []*Node{node("a", "one", state(NodeLeft)), node("b", "one")}, put: node("a", "one"), code: CodeNodeIdentity},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewStore()
			for _, n := range c.before {
				mustApply(t, s, Op{Node: n})
			}
			r := applyAs(t, s, c.actor, Op{Node: c.put})
			if c.code != accepted {
				assertFirstCode(t, c.code, r.Errors)
				return
			}

			require.NoError(t, r.Err())
			got := s.View().NodeByID(c.put.ID)
			require.NotNil(t, got, "stored node")
			assert.Equal(t, c.put.Name, got.Name, "name of the node")
			assert.Equal(t, c.put.Region, got.Region, "region of the node")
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

	got := restored(t, s).View().SecretByName("b/1")
	require.NotNil(t, got, "secret b/1 after a restore")
	assert.Equal(t, "three", string(got.Sealed), "value of the secret after a restore")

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
