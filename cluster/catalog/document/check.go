package document

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// validate completes a plan, and reports the errors that the catalog would return for it, at their
// positions in the file.
func (p *planner) validate(plan *Plan, steps []*step) {
	if len(plan.Ops) == 0 {
		return
	}

	ops, from, errs := catalog.Transfers(p.view, plan.Ops)
	plan.completed, plan.from = ops, from
	if len(errs) == 0 {
		errs = p.catalogErrors(plan)
	}

	rejected := make(map[claim]bool) // claims whose own step is rejected
	for _, e := range errs {
		s := stepAt(steps, e.Op)
		if s != nil && s.op.Domain != nil {
			rejected[claim{s.op.Domain.Owner, s.op.Domain.Name}] = true
		}
	}

	for _, e := range errs {
		p.reportCatalogError(e, stepAt(steps, e.Op), rejected)
	}
}

// catalogErrors returns the errors of a completed plan, each with an index in its Ops.
func (p *planner) catalogErrors(plan *Plan) []*catalog.Error {
	ops := plan.completed
	errs := catalog.ValidateOps(p.view, p.opts.Actor, p.opts.Now, ops)
	if p.opts.Check != nil {
		cmd := &catalog.Command{Format: catalog.FormatOf(ops), Time: p.opts.Now, Actor: p.opts.Actor, Ops: ops}
		errs = append(errs, p.opts.Check(cmd, errs)...)
	}

	for _, e := range errs {
		if e.Op >= 0 && e.Op < len(plan.from) {
			e.Op = plan.from[e.Op]
		}
	}
	return errs
}

// reportCatalogError reports an error at the file position of step s, which may be nil. It skips errors that are merely a
// consequence of another error.
func (p *planner) reportCatalogError(e *catalog.Error, s *step, rejected map[claim]bool) {
	switch {
	case s == nil:
		p.r.Add(&Problem{Message: e.Error()})
	case s.pos == nil:
		p.r.Add(&Problem{Message: "deleting " + string(s.change.Kind) + " " + s.change.Name + ": " + e.Message})
	case p.incomplete && e.Code == catalog.CodeOwnerNotFound:
		// The owner may be in the unreadable part of the file.
	case causedByRejectedClaim(s, e, rejected):
		// The claim has its own error.
	case s.field != "" && e.Code == catalog.CodeOwnerNotFound:
		// The object that is served on the domain has the same owner, and was already reported.
	case s.field != "":
		p.report(s.pos, s.field, e.Message, "")
	case !p.alreadyReported(s.pos, s.fieldOfEntry(e.Field)):
		p.report(s.pos, s.fieldOfEntry(e.Field), e.Message, "")
	}
}

// stepAt returns the step with an index, or nil.
func stepAt(steps []*step, i int) *step {
	if i < 0 || i >= len(steps) {
		return nil
	}
	return steps[i]
}

// alreadyReported reports whether an error in this part of the entry was already found while
// reading. Errors of the catalog about it would be confusing.
func (p *planner) alreadyReported(pos *Position, field string) bool {
	if !pos.broken {
		return false
	}

	path, _, _ := pos.Find(field)
	entry := entryKey{cmp.Or(pos.File, p.doc.Name), pos.Path}
	return slices.ContainsFunc(p.readErrors[entry], func(other string) bool {
		return within(path, other) || within(other, path)
	})
}

// within reports whether path equals other, or lies below it.
func within(path, other string) bool {
	rest, ok := strings.CutPrefix(path, other)
	if !ok {
		return false
	}
	return rest == "" || rest[0] == '.' || rest[0] == '['
}

// causedByRejectedClaim reports whether a domain can't be used only because the claim on it was
// rejected.
func causedByRejectedClaim(s *step, e *catalog.Error, rejected map[claim]bool) bool {
	isAboutItsDomain := s.op.Domain == nil && strings.HasPrefix(e.Field, "domain")
	if !isAboutItsDomain {
		return false
	}

	switch e.Code {
	case catalog.CodePublicDomainIsReserved, catalog.CodeDomainInUse, catalog.CodePublicDomainInUse, catalog.CodeDomainNotClaimed:
		return slices.ContainsFunc(s.claims, func(c claim) bool { return rejected[c] && strings.Contains(e.Message, c.name) })
	}
	return false
}

// checkOwners reports whether everything in the document belongs to owners that the actor may change.
// Everything else is reported with the same message whether it exists or not, and the rest of
// the document is then not compared with the catalog, because the result would reveal other
// owners' objects.
func (p *planner) checkOwners() bool {
	if p.opts.Owns == nil {
		return true
	}
	before := p.r.Count()

	others := slices.DeleteFunc(slices.Clone(p.doc.Packages), p.admitSinglePackage)
	for i := range p.doc.Organizations {
		o := &p.doc.Organizations[i]
		onlyNamesOwner := p.onlyPackagesOf[o.Name] && len(keysOf(&o.Organization)) == 1 && o.Members == nil
		if !onlyNamesOwner {
			p.checkOwner(&o.Position, "name", o.Name)
		}
	}
	for i := range p.doc.Users {
		p.report(&p.doc.Users[i].Position, "name", "users are changed by operators", "leave them out")
	}
	for i := range p.doc.Networks {
		p.report(&p.doc.Networks[i].Position, "", "networks are changed by operators", "leave them out")
	}
	for _, d := range p.doc.Domains {
		p.checkOwner(&d.Position, "owner", d.Owner)
	}
	for _, x := range p.doc.Exclusions {
		p.checkOwner(&x.Position, "owner", x.Owner)
	}

	// The following entries can have IDs, with which an entry could take over another owner's object.
	for _, k := range others {
		p.checkOwner(&k.Position, "owner", k.Owner)
		current := p.view.Package(k.ID)
		if current != nil {
			p.checkOwnerOfID(&k.Position, "id", k.ID, current.Owner)
		}
	}
	for _, c := range p.doc.Collections {
		p.checkOwner(&c.Position, "owner", c.Owner)
		current := p.view.Collection(c.ID)
		if current != nil {
			p.checkOwnerOfID(&c.Position, "id", c.ID, current.Owner)
		}
	}
	for _, x := range p.doc.Pixels {
		p.checkOwner(&x.Position, "owner", x.Owner)
		current := p.view.Pixel(x.ID)
		if current != nil {
			p.checkOwnerOfID(&x.Position, "id", x.ID, current.Owner)
		}

		pkg := p.view.Package(x.PackageID)
		if pkg != nil {
			p.checkOwnerOfID(&x.Position, "package_id", x.PackageID, pkg.Owner)
		}
	}

	return p.r.Count() == before
}

// admitSinglePackage reports whether an entry describes an existing package that the actor administers, without being an admin
// of its owner. If so, it adds the owner to p.onlyPackagesOf.
func (p *planner) admitSinglePackage(k *Package) bool {
	owner := cmp.Or(k.Owner, p.opts.Owner)
	current := p.view.PackageByName(owner, k.Type, k.Name)
	if current == nil || p.opts.Administers == nil || p.opts.Owns(owner) {
		return false
	}

	namesAnother := k.ID != "" && k.ID != current.ID && !k.SoftID
	if namesAnother || !p.opts.Administers(current) {
		return false
	}

	if p.opts.Prune {
		p.report(&k.Position, "name", fmt.Sprintf("only admins of %q can prune, because that deletes its other packages", owner), "leave out --prune")
	}
	p.onlyPackagesOf[owner] = true
	return true
}

// checkOwner reports an entry of an owner that the actor may not change.
func (p *planner) checkOwner(pos *Position, field, owner string) {
	owner = cmp.Or(owner, p.opts.Owner)
	token := p.view.LimitedToken(p.opts.Actor)
	switch {
	case owner == "" || p.opts.Owns(owner):
	case p.onlyPackagesOf[owner]:
		p.report(pos, field, fmt.Sprintf("you may change only single packages of %q, and this entry isn't one of them", owner), "leave it out")
	case token != nil:
		limit := p.view.Package(token.PackageID) // such a token ends with its package
		p.report(pos, field, fmt.Sprintf("the token works only for the %s package %s/%s", limit.Type, limit.Owner, limit.Name),
			"leave this entry out, or correct it if the package was renamed")
	default:
		p.report(pos, field, fmt.Sprintf("there is no organization or user %q of which you are an admin", owner),
			"leave it out, or ask for the role admin; a new organization is created with `tallygate create organization`")
	}
}

// checkOwnerOfID reports the ID of an object whose owner the actor may not change.
func (p *planner) checkOwnerOfID(pos *Position, field, id, owner string) {
	if !p.opts.Owns(owner) {
		p.report(pos, field, fmt.Sprintf("%q is not the id of anything that is yours", id), "leave it out")
	}
}
