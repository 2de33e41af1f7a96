package restore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

func TestARestoreKeepsLaterSecretsThatItCanDecrypt(t *testing.T) {
	sealer := keys.NewSealer(keystest.New(t).Ring(t, "first", true))
	seal := func(view *catalog.View, name string) []byte {
		sealed, err := sealer.Seal(view, name, []byte(name))
		require.NoError(t, err)
		return sealed
	}
	withKeys := func(view *catalog.View, name string) *catalog.View {
		var version uint64
		if stored := view.RepositoryKeys(catalog.Apt, "wind"); stored != nil {
			version = stored.Version
		}
		return after(t, view, catalog.Apt.SetKeys(&catalog.RepositoryKeys{Owner: "wind", Name: name, Sealed: seal(view, name)}, version))
	}
	backup := withKeys(after(t, lastNight(t), catalog.Put(sealer.NewDataKey())), "apt/stolen")

	later := withKeys(backup, "apt/spare")
	later = after(t, later, catalog.Put(&catalog.Secret{ID: "sent", Name: "announced/kite", Sealed: seal(later, "announced/kite")}))
	restored, notes := keepDecisions(backup, later, time.Now())
	assert.Equal(t, "apt/spare", restored.RepositoryKeys(catalog.Apt, "wind").Name)
	assert.NotNil(t, restored.SecretByName("announced/kite"), "the record of what was announced")
	assert.Equal(t, []string{"the earlier apt keys of wind stay replaced"}, notes)

	rotated := withKeys(after(t, backup, catalog.Put(sealer.NewDataKey())), "apt/spare")
	restored, notes = keepDecisions(backup, rotated, time.Now())
	assert.Equal(t, "apt/stolen", restored.RepositoryKeys(catalog.Apt, "wind").Name)
	require.Len(t, notes, 1)
	assert.Contains(t, notes[0], "not kept")
}
