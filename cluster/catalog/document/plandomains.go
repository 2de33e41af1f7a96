package document

import (
	"maps"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// desiredClaim is a claim that the document needs.
type desiredClaim struct {
	claim
	state catalog.DomainState // if empty, the actor's permissions decide
	hsts  *int64              // nil if unchanged
	pos   *Position
	field string
}

// addImpliedClaim records that an object is served on a domain, which requires a claim. Invalid
// names are ignored here; the catalog rejects them.
func (p *planner) addImpliedClaim(c claim, pos *Position, field string) {
	if p.claims[c] != nil || c.name == "" {
		return
	}
	if canonical, err := catalog.CanonicalDomain(c.name); err != nil || canonical != c.name {
		return
	}
	w := &desiredClaim{claim: c, pos: pos, field: field}
	p.claims[c] = w
	p.claimList = append(p.claimList, w)
}

// domains is called after everything that is served on a domain, because a separate entry has
// more data than a reference.
func (p *planner) domains() {
	for _, d := range p.doc.Domains {
		owner := p.ownerOf(d.Owner, &d.Position)
		if owner == "" || d.Name == "" || !p.checkDuplicate(&d.Position, "name", "domain", owner, d.Name) {
			continue
		}
		c := claim{owner, d.Name}
		w := p.claims[c]
		if w == nil {
			w = &desiredClaim{claim: c}
			p.claims[c] = w
			p.claimList = append(p.claimList, w)
		}
		w.state, w.hsts, w.pos, w.field = d.State, &d.HSTS, &d.Position, ""
	}
	for _, w := range p.claimList {
		p.claimed(w)
	}
}

func (p *planner) claimed(w *desiredClaim) {
	current := p.view.Claim(w.owner, w.name)
	if current != nil {
		p.named[catalog.Ref{Kind: catalog.KindDomain, ID: current.ID}] = true
	}
	if moved := p.moved[w.claim]; moved != nil {
		p.named[catalog.Ref{Kind: catalog.KindDomain, ID: moved.ID}] = true
		if w.hsts != nil && *w.hsts != moved.HSTS {
			p.problem(w.pos, "hsts", "can't change while the domain gets another owner", "leave it as it is, and change it afterwards")
		}
		return
	}
	state := w.state
	if state == "" {
		state = catalog.Pending
		if p.trusted {
			state = catalog.Asserted
		}
	}
	desired := catalog.Domain{Name: w.name, Owner: w.owner, State: state}
	if current != nil {
		desired = *current

		// A ready domain is served already, so only an explicit state ends its checks. Otherwise, any file of an
		// operator would have a certificate ordered before the name points here.
		suffices := current.State.Established() || current.State == catalog.Ready && w.state == ""
		if !suffices && state != catalog.Pending {
			desired.State = state
		}
	} else {
		desired.ID = p.opts.NewID()
		if state == catalog.Pending {
			desired.Code = p.opts.NewID()
		}
	}
	if w.hsts != nil {
		desired.HSTS = *w.hsts
	}
	p.put(catalog.Op{Domain: &desired}, domainName(&desired), current, &desired, desired.Version, step{pos: w.pos, field: w.field, owner: w.owner})
}

// prune deletes the objects of the document's owners that are not in the document.
func (p *planner) prune() {
	for _, owner := range slices.Sorted(maps.Keys(p.owners)) {
		for x := range p.view.PixelsOf(owner) {
			p.drop(catalog.KindPixel, x.ID, owner+"/"+x.Name, x, x.Version)
		}
		var collections []*catalog.Collection
		for _, c := range p.doc.Collections {
			if c.Owner == owner || c.Owner == "" && p.opts.Owner == owner {
				collections = append(collections, &c.Collection)
			}
		}
		for c := range p.view.CollectionsOf(owner) {
			p.drop(catalog.KindCollection, c.ID, collectionName(c), c, c.Version)
		}
		for k := range p.view.PackagesOf(owner) {
			if !slices.ContainsFunc(collections, func(c *catalog.Collection) bool { return p.mayHaveCreated(c, k) }) {
				p.drop(catalog.KindPackage, k.ID, packageName(k), k, k.Version)
				continue
			}
			for i := range k.Domains { // the package is kept, and so are its claims
				if current := p.view.Claim(owner, k.Domains[i].Name); current != nil {
					p.named[catalog.Ref{Kind: catalog.KindDomain, ID: current.ID}] = true
				}
			}
		}
		for d := range p.view.DomainsOf(owner) {
			p.drop(catalog.KindDomain, d.ID, domainName(d), d, d.Version)
		}
	}
}

func (p *planner) drop(kind catalog.Kind, id, name string, current any, version uint64) {
	ref := catalog.Ref{Kind: kind, ID: id}
	if p.named[ref] {
		return
	}
	p.steps = append(p.steps, &step{
		op:     catalog.Op{Delete: &ref, IfVersion: &version},
		change: Change{Action: Delete, Kind: kind, ID: id, Name: name, Before: current},
	})
}
