package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// apply applies operations and the transfers of domains that belong to them.
func (w *transferTest) apply(actor Actor, ops ...Op) error {
	w.Helper()
	ops, from, errs := Transfers(w.store.View(), ops)
	if len(errs) > 0 {
		return Refusal(errs)
	}
	if len(from) != len(ops) {
		w.Errorf("%d operations, but %d entries that say where they come from", len(ops), len(from))
	}
	cmd := command(NewID(), ops...)
	cmd.Actor = actor
	r, changes := w.store.Apply(recoded(w, cmd))
	w.changes = changes
	return r.Err()
}

// transferTest has packages of acme on several domains. kim is an admin of acme and beta.
type transferTest struct {
	*testing.T
	store   *Store
	changes []Change
}

var kim = Actor{Kind: "user", ID: "kim"}

func newTransferTest(t *testing.T) *transferTest {
	w := &transferTest{T: t, store: NewStore()}
	on := func(names ...string) (list []PackageDomain) {
		for _, name := range names {
			list = append(list, PackageDomain{ID: name, Name: name})
		}
		return list
	}
	require.NoError(t, w.apply(operator(),
		Op{User: &User{ID: "kim", Name: "kim"}},
		Op{Organization: &Organization{ID: "acme", Name: "acme"}}, Op{Organization: &Organization{ID: "beta", Name: "beta"}},
		Op{Membership: &Membership{ID: "1", OrganizationID: "acme", UserID: "kim", Role: RoleAdmin}},
		Op{Membership: &Membership{ID: "2", OrganizationID: "beta", UserID: "kim", Role: RoleAdmin}},
		Op{Domain: &Domain{ID: "get", Owner: "acme", Name: "get.acme.test", State: Verified, Code: "code"}},
		Op{Domain: &Domain{ID: "cr", Owner: "acme", Name: "cr.acme.test", State: Asserted}},
		Op{Domain: &Domain{ID: "px", Owner: "acme", Name: "px.acme.test", State: Asserted}},
		Op{Domain: &Domain{ID: "other", Owner: "beta", Name: "cr.acme.test", State: Pending}},
		Op{Package: &Package{ID: "file", Owner: "acme", Name: "cli", Type: File, Domains: on("get.acme.test"), Routes: []Route{{ID: "r", IncomingPath: "/{v}", OutgoingURL: new("https://o.example/{v}"), Domain: "get.acme.test"}}}},
		Op{Package: &Package{ID: "python", Owner: "acme", Name: "skates", Type: Python, Domains: on("get.acme.test"), Index: &PythonProject{Project: "skates", RepositoryURL: "http://pypi.acme.test/simple/", PlainHTTP: true}}},
		Op{Package: &Package{ID: "image", Owner: "acme", Name: "acme/app", Type: Docker, Domains: on("cr.acme.test"), Image: &Image{Registry: "ghcr.io", Repository: "acme/app", PlainHTTP: true}}},
		Op{Package: &Package{ID: "twin", Owner: "acme", Name: "twin", Type: Docker, Image: &Image{Registry: "ghcr.io", Repository: "acme/app"}}},
		Op{Collection: &Collection{ID: "all", Owner: "acme", Pattern: "acme/*", Registry: "ghcr.io", Domain: "cr.acme.test"}},
		Op{Pixel: &Pixel{ID: "home", Owner: "acme", Name: "home", Domains: []string{"px.acme.test"}}},
	))
	return w
}

// moved returns an operation that moves an object to beta and changes nothing else.
func (w *transferTest) moved(id string) Op {
	v := w.store.View()
	switch {
	case v.Package(id) != nil:
		p := *v.Package(id)
		p.Owner = "beta"
		return Op{Package: &p, IfVersion: &p.Version}
	case v.Pixel(id) != nil:
		p := *v.Pixel(id)
		p.Owner = "beta"
		return Op{Pixel: &p, IfVersion: &p.Version}
	}
	c := *v.Collection(id)
	c.Owner = "beta"
	return Op{Collection: &c, IfVersion: &c.Version}
}

func TestDomainsMoveWithTheirPackages(t *testing.T) {
	w := newTransferTest(t)
	before := *w.store.View().Package("file")
	require.NoError(t, w.apply(kim, w.moved("file"), w.moved("python"), w.moved("image"), w.moved("all"), w.moved("home")))

	v := w.store.View()
	for _, id := range []string{"get", "cr", "px"} {
		d := v.Domain(id)
		assert.Equal(t, "beta", d.Owner, "owner of the domain %s", id)
		assert.True(t, d.State.Serves(), "the domain %s serves; its state is %s", id, d.State)
		assert.Equal(t, "acme", d.ClaimedAs, "owner in the TXT record of the domain %s", id)
	}

	after := *v.Package("file")
	assert.Equal(t, "beta", after.Owner, "owner of the moved package")
	assert.WithinDuration(t, before.CreatedAt, after.CreatedAt, 0, "creation time of the moved package")
	assert.Equal(t, before.Domains, after.Domains, "domains of the moved package")
	assert.Equal(t, "r", after.Routes[0].ID, "ID of the moved route")
	assert.Equal(t, "get.acme.test", after.Routes[0].Domain, "domain of the moved route")

	p := v.Package("image")
	assert.Equal(t, "acme/app", p.Image.PublicName(), "public name of the moved image")
	assert.True(t, p.Image.PlainHTTP, "the moved image still uses plain HTTP")
	assert.Equal(t, "skates", v.Package("python").Index.Project, "project of the moved Python package")
	assert.Equal(t, "acme/*", v.Collection("all").Pattern, "pattern of the moved collection")

	for _, ch := range w.changes {
		if p, ok := ch.After.(*Package); ok && p.Owner != "beta" {
			t.Errorf("the changes include an intermediate step: %+v", p)
		}
	}
}

func TestDomainInUseByOtherPackagesIsNotMoved(t *testing.T) {
	for id, want := range map[string]string{"file": "also serves package acme/skates", "all": "also serves package acme/acme/app"} {
		w := newTransferTest(t)
		err := w.apply(kim, w.moved(id))
		assert.ErrorContains(t, err, want, "moving %q alone", id)
		assert.ErrorContains(t, err, "leave the domain out", "moving %q alone", id)

		// The suggested remedy works.
		without := w.moved(id)
		if without.Package != nil {
			without.Package.Domains, without.Package.Routes = nil, nil
		} else {
			without.Collection.Domain = ""
		}
		if err := w.apply(kim, without); err != nil {
			t.Errorf("%s without the domain: %v", id, err)
		}
	}
}

func TestMovingADomainNeedsRightsForBothOwners(t *testing.T) {
	w := newTransferTest(t)
	require.NoError(t, w.apply(operator(), Op{Delete: &Ref{Kind: KindMembership, ID: "1"}}))
	err := w.apply(kim, w.moved("home"))
	assert.Error(t, err, "transfer by an admin of the new owner only")
	assert.Equal(t, "acme", w.store.View().Domain("px").Owner, "owner of the domain after the refused transfer")
}

func TestObjectsCanSwapTheirNames(t *testing.T) {
	w := newTransferTest(t)
	named := func(a, b string) []Op {
		return []Op{
			put(&Package{ID: "a", Owner: "acme", Name: a, Type: File, Routes: []Route{{ID: "r", IncomingPath: "/"}}}),
			put(&Package{ID: "b", Owner: "acme", Name: b, Type: File, Routes: []Route{{ID: "r", IncomingPath: "/"}}}),
			{Pixel: &Pixel{ID: "a", Owner: "acme", Name: a}},
			{Pixel: &Pixel{ID: "b", Owner: "acme", Name: b}},
		}
	}
	mustApply(t, w.store, named("x", "y")...)
	ops, from, errs := Transfers(w.store.View(), named("y", "x"))
	r, _ := w.store.Apply(NewCommand(testTime.Add(time.Hour), kim, ops...))
	require.Empty(t, errs, "errors of the transfers")
	require.NoError(t, r.Err())
	require.Equal(t, []int{1, 3, 0, 1, 2, 3}, from, "index of the original operation for each completed one")

	v := w.store.View()
	assert.Equal(t, "x", v.Package("b").Name, "name of the package b after the swap")
	assert.Equal(t, "x", v.Pixel("b").Name, "name of the pixel b after the swap")
	assert.WithinDuration(t, testTime, v.Package("b").Routes[0].CreatedAt, 0, "creation time of a route after the swap")
}

func TestTransferIsRefused(t *testing.T) {
	pixel := func(owner, domain string) Op {
		return Op{Pixel: &Pixel{ID: "x", Owner: owner, Name: "x", Domains: []string{domain}}}
	}
	for want, tt := range map[string]struct {
		meanwhile Op
		ids       []string
	}{
		"also serves pixel acme/x":           {pixel("acme", "px.acme.test"), []string{"home"}},
		"also serves collection acme/acme/*": {org("unrelated"), []string{"image"}},
		"beta has added cr.acme.test too":    {pixel("beta", "cr.acme.test"), []string{"image", "all"}},
		"it was changed in the meantime":     {Op{Pixel: &Pixel{ID: "home", Owner: "acme", Name: "new", Domains: []string{"px.acme.test"}}}, []string{"home"}},
	} {
		w := newTransferTest(t)
		var ops []Op
		for _, id := range tt.ids {
			ops = append(ops, w.moved(id))
		}
		mustApply(t, w.store, tt.meanwhile)
		assert.ErrorContains(t, w.apply(kim, ops...), want)
	}
}

// The TXT record has the name of the owner who created it.
func TestDomainKeepsTheNameThatItWasClaimedWith(t *testing.T) {
	w := newTransferTest(t)
	for _, name := range []string{"apex", "zenith"} {
		mustApply(t, w.store, Op{Organization: &Organization{ID: "acme", Name: name}})
	}
	require.NoError(t, w.apply(kim, w.moved("home")))
	assert.Equal(t, "acme", w.store.View().Domain("px").ClaimedAs, "owner in the TXT record after two renames and a transfer")
}

func TestTransferTakesOnlyDomainsThatWereUsed(t *testing.T) {
	w := newTransferTest(t)
	op := w.moved("home")
	op.Pixel.Domains = []string{"cr.acme.test"} // which beta has claimed, too
	require.NoError(t, w.apply(kim, op))
	v := w.store.View()
	assert.Equal(t, "acme", v.Domain("cr").Owner, "owner of the domain that the pixel starts to use")
	assert.Equal(t, "acme", v.Domain("px").Owner, "owner of the domain that the pixel stops using")
}
