package membership

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// Peek returns the running members according to the first seed that responds, or nil if none does before ctx ends. It doesn't join
// them: it opens no port, and its half of the state sync is empty, so the seed learns nothing of this node.
func Peek(ctx context.Context, dial func(ctx context.Context, address string) (net.Conn, error), key GossipKey, clusterLabel string, seeds []string) []Meta {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &peeker{ctx: ctx, dial: dial, found: make(chan []Meta, 1), done: cancel}

	ring, err := newRing(key.Gossip())
	if err != nil {
		return nil // New reports it
	}
	config := memberlist.DefaultLANConfig()
	config.Keyring, config.Label = ring, clusterLabel
	config.Transport, config.Alive, config.Merge = p, p, p
	config.Logger = log.New(io.Discard, "", 0)
	list, err := memberlist.Create(config)
	if err != nil {
		return nil
	}
	defer list.Shutdown() //nolint:errcheck // it has no sockets to close

	var syncs sync.WaitGroup
	for _, seed := range seeds {
		syncs.Go(func() {
			addresses, _ := Resolve(ctx, seed) // Join reports an invalid seed
			for _, at := range addresses {
				syncs.Go(func() { _, _ = list.Join([]string{at.String()}) }) // always fails: see NotifyMerge
			}
		})
	}
	syncs.Wait()

	select {
	case members := <-p.found:
		return members
	default:
		return nil
	}
}

// peeker is the transport and the delegate of a memberlist that only dials, and accepts no member.
type peeker struct {
	ctx   context.Context // closes the connections
	dial  func(ctx context.Context, address string) (net.Conn, error)
	found chan []Meta // capacity 1; later answers are dropped
	done  func()      // ends ctx
}

var errPeeking = errors.New("this node only reads the list of members")

// NotifyAlive rejects every node, so that even this one is missing from the list that it sends.
func (*peeker) NotifyAlive(*memberlist.Node) error { return errPeeking }

// NotifyMerge receives the members that a seed knows.
func (p *peeker) NotifyMerge(nodes []*memberlist.Node) error {
	var running []Meta
	for _, n := range nodes {
		meta, err := decodeMeta(n.Meta)
		if err == nil && n.State == memberlist.StateAlive {
			running = append(running, meta)
		}
	}

	select {
	case p.found <- running:
		p.done()
	default:
	}
	return errPeeking
}

// DialTimeout implements [memberlist.Transport].
func (p *peeker) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
	conn, err := p.dial(p.ctx, address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(p.ctx, func() { conn.Close() })
	return conn, nil
}

func (*peeker) FinalAdvertiseAddr(string, int) (net.IP, int, error) { return net.IPv6loopback, 0, nil }

func (*peeker) WriteTo([]byte, string) (time.Time, error) { return time.Time{}, errPeeking }
func (*peeker) PacketCh() <-chan *memberlist.Packet       { return nil }
func (*peeker) StreamCh() <-chan net.Conn                 { return nil }
func (*peeker) Shutdown() error                           { return nil }
