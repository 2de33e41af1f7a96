package table

import (
	"maps"
	"math"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// change derives a new table from an existing table. It modifies the parts that it created itself, and copies other parts first.
// Each part records the number of the step that created it.
type change struct {
	t *Table

	// The last result of [change.overridesOf]. One is enough, because packages are sorted by owner.
	cached    bool
	owner     string
	overrides map[string]string

	stale map[string]bool // owners whose overrides changed
}

func newChange(t *Table) *change {
	n := *t
	n.step++
	return &change{t: &n}
}

// apply replaces an object with its new version. The order of changes doesn't matter, because data
// that depends on other objects, such as the owner of a domain, is a flag of the host.
func (c *change) apply(ch *catalog.Change) {
	switch ch.Kind {
	case catalog.KindPackage:
		replace(ch, c.putPackage)
	case catalog.KindCollection:
		replace(ch, c.putCollection)
	case catalog.KindDomain:
		replace(ch, c.putDomain)
	case catalog.KindPixel:
		replace(ch, c.putPixel)
	case catalog.KindOrganization:
		c.markStale(object[catalog.Organization](ch.Before), object[catalog.Organization](ch.After))
	}
}

// markStale marks an organization for [change.refreshOwners] if its name or its overrides have changed. Both versions may be nil.
func (c *change) markStale(before, after *catalog.Organization) {
	renamed := before != nil && after != nil && before.Name != after.Name
	if !renamed && maps.Equal(variableOverrides(before), variableOverrides(after)) {
		return
	}

	if c.stale == nil {
		c.stale = make(map[string]bool)
	}
	for _, o := range []*catalog.Organization{before, after} {
		if o != nil {
			c.stale[o.Name] = true
		}
	}
	c.cached = false
}

// replace removes the old version of a changed object, and adds the new version.
func replace[T any](ch *catalog.Change, put func(o *T, in bool)) {
	before, after := object[T](ch.Before), object[T](ch.After)
	if before != nil {
		put(before, false)
	}
	if after != nil {
		put(after, true)
	}
}

// object returns a changed object, or nil if it didn't exist.
func object[T any](v any) *T {
	p, _ := v.(*T)
	return p
}

// refreshOwners recompiles the rules of the owners in c.stale, so that they use the current variable overrides.
func (c *change) refreshOwners() {
	for owner := range c.stale {
		for p := range c.t.src.PackagesOf(owner) {
			c.putPackage(p, false)
			c.putPackage(p, true)
		}
		for col := range c.t.src.CollectionsOf(owner) {
			c.putCollection(col, false)
			c.putCollection(col, true)
		}
	}
}

// overridesOf returns an owner's variable overrides. All its rules share the map.
func (c *change) overridesOf(owner string) map[string]string {
	if c.cached && c.owner == owner {
		return c.overrides
	}

	c.cached = true
	c.owner = owner
	c.overrides = c.t.Overrides(owner)
	if len(c.overrides) == 0 {
		c.overrides = nil
	}
	return c.overrides
}

// addOwnHosts creates the hosts that exist without rules.
func (c *change) addOwnHosts() {
	base := c.t.base
	if base == "" {
		return
	}

	if !c.t.IsAddress(base) { // an owner's rules may be served at the gateway's address, and a base host would hide them
		c.edit(base, "", func(*Host) {})
	}
	c.edit("static."+base, "", func(*Host) {})
}

// edit lets f modify an owner's host. The host is created if necessary, and deleted if it is
// empty afterwards.
func (c *change) edit(name, owner string, f func(*Host)) {
	c.t.hosts.update(c.t.step, nonZero(hashOf(name)), func(s hostSlot) (hostSlot, bool) {
		s = hostSlot{host: c.editList(s.host, name, owner, f)}
		if s.host != nil {
			s.patterns = s.host.patterns
		}
		return s, s.host != nil
	})
}

// editList is [change.edit] for a list of hosts with the same hash, which usually have the same name. The hosts that precede the
// modified host in the list are copied too.
func (c *change) editList(old *Host, name, owner string, f func(*Host)) (head *Host) {
	link := &head
	h := old
	for ; h != nil && h.sortsBefore(name, owner); h = h.other {
		n := h.edit(c.t.step)
		*link = n
		link = &n.other
	}

	var next *Host
	if h != nil && h.name == name && h.owner == owner {
		next = h.other
		h = h.edit(c.t.step)
	} else {
		next = h
		h = c.newHost(name, owner)
	}

	f(h)
	if h.empty() {
		*link = next
	} else {
		h.other = next
		*link = h
	}
	return head
}

func (h *Host) sortsBefore(name, owner string) bool {
	if h.name != name {
		return h.name < name
	}
	return h.owner < owner
}

// newHost returns a host without rules. The cluster's own names don't have to be verified.
func (c *change) newHost(name, owner string) *Host {
	h := &Host{step: c.t.step, name: name, owner: owner}
	if len(name) <= len(h.short) {
		h.length = uint8(copy(h.short[:], name))
	}
	if o, kind, ok := c.t.ownHost(name); ok && o == owner {
		h.kind = kind
		h.serves = true
	}
	return h
}

// edit returns a host that a step may modify: h if the step has created it, or else a copy.
func (h *Host) edit(step uint64) *Host {
	if h.step == step {
		return h
	}

	n := *h
	n.step = step
	if n.more != nil {
		more := *n.more
		n.more = &more
	}
	return &n
}

// putDomain adds or removes an owner's claim on a name. Only an operator can assign names below the base domain. Nobody can assign
// static.BASE, nor BASE itself, unless BASE is the gateway's address.
func (c *change) putDomain(d *catalog.Domain, in bool) {
	serves := in && d.State.Serves()
	if owner, kind, ok := c.t.ownHost(d.Name); ok && !c.t.IsAddress(d.Name) {
		if owner == d.Owner || kind == StaticHost || kind == BaseHost {
			return
		}
		serves = in && d.State == catalog.Asserted
	}

	c.edit(d.Name, d.Owner, func(h *Host) {
		h.serves = serves
		h.pointsAway = serves && d.State == catalog.Ready
		h.hsts = 0
		if serves {
			h.hsts = d.HSTS
		}
	})
}

// delta returns 1 if an object is added, and -1 if it is removed.
func delta(in bool) int32 {
	if in {
		return 1
	}
	return -1
}

// putPixel updates the pixel count of the host at each of the pixel's custom domains.
func (c *change) putPixel(px *catalog.Pixel, in bool) {
	for _, name := range px.Domains {
		c.edit(name, px.Owner, func(h *Host) { h.pixels += delta(in) })
	}
}

// hostsOf calls f with the names of the hosts that serve a package.
func (c *change) hostsOf(p *catalog.Package, f func(name string)) {
	for i := range p.Domains {
		f(p.Domains[i].Name)
	}
	if !p.UsesDefaultHost() || c.t.base == "" {
		return
	}

	// A custom domain that was added under an earlier base domain may equal the default host.
	name := p.DefaultHost(c.t.base)
	if !slices.ContainsFunc(p.Domains, func(d catalog.PackageDomain) bool { return d.Name == name }) {
		f(name)
	}
}

// putPackage adds or removes the rules and built-in paths of a package at each of its hosts.
func (c *change) putPackage(p *catalog.Package, in bool) {
	c.putNPM(p, in)

	rules := compilePackage(p, c.overridesOf(p.Owner))
	builtIns := builtInKeys(p)
	if len(rules) == 0 && len(builtIns) == 0 {
		return
	}

	c.hostsOf(p, func(name string) {
		c.edit(name, p.Owner, func(h *Host) {
			for _, r := range rules {
				if r.at(name) {
					h.put(c.t.step, r, in)
				}
			}
			for _, key := range builtIns {
				h.countBuiltIn(c.t.step, key, in)
			}
		})
	})
}

// at reports whether a rule applies to a host.
func (r *Rule) at(name string) bool {
	switch {
	case r.Route != nil:
		return r.Route.Domain == "" || r.Route.Domain == name
	case r.Kind == PythonRule && r.Package.Index.RepositoryURL == "":
		for i := range r.Package.Index.Files {
			domain := r.Package.Index.Files[i].Domain
			if domain == "" || domain == name {
				return true
			}
		}
		return len(r.Package.Index.Files) == 0
	}
	return true
}

func (c *change) putCollection(col *catalog.Collection, in bool) {
	pattern, err := parseImagePattern(col.Pattern)
	if err != nil {
		return // refused by [CheckPattern]
	}

	name := col.Domain
	if name == "" {
		if c.t.base == "" {
			return
		}
		name = col.Owner + ".docker." + c.t.base
	}

	r := &Rule{
		Kind: CollectionRule, Collection: col, Overrides: c.overridesOf(col.Owner),
		rank: pattern.specificity(), rest: &restRule{key: pattern.prefix, image: pattern},
	}
	c.edit(name, col.Owner, func(h *Host) { h.put(c.t.step, r, in) })
}

// put adds the rule if "in" is true, and removes it otherwise. The host must have been created in this step; see [Host.edit].
func (h *Host) put(step uint64, r *Rule, in bool) {
	if r.pattern != nil {
		if in {
			h.patterns = h.patterns.insert(step, r.pattern, 0)
		} else {
			h.patterns = h.patterns.remove(step, r.pattern)
		}
		return
	}

	if h.more == nil {
		h.more = new(hostMore)
	}
	m := h.more
	m.countPrivate(r, in)

	m.named.update(step, hashOfKey(r.Kind, r.key()), func(old []*Rule) ([]*Rule, bool) {
		rules := slices.DeleteFunc(slices.Clone(old), r.same)
		if in {
			i, _ := slices.BinarySearchFunc(rules, r, (*Rule).compare)
			rules = slices.Insert(rules, i, r)
		}
		m.counts[r.Kind] += int32(len(rules) - len(old))
		return rules, len(rules) > 0
	})
}

// compilePackage compiles the rules of a package. It leaves out those that [CheckRoute] would
// reject, because one bad rule must not stop the others.
func compilePackage(p *catalog.Package, overrides map[string]string) []*Rule {
	rules := make([]*Rule, 0, len(p.Routes)+1)
	for i := range p.Routes {
		r, errs := compileRoute(p.Type, &p.Routes[i])
		if errs != nil {
			continue
		}

		r.ord = uint16(min(i, math.MaxUint16))
		if p.FirstMatch {
			r.ordered = true
			r.more().earlier = slices.Clip(rules)
		}
		rules = append(rules, r)
	}

	if p.Image != nil {
		rules = append(rules, &Rule{Kind: ImageRule, rest: &restRule{key: p.Image.PublicName()}})
	}
	if p.Index != nil {
		rules = append(rules, &Rule{Kind: PythonRule, rest: &restRule{key: p.Index.Project}})
	}

	for _, r := range rules {
		r.Package, r.Overrides = p, overrides
		if r.HasPlatformURLs() {
			for _, own := range r.rest.byPlatform {
				own.Package, own.Overrides, own.ord = p, overrides, r.ord
			}
		}
	}

	markPolled(rules)
	return rules
}
