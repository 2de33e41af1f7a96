package cluster

import (
	"context"
	"errors"
	"io"

	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// kindCatalog is the kind of broadcasts that contain deltas of the catalog.
const kindCatalog byte = 1

// head returns the catalog's version and digest, as gossip announces them.
func (c *Cluster) head() membership.Head {
	view := c.replica.View()
	digest := view.Digest()
	return membership.Head{Version: view.Version(), Digest: [8]byte(digest[:8])}
}

// broadcasts implements [replication.Gossip].
type broadcasts struct{ c *Cluster }

func (b broadcasts) MaxBroadcast() int {
	if b.c.gossip == nil {
		return 0
	}
	// The longest key is "catalog/" and a version.
	return b.c.gossip.MaxBroadcast() - len("catalog/18446744073709551615")
}

func (b broadcasts) Broadcast(key string, payload []byte) error {
	if b.c.gossip == nil {
		return membership.ErrClosed
	}
	return b.c.gossip.Broadcast(kindCatalog, key, payload)
}

// fetcher implements [replication.Fetch]. Only voters are trusted without a signature: the catalog, or the
// leader that admitted this node, lists them, and the connection proves the peer's identity.
type fetcher struct{ c *Cluster }

var errNoVoter = errors.New("the peer is not a voter")

func (f fetcher) Peers() []replication.Peer {
	if f.c.gossip == nil {
		return nil
	}

	leader := f.c.Leader()
	var peers []replication.Peer
	for _, m := range f.c.nearest() {
		peers = append(peers, replication.Peer{
			ID:      m.ID,
			Voter:   f.c.votes(m.ID),
			Leader:  m.ID == leader,
			Version: m.CatalogVersion,
		})
	}
	return peers
}

func (f fetcher) Deltas(ctx context.Context, peer replication.Peer, req replication.DeltasRequest) (out replication.DeltasAnswer, err error) {
	if peer.Voter && !f.c.votes(peer.ID) {
		return out, errNoVoter
	}
	err = f.c.client.Call(ctx, rpc.Peer{ID: peer.ID}, replication.DeltasPath, req, &out)
	return out, f.c.recheckIfRefused(err)
}

func (f fetcher) Snapshot(ctx context.Context, voter replication.Peer) (io.ReadCloser, error) {
	if !f.c.votes(voter.ID) {
		return nil, errNoVoter
	}
	r, err := f.c.client.Stream(ctx, rpc.Peer{ID: voter.ID}, replication.SnapshotPath, nil)
	return r, f.c.recheckIfRefused(err)
}
