package keys_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

// rotated returns the keys of a rotation. trust has both generations and uses the old one, use has
// both and uses the new one, and only has just the new one.
func rotated(t testing.TB, k *keys.Key) (trust, use, only *keys.Key, next *keys.Authority) {
	t.Helper()
	trust, next, err := k.Rotate()
	require.NoError(t, err)
	newest := trust.Generations[len(trust.Generations)-1].Number
	use, err = trust.Using(newest)
	require.NoError(t, err)
	only, err = use.Only(newest)
	require.NoError(t, err)
	return trust, use, only, next
}

func TestDerivedKeysNeverChange(t *testing.T) {
	k := &keys.Key{ClusterID: "c", Generations: []keys.Generation{{Number: 1, Secret: [32]byte{1, 2, 3}}}}
	gossip, _ := k.Gossip()
	if got, want := hex.EncodeToString(gossip), goldenGossip; got != want {
		t.Errorf("got gossip key %s, want %s", got, want)
	}
	if got, want := hex.EncodeToString(k.JoinProof([]byte("exporter"), []byte("request"))), goldenProof; got != want {
		t.Errorf("got join proof %s, want %s", got, want)
	}
	sealed, err := hex.DecodeString(goldenWrapped)
	require.NoError(t, err)
	plain, err := k.Unwrap("purpose", sealed)
	require.NoError(t, err, "data that the first build wrapped")
	assert.Equal(t, "plain", string(plain), "data that the first build wrapped")
}

func TestGossipKeysDuringARotation(t *testing.T) {
	old := keystest.New(t).Key
	trust, use, only, _ := rotated(t, old)
	before, _ := old.Gossip()
	after, _ := only.Gossip()
	require.NotEqual(t, after, before, "each generation must have its own gossip key")
	require.Len(t, before, 32, "gossip key")

	for name, c := range map[string]struct {
		key  *keys.Key
		want [][]byte
	}{
		"before": {old, [][]byte{before}}, "trust": {trust, [][]byte{before, after}},
		"use": {use, [][]byte{after, before}}, "after": {only, [][]byte{after}},
	} {
		primary, all := c.key.Gossip()
		assert.Equal(t, c.want[0], primary, "stage %q: primary gossip key", name)
		assert.Equal(t, c.want, all, "stage %q: all gossip keys", name)
	}
}

func TestUnwrapChecksPurposeAndCluster(t *testing.T) {
	c := keystest.New(t)
	trust, use, only, _ := rotated(t, c.Key)
	wrap := func(k *keys.Key) []byte {
		b := k.Wrap("purpose", []byte("plain"))
		return b
	}
	flipped := func(i int) []byte {
		b := wrap(c.Key)
		b[(i+len(b))%len(b)] ^= 1
		return b
	}
	sibling := *c.Key // the same secret with another cluster ID
	sibling.ClusterID = "other"
	for name, x := range map[string]struct {
		key     *keys.Key
		purpose string
		sealed  []byte
		want    error
	}{
		"unchanged":                            {c.Key, "purpose", wrap(c.Key), nil},
		"old key during a rotation":            {use, "purpose", wrap(c.Key), nil},
		"key in use":                           {use, "purpose", wrap(use), nil},
		"new key before it is used":            {trust, "purpose", wrap(use), nil},
		"removed generation":                   {only, "purpose", wrap(trust), keys.ErrNoKey},
		"unknown generation":                   {c.Key, "purpose", wrap(use), keys.ErrNoKey},
		"another purpose":                      {c.Key, "other", wrap(c.Key), keys.ErrSealed},
		"another cluster":                      {keystest.New(t).Key, "purpose", wrap(c.Key), keys.ErrSealed},
		"another cluster with the same secret": {&sibling, "purpose", wrap(c.Key), keys.ErrSealed},
		"changed format":                       {c.Key, "purpose", flipped(0), keys.ErrSealed},
		"changed generation":                   {c.Key, "purpose", flipped(4), keys.ErrNoKey},
		"changed nonce":                        {c.Key, "purpose", flipped(5), keys.ErrSealed},
		"changed last byte":                    {c.Key, "purpose", flipped(-1), keys.ErrSealed},
		"truncated":                            {c.Key, "purpose", wrap(c.Key)[:20], keys.ErrSealed},
		"empty":                                {c.Key, "purpose", nil, keys.ErrSealed},
	} {
		t.Run(name, func(t *testing.T) {
			plain, err := x.key.Unwrap(x.purpose, x.sealed)
			assert.ErrorIs(t, err, x.want)
			if err == nil {
				assert.Equal(t, "plain", string(plain), "unwrapped data")
			}
		})
	}
	if bytes.Equal(wrap(c.Key), wrap(c.Key)) {
		t.Error("a nonce was used twice")
	}
}

func TestNextKeyNeedsTheCurrentOne(t *testing.T) {
	c := keystest.New(t)
	trust, _, only, _ := rotated(t, c.Key)
	sealed := c.Key.SealNext(trust)
	got, err := c.Key.OpenNext(sealed)
	require.NoError(t, err)
	assert.Equal(t, 1, got.Generation(), "generation in use")
	assert.True(t, got.Holds(2), "the opened key must hold generation 2: %v", got)

	if _, err := only.OpenNext(sealed); !errors.Is(err, keys.ErrNoKey) {
		t.Errorf("without the old key: %v", err)
	}
	if _, err := keystest.New(t).Key.OpenNext(sealed); !errors.Is(err, keys.ErrSealed) {
		t.Errorf("key of another cluster: %v", err)
	}
	other := c.Key.SealNext(keystest.New(t).Key)
	if _, err := c.Key.OpenNext(other); !errors.Is(err, keys.ErrOtherCluster) {
		t.Errorf("sealed key of another cluster: %v", err)
	}
	if len(sealed) > 8<<10 {
		t.Errorf("the sealed key has %d bytes, too many for the catalog", len(sealed))
	}
}

func TestKeyGenerationsAreLimited(t *testing.T) {
	k := keystest.New(t).Key
	var err error
	for range keys.MaxGenerations - 1 {
		k, _, err = k.Rotate()
		require.NoError(t, err)
	}
	if k.Generation() != 1 {
		t.Errorf("generation %d is in use, want 1", k.Generation())
	}
	if b := keystest.New(t).Key.SealNext(k); len(b) > 8<<10 {
		t.Errorf("the largest sealed key has %d bytes, too many for the catalog", len(b))
	}
	if _, _, err := k.Rotate(); err == nil {
		t.Error("a key got more than MaxGenerations")
	}

	_, err = k.Using(9)
	assert.ErrorIs(t, err, keys.ErrNoKey, "Using with an unknown generation")

	_, err = k.Only(9)
	assert.ErrorIs(t, err, keys.ErrNoKey, "Only with an unknown generation")
}

func TestJoinProofIsBoundToConnectionAndRequest(t *testing.T) {
	c := keystest.New(t)
	trust, use, only, _ := rotated(t, c.Key)
	for name, x := range map[string]struct {
		by, to            *keys.Key
		exporter, request string
		ok                bool
	}{
		"unchanged":          {by: c.Key, to: c.Key, exporter: "exporter", request: "request", ok: true},
		"another connection": {by: c.Key, to: c.Key, exporter: "exporter of another", request: "request"},
		"another request":    {by: c.Key, to: c.Key, exporter: "exporter", request: "request'"},
		"byte moved from the request to the exporter": {by: c.Key, to: c.Key, exporter: "exporterr", request: "equest"},
		"another cluster's key":                       {by: keystest.New(t).Key, to: c.Key, exporter: "exporter", request: "request"},
		"old key during a rotation":                   {by: c.Key, to: use, exporter: "exporter", request: "request", ok: true},
		"new key before it is used":                   {by: only, to: trust, exporter: "exporter", request: "request", ok: true},
		"old key after a rotation":                    {by: c.Key, to: only, exporter: "exporter", request: "request"},
		"new key for a node with the old one":         {by: only, to: c.Key, exporter: "exporter", request: "request"},
	} {
		proof := x.by.JoinProof([]byte("exporter"), []byte("request"))
		if got := x.to.VerifyJoinProof([]byte(x.exporter), []byte(x.request), proof); got != x.ok {
			t.Errorf("%s: got %v, want %v", name, got, x.ok)
		}
	}
	if c.Key.VerifyJoinProof(nil, nil, nil) {
		t.Error("an empty proof was accepted")
	}
}
