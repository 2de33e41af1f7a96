package catalog

import (
	"testing"
)

// withOwnDomain returns a store in which acme has a domain, and a package that could be served there.
func withOwnDomain(t *testing.T) (*Store, *Package) {
	t.Helper()
	s := NewStore()
	mustApply(t, s, org("acme"), Op{Domain: &Domain{ID: "d", Owner: "acme", Name: "get.acme.test", State: Asserted}})
	return s, &Package{ID: "p", Owner: "acme", Name: "rocket", Type: File, Domains: []PackageDomain{{ID: "d", Name: "get.acme.test"}}}
}

func TestListedDefaultHostFollowsARenameAndARestore(t *testing.T) {
	s, p := withOwnDomain(t)
	p.ListsDefaultHost, p.Installer = true, &Installer{}
	mustApply(t, s, Op{Package: p})
	mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "globex"}})

	v := restored(t, s).View()
	if v.Installer("globex", "", "") == nil {
		t.Error("the default host has no installer")
	}
	for name, want := range map[string]bool{
		DefaultHostWord: true, "globex.gateway.b.test": true, "acme.gateway.b.test": true,
		"globex.docker.b.test": false, "other.gateway.b.test": false, "get.acme.test": false,
	} {
		if got := v.MeansDefaultHost(v.Package("p"), name, "b.test"); got != want {
			t.Errorf("%s means the default host: got %t, want %t", name, got, want)
		}
	}
}

func TestImagesConflictOnAListedDefaultHost(t *testing.T) {
	s, p := withOwnDomain(t)
	p.Type, p.Image = Docker, &Image{Registry: "r.test", Repository: "acme/rocket"}
	mustApply(t, s, Op{Package: p}, Op{Package: &Package{ID: "q", Owner: "acme", Name: "other", Type: Docker, Image: p.Image}})

	p.ListsDefaultHost = true
	refuse(t, s, []Code{CodePackageIsConflicting}, Op{Package: p})
}

func TestAdminsOfOnePackageCannotListItsDefaultHost(t *testing.T) {
	s, p := withOwnDomain(t)
	mustApply(t, s, Op{Package: p}, Op{User: &User{ID: "u", Name: "kim"}}, Op{Permission: s.View().NewPermission("x", p, "u", RoleAdmin)})

	p.ListsDefaultHost = true
	r := applyAs(t, s, Actor{Kind: "user", ID: "u"}, Op{Package: p})
	assertFirstCode(t, CodeForbidden, r.Errors)
}

func TestWordForTheDefaultHostIsNoDomain(t *testing.T) {
	if name, err := CanonicalDomain(DefaultHostWord); err == nil {
		t.Errorf("got the domain %s", name)
	}
}
