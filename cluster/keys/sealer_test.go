package keys_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

// put applies operations in the name of a node.
func put(t testing.TB, s *catalog.Store, ops ...catalog.Op) {
	t.Helper()
	r, _ := s.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node"}, ops...))
	require.NoError(t, r.Err())
}

// withDataKey returns a catalog with a data key, and a sealer for it.
func withDataKey(t testing.TB, ring *keys.Keyring) (*catalog.Store, *keys.Sealer) {
	t.Helper()
	store, sealer := catalog.NewStore(), keys.NewSealer(ring)
	dk := sealer.NewDataKey()
	put(t, store, catalog.Op{DataKey: dk})
	return store, sealer
}

func TestSealedSecretsOpenOnAllNodes(t *testing.T) {
	c := keystest.New(t)
	voter, edge := c.Ring(t, "voter", true), c.Ring(t, "edge", false)
	store, sealer := withDataKey(t, voter)
	view := store.View()
	sealed, err := sealer.Seal(view, "acme/registry", []byte("password"))
	require.NoError(t, err)
	if bytes.Contains(sealed, []byte("password")) {
		t.Error("the secret is not encrypted")
	}
	changed := func(i int) []byte {
		b := bytes.Clone(sealed)
		b[(i+len(b))%len(b)] ^= 1
		return b
	}
	foreign, foreignSealer := withDataKey(t, keystest.New(t).Ring(t, "a", true))
	for name, x := range map[string]struct {
		view    *catalog.View
		by      *keys.Sealer
		name    string
		sealed  []byte
		want    error
		message string
	}{
		"node that sealed it":             {view: view, by: sealer, name: "acme/registry", sealed: sealed},
		"edge node":                       {view: view, by: keys.NewSealer(edge), name: "acme/registry", sealed: sealed},
		"another name":                    {view: view, by: sealer, name: "evil/registry", sealed: sealed, want: keys.ErrSealed, message: "another name"},
		"changed last byte":               {view: view, by: sealer, name: "acme/registry", sealed: changed(-1), want: keys.ErrSealed, message: "damaged"},
		"changed format":                  {view: view, by: sealer, name: "acme/registry", sealed: changed(0), want: keys.ErrSealed, message: "format"},
		"unknown data key":                {view: view, by: sealer, name: "acme/registry", sealed: changed(5), want: keys.ErrNoKey, message: "not in the catalog"},
		"truncated":                       {view: view, by: sealer, name: "acme/registry", sealed: sealed[:40], want: keys.ErrSealed, message: "truncated"},
		"empty":                           {view: view, by: sealer, name: "acme/registry", want: keys.ErrSealed, message: "truncated"},
		"data key missing in the catalog": {view: catalog.NewStore().View(), by: sealer, name: "acme/registry", sealed: sealed, want: keys.ErrNoKey, message: "not in the catalog"},
		"catalog of another cluster":      {view: foreign.View(), by: foreignSealer, name: "acme/registry", sealed: sealed, want: keys.ErrNoKey, message: "not in the catalog"},
		"sealer of another cluster":       {view: view, by: foreignSealer, name: "acme/registry", sealed: sealed, want: keys.ErrSealed, message: "cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			plain, err := x.by.Open(x.view, x.name, x.sealed)
			require.ErrorIs(t, err, x.want)
			if x.want == nil {
				assert.Equal(t, "password", string(plain), "opened secret")
			} else {
				assert.ErrorContains(t, err, x.message)
			}
		})
	}
	if _, err := sealer.Seal(catalog.NewStore().View(), "a", nil); !errors.Is(err, keys.ErrNoKey) {
		t.Errorf("sealed without a data key: %v", err)
	}
	sealed, err = sealer.Seal(view, "empty", nil)
	require.NoError(t, err)
	plain, err := sealer.Open(view, "empty", sealed)
	require.NoError(t, err, "empty secret")
	assert.Empty(t, plain, "empty secret")
}

func TestSecretsSurviveAKeyRotation(t *testing.T) {
	c := keystest.New(t)
	ring, edge := c.Ring(t, "voter", true), c.Ring(t, "edge", false)
	store, sealer := withDataKey(t, ring)
	before, err := sealer.Seal(store.View(), "a", []byte("before"))
	require.NoError(t, err)
	old := store.View()
	trust, use, only, _ := rotated(t, c.Key)
	opens := func(s *keys.Sealer, sealed []byte, want string) {
		t.Helper()
		plain, err := s.Open(store.View(), "a", sealed)
		if assert.NoError(t, err, "opening the secret %q", want) {
			assert.Equal(t, want, string(plain), "opened secret")
		}
	}
	for _, k := range []*keys.Key{trust, use} {
		require.NoError(t, errors.Join(ring.SetKey(k), edge.SetKey(k)))
		opens(sealer, before, "before")
		if k == trust {
			ops, err := sealer.Rewrap(store.View())
			require.NoError(t, err, "Rewrap before the new key is in use")
			assert.Empty(t, ops, "operations of Rewrap before the new key is in use")
		}
	}

	ops, err := sealer.Rewrap(store.View())
	require.NoError(t, err)
	require.Len(t, ops, 2, "operations of Rewrap")
	require.NotNil(t, ops[0].IfVersion, "version condition of the rewrapped data key")
	require.Equal(t, 2, ops[0].DataKey.KeyGeneration, "generation of the rewrapped data key")
	require.Equal(t, 2, ops[1].DataKey.KeyGeneration, "generation of the new data key")

	put(t, store, ops...)
	ops, err = sealer.Rewrap(store.View())
	require.NoError(t, err, "second call of Rewrap")
	assert.Empty(t, ops, "operations of the second call of Rewrap")

	require.NoError(t, errors.Join(ring.SetKey(only), edge.SetKey(only)))
	opens(sealer, before, "before")
	opens(keys.NewSealer(edge), before, "before")
	after, err := sealer.Seal(store.View(), "a", []byte("after"))
	require.NoError(t, err)
	opens(keys.NewSealer(edge), after, "after")
	if bytes.Equal(before[2:38], after[2:38]) {
		t.Error("new secrets are sealed with a data key that the old cluster key can decrypt")
	}

	// The error names the generation that a node lacks.
	away := keys.NewSealer(c.Ring(t, "away", false))
	_, err = away.Open(store.View(), "a", before)
	assert.ErrorIs(t, err, keys.ErrNoKey, "without the new key")
	assert.ErrorContains(t, err, "generation 2", "without the new key")

	_, err = keys.NewSealer(ring).Open(old, "a", before)
	assert.ErrorIs(t, err, keys.ErrNoKey, "an old catalog with the new key")
	assert.ErrorContains(t, err, "generation 1", "an old catalog with the new key")

	ops, err = keys.NewSealer(ring).Rewrap(old)
	assert.ErrorIs(t, err, keys.ErrNoKey, "Rewrap of an old catalog")
	assert.Empty(t, ops, "operations of Rewrap for an old catalog")
}

func TestDataKeyIsBoundToItsID(t *testing.T) {
	c := keystest.New(t)
	store, sealer := withDataKey(t, c.Ring(t, "voter", true))
	var first *catalog.DataKey
	for dk := range store.View().DataKeys() {
		first = dk
	}
	put(t, store, catalog.Op{DataKey: &catalog.DataKey{ID: "zzz", KeyGeneration: 1, Wrapped: first.Wrapped}})
	if _, err := sealer.Seal(store.View(), "a", nil); !errors.Is(err, keys.ErrSealed) {
		t.Errorf("data key with another ID: %v", err)
	}

	// A damaged data key doesn't prevent the other data keys from being rewrapped.
	_, use, _, _ := rotated(t, c.Key)
	put(t, store, catalog.Op{DataKey: &catalog.DataKey{ID: "0", KeyGeneration: 1, Wrapped: first.Wrapped}})
	ops, err := keys.NewSealer(open(t, t.TempDir(), use)).Rewrap(store.View())
	assert.ErrorIs(t, err, keys.ErrSealed, "Rewrap with a damaged data key")
	require.Len(t, ops, 2, "operations of Rewrap")
	assert.Equal(t, first.ID, ops[0].DataKey.ID, "ID of the rewrapped data key")
	assert.Equal(t, first.Version, *ops[0].IfVersion, "version condition of the rewrapped data key")
}

func TestDataKeysMoveToAnotherCluster(t *testing.T) {
	store, sealer := withDataKey(t, keystest.New(t).Ring(t, "voter", true))
	sealed, err := sealer.Seal(store.View(), "a", []byte("secret"))
	require.NoError(t, err)
	secrets, err := sealer.DataKeys(store.View())
	require.NoError(t, err)
	require.Len(t, secrets, 1, "data keys")

	moved, other := catalog.NewStore(), keys.NewSealer(keystest.New(t).Ring(t, "voter", true))
	for id, secret := range secrets {
		dk, err := other.WrapDataKey(id, secret)
		require.NoError(t, err)
		put(t, moved, catalog.Op{DataKey: dk})
		_, err = other.WrapDataKey(id, secret[1:])
		assert.ErrorIs(t, err, keys.ErrSealed, "wrapping a data key that is too short")
	}

	plain, err := other.Open(moved.View(), "a", sealed)
	require.NoError(t, err, "secret in the other cluster")
	assert.Equal(t, "secret", string(plain), "secret in the other cluster")

	if _, err := other.DataKeys(store.View()); !errors.Is(err, keys.ErrSealed) {
		t.Errorf("data keys of another cluster: %v", err)
	}
}
