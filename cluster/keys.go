package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// startKind is the kind of a start.
type startKind int

const (
	restart   startKind = iota // a member restarts
	firstNode                  // a node creates a cluster
	newNode                    // a node joins a cluster for the first time
)

const keyFileName = "cluster.key"

// openKeys determines the kind of this start and opens the keys for it.
func (c *Cluster) openKeys() (startKind, error) {
	given, err := c.givenKey()
	if err != nil {
		return restart, err
	}
	hasLog := consensus.Exists(c.opts.Dir)
	if given == nil && !exists(c.ownKeyPath()) {
		if len(c.opts.Join) > 0 {
			return restart, &Refusal{fmt.Sprintf("joining a cluster requires its key; copy the file %s from the data directory of any member to %s. To create a new cluster instead, start without --join", keyFileName, c.keyPath())}
		}
		if hasLog && keys.WasMember(c.opts.Dir) {
			return restart, &Refusal{fmt.Sprintf("%s is missing, and the secrets of the catalog can't be read without it. Copy it from another member or a copy of this directory, or run `tallygate restore`. "+
				"If there is neither, the secrets are lost: delete %s to start this node once more, run `tallygate export`, and apply that to a node with an empty --data-dir", c.keyPath(), filepath.Join(c.opts.Dir, "keys"))}
		}
		return firstNode, c.newKeys()
	}
	c.ring, err = keys.OpenKeyring(c.opts.Dir, c.opts.NodeID, given, c.opts.Logger)
	switch {
	case errors.Is(err, keys.ErrOtherCluster):
		return restart, &Refusal{err.Error()}
	case err != nil:
		return restart, err
	}
	if err := c.updateKeyFile(); err != nil {
		c.log.Warn("the key file is outdated, because the cluster key was replaced; using the one in the data directory. Replace the file by a copy of that",
			"file", c.keyPath(), "used", c.ownKeyPath(), "err", err)
	}
	switch {
	case c.ring.Certificate() != nil:
		return restart, nil
	case len(c.opts.Join) > 0 && hasLog && c.ring.Authority() != nil:
		return restart, c.signSelf() // a voter whose certificate is damaged
	case len(c.opts.Join) > 0 && hasLog:
		return restart, &Refusal{fmt.Sprintf("%s contains the catalog of a separate cluster, which would be lost by joining another; start with an empty --data-dir, or without --join", c.opts.Dir)}
	case len(c.opts.Join) > 0:
		return newNode, nil
	case c.ring.Authority() != nil:
		return firstNode, nil // the first start was interrupted
	}
	if (given != nil || keys.WasMember(c.opts.Dir)) && !hasLog {
		return newNode, nil // its certificate is damaged, or it lost all but the key file elsewhere: see awaitContact
	}
	if hasLog {
		return restart, &Refusal{fmt.Sprintf("the files in %s are missing or can't be read. Put them back from a copy of the data directory, or run `tallygate restore`. Keep %s: the secrets of the catalog need it",
			filepath.Join(c.opts.Dir, "keys"), c.keyPath())}
	}
	return restart, &Refusal{fmt.Sprintf("the key file %s exists, but this node has not joined a cluster yet; set --join to a member, or delete the file to create a new cluster", c.keyPath())}
}

// creatingPath returns the path of a file that contains the ID of a new cluster until its first start has
// succeeded. After a failed start, the node would otherwise look like a voter that has lost its log, which
// must never create a new one.
func (c *Cluster) creatingPath() string { return filepath.Join(c.opts.Dir, "creating") }

// beginCreation marks the cluster as unfinished, and issues its first certificate.
func (c *Cluster) beginCreation() error {
	if err := durable.WriteFile(c.creatingPath(), []byte(c.ring.Key().ClusterID)); err != nil {
		return err
	}
	return c.signSelf()
}

// creating reports whether this node has begun to create its cluster, and has no catalog yet. A restore
// creates a cluster with another ID.
func (c *Cluster) creating() bool {
	id, _ := os.ReadFile(c.creatingPath()) // usually missing
	return string(id) == c.ring.Key().ClusterID && !c.Known()
}

// endCreation deletes the mark of beginCreation, if there is one.
func (c *Cluster) endCreation() error {
	if !exists(c.creatingPath()) {
		return nil
	}
	return durable.Remove(c.creatingPath())
}

// keyPath returns the path of the operator's key file.
func (c *Cluster) keyPath() string {
	if c.opts.KeyFile != "" {
		return c.opts.KeyFile
	}
	return c.ownKeyPath()
}

// ownKeyPath returns the path of the key file in the data directory, which rotations update.
func (c *Cluster) ownKeyPath() string { return filepath.Join(c.opts.Dir, keyFileName) }

// givenKey reads the operator's key file. It returns nil if that is missing, is the copy in the data
// directory, or belongs to a cluster from before a backup was restored.
func (c *Cluster) givenKey() (*keys.Key, error) {
	if c.keyPath() == c.ownKeyPath() {
		return nil, nil
	}
	key, err := keys.ReadKey(c.keyPath())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil && exists(c.ownKeyPath()):
		c.log.Warn("cannot read the cluster key file; using the copy in the data directory", "err", err)
		return nil, nil
	case err == nil && exists(c.ownKeyPath()) && c.replacedCluster(key.ClusterID):
		c.log.Warn("the cluster key file is from before the backup was restored; using the key in the data directory. Replace the file by a copy of that", "file", c.keyPath(), "used", c.ownKeyPath())
		return nil, nil
	}
	return key, err
}

// replacedCluster reports whether [Restore] replaced a cluster in the data directory, or restored its
// backup there.
func (c *Cluster) replacedCluster(id string) bool {
	if slices.Contains(restoredFrom(c.opts.Dir), id) {
		return true
	}
	// Older versions only kept the key of a cluster that they replaced.
	files, _ := filepath.Glob(filepath.Join(c.opts.Dir, replacedPrefix+"*", keyFileName)) // the pattern is valid
	return slices.ContainsFunc(files, func(file string) bool {
		key, err := keys.ReadKey(file)
		return err == nil && key.ClusterID == id
	})
}

// updateKeyFile writes the cluster key to the operator's key file if that has an older generation. With the
// file, the node can return after it has lost its data directory.
func (c *Cluster) updateKeyFile() error {
	path, key := c.keyPath(), c.ring.Key()
	if path == c.ownKeyPath() {
		return nil
	}
	file, err := keys.ReadKey(path)
	if err != nil || file.ClusterID != key.ClusterID || file.Generation() > key.Generation() || file.Newest() > key.Newest() ||
		slices.Equal(file.Generations, key.Generations) {
		return nil // it is missing, belongs to another cluster, or is not older
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0) // the operator may have made only the file read-only
	if err != nil {
		return err
	}
	f.Close()
	return key.Write(path)
}

// newKeys creates the key and the certificate authority of a new cluster.
func (c *Cluster) newKeys() error {
	key, authority, err := keys.NewCluster()
	if err != nil {
		return err
	}
	ring, err := keys.OpenKeyring(c.opts.Dir, c.opts.NodeID, key, c.opts.Logger)
	if err != nil {
		return err
	}
	// The authority's key is encrypted with the cluster key, which is random. Without the key
	// file, which is written last, it is useless, and the next start creates new ones.
	err = errors.Join(ring.SetAuthority(authority), ring.SetAuthorities([][]byte{authority.Certificate()}))
	if err == nil {
		err = c.saveKey(key)
	}
	c.ring = ring
	return err
}

// saveKey writes the key to the data directory, and to the path that the operator configured.
func (c *Cluster) saveKey(key *keys.Key) error {
	if err := key.Write(c.ownKeyPath()); err != nil {
		return err
	}
	if path := c.keyPath(); path != c.ownKeyPath() && !exists(path) {
		return key.Write(path)
	}
	return nil
}

// signSelf issues this node's certificate itself, which only voters can: the first certificate of
// the cluster, or one that replaces an expired one. The new one contains no more rights than the
// old one, so a node that lost its vote while it was off doesn't regain it.
func (c *Cluster) signSelf() error {
	csr, err := c.ring.CSR()
	if err != nil {
		return err
	}
	authority := c.ring.Authority()
	if authority == nil {
		return errors.New("this node doesn't have the private key of the cluster's certificate authority")
	}
	id := c.ring.Identity()
	cert, err := authority.Sign(csr, id, id.Voter || c.ring.Certificate() == nil, time.Now())
	if err != nil {
		return err
	}
	return c.ring.SetCertificate(cert)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

const pathCertificate = "/v1/certificate"

// certificateRequest asks the leader for a certificate of the node that sends it.
type certificateRequest struct {
	CSR []byte `json:"csr"`
}

type certificateAnswer struct {
	Certificate []byte   `json:"certificate"`
	Authorities [][]byte `json:"authorities"`
}

// Intervals of the renewal.
const (
	renewCheck = 5 * time.Second // between checks; short, because the clock may be changed at any time
	renewMax   = time.Minute     // maximum pause after a failure

	// renewAgain is the first pause after a failure. It is short because a rotation waits for each
	// node, and may need two attempts: if the leader still uses the old key, it signs with the old
	// authority.
	renewAgain = time.Second
)

// renewCertificates renews the certificate after two thirds of its lifetime, when it has expired,
// and when the cluster uses another authority.
func (c *Cluster) renewCertificates(ctx context.Context) error {
	retry := renewAgain
	for {
		pause := renewCheck
		if c.ring.Certificate() != nil && c.ring.NeedsRenewal(time.Now()) {
			err := c.renew(ctx)
			switch {
			case err != nil && ctx.Err() == nil:
				c.log.Warn("cannot renew this node's certificate; retrying", "err", err, "expires", c.ring.Certificate().NotAfter)
				pause, retry = retry, min(2*retry, renewMax)
			case c.ring.RenewAt().IsZero():
				pause = renewAgain
			default:
				retry = renewAgain
			}
		}
		select {
		case <-time.After(pause):
		case <-c.renewNow:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// errExpired is returned while this node can't renew its certificate in the usual way.
var errExpired = errors.New("this node's certificate has expired, so other members reject it; requesting a new one with the cluster key")

// renew gets a new certificate from the leader, which may be this node.
//
// The leader rejects expired certificates, and if all nodes were off, there is no leader until the
// voters accept each other. So a voter replaces its own expired certificate, and other nodes join
// again, which only requires the cluster key.
func (c *Cluster) renew(ctx context.Context) error {
	if c.ring.Expired(time.Now()) {
		if c.ring.Authority() == nil {
			c.recheck()
			return errExpired
		}
		if err := c.signSelf(); err != nil {
			return err
		}
		c.log.Info("expired certificate replaced", "expires", c.ring.Certificate().NotAfter)
		return nil
	}
	csr, err := c.ring.CSR()
	if err != nil {
		return err
	}
	old := c.ring.Certificate()
	var out certificateAnswer
	if id := c.Leader(); id == c.opts.NodeID {
		out, err = c.issue(c.opts.NodeID, csr)
	} else if id == "" {
		err = ErrNoLeader
	} else {
		err = c.client.Call(ctx, rpc.Peer{ID: id}, pathCertificate, certificateRequest{csr}, &out)
	}
	if err != nil {
		if c.ring.RenewAt().IsZero() {
			c.recheck() // the others may no longer trust the certificate's authority
		}
		return err
	}
	if !old.Equal(c.ring.Certificate()) {
		return errors.New("this node's role changed in the meantime")
	}
	if err := c.ring.SetAuthorities(out.Authorities); err != nil {
		return err
	}
	if err := c.ring.SetCertificate(out.Certificate); err != nil {
		return err
	}
	c.reportKey()
	c.wake()
	c.log.Info("certificate renewed", "expires", c.ring.Certificate().NotAfter)
	return nil
}

// handleCertificate runs on the leader. It issues a certificate to a node whose connection proves
// that it is a member.
func (c *Cluster) handleCertificate(ctx context.Context, in certificateRequest) (certificateAnswer, error) {
	if !c.leads() {
		return certificateAnswer{}, errNotLeader
	}
	return c.issue(rpc.PeerFrom(ctx).ID, in.CSR)
}

func (c *Cluster) issue(id string, csr []byte) (certificateAnswer, error) {
	node := c.View().NodeByID(id)
	if node == nil || node.State != catalog.NodeMember {
		return certificateAnswer{}, rpc.Errorf(rpc.CodeForbidden, "node %s is not a member", id)
	}
	as := *node
	if group := c.raft.group(); group != nil && !as.Voter { // a future voter needs raft to catch up
		as.Voter = slices.ContainsFunc(group.Servers(), func(s consensus.Server) bool { return s.ID == id })
	}
	cert, err := c.certify(&as, csr)
	if err != nil {
		return certificateAnswer{}, fmt.Errorf("sign a certificate: %w", err)
	}
	return certificateAnswer{Certificate: cert, Authorities: c.ring.Authorities()}, nil
}

// ServerTLS returns the configuration for a listener that only accepts members.
func (c *Cluster) ServerTLS() *tls.Config {
	return c.ring.ServerTLS(keys.TLSOptions{Allowed: c.allowed})
}

// ClientTLS returns the configuration for connections to such a listener of a node.
func (c *Cluster) ClientTLS(node string) *tls.Config {
	return c.ring.ClientTLS(node, keys.TLSOptions{Allowed: c.allowed})
}

// dataKeys is a duty of the leader. It keeps a data key in the catalog, encrypted with the current
// cluster key.
func (c *Cluster) dataKeys(ctx context.Context, term uint64) error {
	c.ledAt.Store(c.View().Version())
	c.wake()
	for {
		if err := c.rewrap(ctx, term); err != nil && ctx.Err() == nil && !errors.Is(err, errOtherGeneration) {
			c.log.Warn("cannot encrypt the data keys with the new cluster key", "err", err)
		}
		if loop.Sleep(ctx, 5*time.Second) != nil {
			return ctx.Err()
		}
	}
}

// errOtherGeneration is returned while this node doesn't use the key that the catalog says. Other nodes
// may lack its generation, or delete it.
var errOtherGeneration = errors.New("the leader doesn't use the cluster's key yet")

// generationInUse returns the generation of the key that all nodes are to send with.
func generationInUse(cl *catalog.Cluster) int {
	if r := cl.Rotation; r != nil && r.Stage == catalog.RotationUse {
		return r.Generation
	}
	return cl.KeyGeneration
}

// rewrap creates a data key if the cluster has none yet, and encrypts all data keys with the
// current cluster key.
func (c *Cluster) rewrap(ctx context.Context, term uint64) error {
	c.wrapping.Lock()
	defer c.wrapping.Unlock()
	view := c.View()
	if cl := view.Cluster(); cl == nil || generationInUse(cl) != c.ring.Key().Generation() {
		return errOtherGeneration
	}
	ops, err := c.sealer.Rewrap(view)
	if view.Count(catalog.KindDataKey) == 0 {
		ops = append(ops, catalog.Op{DataKey: c.sealer.NewDataKey(), IfVersion: new(uint64)})
	}
	if len(ops) == 0 {
		return err
	}
	result, failed := c.ProposeAs(ctx, term, c.command(ops...))
	return errors.Join(err, failed, result.Err())
}
