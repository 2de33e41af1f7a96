package safeguard

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestOnlySettingsInUseAreCarriedToANewCluster(t *testing.T) {
	earlier, original, recovered := newCatalog(t, "earlier"), newCatalog(t, "original"), newCatalog(t, "recovered")
	monitor, paused := Heartbeat{URL: "https://monitor.test/ping"}, Mail{Server: "smtp://mail.test"}
	for value, savedIn := range map[Value]*catalog.Store{monitor: original, paused: earlier} {
		op, err := Save(savedIn.View(), unsealed{}, value)
		require.NoError(t, errors.Join(err, apply(original, op), apply(recovered, op)))
	}

	view, err := Carry(recovered.View(), unsealed{}, "recovered", InUse(original.View(), unsealed{}))
	require.NoError(t, err)
	if got := InUse(view, unsealed{}); !slices.Equal(got, []Value{monitor}) {
		t.Errorf("got %v in use, want only the heartbeat", got)
	}
	if KindMail.Secret(view) == nil {
		t.Error("the paused setting is gone")
	}
}

func TestARestoredCatalogContinuesOnlyWithTheSameSettings(t *testing.T) {
	type saved struct {
		value   Value
		cluster string
	}
	catalogWith := func(settings ...saved) *catalog.View {
		store := newCatalog(t, "original")
		for _, s := range settings {
			op, err := Save(newCatalog(t, s.cluster).View(), unsealed{}, s.value)
			require.NoError(t, errors.Join(err, apply(store, op)))
		}
		return store.View()
	}
	bucket, moved, monitor := Archive{URL: "s3://b", Node: "lost"}, Archive{URL: "s3://b", Node: "new"}, Heartbeat{URL: "https://monitor.test/ping"}
	backup := catalogWith(saved{bucket, "earlier"}, saved{monitor, "earlier"})

	for name, c := range map[string]struct {
		replaced *catalog.View
		want     []Value // nil: it doesn't continue
	}{
		"the same":            {catalogWith(saved{bucket, "original"}, saved{monitor, "original"}), []Value{bucket, monitor}},
		"another writer":      {catalogWith(saved{moved, "original"}, saved{monitor, "original"}), []Value{moved, monitor}},
		"a paused archive":    {catalogWith(saved{bucket, "earlier"}, saved{monitor, "original"}), []Value{monitor}},
		"another passphrase":  {catalogWith(saved{Archive{URL: "s3://b", Node: "lost", Passphrase: "new"}, "original"}, saved{monitor, "original"}), nil},
		"a removed heartbeat": {catalogWith(saved{bucket, "original"}), nil},
		"added mail":          {catalogWith(saved{bucket, "original"}, saved{monitor, "original"}, saved{Mail{Server: "smtp://mail.test"}, "original"}), nil},
	} {
		view, ok, err := Continued(backup, c.replaced, unsealed{}, "original")
		require.NoError(t, err, name)
		if assert.Equal(t, c.want != nil, ok, name) && ok {
			assert.Equal(t, c.want, InUse(view, unsealed{}), name)
		}
	}
}
