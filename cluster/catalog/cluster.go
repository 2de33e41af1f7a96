package catalog

import "crypto/ed25519"

// ClusterObject is the ID of the only object of kind [KindCluster].
const ClusterObject = "cluster"

// Cluster contains the settings of the cluster itself.
type Cluster struct {
	ID        string `json:"id"`         // always [ClusterObject]
	ClusterID string `json:"cluster_id"` // of the cluster key; never changes

	// KeyGeneration is the generation of the cluster key in use.
	KeyGeneration int `json:"key_generation"`

	// Authorities are the trusted certificates of the cluster's own authority in DER, oldest first:
	// one, or two during a rotation.
	Authorities [][]byte `json:"authorities"`

	// Format is the newest format of commands in use, which every member can read. It never
	// decreases. Zero, which releases up to 0.9.0 wrote for a new cluster, means one.
	Format int `json:"format,omitempty"`

	// Rotation is set while the cluster key is rotated.
	Rotation *KeyRotation `json:"rotation,omitempty"`

	Meta
}

// KeyRotation is the progress of a rotation of the cluster key.
type KeyRotation struct {
	Generation int           `json:"generation"` // of the new key
	Stage      RotationStage `json:"stage"`
	Sealed     []byte        `json:"sealed" audit:"secret"` // the new key file, encrypted with the current key
}

// RotationStage is a stage of the cluster key's rotation. The leader starts the next one when
// every current member has completed this one.
type RotationStage string

// Stages of a rotation, in order.
const (
	RotationTrust RotationStage = "trust" // nodes accept the new key in addition to the old one
	RotationUse   RotationStage = "use"   // nodes send with the new one, and get new certificates
)

// NodeState reports whether a node belongs to the cluster.
type NodeState string

// States of a node.
const (
	NodeMember  NodeState = "member"
	NodeLeft    NodeState = "left"    // left the cluster; may rejoin
	NodeRemoved NodeState = "removed" // its certificate is rejected; can't return
)

// Node is the identity of an admitted node.
type Node struct {
	ID     string    `json:"id"`   // of its data directory
	Name   string    `json:"name"` // unique among members
	Region string    `json:"region"`
	State  NodeState `json:"state"`

	// PublicKey is the Ed25519 key (RFC 8032) of its certificate, 32 bytes. It
	// stays the same for the life of the data directory.
	PublicKey []byte `json:"public_key"`

	// Voter is true if the node may belong to the consensus group. Only then is its signature
	// of a catalog command valid.
	Voter bool `json:"voter,omitempty"`

	// Unseated is the catalog's version when the node last lost its vote. Voters' certificates from
	// before are no longer accepted for raft.
	Unseated uint64 `json:"unseated,omitempty"`

	Meta
}

func (cl *Cluster) kind() Kind    { return KindCluster }
func (cl *Cluster) id() string    { return cl.ID }
func (cl *Cluster) label() string { return cl.ClusterID }

func (cl *Cluster) check(c *checker, before object) {
	c.operatorOnly("id", true)
	if cl.ID != ClusterObject {
		c.fail("id", CodeOperationInvalid, "this kind has only one object, with the ID %s", ClusterObject)
	}
	c.id("cluster_id", cl.ClusterID)
	if was, ok := before.(*Cluster); ok {
		cl.checkChange(c, was)
	}

	if len(cl.Authorities) == 0 {
		c.fail("authorities", CodeFieldIsMissing, "must contain the certificate of the cluster's certificate authority")
	}
	c.count("authorities", len(cl.Authorities), MaxAuthorities, "certificate authorities", "finish the key rotation first")
	for i, der := range cl.Authorities {
		c.bytes(at("authorities", i, ""), der, MaxCertificateBytes)
	}

	if cl.Rotation != nil {
		cl.checkRotation(c)
	}
}

// checkChange rejects another cluster's ID, and a return to an older key or format.
func (cl *Cluster) checkChange(c *checker, was *Cluster) {
	switch {
	case was.ClusterID != cl.ClusterID:
		c.fail("cluster_id", CodeClusterMismatch, "is %s, but this is cluster %s; it can't be changed", quoted(cl.ClusterID), quoted(was.ClusterID))
	case cl.KeyGeneration < was.KeyGeneration:
		c.fail("key_generation", CodeClusterMismatch, "is %d, but the cluster already uses key generation %d", cl.KeyGeneration, was.KeyGeneration)
	case cl.Format < was.Format:
		// There is no maximum, because the result must not depend on what this build can read.
		c.fail("format", CodeClusterMismatch, "is %d, but the cluster already uses format %d", cl.Format, was.Format)
	}
}

func (cl *Cluster) checkRotation(c *checker) {
	r := cl.Rotation
	if r.Generation != cl.KeyGeneration+1 && r.Generation != cl.KeyGeneration {
		c.fail("rotation.generation", CodeClusterMismatch, "is %d, but the generation after %d must be %d", r.Generation, cl.KeyGeneration, cl.KeyGeneration+1)
	}
	if r.Stage != RotationTrust && r.Stage != RotationUse {
		c.fail("rotation.stage", CodeOperationInvalid, "%s is not a stage; use trust or use", quoted(string(r.Stage)))
	}
	c.bytes("rotation.sealed", r.Sealed, MaxCertificateBytes)
}

func (cl *Cluster) checkDelete(c *checker) {
	c.fail("", CodeOperationInvalid, "the cluster's own object can't be deleted")
}

func (n *Node) kind() Kind    { return KindNode }
func (n *Node) id() string    { return n.ID }
func (n *Node) label() string { return n.Name }

func (n *Node) check(c *checker, before object) {
	c.operatorOnly("id", true)
	c.required("name", n.Name, MaxNameBytes)
	c.required("region", n.Region, MaxNameBytes)
	if len(n.PublicKey) != ed25519.PublicKeySize {
		c.fail("public_key", CodeFieldIsMissing, "must be an Ed25519 key of %d bytes", ed25519.PublicKeySize)
	}

	switch n.State {
	case NodeMember, NodeLeft, NodeRemoved:
	default:
		c.fail("state", CodeNodeState, "%s is not a state; use member, left or removed", quoted(string(n.State)))
	}
	if n.Voter && n.State != NodeMember {
		c.fail("voter", CodeNodeState, "only a member can be a voter")
	}

	if was, ok := before.(*Node); ok {
		if was.State == NodeRemoved && n.State != NodeRemoved {
			c.fail("state", CodeNodeState, "node %s was permanently removed; start it with a different, empty --data-dir", quoted(n.Name))
		}
		if string(was.PublicKey) != string(n.PublicKey) {
			c.fail("public_key", CodeNodeIdentity, "the private key of node %s has changed; restore its data directory, or start it with an empty one", quoted(n.Name))
		}
	}

	if n.State != NodeMember {
		return
	}
	if other := c.tx.NodeByName(n.Name); other != nil && other.ID != n.ID {
		c.fail("name", CodeNodeIdentity, "node %s already has this name; choose another --name", quoted(other.ID))
	}
}

// NodeByID returns the node with an ID, whatever its state, or nil.
func (v *View) NodeByID(id string) *Node { return get[Node](v, byID, id) }

// NodeByName returns the member with a name, or nil.
func (v *View) NodeByName(name string) *Node { return get[Node](v, byName, name) }

// Cluster returns the settings of the cluster, or nil before the first node has created them.
func (v *View) Cluster() *Cluster { return get[Cluster](v, byID, ClusterObject) }
