package keys_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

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
		"node that sealed it":             {view, sealer, "acme/registry", sealed, nil, ""},
		"edge node":                       {view, keys.NewSealer(edge), "acme/registry", sealed, nil, ""},
		"another name":                    {view, sealer, "evil/registry", sealed, keys.ErrSealed, "another name"},
		"changed last byte":               {view, sealer, "acme/registry", changed(-1), keys.ErrSealed, "damaged"},
		"changed format":                  {view, sealer, "acme/registry", changed(0), keys.ErrSealed, "format"},
		"unknown data key":                {view, sealer, "acme/registry", changed(5), keys.ErrNoKey, "not in the catalog"},
		"truncated":                       {view, sealer, "acme/registry", sealed[:40], keys.ErrSealed, "truncated"},
		"empty":                           {view, sealer, "acme/registry", nil, keys.ErrSealed, "truncated"},
		"data key missing in the catalog": {catalog.NewStore().View(), sealer, "acme/registry", sealed, keys.ErrNoKey, "not in the catalog"},
		"catalog of another cluster":      {foreign.View(), foreignSealer, "acme/registry", sealed, keys.ErrNoKey, "not in the catalog"},
		"sealer of another cluster":       {view, foreignSealer, "acme/registry", sealed, keys.ErrSealed, "cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			plain, err := x.by.Open(x.view, x.name, x.sealed)
			if !errors.Is(err, x.want) || err == nil && string(plain) != "password" || err != nil && !strings.Contains(err.Error(), x.message) {
				t.Errorf("got %q, %v; want %v with %q", plain, err, x.want, x.message)
			}
		})
	}
	if _, err := sealer.Seal(catalog.NewStore().View(), "a", nil); !errors.Is(err, keys.ErrNoKey) {
		t.Errorf("sealed without a data key: %v", err)
	}
	sealed, err = sealer.Seal(view, "empty", nil)
	require.NoError(t, err)
	if plain, err := sealer.Open(view, "empty", sealed); err != nil || len(plain) != 0 {
		t.Errorf("empty secret: got %q, %v", plain, err)
	}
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
		if plain, err := s.Open(store.View(), "a", sealed); err != nil || string(plain) != want {
			t.Errorf("got %q, %v; want %q", plain, err, want)
		}
	}
	for _, k := range []*keys.Key{trust, use} {
		require.NoError(t, errors.Join(ring.SetKey(k), edge.SetKey(k)))
		opens(sealer, before, "before")
		if k == trust {
			if ops, err := sealer.Rewrap(store.View()); err != nil || len(ops) != 0 {
				t.Errorf("Rewrap before the new key is in use: %d operations, %v", len(ops), err)
			}
		}
	}
	ops, err := sealer.Rewrap(store.View())
	if err != nil || len(ops) != 2 || ops[0].IfVersion == nil || ops[0].DataKey.KeyGeneration != 2 || ops[1].DataKey.KeyGeneration != 2 {
		t.Fatalf("Rewrap returned %+v, %v", ops, err)
	}
	put(t, store, ops...)
	if ops, err := sealer.Rewrap(store.View()); err != nil || len(ops) != 0 {
		t.Errorf("second call of Rewrap: %d operations, %v", len(ops), err)
	}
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
	if _, err := away.Open(store.View(), "a", before); !errors.Is(err, keys.ErrNoKey) || !strings.Contains(err.Error(), "generation 2") {
		t.Errorf("without the new key: %v", err)
	}
	if _, err := keys.NewSealer(ring).Open(old, "a", before); !errors.Is(err, keys.ErrNoKey) || !strings.Contains(err.Error(), "generation 1") {
		t.Errorf("an old catalog with the new key: %v", err)
	}
	if ops, err := keys.NewSealer(ring).Rewrap(old); !errors.Is(err, keys.ErrNoKey) || len(ops) != 0 {
		t.Errorf("Rewrap of an old catalog: %d operations, %v", len(ops), err)
	}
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

	// A damaged data key doesn't keep the others from a rotation.
	_, use, _, _ := rotated(t, c.Key)
	put(t, store, catalog.Op{DataKey: &catalog.DataKey{ID: "0", KeyGeneration: 1, Wrapped: first.Wrapped}})
	ops, err := keys.NewSealer(open(t, t.TempDir(), use)).Rewrap(store.View())
	if !errors.Is(err, keys.ErrSealed) || len(ops) != 2 || ops[0].DataKey.ID != first.ID || *ops[0].IfVersion != first.Version {
		t.Errorf("Rewrap returned %+v, %v", ops, err)
	}
}

func TestDataKeysMoveToAnotherCluster(t *testing.T) {
	store, sealer := withDataKey(t, keystest.New(t).Ring(t, "voter", true))
	sealed, err := sealer.Seal(store.View(), "a", []byte("secret"))
	require.NoError(t, err)
	secrets, err := sealer.DataKeys(store.View())
	if err != nil || len(secrets) != 1 {
		t.Fatal(secrets, err)
	}
	moved, other := catalog.NewStore(), keys.NewSealer(keystest.New(t).Ring(t, "voter", true))
	for id, secret := range secrets {
		dk, err := other.WrapDataKey(id, secret)
		require.NoError(t, err)
		put(t, moved, catalog.Op{DataKey: dk})
		if _, err := other.WrapDataKey(id, secret[1:]); !errors.Is(err, keys.ErrSealed) {
			t.Error(err)
		}
	}
	if plain, err := other.Open(moved.View(), "a", sealed); err != nil || string(plain) != "secret" {
		t.Errorf("got %q, %v; want secret", plain, err)
	}
	if _, err := other.DataKeys(store.View()); !errors.Is(err, keys.ErrSealed) {
		t.Errorf("data keys of another cluster: %v", err)
	}
}
