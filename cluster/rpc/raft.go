package rpc

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/keys"
)

const (
	// raftTimeout limits dialing a voter and waiting for its response to a request. Snapshots,
	// which the voter restores first, have more time. If a voter takes longer to sync a batch
	// to its disk, the request is repeated.
	raftTimeout = 2 * time.Second
	// sendTimeout limits how long sending may stall. The total time depends on the
	// link and has no limit.
	sendTimeout = 10 * time.Second
	// maxBatch limits the size of the entries in one request, in bytes; a larger entry is sent
	// alone. raft only limits their number, and an entry may have 16 MB.
	maxBatch = 1 << 20
	// raftPool is the number of idle connections to one voter: one for heartbeats, one for entries.
	raftPool = 2
)

// RaftTransport transports raft between voters on the cluster port. When it is closed, by its owner or by raft, its listener and
// all its connections are closed, including those opened by other voters, and the mux rejects raft connections until a new
// RaftTransport is opened.
type RaftTransport struct {
	*raft.NetworkTransport
}

var (
	_ raft.Transport   = (*RaftTransport)(nil)
	_ raft.WithPreVote = (*RaftTransport)(nil)
	_ raft.WithClose   = (*RaftTransport)(nil)
)

// NewRaftTransport opens raft on mux. advertise is this node's address in the group's
// configuration, host:port, or empty for its ID. Voters are dialed at the address returned by
// ClientOptions.Resolve, so that a node can change its address, or else at the one in the
// configuration. The peer must have a voter's certificate for exactly that node ID. logger may be
// nil.
func NewRaftTransport(mux *Mux, client *Client, self, advertise string, logger hclog.Logger) *RaftTransport {
	logger = cmp.Or(logger, hclog.NewNullLogger())
	advertise = cmp.Or(advertise, self)
	stream := &raftStream{
		connListener: mux.raftListener(),
		mux:          mux,
		client:       client,
		addr:         raftAddr(advertise),
	}
	stream.ctx, stream.cancel = context.WithCancel(client.ctx)
	return &RaftTransport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:  stream,
			MaxPool: raftPool,
			// No pipeline: it only speeds up many simultaneous changes over slow links, and can
			// block forever after a rejected batch (https://github.com/hashicorp/raft/issues/612).
			MaxRPCsInFlight: 1,
			Timeout:         raftTimeout,
			Logger:          logger,
		}),
	}
}

// target identifies a voter for raftStream.Dial, which only gets an address from raft. The ID
// comes first: raft pools connections by the whole string.
func target(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "@" + address
}

func targetOf(t raft.ServerAddress) Peer {
	id, address, _ := strings.Cut(string(t), "@")
	return Peer{ID: id, Address: address}
}

// limitBatch removes the entries beyond maxBatch from a request. raft reads the request
// again to see which entries were sent, and continues after them.
func limitBatch(args *raft.AppendEntriesRequest) {
	size := 0
	for i, e := range args.Entries {
		if size += len(e.Data); i > 0 && size > maxBatch {
			args.Entries = args.Entries[:i]
			return
		}
	}
}

// AppendEntries implements raft.Transport.
func (t *RaftTransport) AppendEntries(id raft.ServerID, address raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	limitBatch(args)
	return t.NetworkTransport.AppendEntries(id, target(id, address), args, resp)
}

// RequestVote implements raft.Transport.
func (t *RaftTransport) RequestVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.NetworkTransport.RequestVote(id, target(id, address), args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t *RaftTransport) RequestPreVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.NetworkTransport.RequestPreVote(id, target(id, address), args, resp)
}

// InstallSnapshot implements raft.Transport.
func (t *RaftTransport) InstallSnapshot(id raft.ServerID, address raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, target(id, address), args, resp, data)
}

// TimeoutNow implements raft.Transport.
func (t *RaftTransport) TimeoutNow(id raft.ServerID, address raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.NetworkTransport.TimeoutNow(id, target(id, address), args, resp)
}

// raftStream implements [raft.StreamLayer]. It accepts connections from the mux, and dials nodes by
// ID.
type raftStream struct {
	*connListener

	mux    *Mux
	client *Client
	addr   raftAddr
	ctx    context.Context // of connection attempts; canceled by Close
	cancel context.CancelFunc
}

// Dial implements raft.StreamLayer.
func (s *raftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	peer := s.peer(address)
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	conn, err := s.client.dial(ctx, s.client.open, peer, keys.ProtocolRaft)
	if err != nil {
		return nil, fmt.Errorf("dial raft on node %s: %w", peer.ID, err)
	}
	// List it in the mux, so that Disconnect closes it too.
	l := s.mux.live.add(&liveConn{
		conn: conn, protocol: keys.ProtocolRaft, on: s.connListener,
		peer: keys.NodeIdentity{ID: peer.ID, Voter: true},
	})
	if s.ctx.Err() != nil { // Close was called, and didn't find the connection
		l.close()
		return nil, ErrClosed
	}
	return &raftConn{Conn: conn, live: l}, nil
}

// sendChunk is how many bytes have to be sent within sendTimeout.
const sendChunk = 64 << 10

// raftConn is a connection to another voter. raft sets one deadline for a request and its response, which a large request can't
// meet on a slow link. raftConn applies that deadline to the response alone, and limits sending by sendTimeout.
type raftConn struct {
	ownedConn
	answerTimeout time.Duration // if zero, raft sets the deadline of each response
}

// SetDeadline implements net.Conn.
func (c *raftConn) SetDeadline(t time.Time) error {
	c.answerTimeout = time.Until(t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *raftConn) SetWriteDeadline(time.Time) error { return nil }

// Read implements net.Conn.
func (c *raftConn) Read(b []byte) (int, error) {
	if c.answerTimeout > 0 {
		if err := c.SetReadDeadline(time.Now().Add(c.answerTimeout)); err != nil {
			return 0, err
		}
	}
	return c.ownedConn.Read(b)
}

// Write implements net.Conn.
func (c *raftConn) Write(b []byte) (sent int, err error) {
	for sent < len(b) && err == nil {
		if err = c.ownedConn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
			break
		}
		var n int
		n, err = c.ownedConn.Write(b[sent:min(sent+sendChunk, len(b))])
		sent += n
	}
	return sent, err
}

// peer returns the node's currently known address, or else the one in the configuration.
func (s *raftStream) peer(address raft.ServerAddress) Peer {
	peer := targetOf(address)
	if s.client.resolve != nil {
		if now, err := s.client.resolve(peer.ID); err == nil && now != "" {
			peer.Address = now
		}
	}
	return peer
}

// Close implements net.Listener. It also closes the connections, because raft would wait until the
// other nodes close them.
func (s *raftStream) Close() error {
	s.cancel()
	return s.connListener.Close()
}

// Addr implements net.Listener.
func (s *raftStream) Addr() net.Addr { return s.addr }

type raftAddr string

func (a raftAddr) Network() string { return "tcp" }
func (a raftAddr) String() string  { return string(a) }
