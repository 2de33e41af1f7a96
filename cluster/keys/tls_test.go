package keys_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

// handshake connects a server and a client. Both send a byte after the handshake, because a client
// only then learns whether it was refused.
func handshake(t testing.TB, server, client *tls.Config) (s, c *tls.Conn, serverErr, clientErr error) {
	t.Helper()
	a, b, err := loopback(t)
	if err != nil {
		return nil, nil, err, err
	}
	s, c = tls.Server(a, server), tls.Client(b, client)
	hello := func(conn *tls.Conn) error {
		if err := conn.Handshake(); err != nil {
			conn.NetConn().Close() // the other end may still wait
			return err
		}
		if _, err := conn.Write([]byte{1}); err != nil {
			return err
		}
		_, err := io.ReadFull(conn, make([]byte, 1))
		return err
	}
	done := make(chan error, 1)
	go func() { done <- hello(s) }()
	clientErr = hello(c)
	return s, c, <-done, clientErr
}

// loopback returns both ends of a TCP connection. With net.Pipe, which has no buffer, two ends that
// refuse each other would block.
func loopback(t testing.TB) (server, client net.Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	t.Cleanup(func() { client.Close() })
	server, err = l.Accept()
	if err != nil {
		return nil, nil, err
	}
	t.Cleanup(func() { server.Close() })
	deadline := time.Now().Add(2 * time.Minute)
	return server, client, errors.Join(server.SetDeadline(deadline), client.SetDeadline(deadline))
}

var (
	rpc  = keys.TLSOptions{NextProtos: []string{keys.ProtocolRPC}}
	raft = keys.TLSOptions{NextProtos: []string{keys.ProtocolRaft}}
	// port has the protocols of the cluster port.
	port = keys.TLSOptions{NextProtos: []string{keys.ProtocolRaft, keys.ProtocolRPC, keys.ProtocolJoin}}
)

func TestAllowedConnections(t *testing.T) {
	c, other := keystest.New(t), keystest.New(t)
	voter, voter2, edge := c.Ring(t, "voter", true), c.Ring(t, "voter-2", true), c.Ring(t, "edge", false)
	stranger := other.Ring(t, "voter-2", true)
	late := c.Ring(t, "late", true)
	late.SetClock(func() time.Time { return time.Now().Add(31 * 24 * time.Hour) })
	fresh, err := keys.OpenKeyring(t.TempDir(), "fresh", c.Key, nil)
	require.NoError(t, err)
	admitted, err := keys.OpenKeyring(t.TempDir(), "admitted", c.Key, nil)
	require.NoError(t, err)
	require.NoError(t, admitted.SetAuthorities([][]byte{c.Authority.Certificate()}))
	// forger has the cluster's ID, but its own key and authority.
	forgery := &keystest.Cluster{Key: &keys.Key{ClusterID: c.Key.ClusterID, Generations: other.Key.Generations}, Authority: other.Authority}
	forger := forgery.Ring(t, "voter-2", true)
	errRemoved := errors.New("was removed")
	refuse := func(opts keys.TLSOptions, gone string, key ed25519.PublicKey) keys.TLSOptions {
		opts.Allowed = func(peer keys.NodeIdentity) error {
			if peer.ID == gone && peer.PublicKey.Equal(key) {
				return errRemoved
			}
			return nil
		}
		return opts
	}
	noProtocol := voter.ClientTLS("", keys.TLSOptions{})

	type ends struct {
		server, client       *tls.Config
		serverErr, clientErr error // expected on each side
	}
	for name, x := range map[string]ends{
		"raft between voters":                                 {voter.ServerTLS(port), voter2.ClientTLS("voter", raft), nil, nil},
		"calls between members":                               {voter.ServerTLS(port), edge.ClientTLS("voter", rpc), nil, nil},
		"calls to an edge node":                               {edge.ServerTLS(port), voter.ClientTLS("edge", rpc), nil, nil},
		"calls to any node":                                   {edge.ServerTLS(port), voter.ClientTLS("", rpc), nil, nil},
		"join":                                                {edge.ServerTLS(port), fresh.JoinClientTLS(), nil, nil},
		"no protocol on either side":                          {voter.ServerTLS(keys.TLSOptions{}), edge.ClientTLS("", keys.TLSOptions{}), nil, nil},
		"raft from an edge node":                              {voter.ServerTLS(port), edge.ClientTLS("", raft), keys.ErrNotVoter, nil},
		"raft to an edge node":                                {edge.ServerTLS(port), voter.ClientTLS("", raft), nil, keys.ErrNotVoter},
		"another node than expected":                          {voter2.ServerTLS(port), edge.ClientTLS("voter", rpc), nil, keys.ErrIdentity},
		"server of another cluster":                           {voter.ServerTLS(port), stranger.ClientTLS("", rpc), nil, keys.ErrOtherCluster},
		"client of another cluster":                           {voter.ServerTLS(port), trusting(t, stranger), keys.ErrOtherCluster, nil},
		"client with its own authority":                       {voter.ServerTLS(port), trusting(t, forger), keys.ErrUntrusted, nil},
		"client without a certificate":                        {voter.ServerTLS(port), &tls.Config{InsecureSkipVerify: true, NextProtos: rpc.NextProtos}, errAny, nil},
		"server with its own authority":                       {forger.ServerTLS(port), edge.ClientTLS("", rpc), nil, keys.ErrUntrusted},
		"join to another cluster":                             {stranger.ServerTLS(port), fresh.JoinClientTLS(), nil, keys.ErrOtherCluster},
		"removed client":                                      {voter.ServerTLS(refuse(port, "edge", edge.PublicKey())), edge.ClientTLS("", rpc), errRemoved, nil},
		"removed server":                                      {edge.ServerTLS(port), voter.ClientTLS("", refuse(rpc, "edge", edge.PublicKey())), nil, errRemoved},
		"member, after another one was removed":               {voter.ServerTLS(refuse(port, "edge", edge.PublicKey())), voter2.ClientTLS("", rpc), nil, nil},
		"certificate expired according to the server's clock": {late.ServerTLS(port), edge.ClientTLS("", rpc), keys.ErrExpired, nil},
		"server without a certificate yet":                    {fresh.ServerTLS(port), edge.ClientTLS("", rpc), keys.ErrNoCertificate, nil},
		"client without a certificate yet":                    {voter.ServerTLS(port), admitted.ClientTLS("", rpc), nil, keys.ErrNoCertificate},
		"client without a trusted authority yet":              {voter.ServerTLS(port), fresh.ClientTLS("", rpc), nil, keys.ErrUntrusted},
		"client without a protocol":                           {voter.ServerTLS(port), noProtocol, keys.ErrProtocol, nil},
		"server without a protocol":                           {voter.ServerTLS(keys.TLSOptions{}), edge.ClientTLS("", rpc), nil, keys.ErrProtocol},
		"join to a server without this protocol":              {voter.ServerTLS(rpc), fresh.JoinClientTLS(), keys.ErrProtocol, nil},
		"call to a server that only accepts joins":            {voter.ServerTLS(keys.TLSOptions{NextProtos: []string{keys.ProtocolJoin}}), edge.ClientTLS("", rpc), keys.ErrProtocol, nil},
		"client without a certificate that offers both joins and calls": {voter.ServerTLS(port), func() *tls.Config {
			cfg := fresh.JoinClientTLS()
			cfg.NextProtos = []string{keys.ProtocolJoin, keys.ProtocolRPC}
			return cfg
		}(), errAny, nil},
		"TLS 1.2": {voter.ServerTLS(port), func() *tls.Config {
			cfg := edge.ClientTLS("", rpc)
			cfg.MinVersion, cfg.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
			return cfg
		}(), errAny, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s, client, serverErr, clientErr := handshake(t, x.server, x.client)
			if x.serverErr == nil && x.clientErr == nil {
				require.NoError(t, serverErr, "server's handshake; the client got %v", clientErr)
				require.NoError(t, clientErr, "client's handshake")

				assert.EqualValues(t, tls.VersionTLS13, s.ConnectionState().Version, "TLS version")
				assert.False(t, client.ConnectionState().DidResume, "the client must not resume a session")

				return
			}
			require.Error(t, serverErr, "the server's handshake must fail; the client got %v", clientErr)
			require.Error(t, clientErr, "the client's handshake must fail; the server got %v", serverErr)

			checkError(t, "server", serverErr, x.serverErr)
			checkError(t, "client", clientErr, x.clientErr)
		})
	}
}

// trusting returns the configuration of a client that accepts any server, like an attacker.
func trusting(t *testing.T, ring *keys.Keyring) *tls.Config {
	t.Helper()
	cert, err := ring.ServerTLS(port).GetCertificate(nil)
	require.NoError(t, err)
	return &tls.Config{InsecureSkipVerify: true, NextProtos: rpc.NextProtos, Certificates: []tls.Certificate{*cert}}
}

// errAny stands for an error of the TLS library.
var errAny = errors.New("any")

func checkError(t *testing.T, end string, got, want error) {
	t.Helper()
	if want != nil && !errors.Is(want, errAny) && !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", end, got, want)
	}
}

func TestPeerOf(t *testing.T) {
	c := keystest.New(t)
	voter, edge := c.Ring(t, "voter", true), c.Ring(t, "edge", false)
	s, client, serverErr, clientErr := handshake(t, voter.ServerTLS(port), edge.ClientTLS("voter", rpc))
	require.NoError(t, serverErr, "server's handshake; the client got %v", clientErr)
	require.NoError(t, clientErr, "client's handshake")

	for _, x := range []struct {
		conn *tls.Conn
		want keys.NodeIdentity
	}{{s, edge.Identity()}, {client, voter.Identity()}} {
		cs := x.conn.ConnectionState()
		got, err := keys.PeerOf(&cs)
		require.NoError(t, err, "peer %q", x.want.ID)
		assert.Equal(t, x.want.ID, got.ID, "ID of the peer")
		assert.Equal(t, x.want.Voter, got.Voter, "whether peer %q is a voter", x.want.ID)
		assert.Equal(t, x.want.ClusterID, got.ClusterID, "cluster ID of peer %q", x.want.ID)
		assert.Equal(t, x.want.PublicKey, got.PublicKey, "public key of peer %q", x.want.ID)
	}

	_, err := keys.PeerOf(nil)
	assert.ErrorIs(t, err, keys.ErrIdentity, "without a TLS connection")
}

func TestSeedIsVerifiedByThePinInTheKeyFile(t *testing.T) {
	c := keystest.New(t)
	seed := c.Ring(t, "seed", false)
	joiner := func(k *keys.Key) *tls.Config {
		ring, err := keys.OpenKeyring(t.TempDir(), "joiner", k, nil)
		require.NoError(t, err)
		return ring.JoinClientTLS()
	}
	wrongPin := *c.Key
	wrongPin.Generations = []keys.Generation{{Number: 1, Secret: c.Key.Generations[0].Secret, Pin: keystest.New(t).Authority.Pin()}}
	trust, _, only, _ := rotated(t, c.Key)
	impostor := keystest.New(t).Ring(t, "seed", true)
	for name, x := range map[string]struct {
		server, client *tls.Config
		want           error
	}{
		"current key":                                   {seed.ServerTLS(port), joiner(c.Key), nil},
		"key in a rotation":                             {seed.ServerTLS(port), joiner(trust), nil},
		"key of a rotation that the seed missed":        {seed.ServerTLS(port), joiner(only), keys.ErrPin},
		"key with another pin":                          {seed.ServerTLS(port), joiner(&wrongPin), keys.ErrPin},
		"impostor with its own authority":               {impostor.ServerTLS(port), joiner(c.Key), keys.ErrOtherCluster},
		"impostor that also sends the pinned authority": {showing(t, impostor, c.Authority.Certificate()), joiner(c.Key), keys.ErrOtherCluster},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, _, err := handshake(t, x.server, x.client)
			if !errors.Is(err, x.want) {
				t.Errorf("error of the handshake with the seed: got %v, want %v", err, x.want)
			}
		})
	}
}

// showing returns the configuration of a server that sends another authority with its certificate.
func showing(t *testing.T, ring *keys.Keyring, authority []byte) *tls.Config {
	t.Helper()
	own, err := ring.ServerTLS(port).GetCertificate(nil)
	require.NoError(t, err)
	shown := *own
	shown.Certificate = [][]byte{own.Certificate[0], authority}
	return &tls.Config{NextProtos: []string{keys.ProtocolJoin}, Certificates: []tls.Certificate{shown}}
}

func TestJoinProofIsRefusedOnAnotherConnection(t *testing.T) {
	c := keystest.New(t)
	seed := c.Ring(t, "seed", true)
	joiner, err := keys.OpenKeyring(t.TempDir(), "joiner", c.Key, nil)
	require.NoError(t, err)
	request := []byte("let me in")
	exporters := func() (server, client []byte) {
		s, cl, serverErr, clientErr := handshake(t, seed.ServerTLS(port), joiner.JoinClientTLS())
		require.NoError(t, serverErr, "server's handshake; the client got %v", clientErr)
		require.NoError(t, clientErr, "client's handshake")

		var out [2][]byte
		for i, conn := range []*tls.Conn{s, cl} {
			cs := conn.ConnectionState()
			b, err := keys.JoinExporter(&cs)
			require.NoError(t, err)
			require.Len(t, b, 32, "exported key material")

			out[i] = b
		}
		return out[0], out[1]
	}
	server, client := exporters()
	proof := joiner.Key().JoinProof(client, request)
	if !seed.Key().VerifyJoinProof(server, request, proof) {
		t.Error("the proof was refused on its own connection")
	}
	other, _ := exporters()
	if seed.Key().VerifyJoinProof(other, request, proof) {
		t.Error("the proof was accepted on another connection")
	}
}

func TestJoinErrorsContainARemedy(t *testing.T) {
	c := keystest.New(t)
	seed := c.Ring(t, "seed", true)
	_, _, only, _ := rotated(t, c.Key)
	for name, x := range map[string]struct {
		key     *keys.Key
		message string
	}{
		"key file of another rotation": {only, "copy the current key file"},
		"key file of another cluster":  {keystest.New(t).Key, "check --join and --cluster-key-file"},
	} {
		ring, err := keys.OpenKeyring(t.TempDir(), "joiner", x.key, nil)
		require.NoError(t, err)
		if _, _, _, err := handshake(t, seed.ServerTLS(port), ring.JoinClientTLS()); !strings.Contains(fmt.Sprint(err), x.message) {
			t.Errorf("%s: got %v, want an error with %q", name, err, x.message)
		}
	}
}
