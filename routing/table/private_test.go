package table

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestPrivateRegistries(t *testing.T) {
	image := func(id, registry string, private bool) *catalog.Package {
		return &catalog.Package{ID: id, Owner: "acme", Name: id, Type: catalog.Docker, Image: &catalog.Image{
			Registry: registry, Repository: id, AllowPrivatePulls: private,
		}}
	}
	collection := &catalog.Collection{ID: "c", Owner: "acme", Pattern: "acme/*", Registry: "quay.io", AllowPrivatePulls: true}
	m := new(hostMore)
	count := func(add bool, rules ...*Rule) {
		for _, r := range rules {
			m.countPrivate(r, add)
		}
	}
	rules := []*Rule{
		{Kind: ImageRule, Package: image("a", "ghcr.io", true)},
		{Kind: ImageRule, Package: image("b", "ghcr.io", true)},
		{Kind: ImageRule, Package: image("open", "docker.io", false)},
		{Kind: CollectionRule, Collection: collection},
	}
	check := func(registries ...string) {
		t.Helper()
		h := &Host{more: m}
		var got []string
		for _, r := range h.PrivateRegistries() {
			got = append(got, r.Registry)
		}

		assert.Equal(t, registries, got, "private registries")
		assert.Equal(t, len(registries) > 0, h.HasPrivateImages(), "HasPrivateImages")
	}
	check()
	count(true, rules...)
	check("ghcr.io", "quay.io")
	before := m.private
	count(false, rules[0], rules[3])
	check("ghcr.io")
	count(false, rules[1], rules[2])
	check()
	require.Len(t, before, 2, "registries of the earlier host, after updates")
	assert.Equal(t, 2, before[0].rules, "rules of the earlier host's first registry, after updates")

	p := rules[0].Package.Image
	p.TokenHost, p.PlainHTTP, collection.TokenHost, collection.PlainHTTP = "auth.test", true, "login.test", true
	count(true, rules...)
	if got, want := (&Host{more: m}).PrivateRegistries(), []PrivateRegistry{{"ghcr.io", "auth.test", true}, {"ghcr.io", "", false}, {"quay.io", "login.test", true}}; !slices.Equal(got, want) {
		t.Errorf("private registries (registry, token host, plain HTTP): got %v, want %v", got, want)
	}
}

func TestHasPrivateImagesWithStoredCredentials(t *testing.T) {
	stored := catalog.PrivatePulls{ServeStored: true}
	rules := []*Rule{
		{Kind: ImageRule, Package: &catalog.Package{Image: &catalog.Image{Registry: "ghcr.io", PrivatePulls: stored}}},
		{Kind: CollectionRule, Collection: &catalog.Collection{Registry: "ghcr.io", PrivatePulls: stored}},
	}
	h := &Host{more: new(hostMore)}
	for i, add := range []bool{true, true, false, false} {
		h.more.countPrivate(rules[i%2], add)
		want := i < 3
		assert.Equal(t, want, h.HasPrivateImages(), "step %d: HasPrivateImages", i)
		assert.Nil(t, h.PrivateRegistries(), "step %d: PrivateRegistries", i)
	}
}
