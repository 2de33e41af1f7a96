package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestNamesFollowTheCatalog(t *testing.T) {
	s, objects := open(t, Options{}), catalog.NewStore()
	apply := func(ops ...catalog.Op) {
		t.Helper()
		result, changes := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
		require.NoError(t, result.Err())
		s.Identify(objects.View(), changes)
	}
	expect := func(want string) {
		t.Helper()
		conn, err := s.Conn(t.Context()) // readers update the names
		require.NoError(t, err)
		conn.Close()
		expectRows(t, s, `SELECT owner || '/' || concat(package, pixel) FROM events ORDER BY id`, want)
	}
	organization := func(id, name string) catalog.Op {
		return catalog.Op{Organization: &catalog.Organization{ID: id, Name: name}}
	}
	npm := func(owner, name string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{ID: "p", Owner: owner, Name: name, Type: catalog.NPM}}
	}
	pixel := func(owner, name string) catalog.Op {
		return catalog.Op{Pixel: &catalog.Pixel{ID: "x", Owner: owner, Name: name}}
	}
	remove := func(kind catalog.Kind, id string) catalog.Op {
		return catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}}
	}

	apply(organization("1", "acme"), organization("2", "orbit"), npm("acme", "rocket"), pixel("acme", "docs"))
	mustWrite(t, s, message(1,
		&event.Event{ID: [16]byte{1}, Owner: "acme", PackageID: "p", Package: "rocket"},
		&event.Event{ID: [16]byte{2}, Owner: "acme", PixelID: "x", Pixel: "docs"},
		&event.Event{ID: [16]byte{3}, Owner: "acme"}))
	expect("acme/rocket; acme/docs; acme/")
	apply(npm("acme", "probe"))
	expect("acme/probe; acme/docs; acme/")
	apply(pixel("acme", "manual"))
	expect("acme/probe; acme/manual; acme/")
	apply(organization("1", "apex"))
	expect("apex/probe; apex/manual; apex/")
	apply(npm("orbit", "moon"))
	expect("orbit/moon; apex/manual; apex/")

	// No reader sees the last name before the deletion.
	apply(pixel("orbit", "last"))
	apply(remove(catalog.KindPixel, "x"))
	expect("orbit/moon; orbit/last; apex/")
	apply(npm("orbit", "mars"))
	apply(remove(catalog.KindPackage, "p"))
	expect("orbit/mars; orbit/last; apex/")

	// This is from a node whose catalog is behind.
	mustWrite(t, s, message(2, &event.Event{ID: [16]byte{4}, Owner: "apex", PackageID: "p", Package: "probe"}))
	expect("orbit/mars; orbit/last; apex/; orbit/mars")
	s = restart(t, s)
	s.Identify(objects.View(), nil)
	expect("orbit/mars; orbit/last; apex/; orbit/mars")
}

func TestChangesOfOwnersUpdateAllNames(t *testing.T) {
	owner, member := &catalog.Membership{Role: catalog.RoleOwner}, &catalog.Membership{Role: catalog.RoleMember}
	for i, c := range []struct {
		change catalog.Change
		all    bool
	}{
		{catalog.Change{Kind: catalog.KindOrganization}, true},
		{catalog.Change{Kind: catalog.KindUser}, true},
		{catalog.Change{Kind: catalog.KindFormerName}, true},
		{catalog.Change{Kind: catalog.KindMembership, Before: owner, After: member}, true},
		{catalog.Change{Kind: catalog.KindMembership, After: owner}, true},
		{catalog.Change{Kind: catalog.KindMembership, Before: member}, false},
	} {
		var s Store
		s.Identify(nil, []catalog.Change{c.change})
		s.Identify(nil, []catalog.Change{{Kind: catalog.KindMembership, After: member}}) // must not undo it
		waiting := s.identities.waiting.Load()
		_, _, all := s.identities.take()
		assert.Equal(t, c.all, all, "change %d: all names are updated", i)
		assert.Equal(t, c.all, waiting, "change %d: readers wait for the update", i)

		if s.identities.waiting.Load() != waiting {
			t.Errorf("change %d: a second reader wouldn't wait for the names that the first one updates", i)
		}
		s.identities.done()
	}
}
