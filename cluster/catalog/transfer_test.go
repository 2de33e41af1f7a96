package catalog

import (
	"slices"
	"strings"
	"testing"
	"time"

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
		Op{Package: &Package{ID: "file", Owner: "acme", Name: "cli", Type: File, Domains: on("get.acme.test"), Routes: []Route{{ID: "r", IncomingPath: "/{v}", OutgoingURL: ptr("https://o.example/{v}"), Domain: "get.acme.test"}}}},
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
		if d := v.Domain(id); d.Owner != "beta" || !d.State.Serves() || d.ClaimedAs != "acme" {
			t.Errorf("got %+v, want a domain of beta", d)
		}
	}
	after := *v.Package("file")
	if after.Owner != "beta" || !after.CreatedAt.Equal(before.CreatedAt) || !slices.Equal(after.Domains, before.Domains) || !slices.Equal([]string{after.Routes[0].ID, after.Routes[0].Domain}, []string{"r", "get.acme.test"}) {
		t.Errorf("got %+v", after)
	}
	if p := v.Package("image"); p.Image.PublicName() != "acme/app" || !p.Image.PlainHTTP || v.Package("python").Index.Project != "skates" || v.Collection("all").Pattern != "acme/*" {
		t.Errorf("moved objects have changed; the image is %+v", p.Image)
	}
	for _, ch := range w.changes {
		if p, ok := ch.After.(*Package); ok && p.Owner != "beta" {
			t.Errorf("the changes include an intermediate step: %+v", p)
		}
	}
}

func TestDomainInUseByOtherPackagesIsNotMoved(t *testing.T) {
	for id, want := range map[string]string{"file": "also serves package acme/skates", "all": "also serves package acme/acme/app"} {
		w := newTransferTest(t)
		if err := w.apply(kim, w.moved(id)); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "leave the domain out") {
			t.Errorf("%s: %v", id, err)
		}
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
	if err := w.apply(kim, w.moved("home")); err == nil || w.store.View().Domain("px").Owner != "acme" {
		t.Errorf("moved by an admin of the new owner only: %v", err)
	}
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
	if len(errs) > 0 || r.Err() != nil || !slices.Equal(from, []int{1, 3, 0, 1, 2, 3}) {
		t.Fatalf("got %v, %v, and operations from %d", errs, r.Err(), from)
	}
	if v := w.store.View(); v.Package("b").Name != "x" || v.Pixel("b").Name != "x" || !v.Package("b").Routes[0].CreatedAt.Equal(testTime) {
		t.Errorf("got %+v and %+v", v.Package("b"), v.Pixel("b"))
	}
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
		if err := w.apply(kim, ops...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The TXT record has the name of the owner who created it.
func TestDomainKeepsTheNameThatItWasClaimedWith(t *testing.T) {
	w := newTransferTest(t)
	for _, name := range []string{"apex", "zenith"} {
		mustApply(t, w.store, Op{Organization: &Organization{ID: "acme", Name: name}})
	}
	if err := w.apply(kim, w.moved("home")); err != nil || w.store.View().Domain("px").ClaimedAs != "acme" {
		t.Errorf("got %+v, %v", w.store.View().Domain("px"), err)
	}
}

func TestTransferTakesOnlyDomainsThatWereUsed(t *testing.T) {
	w := newTransferTest(t)
	op := w.moved("home")
	op.Pixel.Domains = []string{"cr.acme.test"} // which beta has claimed, too
	require.NoError(t, w.apply(kim, op))
	if v := w.store.View(); v.Domain("cr").Owner != "acme" || v.Domain("px").Owner != "acme" {
		t.Errorf("got %+v and %+v, want domains of acme", v.Domain("cr"), v.Domain("px"))
	}
}
