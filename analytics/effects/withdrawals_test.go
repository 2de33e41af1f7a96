package effects

import (
	"strings"
	"testing"
	"time"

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

	const previous, upgraded = catalog.KeptFormat - 1, catalog.KeptFormat
	store := catalog.NewStore()
	for _, op := range []catalog.Op{
		{Organization: &catalog.Organization{ID: "wind", Name: "wind"}},
		put("kite", "kite", catalog.Withdrawal{Version: "2.1", Reason: "torn"}),
		put("sail", "sail"),
		{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", Format: previous, Authorities: [][]byte{{1}}}},
	} {
		result, _ := store.Apply(command(op))
		require.NoError(t, result.Err())
	}

	const ended = "ends its withdrawals (2.1)"
	for _, tt := range []struct {
		name    string
		members int
		cmd     *catalog.Command
		want    string
	}{
		{"nothing is withdrawn", previous, command(remove("sail")), ""},
		{"a package of another name replaces it", upgraded, command(remove("kite"), put("new", "kyte")), ended},
		{"another package takes its name", upgraded, command(remove("kite"), put("sail", "kite")), ended},
		{"it is created again at once", upgraded, command(remove("kite"), put("new", "kite")), ""},
		{"a member runs the previous release", previous, command(remove("kite"), put("new", "kite")), "withdraw 2.1 again"},
	} {
		change := Change{Command: tt.cmd, Caller: access.Local, Before: store.View(), CommonFormat: func() int { return tt.members }}
		got := strings.Join(Of(t.Context(), change).Only(EndedWithdrawals, LostDecisions).Texts(), "|")
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
