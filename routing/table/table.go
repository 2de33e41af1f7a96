// Package table contains the compiled rules of every host, as an immutable value that requests
// read through one atomic pointer. It is built from a catalog view at the start, and updated in
// small steps after each change. An update shares everything that it doesn't change with the
// previous table.
//
// The files compile*.go build a table, and match*.go serve requests. explain*.go and warnings*.go aren't involved in serving
// requests: they tell people what their rules do.
//
// # Which rule serves a request
//
// The host is matched first; it belongs to one owner. Images and Python projects have paths of their own. Of the other rules, the rule
// with the longest literal prefix is selected. Ties are broken by kind: templates and event paths come first, then regular expressions,
// then catch-alls. Remaining ties go to the rule with more literal characters, then to the rule with fewer variables, then to the older
// rule, and finally to the smaller ID. [Table.Explain] shows this for one URL, and [Table.Conflicts] for the rules of one package.
//
// # Cost
//
// A match needs one allocation, for the location. It uses hashes: of the host's name, of the
// literal segments of templates, and of literals next to variables. Its cost doesn't depend on
// the number of rules of the host or the table, but on the number of their different
// structures; see finder. An update replaces only the pages and buckets on the path to the
// changes.
package table

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Options contain settings that are not in the catalog.
type Options struct {
	// BaseDomain is the suffix of the cluster's own hosts: OWNER.docker.BASE,
	// OWNER.gateway.BASE, static.BASE and BASE itself. Lower case, without port and trailing
	// dot. If empty, these hosts don't exist. The catalog's address replaces [catalog.LocalBase].
	BaseDomain string

	// Reserved reports whether a path belongs to the gateway at its address. It may be nil.
	Reserved func(a *catalog.Address, path string) bool
}

// Table contains the compiled rules of every host for one version of the catalog. It is immutable
// and safe for concurrent use.
type Table struct {
	opts Options
	src  View

	address *catalog.Address // may be nil
	base    string
	former  []string // base domains that the address has replaced

	step  uint64                    // counts the updates since Build
	hosts pages[hostSlot]           // by the hash of their name
	npm   pages[[]*catalog.Package] // packages of type npm by the hash of their name, the oldest first
}

// View contains the methods of [catalog.View] that a table uses.
type View interface {
	Address() *catalog.Address
	Organization(name string) *catalog.Organization
	CurrentName(former string) string
	Package(id string) *catalog.Package
	Packages() iter.Seq[*catalog.Package]
	PackagesOf(owner string) iter.Seq[*catalog.Package]
	Collections() iter.Seq[*catalog.Collection]
	CollectionsOf(owner string) iter.Seq[*catalog.Collection]
	Domains() iter.Seq[*catalog.Domain]
	Installer(owner, domain, name string) *catalog.Package
	RepositoryPackages(kind catalog.Repository, ownerAndDomain ...string) []*catalog.Package
	Pixel(id string) *catalog.Pixel
	Pixels() iter.Seq[*catalog.Pixel]
}

// Build compiles a table from scratch. It only returns an error if the base domain is not a
// normalized name. It omits rules that can't be compiled; see [CheckRoute].
func Build(src View, opts Options) (*Table, error) {
	if !isNormalizedName(opts.BaseDomain) {
		return nil, fmt.Errorf("base domain %q: want a lower-case name without port and trailing dot", opts.BaseDomain)
	}

	a := src.Address()
	c := newChange(&Table{opts: opts, src: src, address: a, base: a.Base(opts.BaseDomain), former: a.FormerBases(opts.BaseDomain)})
	c.addOwnHosts()

	for d := range src.Domains() {
		c.putDomain(d, true)
	}
	for p := range src.Packages() {
		c.putPackage(p, true)
	}
	for col := range src.Collections() {
		c.putCollection(col, true)
	}
	for px := range src.Pixels() {
		c.putPixel(px, true)
	}
	return c.t, nil
}

func isNormalizedName(name string) bool {
	return name == strings.ToLower(name) && name == strings.Trim(name, ".") && !strings.ContainsAny(name, ":/ ")
}

// Update returns the table that results from applying changes to t, which isn't modified. src is the catalog after the changes. The
// cost is proportional to the changes, independent of the catalog's size, except that a change of an owner's variable overrides
// affects every rule of the owner. Nil changes mean that everything may have changed, and the table is built from scratch. That
// also happens when the gateway's address changes.
func (t *Table) Update(src View, changes []catalog.Change) *Table {
	if changes == nil || src.Address().Host() != t.address.Host() {
		n, err := Build(src, t.opts)
		if err != nil {
			return t // the options were checked when t was built
		}
		return n
	}

	c := newChange(t)
	c.t.src = src
	for i := range changes {
		c.apply(&changes[i])
	}
	c.refreshOwners()
	return c.t
}

// claimed returns an owner's host, whether it is served or not, or nil.
func (t *Table) claimed(name, owner string) *Host {
	h := t.hosts.get(nonZero(hashOf(name))).host
	for ; h != nil; h = h.other {
		if h.name == name && h.owner == owner {
			return h
		}
	}
	return nil
}

// Pixel returns a pixel by ID, or nil.
func (t *Table) Pixel(id string) *catalog.Pixel { return t.src.Pixel(id) }

// PackageByID returns a package by ID, or nil.
func (t *Table) PackageByID(id string) *catalog.Package { return t.src.Package(id) }

// Reserves reports whether the gateway itself serves a path on a host, before any route.
func (t *Table) Reserves(host, path string) bool {
	return t.IsAddress(host) && t.opts.Reserved != nil && t.opts.Reserved(t.address, path)
}

// ownHost parses the name of one of the cluster's own hosts. ok is false for other names.
func (t *Table) ownHost(name string) (owner string, kind HostKind, ok bool) {
	base := t.base
	if base == "" {
		return "", 0, false
	}
	if name == base {
		return "", BaseHost, true
	}

	rest, ok := strings.CutSuffix(name, base)
	if !ok || !strings.HasSuffix(rest, ".") {
		return "", 0, false
	}
	rest = rest[:len(rest)-1]
	if rest == "static" {
		return "", StaticHost, true
	}

	owner, label, ok := strings.Cut(rest, ".")
	switch {
	case !ok || owner == "":
		return "", 0, false
	case label == "docker":
		return owner, DockerHost, true
	case label == "gateway":
		return owner, GatewayHost, true
	}
	return "", 0, false
}

// NPM returns an owner's package of type npm by the name in install events, or nil. Without an
// owner, it searches all packages: among several with that name, it returns the oldest, then
// the one with the smallest ID.
func (t *Table) NPM(owner, name string) *catalog.Package {
	return slicesx.Find(t.npm.get(nonZero(hashOf(name))), func(p *catalog.Package) bool {
		ownerFits := owner == "" || p.Owner == owner
		return ownerFits && p.Name == name
	})
}

// Overrides returns an owner's variable overrides, for events without a rule (pixels), or nil. They
// are shared and must not be modified.
func (t *Table) Overrides(owner string) map[string]string {
	return variableOverrides(t.src.Organization(owner))
}

// variableOverrides returns the overrides of an organization, which may be nil.
func variableOverrides(o *catalog.Organization) map[string]string {
	if o == nil {
		return nil
	}
	return o.VariableOverrides
}

// putNPM adds or removes a package of type npm by its name. The lists are short, because names are unique in the npm registry, and
// only operators can reuse a name for a second owner.
func (c *change) putNPM(p *catalog.Package, in bool) {
	if p.Type != catalog.NPM {
		return
	}

	c.t.npm.update(c.t.step, nonZero(hashOf(p.Name)), func(old []*catalog.Package) ([]*catalog.Package, bool) {
		list := slices.DeleteFunc(slices.Clone(old), func(o *catalog.Package) bool { return o.ID == p.ID })
		if in {
			list = append(list, p)
			slices.SortFunc(list, func(a, b *catalog.Package) int {
				return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID))
			})
		}
		return list, len(list) > 0
	})
}
