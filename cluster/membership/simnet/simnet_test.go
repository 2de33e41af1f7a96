package simnet_test

import (
	"io"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/membership/simnet"
)

func TestNetworkDelaysAndDropsPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := simnet.New(simnet.Options{Loss: 0.1, Delay: func(_, _ netip.Addr) time.Duration { return 50 * time.Millisecond }, Seed: 7})
		a, b := n.Transport(), n.Transport()
		start := time.Now()
		for range 1000 {
			_, err := a.WriteTo([]byte("hello"), b.Addr().String())
			require.NoError(t, err)
		}

		p := <-b.PacketCh()
		late := time.Since(start)
		assert.Equal(t, 50*time.Millisecond, late, "delay of the packet")
		assert.Equal(t, late, p.Timestamp.Sub(start), "timestamp of the packet, from the start")
		assert.Equal(t, a.Addr().String(), p.From.String(), "sender")
		assert.Equal(t, "hello", string(p.Buf), "payload")

		synctest.Wait()
		sent, got := a.Stats(), b.Stats()
		assert.EqualValues(t, 1000, sent.PacketsSent, "PacketsSent")
		assert.EqualValues(t, 5000, sent.PacketBytesSent, "PacketBytesSent")
		assert.GreaterOrEqual(t, got.PacketsReceived, uint64(850), "PacketsReceived")
		assert.LessOrEqual(t, got.PacketsReceived, uint64(950), "PacketsReceived")
	})
}

func TestStreamsEndAtAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := simnet.New(simnet.Options{Delay: func(_, _ netip.Addr) time.Duration { return 20 * time.Millisecond }})
		a, b := n.Transport(), n.Transport()
		go func() {
			c := <-b.StreamCh()
			defer c.Close()
			io.Copy(c, io.LimitReader(c, 3))
		}()
		start := time.Now()
		c, err := a.DialTimeout(b.Addr().String(), time.Second)
		require.NoError(t, err)
		_, err = c.Write([]byte("abc"))
		require.NoError(t, err)

		got, err := io.ReadAll(c)
		require.NoError(t, err)
		require.Equal(t, "abc", string(got), "echoed data")

		if took := time.Since(start); took != 80*time.Millisecond {
			t.Errorf("took %v, want 80ms for the handshake and a round trip", took)
		}
		n.Partition([]netip.Addr{a.Addr().Addr()})
		if _, err := c.Write([]byte("abc")); err == nil {
			t.Error("wrote to a node in another partition")
		}

		start = time.Now()
		_, err = a.DialTimeout(b.Addr().String(), time.Second)
		assert.ErrorIs(t, err, os.ErrDeadlineExceeded, "dial of a node in another partition")
		assert.Equal(t, time.Second, time.Since(start), "time until the dial fails")

		s := a.Stats()
		assert.EqualValues(t, 1, s.StreamsOpened, "StreamsOpened")
		assert.EqualValues(t, 3, s.StreamBytesSent, "StreamBytesSent")
	})
}
