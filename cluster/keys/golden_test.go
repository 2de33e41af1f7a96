package keys_test

import (
	"encoding/base64"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
)

// Values of the first build. All builds in a cluster must compute and accept the same ones.
const (
	goldenGossip  = "a95edc60987b3adda630f785dcda21dc743965898d173fe536fb7c03cc07c007"
	goldenProof   = "25f65e770dd8a8ca89bdc80dd7103fa412224f28bc55f6c622d96317bdad2700"
	goldenWrapped = "01000000018d385d9bd87f2acdbb65f1415cc57c2d7be8da0f76443282bb2899a1fcf06afd26"
)

// Encrypted by an earlier build, in base64.
const (
	goldenDataKey = "AQAAAAF8OfFukddPV3Ae/wzcc3N+mGHNnp+9vh7jrbf731KVXNTV1WorCfUZODr6CvRVC74/SEats2FvGh7Qcew="
	goldenSecret  = "AQFrFACwF/ls8GY1pRVKX/FrQyXIDEIdWUCXBUeKkr2G7bpx"
	goldenSeal    = "AQAAAAMAAQAABNYbSOMUP7nHubGWeU1eYFfQ+XugTy5ZyGSEb0tdErtC/ZV8QtSfnBU6u8nCI2TE9Wo="
)

// Secrets in catalogs and the seals of backups must open in all later builds.
func TestStoredSecretsStillOpen(t *testing.T) {
	key := &keys.Key{ClusterID: "c", Generations: []keys.Generation{{Number: 1, Secret: [32]byte{1}}}}
	ring, err := keys.OpenKeyring(t.TempDir(), "n", key, nil)
	require.NoError(t, err)
	stored := func(text string) []byte {
		b, err := base64.StdEncoding.DecodeString(text)
		require.NoError(t, err)
		return b
	}
	store, sealer := catalog.NewStore(), keys.NewSealer(ring)
	store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node"}, catalog.Op{DataKey: &catalog.DataKey{ID: "k", Wrapped: stored(goldenDataKey)}}))
	secret := stored(goldenSecret)

	plain, err := sealer.Open(store.View(), "name", secret)
	require.NoError(t, err, "stored secret")
	assert.Equal(t, "plain", string(plain), "stored secret")

	id, err := keys.SealedBy(secret)
	require.NoError(t, err, "data key of the stored secret")
	assert.Equal(t, "k", id, "data key of the stored secret")

	plain, err = keys.OpenWithPassphrase("correct horse", "backup", stored(goldenSeal))
	require.NoError(t, err, "data sealed with a passphrase")
	assert.Equal(t, "plain", string(plain), "data sealed with a passphrase")
}
