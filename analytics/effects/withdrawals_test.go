package effects

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestDeletionSaysWhetherWithdrawalsReturn(t *testing.T) {
	put := func(id, name string, withdrawn ...catalog.Withdrawal) catalog.Op {
		routes := []catalog.Route{{ID: id, IncomingPath: "/" + id + "/{version}", OutgoingURL: new("https://files.invalid/{version}")}}
		return catalog.Op{Package: &catalog.Package{ID: id, Owner: "wind", Name: name, Type: catalog.File, Routes: routes, Withdrawn: withdrawn}}
	}
	remove := func(id string) catalog.Op { return catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: id}} }
	command := func(ops ...catalog.Op) *catalog.Command {
		return catalog.NewCommand(time.Now(), access.Local.Actor(""), ops...)
	}

	store := catalog.NewStore()
	for _, op := range []catalog.Op{
		{Organization: &catalog.Organization{ID: "wind", Name: "wind"}},
		put("kite", "kite", catalog.Withdrawal{Version: "2.1", Reason: "torn"}),
		put("sail", "sail"),
	} {
		result, _ := store.Apply(command(op))
		require.NoError(t, result.Err())
	}

	const ended = "ends its withdrawals (2.1)"
	for _, tt := range []struct {
		name string
		cmd  *catalog.Command
		want string
	}{
		{name: "nothing is withdrawn", cmd: command(remove("sail")), want: ""},
		{name: "a package of another name replaces it", cmd: command(remove("kite"), put("new", "kyte")), want: ended},
		{name: "another package takes its name", cmd: command(remove("kite"), put("sail", "kite")), want: ended},
		{name: "it is created again at once", cmd: command(remove("kite"), put("new", "kite")), want: ""},
	} {
		change := Change{Command: tt.cmd, Caller: access.Local, Before: store.View()}
		got := strings.Join(Of(t.Context(), change).Only(EndedWithdrawals).Texts(), "|")
		if tt.want == "" {
			assert.Empty(t, got, tt.name)
		} else {
			assert.Contains(t, got, tt.want, tt.name)
		}
	}
}
