package simnet_test

import (
	"errors"
	"io"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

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
		if late := time.Since(start); late != 50*time.Millisecond || p.Timestamp.Sub(start) != late {
			t.Errorf("the packet arrived after %v with timestamp %v, want 50ms", late, p.Timestamp.Sub(start))
		}
		if p.From.String() != a.Addr().String() || string(p.Buf) != "hello" {
			t.Errorf("got %q from %v", p.Buf, p.From)
		}
		synctest.Wait()
		sent, got := a.Stats(), b.Stats()
		if sent.PacketsSent != 1000 || sent.PacketBytesSent != 5000 || got.PacketsReceived < 850 || got.PacketsReceived > 950 {
			t.Errorf("sent %+v, received %+v", sent, got)
		}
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
		if got, err := io.ReadAll(c); string(got) != "abc" || err != nil {
			t.Fatalf("got %q, %v", got, err)
		}
		if took := time.Since(start); took != 80*time.Millisecond {
			t.Errorf("took %v, want 80ms for the handshake and a round trip", took)
		}
		n.Partition([]netip.Addr{a.Addr().Addr()})
		if _, err := c.Write([]byte("abc")); err == nil {
			t.Error("wrote to a node in another partition")
		}
		start = time.Now()
		if _, err := a.DialTimeout(b.Addr().String(), time.Second); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("dial of a node in another partition: %v after %v", err, time.Since(start))
		}
		if s := a.Stats(); s.StreamsOpened != 1 || s.StreamBytesSent != 3 {
			t.Errorf("stats: %+v", s)
		}
	})
}
