package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// capture is the recorded traffic between regions.
type capture struct {
	mu       sync.Mutex
	packets  [][]byte // IPv4 packets with UDP to the gossip port
	segments map[flow][]segment
}

// flow is a TCP connection to a cluster or gossip port. from is the side that dialed.
type flow struct{ from, to netip.AddrPort }

type segment struct {
	sequence uint32
	payload  []byte
}

// add records a packet (RFC 791, RFC 768, RFC 9293).
func (c *capture) add(b []byte) {
	head := int(b[0]&0xf) * 4
	if len(b) < head+8 {
		return
	}
	from, _ := netip.AddrFromSlice(b[12:16])
	to, _ := netip.AddrFromSlice(b[16:20])
	body := b[head:]
	f := flow{
		netip.AddrPortFrom(from, binary.BigEndian.Uint16(body)),
		netip.AddrPortFrom(to, binary.BigEndian.Uint16(body[2:])),
	}
	if port := f.to.Port(); port != 7946 && port != 7947 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch b[9] {
	case 17:
		c.packets = append(c.packets, b)
	case 6:
		if len(body) < 20 {
			return
		}
		if payload := body[int(body[12]>>4)*4:]; len(payload) > 0 {
			c.segments[f] = append(c.segments[f], segment{binary.BigEndian.Uint32(body[4:]), payload})
		}
	}
}

// streams reassembles what was sent on each connection, up to the first gap.
func (c *capture) streams() map[flow][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	streams := map[flow][]byte{}
	for f, segments := range c.segments {
		first := segments[0].sequence
		slices.SortStableFunc(segments, func(a, b segment) int { return cmp.Compare(a.sequence-first, b.sequence-first) })
		var stream []byte
		for _, p := range segments {
			at := int(p.sequence - first)
			if at > len(stream) {
				break
			}
			if end := at + len(p.payload); end > len(stream) {
				stream = append(stream[:at], p.payload...)
			}
		}
		streams[f] = stream
	}
	return streams
}

// TestReplayedTrafficChangesNothing records the traffic between nodes while one leaves, one dies
// and returns, and the catalog changes. Then it sends the same packets again, from the same
// addresses.
func TestReplayedTrafficChangesNothing(t *testing.T) {
	harness.Long(t, "records and replays a cluster's traffic")
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	c.nodes[0].createOrganization(t)
	c.awaitEqualCatalogs()
	ctx := context.Background()

	captured := &capture{segments: map[flow][]segment{}}
	c.wan.Tap(captured.add)
	for i, m := range c.nodes {
		_, err := m.write(ctx, "steady", fmt.Sprint("old", i))
		require.NoError(t, err)
		c.awaitEqualCatalogs()
	}
	c.nodes[2].Stop()
	c.nodes[2].Start()
	c.awaitMembers(3, 3)
	c.nodes[1].Kill()
	c.awaitDead("us1")
	c.nodes[1].Start()
	c.awaitMembers(3, 3)
	written, err := c.nodes[1].write(ctx, "steady", "new")
	require.NoError(t, err)
	c.wan.Tap(nil)

	// The leader saves in the catalog which changes it has announced. That write must not fall into the replay.
	harness.WaitFor(t, "the leader's record of the announced changes", func() error {
		status, err := c.nodes[0].status()
		if err == nil && status.Catalog.Version <= written {
			return fmt.Errorf("the catalog has version %d, want more than %d", status.Catalog.Version, written)
		}
		return err
	})
	c.awaitEqualCatalogs()
	before, err := c.nodes[0].status()
	require.NoError(t, err)

	packets := captured.packets
	streams := captured.streams()
	answered := 0
	for range 2 {
		for i, p := range packets {
			require.NoError(t, c.wan.Inject(p))
			if i%64 == 0 {
				time.Sleep(time.Millisecond) // don't overflow the receivers' buffers
			}
		}
		for f, stream := range streams {
			if replayStream(f.to.String(), stream) {
				answered++
			}
		}
	}
	require.GreaterOrEqual(t, len(packets), 50, "recorded packets")
	require.GreaterOrEqual(t, len(streams), 5, "recorded streams")

	c.awaitEqualCatalogs()
	c.awaitMembers(3, 3)
	after, err := c.nodes[0].status()
	require.NoError(t, err)
	if after.Catalog.Digest != before.Catalog.Digest {
		t.Errorf("replayed traffic changed the catalog from version %d to %d", before.Catalog.Version, after.Catalog.Version)
	}
	for _, m := range c.nodes {
		got, err := m.location(ctx, "steady")
		require.NoError(t, err, "redirect of %s after the replay", m.name)
		assert.Equal(t, "http://origin.acme.test/new/1", got, "redirect of %s after the replay", m.name)
	}
	if _, err := c.nodes[2].write(ctx, "steady", "newer"); err != nil {
		t.Errorf("write after the replay: %v", err)
	}
	report(t, "%d packets and %d streams replayed twice, %d of them answered by a handshake or a gossip state: no changes", len(packets), len(streams), answered)
}

// replayStream sends a recorded stream over a new connection and reports whether there was a
// response.
func replayStream(address string, stream []byte) bool {
	conn, err := net.DialTimeout("tcp", address, 2*time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(300 * time.Millisecond))
	conn.Write(stream)
	n, _ := io.Copy(io.Discard, conn)
	return n > 0
}
