package document

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// desiredClaim is a claim that the document needs.
type desiredClaim struct {
	claim
	state catalog.DomainState // if empty, it stays; for a new claim, the actor's permissions decide
	hsts  *int64              // nil if unchanged
	pos   *Position
	field string
}

// requireClaim records that the object of a step is served on a domain, which requires a claim. No claim is
// planned for an invalid name; the catalog rejects the object.
func (p *planner) requireClaim(s *step, domain, field string) {
	c := claim{s.owner, domain}
	s.claims = append(s.claims, c)
	if p.claims[c] != nil || domain == "" {
		return
	}

	canonical, err := catalog.CanonicalDomain(domain)
	if err != nil || canonical != domain {
		return
	}

	w := p.ensureClaim(c)
	w.pos, w.field = s.pos, field
}

// ensureClaim returns a desired claim, and adds it if it is new.
func (p *planner) ensureClaim(c claim) *desiredClaim {
	w := p.claims[c]
	if w == nil {
		w = &desiredClaim{claim: c}
		p.claims[c] = w
		p.claimList = append(p.claimList, w)
	}
	return w
}

// planDomains plans the claims. It runs after the objects that are served on domains, because a domain's own entry is more
// detailed than a reference to the domain, and overrides it.
func (p *planner) planDomains() {
	for _, d := range p.doc.Domains {
		owner := p.addOwner(d.Owner, &d.Position)
		if owner == "" || d.Name == "" {
			continue
		}

		unique := p.register(&d.Position, "name", "domain", owner, d.Name)
		if !unique {
			continue
		}

		w := p.ensureClaim(claim{owner, d.Name})
		w.state = d.State
		if !d.omitsHSTS {
			w.hsts = &d.HSTS
		}
		w.pos, w.field = &d.Position, ""
	}

	for _, w := range p.claimList {
		p.planClaim(w)
	}
}

func (p *planner) planClaim(w *desiredClaim) {
	current := p.view.Claim(w.owner, w.name)
	if current != nil {
		p.keep(catalog.KindDomain, current.ID)
	}

	if moved, ok := p.moved[w.claim]; ok {
		p.keep(catalog.KindDomain, moved.ID)
		if w.hsts != nil && *w.hsts != moved.HSTS {
			p.report(w.pos, "hsts", "can't change while the domain gets another owner", "leave it as it is, and change it afterwards")
		}
		return
	}

	desired := p.desiredDomain(w, current)
	if w.hsts != nil {
		desired.HSTS = *w.hsts
	}
	p.put(catalog.Op{Domain: &desired}, domainName(&desired), current, &desired, desired.Version, step{pos: w.pos, field: w.field, owner: w.owner})
}

// desiredDomain returns a claim in the state that the plan gives it. current may be nil.
func (p *planner) desiredDomain(w *desiredClaim, current *catalog.Domain) catalog.Domain {
	if current != nil {
		// Only state: asserted skips the DNS check of an existing claim. Otherwise, any file that an operator applies would serve
		// the domain, and a certificate would be ordered before the DNS name points to the gateway.
		desired := *current
		if w.state == catalog.Asserted && !current.State.Established() {
			desired.State = catalog.Asserted
		}
		return desired
	}

	defaultState := catalog.Pending
	if p.trusted {
		defaultState = catalog.Asserted
	}

	desired := catalog.Domain{ID: p.opts.NewID(), Name: w.name, Owner: w.owner, State: cmp.Or(w.state, defaultState)}
	if desired.State == catalog.Pending {
		desired.Code = p.opts.NewID()
	}
	return desired
}

// prune deletes the objects of the document's owners that are not in the document.
func (p *planner) prune() {
	for _, owner := range slices.Sorted(maps.Keys(p.owners)) {
		for x := range p.view.PixelsOf(owner) {
			p.drop(catalog.KindPixel, x.ID, owner+"/"+x.Name, x, x.Version)
		}
		for c := range p.view.CollectionsOf(owner) {
			p.drop(catalog.KindCollection, c.ID, collectionName(c), c, c.Version)
		}

		p.prunePackages(owner) // before the domains, some of which it keeps
		for d := range p.view.DomainsOf(owner) {
			p.drop(catalog.KindDomain, d.ID, domainName(d), d, d.Version)
		}
	}
}

// maxNamed is the number of organizations that a warning names.
const maxNamed = 100

// warnOfOmittedOrganizations names the organizations whose packages aren't pruned because no file mentions them. Their files may have
// been deleted. But they may also be managed on the pages, so they stay.
func (p *planner) warnOfOmittedOrganizations() {
	if !p.opts.IsFolder || p.opts.Owns != nil {
		return
	}

	var omitted []string
	for org := range p.view.Organizations() {
		if !p.owners[org.Name] && p.keepsPackages(org.Name) {
			omitted = append(omitted, org.Name)
		}
	}
	if len(omitted) > 0 {
		slices.Sort(omitted)
		p.warn("no file mentions these organizations, so their packages stay: %s; to delete the packages of one, list it under organizations without them",
			text.Some(omitted, maxNamed))
	}
}

// keepsPackages reports whether an owner has a package that the document doesn't transfer to another owner.
func (p *planner) keepsPackages(owner string) bool {
	for k := range p.view.PackagesOf(owner) {
		if p.packagesByID[k.ID] == nil {
			return true
		}
	}
	return false
}

// prunePackages deletes an owner's packages that are not in the document. It keeps packages that one of the document's
// collections may have created, and their claims.
func (p *planner) prunePackages(owner string) {
	for k := range p.view.PackagesOf(owner) {
		isOfCollection := slices.ContainsFunc(p.collections[owner], func(c *catalog.Collection) bool { return p.mayHaveCreated(c, k) })
		if !isOfCollection {
			p.drop(catalog.KindPackage, k.ID, packageName(k), k, k.Version)
			continue
		}

		for i := range k.Domains {
			current := p.view.Claim(owner, k.Domains[i].Name)
			if current != nil {
				p.keep(catalog.KindDomain, current.ID)
			}
		}
	}
}

// drop adds a step that deletes an object, unless it is kept.
func (p *planner) drop(kind catalog.Kind, id, name string, current any, version uint64) {
	ref := catalog.Ref{Kind: kind, ID: id}
	if p.kept[ref] {
		return
	}

	p.steps = append(p.steps, &step{
		op:     catalog.Op{Delete: &ref, IfVersion: &version},
		change: Change{Action: Delete, Kind: kind, ID: id, Name: name, Before: current},
	})
}
