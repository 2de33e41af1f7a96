package keys_test

import (
	"crypto/tls"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

// Rotates the key while nodes constantly connect to each other, with TLS configurations made
// before. No handshake may fail, and existing connections must continue to work.
func TestHandshakesSucceedDuringARotation(t *testing.T) {
	c := keystest.New(t)
	rings := []*keys.Keyring{c.Ring(t, "a", true), c.Ring(t, "b", true), c.Ring(t, "c", false)}
	servers := make([]*tls.Config, len(rings))
	clients := make([]*tls.Config, len(rings))
	for i, r := range rings {
		servers[i], clients[i] = r.ServerTLS(port), r.ClientTLS("", rpc)
	}
	s, cl, serverErr, clientErr := handshake(t, servers[0], clients[2])
	require.NoError(t, serverErr, "server's handshake")
	require.NoError(t, clientErr, "client's handshake")

	var handshakes atomic.Int64
	var wg sync.WaitGroup
	stop := make(chan struct{})
	defer wg.Wait()
	defer close(stop)
	notify := make(chan struct{}, 1)
	for from := range rings {
		to := (from + 1) % len(rings)
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				a, b, serverErr, clientErr := handshake(t, servers[to], clients[from])
				a.NetConn().Close()
				b.NetConn().Close()
				serverOK := assert.NoError(t, serverErr, "server, after %d handshakes", handshakes.Load())
				clientOK := assert.NoError(t, clientErr, "client, after %d handshakes", handshakes.Load())
				if !serverOK || !clientOK {
					return
				}
				handshakes.Add(1)
				select {
				case notify <- struct{}{}:
				default:
				}
			}
		})
	}
	// All steps are taken by one node after another, with handshakes in between.
	each := func(f func(r *keys.Keyring) error) {
		t.Helper()
		for _, r := range rings {
			require.NoError(t, f(r))
			for until := handshakes.Load() + 6; handshakes.Load() < until; {
				select {
				case <-notify:
				case <-time.After(2 * time.Minute):
					t.Fatal("no handshakes")
				}
			}
		}
	}
	trust, use, only, next := rotated(t, c.Key)
	each(func(r *keys.Keyring) error { return r.SetKey(trust) })
	each(func(r *keys.Keyring) error {
		return r.SetAuthorities([][]byte{c.Authority.Certificate(), next.Certificate()})
	})
	each(func(r *keys.Keyring) error {
		voter := r.Identity().Voter
		if voter {
			if err := r.SetAuthority(next); err != nil {
				return err
			}
		}
		if err := r.SetKey(use); err != nil {
			return err
		}
		keystest.Certify(t, r, next, voter, time.Now())
		return nil
	})
	each(func(r *keys.Keyring) error { return r.SetKey(only) })
	t.Logf("%d handshakes", handshakes.Load())

	go s.Write([]byte{7})
	if _, err := io.ReadFull(cl, make([]byte, 1)); err != nil {
		t.Errorf("the connection made before the rotation: %v", err)
	}
	// Certificates and key files of the old generation are refused.
	old, err := keys.OpenKeyring(t.TempDir(), "late", c.Key, nil)
	require.NoError(t, err)
	require.NoError(t, old.SetAuthorities([][]byte{c.Authority.Certificate()}))
	keystest.Certify(t, old, c.Authority, true, time.Now())
	if _, _, serverErr, clientErr := handshake(t, servers[0], old.ClientTLS("", rpc)); !errors.Is(serverErr, keys.ErrUntrusted) && !errors.Is(clientErr, keys.ErrUntrusted) {
		t.Errorf("certificate of the old authority: %v, %v", serverErr, clientErr)
	}
	if _, _, _, err := handshake(t, servers[0], old.JoinClientTLS()); !errors.Is(err, keys.ErrPin) {
		t.Errorf("join with the old key file: %v", err)
	}
	joiner, err := keys.OpenKeyring(t.TempDir(), "new", only, nil)
	require.NoError(t, err)
	_, _, serverErr, clientErr = handshake(t, servers[0], joiner.JoinClientTLS())
	assert.NoError(t, serverErr, "server's handshake for a join with the new key file")
	assert.NoError(t, clientErr, "client's handshake for a join with the new key file")
}
