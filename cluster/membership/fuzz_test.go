package membership

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/membership/simnet"
)

// fullMeta returns metadata with all fields set.
func fullMeta() Meta {
	return Meta{
		ID: "0198c3f2-5f6e-7a10-9b1c-2d3e4f5a6b7c", Name: "edge-1.example.org", Region: "eu-north",
		Roles: RoleVoter | RoleAnalytics, Flags: FlagDraining,
		ClusterPort: 7947, NATSPort: 7948, GatewayPort: 8080, AdminPort: 8090,
		Version: "1.2.3", Formats: [2]int{1, 3}, CatalogVersion: 1 << 40, Digest: [8]byte{1, 2, 3, 4, 5, 6, 7, 8},
		KeyGeneration: 2, KeyInUse: 1, Started: 1_800_000_000, Extra: map[uint16]uint64{1: 90, 65535: 1 << 60},
	}
}

func TestMetadataRoundTrip(t *testing.T) {
	for name, want := range map[string]Meta{"all fields": fullMeta(), "only an ID": {ID: "a"}} {
		b, err := want.encode()
		require.NoError(t, err)
		got, err := decodeMeta(b)
		require.NoError(t, err, name)
		assert.Equal(t, want, got, name)

		t.Logf("%s: %d bytes", name, len(b))
	}
}

func TestUnknownMetadataIsIgnored(t *testing.T) {
	b, err := fullMeta().encode()
	require.NoError(t, err)
	// A number and a text with unknown tags.
	b = append(b, 0x80, 0x80, 0x80, 0x10, 7, 0x81, 0x80, 0x80, 0x10, 3, 'n', 'e', 'w')

	got, err := decodeMeta(b)
	require.NoError(t, err)
	assert.Equal(t, fullMeta(), got)
}

func TestInvalidMetadataIsRefused(t *testing.T) {
	for name, b := range map[string][]byte{
		"no data":             {},
		"unknown version":     {2, 3, 1, 'a'},
		"no ID":               {1, 5, 1, 'a'},
		"truncated text":      {1, 3, 9, 'a'},
		"truncated number":    {1, 3, 1, 'a', 8, 0x80},
		"tag without a value": {1, 3, 1, 'a', 8},
		"short digest":        {1, 3, 1, 'a', 14<<1 | 1, 1, 0},
		"ID is not UTF-8":     {1, 3, 1, 0xff},
		"more than 512 bytes": append([]byte{1, 3, 1, 'a'}, make([]byte, 600)...),
	} {
		if m, err := decodeMeta(b); err == nil {
			t.Errorf("%s: decoded as %+v", name, m)
		}
	}
	if _, err := (Meta{ID: "a", KeyInUse: -1}).encode(); err == nil {
		t.Error("encoded a negative number")
	}
}

func FuzzMetadata(f *testing.F) {
	b, _ := fullMeta().encode()
	f.Add(b)
	f.Add([]byte{1, 3, 1, 'a'})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMeta(b)
		if err != nil {
			return
		}
		again, err := m.encode()
		if err != nil {
			t.Fatalf("decoded %+v, which can't be encoded: %v", m, err)
		}

		m2, err := decodeMeta(again)
		require.NoError(t, err, "decoding the encoded %+v", m)
		require.Equal(t, m, m2, "metadata after a round trip")
	})
}

func FuzzAnnouncedHead(f *testing.F) {
	h := Head{300, [8]byte{9}}
	f.Add(encodeAck(h))
	f.Add(encodeSync("node", h))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := decodeAck(b); err == nil {
			again, err := decodeAck(encodeAck(h))
			require.NoError(t, err, "decoding the ack of %v", h)
			require.Equal(t, h, again, "head of an ack after a round trip")
		}
		if id, h, err := decodeSync(b); err == nil {
			id2, again, err := decodeSync(encodeSync(id, h))
			require.NoError(t, err, "decoding the state sync of %q and %v", id, h)
			require.Equal(t, h, again, "head of a state sync after a round trip")
			require.Equal(t, id, id2, "node ID of a state sync after a round trip")
		}
	})
}

func FuzzBroadcast(f *testing.F) {
	f.Add(Message{1, "key", []byte("payload")}.encode())
	f.Add(Message{kindObservation, "", observation{StateDead, "a", "b"}.encode()}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		msg, err := decodeMessage(b)
		if err != nil {
			return
		}
		if again := msg.encode(); !bytes.Equal(again, b) {
			t.Fatalf("%x decoded and encoded is %x", b, again)
		}
		if o, err := decodeObservation(msg.Payload); err == nil && !bytes.Equal(o.encode(), msg.Payload) {
			t.Fatalf("%x decoded and encoded is %x", msg.Payload, o.encode())
		}
	})
}

func FuzzLogLine(f *testing.F) {
	f.Add([]byte("[INFO] memberlist: Suspect node-1 has failed, no acks received\n"))
	f.Add([]byte("[ERR] memberlist: Decrypt packet failed: no installed keys could decrypt the message from=192.0.2.1:7946\n"))
	m, err := New(Options{NodeID: "a", Key: fixedKey{}, ClusterLabel: "c", Transport: simnet.New(simnet.Options{}).Transport()})
	require.NoError(f, err)
	f.Cleanup(func() { m.Close() })
	f.Fuzz(func(t *testing.T, line []byte) {
		n, err := (logWriter{m}).Write(line)
		require.NoError(t, err)
		require.Equal(t, len(line), n, "bytes written")

		_, text := parseLine(line)
		kind := kindOf(text)
		require.LessOrEqual(t, len(kind), 48, "length of the kind %q", kind)
		require.NotRegexp(t, "[0-9]", kind, "kind of the log line")
	})
}

type fixedKey struct{}

func (fixedKey) Gossip() ([]byte, [][]byte) { return make([]byte, 32), nil }

// FuzzPacket sends packets to a running node, with and without the cluster key.
func FuzzPacket(f *testing.F) {
	network := simnet.New(simnet.Options{})
	m, err := New(Options{NodeID: "a", Key: fixedKey{}, ClusterLabel: "c", Transport: network.Transport()})
	require.NoError(f, err)
	f.Cleanup(func() { m.Close() })
	attacker := network.Transport()
	filter := &sockets{prefix: []byte{labelHeader, 1, 'c'}}
	block, _ := aes.NewCipher(make([]byte, 32))
	gcm, _ := cipher.NewGCM(block)
	for _, b := range [][]byte{
		{0},
		{3, 0x83},
		{4, 0x86},
		{7, 2, 0, 1, 0, 1, 8, 8},
		{8, 1, 0, 'x'},
		{9, 0x82},
		{12, 0, 0, 0, 0, 1},
		append([]byte{8}, Message{1, "", []byte("x")}.encode()...),
	} {
		f.Add(b)
	}
	send := func(b []byte) {
		if filter.check(b) == "" {
			attacker.WriteTo(b, m.Address().String())
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 1<<16 {
			return
		}
		send(b)
		send(append([]byte{labelHeader, 1, 'c'}, b...))
		sealed := append([]byte{labelHeader, 1, 'c', encryptedVersion}, make([]byte, 12)...)
		send(gcm.Seal(sealed, sealed[4:16], b, []byte("c")))
		if len(b) > 0 && filter.check(b) == "" && !bytes.HasPrefix(b, filter.prefix) {
			t.Fatalf("the filter accepted %x, which lacks the cluster label", b)
		}
		select {
		case <-attacker.PacketCh(): // a response
		default:
		}
	})
}

// FuzzStream sends the same over TCP connections.
func FuzzStream(f *testing.F) {
	m, err := New(Options{NodeID: "a", Bind: "127.0.0.1:0", Key: fixedKey{}, ClusterLabel: "c"})
	require.NoError(f, err)
	f.Cleanup(func() { m.Close() })
	block, _ := aes.NewCipher(make([]byte, 32))
	gcm, _ := cipher.NewGCM(block)
	f.Add([]byte{}, byte(1))                                                             // an empty message
	f.Add([]byte{6, 0x83, 0xa5, 'N', 'o', 'd', 'e', 's', 0x01}, byte(1))                 // a truncated state sync
	f.Add(bytes.Repeat([]byte{0xff}, 32), byte(0))                                       // encryption version 0, with padding
	f.Add([]byte{9, 0x82, 0xa4, 'A', 'l', 'g', 'o', 0, 0xa3, 'B', 'u', 'f', 0}, byte(1)) // empty compressed message
	f.Fuzz(func(t *testing.T, plain []byte, version byte) {
		header := []byte{encryptedMessage, 0, 0, byte((len(plain) + 29) >> 8), byte(len(plain) + 29)}
		sealed := append([]byte{version}, make([]byte, 12)...)
		sealed = gcm.Seal(sealed, sealed[1:13], plain, append(bytes.Clone(header), 'c'))
		for _, b := range [][]byte{plain, append([]byte{labelHeader, 1, 'c'}, plain...), append(append([]byte{labelHeader, 1, 'c'}, header...), sealed...)} {
			c, err := net.Dial("tcp", m.Address().String())
			require.NoError(t, err)
			c.SetDeadline(time.Now().Add(10 * time.Second))
			c.Write(b)
			c.(*net.TCPConn).CloseWrite()
			c.Read(make([]byte, 1<<16))
			c.Close()
		}
	})
}
