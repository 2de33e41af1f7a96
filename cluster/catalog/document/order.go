package document

import (
	"cmp"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// The ranks of steps, lowest first. The catalog checks operations one after the other, so each
// must find the objects that it needs, and must not conflict with objects that a later one
// deletes.
const (
	rankDrop        = iota // deleted packages, collections and pixels, whose names become available
	rankOwner              // organizations and users
	rankAppoint            // new members and higher roles
	rankClaim              // claims on domains
	rankMove               // transfers of objects with their domains
	rankPackage            // packages
	rankServed             // collections and pixels
	rankUnclaim            // deleted claims
	rankReclaim            // claims on domains that another owner gives up
	rankLatePackage        // packages on those domains
	rankLateServed         // collections and pixels on those domains, and pixels of those packages
	rankExclusion          // exclusions, which may name any package
	rankDismiss            // lower roles and removed members, once their successors are appointed
	rankStepDown           // a lower role of the actor, who needs the old one for all other steps
)

// orderSteps returns the steps in an order that the catalog accepts.
func (p *planner) orderSteps() []*step {
	p.rankSteps()
	p.waiveVersions()

	out := slices.Clone(p.steps)
	slices.SortStableFunc(out, func(a, b *step) int { return cmp.Compare(a.rank, b.rank) })
	return releaseFirst(out)
}

// rankSteps sets the rank of each step that has none. If a domain changes its owner, the old claim must be deleted before the new
// claim is created, so the steps that need the new claim get one of the late ranks.
func (p *planner) rankSteps() {
	reclaimed := p.rankReclaims()

	latePackages := make(map[string]bool) // by ID
	for _, s := range p.steps {
		if s.rank != 0 {
			continue
		}

		needsReclaim := slices.ContainsFunc(s.claims, func(c claim) bool { return reclaimed[c] })
		needsLatePackage := s.op.Pixel != nil && latePackages[s.op.Pixel.PackageID]
		s.rank = rankOf(s, needsReclaim || needsLatePackage)
		if s.rank == rankLatePackage {
			latePackages[s.op.Package.ID] = true
		}
	}
}

// rankReclaims sets the rank of the claims that replace a deleted one, and returns them.
func (p *planner) rankReclaims() map[claim]bool {
	dropped := make(map[catalog.Ref]bool)
	for _, s := range p.steps {
		if s.op.Delete != nil {
			dropped[*s.op.Delete] = true
		}
	}

	reclaimed := make(map[claim]bool)
	for _, s := range p.steps {
		d := s.op.Domain
		if d == nil || !d.State.Serves() {
			continue
		}

		other := p.view.ServingDomain(d.Name)
		if other != nil && dropped[catalog.Ref{Kind: catalog.KindDomain, ID: other.ID}] {
			reclaimed[claim{d.Owner, d.Name}] = true
			s.rank = rankReclaim
		}
	}
	return reclaimed
}

// rankOf returns the rank of a step. The parameter "late" says whether the step depends on a claim with rankReclaim.
func rankOf(s *step, late bool) int {
	op := &s.op
	switch {
	case op.Delete != nil && op.Delete.Kind == catalog.KindDomain:
		return rankUnclaim
	case op.Delete != nil && op.Delete.Kind == catalog.KindMembership:
		return rankDismiss
	case op.Delete != nil:
		return rankDrop
	case op.Organization != nil || op.User != nil:
		return rankOwner
	case op.Domain != nil:
		return rankClaim
	case s.movesClaims:
		return rankMove
	case op.Package != nil && late:
		return rankLatePackage
	case op.Package != nil:
		return rankPackage
	case late:
		return rankLateServed
	}
	return rankServed
}

// waiveVersions removes the condition on the version from updates of objects that another step changes as well.
func (p *planner) waiveVersions() {
	leaving := make(map[string]bool) // IDs of deleted objects and transferred packages
	for _, s := range p.steps {
		before, updatesPackage := s.change.Before.(*catalog.Package)
		switch {
		case s.op.Delete != nil:
			leaving[s.op.Delete.ID] = true
		case updatesPackage && before.Owner != s.op.Package.Owner:
			leaving[s.op.Package.ID] = true
		}
	}

	for _, s := range p.steps {
		if s.change.Before == nil {
			continue
		}

		// Deleting or transferring a package detaches its pixels, which changes their versions.
		if s.op.Pixel != nil && leaving[s.change.Before.(*catalog.Pixel).PackageID] {
			s.op.IfVersion = nil
		}
		// Transferring a package moves its exclusions, which changes their versions too.
		if s.op.Exclusion != nil && leaving[s.op.Exclusion.PackageID] {
			s.op.IfVersion = nil
		}
	}
}

// releaseFirst puts an object that gives up a name before the one that takes it. If names are
// exchanged in a circle, these steps stay together; [catalog.Transfers] completes them.
func releaseFirst(steps []*step) []*step {
	released := releasedNames(steps)
	if len(released) == 0 {
		return steps
	}

	out := make([]*step, 0, len(steps))
	seen := make(map[*step]bool, len(steps))
	var visit func(s *step)
	visit = func(s *step) {
		if seen[s] {
			return
		}
		seen[s] = true

		for _, name := range catalog.Names(s.change.After) {
			if first, ok := released[name]; ok {
				visit(first)
			}
		}
		out = append(out, s)
	}

	for _, s := range steps {
		visit(s)
	}
	return out
}

// releasedNames returns the names that updates give up, each with its step.
func releasedNames(steps []*step) map[catalog.Name]*step {
	released := make(map[catalog.Name]*step)
	for _, s := range steps {
		if s.change.Before == nil || s.change.After == nil {
			continue
		}

		kept := catalog.Names(s.change.After)
		for _, name := range catalog.Names(s.change.Before) {
			if !slices.Contains(kept, name) {
				released[name] = s
			}
		}
	}
	return released
}
