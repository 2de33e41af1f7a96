package keys_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

// FuzzParseKey checks that encoding a parsed key doesn't change it.
func FuzzParseKey(f *testing.F) {
	k := keystest.New(f).Key
	trust, use, _, _ := rotated(f, k)
	for _, k := range []*keys.Key{k, trust, use} {
		f.Add(k.Encode())
	}
	f.Add([]byte("tallygate-cluster-key 1\ncluster c\ngeneration 1 secret AAAA authority sha256:00\nuse 1\ncheck 00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		k, err := keys.ParseKey(b)
		if err != nil {
			return
		}
		text := k.Encode()
		again, err := keys.ParseKey(text)
		require.NoError(t, err)
		assert.Equal(t, string(text), string(again.Encode()), "key file after a round trip")
		assert.Equal(t, k.Generation(), again.Generation(), "generation in use after a round trip")
	})
}

// FuzzSealedInputs checks that only valid inputs are accepted, and that none causes a panic.
func FuzzSealedInputs(f *testing.F) {
	c := keystest.New(f)
	ring := c.Ring(f, "voter", true)
	store, sealer := withDataKey(f, ring)
	wrapped := c.Key.Wrap("purpose", []byte("plain"))
	sealed, err := sealer.Seal(store.View(), "name", []byte("plain"))
	require.NoError(f, err)
	authority := c.Authority.Seal(c.Key)
	csr, err := ring.CSR()
	require.NoError(f, err)
	for _, b := range [][]byte{wrapped, sealed, authority, csr, ring.Certificate().Raw, nil, {1}} {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := c.Key.Unwrap("purpose", b); err == nil && !bytes.Equal(b, wrapped) {
			t.Errorf("Unwrap accepted %x", b)
		}
		if _, err := sealer.Open(store.View(), "name", b); err == nil && !bytes.Equal(b, sealed) {
			t.Errorf("Open accepted %x", b)
		}
		if _, err := keys.OpenAuthority(c.Key, b); err == nil && !bytes.Equal(b, authority) {
			t.Errorf("OpenAuthority accepted %x", b)
		}
		if _, err := c.Key.OpenNext(b); err == nil {
			t.Errorf("OpenNext accepted %x", b)
		}
		if key, err := keys.RequestKey(b); err == nil && len(key) != ed25519.PublicKeySize {
			t.Errorf("RequestKey returned %x", key)
		}
		if err := ring.SetCertificate(b); err == nil && !bytes.Equal(b, ring.Certificate().Raw) {
			t.Errorf("SetCertificate accepted %x", b)
		}
		if err := ring.SetAuthorities([][]byte{b}); err == nil {
			t.Errorf("SetAuthorities accepted %x", b)
		}
	})
}

// FuzzOpenWithPassphrase checks that the parameters in a file can't cause unbounded work.
func FuzzOpenWithPassphrase(f *testing.F) {
	head := func(passes, memory uint32, lanes byte) []byte {
		b := binary.BigEndian.AppendUint32([]byte{1}, passes)
		b = binary.BigEndian.AppendUint32(b, memory)
		return append(append(b, lanes), make([]byte, 60)...)
	}
	f.Add(head(1, 8, 1))
	f.Add(head(1<<31, 8, 1))
	f.Add(head(1, 1<<31, 1))
	f.Add(head(1, 0, 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > 9 && binary.BigEndian.Uint32(b[5:]) > 1<<10 && binary.BigEndian.Uint32(b[5:]) <= 256<<10 {
			return // allowed, and slow
		}
		if _, err := keys.OpenWithPassphrase("correct horse", "backup", b); err == nil {
			t.Errorf("OpenWithPassphrase accepted %x", b)
		}
	})
}
