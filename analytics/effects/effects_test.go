package effects

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

func TestOverlapsAreNewAndNameOnlyVisiblePackages(t *testing.T) {
	files := func(name, path string) catalog.Op {
		routes := []catalog.Route{{ID: name, IncomingPath: path}}
		return catalog.Op{Package: &catalog.Package{ID: name, Owner: "wind", Name: name, Type: catalog.File, Routes: routes}}
	}
	command := func(ops ...catalog.Op) *catalog.Command {
		return catalog.NewCommand(time.Now(), access.Local.Actor(""), ops...)
	}

	store := catalog.NewStore()
	result, _ := store.Apply(command(
		catalog.Op{Organization: &catalog.Organization{ID: "wind", Name: "wind"}}, files("kite", "/kite"), files("sail", "/boat"), files("mast", "/boat"),
	))
	routes, err := table.Build(store.View(), table.Options{BaseDomain: "base.test"})
	require.NoError(t, errors.Join(result.Err(), err))

	deleteKite := catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "kite"}}
	for _, tt := range []struct {
		name   string
		caller access.Identity
		cmd    *catalog.Command
		want   int
	}{
		{name: "a new package", caller: access.Local, cmd: command(files("jib", "/kite")), want: 1},
		{name: "a changed path", caller: access.Local, cmd: command(files("sail", "/kite")), want: 1},
		{
			name:   "the caller may not see the other package",
			caller: access.Identity{User: &catalog.User{ID: "guest"}},
			cmd:    command(files("sail", "/kite")),
			want:   0,
		},
		{name: "the overlap is old", caller: access.Local, cmd: command(files("sail", "/boat")), want: 0},
		{name: "the other package is deleted", caller: access.Local, cmd: command(files("sail", "/kite"), deleteKite), want: 0},
	} {
		got := Of(t.Context(), Change{Command: tt.cmd, Caller: tt.caller, Before: store.View(), Table: routes}).Only(Overlap)
		if len(got) != tt.want {
			t.Errorf("%s: got %q, want %d overlaps", tt.name, got.Texts(), tt.want)
		}
	}
}

func TestLimitCountsEachKind(t *testing.T) {
	list := slices.Concat(listOf(EndedAddress, []string{"a", "b", "c", "d"}), listOf(Overlap, []string{"x", "y", "z"}))
	const ended = "a|b|this change ends 4 addresses; only the first 2 are listed|"

	for want, short := range map[string]List{
		ended + "x|y|z": list.Limit(2, EndedAddress),
		ended + "x|y|this change causes 3 such warnings; only the first 2 are listed": list.Limit(2),
	} {
		if got := strings.Join(short.Texts(), "|"); got != want {
			t.Errorf("texts of the effects, limited to 2: got %q, want %q", got, want)
		}
	}
}

func TestTakingAFormerNameRevealsNoPackageOfItsOwner(t *testing.T) {
	organization := func(id, name string) catalog.Op {
		return catalog.Op{Organization: &catalog.Organization{ID: id, Name: name}}
	}
	files := func(name string) catalog.Op {
		routes := []catalog.Route{{ID: name, IncomingPath: "/" + name}}
		return catalog.Op{Package: &catalog.Package{ID: name, Owner: "apex", Name: name, Type: catalog.File, Routes: routes}}
	}

	store := catalog.NewStore()
	for _, op := range []catalog.Op{organization("o", "wind"), organization("o", "apex"), files("kite"), files("sail")} {
		result, _ := store.Apply(catalog.NewCommand(time.Now(), access.Local.Actor(""), op))
		require.NoError(t, result.Err())
	}
	routes, err := table.Build(store.View(), table.Options{BaseDomain: "base.test"})
	require.NoError(t, err)

	change := Change{Command: catalog.NewCommand(time.Now(), access.Local.Actor(""), organization("new", "wind")), Before: store.View(), Table: routes}
	change.Caller = access.Local
	require.Len(t, Preview(change), 2, "effects for an operator")

	change.Caller = access.Identity{User: &catalog.User{ID: "guest"}}
	require.Equal(t, []string{"with this change, wind.gateway.base.test no longer serves the packages of the former owner; to keep it, leave the name wind unused"},
		Preview(change).Texts())
}
