package table

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// fakeSource is a catalog without validation.
type fakeSource struct {
	address     *catalog.Address
	orgs        map[string]*catalog.Organization
	packages    map[string]*catalog.Package
	domains     map[string]*catalog.Domain
	collections map[string]*catalog.Collection
	pixels      map[string]*catalog.Pixel
	former      map[string]string // current names by former ones
}

func newFakeSource() *fakeSource {
	return &fakeSource{
		orgs:        map[string]*catalog.Organization{},
		packages:    map[string]*catalog.Package{},
		domains:     map[string]*catalog.Domain{},
		collections: map[string]*catalog.Collection{},
		pixels:      map[string]*catalog.Pixel{},
	}
}

func (f *fakeSource) clone() *fakeSource {
	return &fakeSource{f.address, maps.Clone(f.orgs), maps.Clone(f.packages), maps.Clone(f.domains), maps.Clone(f.collections), maps.Clone(f.pixels), f.former}
}

func sorted[V any](m map[string]V) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, k := range slices.SortedFunc(maps.Keys(m), cmp.Compare[string]) {
			if !yield(m[k]) {
				return
			}
		}
	}
}

func filter[V any](seq iter.Seq[V], keep func(V) bool) iter.Seq[V] {
	return func(yield func(V) bool) {
		for v := range seq {
			if keep(v) && !yield(v) {
				return
			}
		}
	}
}

func (f *fakeSource) Organization(name string) *catalog.Organization { return f.orgs[name] }
func (f *fakeSource) CurrentName(former string) string               { return f.former[former] }
func (f *fakeSource) Package(id string) *catalog.Package             { return f.packages[id] }
func (f *fakeSource) Packages() iter.Seq[*catalog.Package]           { return sorted(f.packages) }
func (f *fakeSource) Collections() iter.Seq[*catalog.Collection]     { return sorted(f.collections) }
func (f *fakeSource) Domains() iter.Seq[*catalog.Domain]             { return sorted(f.domains) }

func (f *fakeSource) RepositoryPackages(kind catalog.Repository, at ...string) []*catalog.Package {
	return slices.Collect(filter(f.PackagesOf(at[0]), func(p *catalog.Package) bool {
		return slices.Contains(p.Repositories(), kind) && slices.Contains(p.DomainNames(), at[1])
	}))
}

func (f *fakeSource) Installer(owner, domain, name string) *catalog.Package {
	for p := range f.PackagesOf(owner) {
		if p.Installer != nil && slices.Contains(p.DomainNames(), domain) && (name == "" || name == p.Name) {
			return p
		}
	}
	return nil
}

func (f *fakeSource) Address() *catalog.Address        { return f.address }
func (f *fakeSource) Pixel(id string) *catalog.Pixel   { return f.pixels[id] }
func (f *fakeSource) Pixels() iter.Seq[*catalog.Pixel] { return sorted(f.pixels) }

func (f *fakeSource) PackagesOf(owner string) iter.Seq[*catalog.Package] {
	return filter(f.Packages(), func(p *catalog.Package) bool { return p.Owner == owner })
}

func (f *fakeSource) CollectionsOf(owner string) iter.Seq[*catalog.Collection] {
	return filter(f.Collections(), func(c *catalog.Collection) bool { return c.Owner == owner })
}

// day returns a time of creation. A larger n is later.
func day(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }

// addDomain adds a domain that its owner may serve.
func (f *fakeSource) addDomain(owner, name string) *fakeSource {
	id := owner + "@" + name
	f.domains[id] = &catalog.Domain{ID: id, Name: name, Owner: owner, State: catalog.Asserted}
	return f
}

func (f *fakeSource) add(p *catalog.Package) *fakeSource {
	f.packages[p.ID] = p
	return f
}

// file returns a file package of acme, served on domains or, without any, on the owner's host.
func file(id string, routes []catalog.Route, domains ...string) *catalog.Package {
	p := &catalog.Package{ID: id, Owner: "acme", Name: id, Type: catalog.File, Routes: routes}
	p.CreatedAt = day(1)
	for _, d := range domains {
		p.Domains = append(p.Domains, catalog.PackageDomain{ID: id + "@" + d, Name: d})
	}
	for i := range p.Routes {
		if p.Routes[i].ID == "" {
			p.Routes[i].ID = fmt.Sprintf("%s-%d", id, i)
		}
	}
	return p
}

// image returns a package of acme that serves acme/NAME of r.test as name.
func image(name string, domains ...string) *catalog.Package {
	p := file(name, nil, domains...)
	p.Type, p.Image = catalog.Docker, &catalog.Image{Name: name, Repository: "acme/" + name, Registry: "r.test"}
	return p
}

// route returns a template route. More than one outgoing URL are failover origins.
func route(incoming string, outgoing ...string) catalog.Route {
	r := catalog.Route{IncomingPath: incoming, CreatedAt: day(2)}
	if len(outgoing) > 0 {
		r.OutgoingURL, r.FailoverOrigins = &outgoing[0], outgoing[1:]
	}
	return r
}

func catchAll(incoming string, outgoing ...string) catalog.Route {
	return kind(catalog.CatchAllRoute, route(incoming, outgoing...))
}

func regexpRoute(incoming string, outgoing ...string) catalog.Route {
	return kind(catalog.RegexpRoute, route(incoming, outgoing...))
}

func kind(k catalog.RouteKind, r catalog.Route) catalog.Route {
	r.Kind = k
	return r
}

func routes(r ...catalog.Route) []catalog.Route { return r }

// build returns a table with the base domain base.test.
func build(t rapid.TB, src View) *Table {
	t.Helper()
	tab, err := Build(src, Options{BaseDomain: "base.test"})
	require.NoError(t, err)
	return tab
}

// mustBuild is [build] for a source whose routes must all be valid.
func mustBuild(t testing.TB, src View) *Table {
	t.Helper()
	for p := range src.Packages() {
		for i := range p.Routes {
			if errs := CheckRoute(p.Type, &p.Routes[i]); errs != nil {
				t.Fatalf("package %s: %v", p.ID, errs)
			}
		}
	}
	return build(t, src)
}

// get matches a request and returns its location, "200" for a route without an outgoing URL,
// or "" if no route matches.
func get(t testing.TB, tab *Table, host, path, query string) (string, *Match) {
	t.Helper()
	h := tab.Host(host)
	m := new(Match)
	if h == nil || !h.Match(path, query, m) {
		return "", m
	}
	if m.Origins() == 0 {
		return "200", m
	}
	location, _, err := m.Location(0)
	if err != nil {
		return err.Error(), m
	}
	return location, m
}

// fakeSlice is a source with ordered packages, for large catalogs.
type fakeSlice struct {
	fakeSource
	packages []*catalog.Package
	domains  []*catalog.Domain
}

func (f *fakeSlice) Packages() iter.Seq[*catalog.Package] { return slices.Values(f.packages) }
func (f *fakeSlice) Domains() iter.Seq[*catalog.Domain]   { return slices.Values(f.domains) }
