package safeguard

import (
	"errors"
	"slices"
	"testing"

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
