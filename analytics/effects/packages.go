package effects

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/table"
)

// OfRoutes returns what is wrong with the routes of a stored package, whichever change caused it. t may be nil.
func OfRoutes(view *catalog.View, t *table.Table, caller access.Identity, p *catalog.Package) List {
	packages := []*catalog.Package{p}
	return slices.Concat(
		newOverlaps(view, t, caller, nil, packages),
		newDoubts(nil, packages),
		collisions(view, t, caller, t.HiddenBuiltIns(p)),
	)
}

// packages returns the problems that the changed packages didn't have before.
func (c Change) packages(after func() *catalog.View) List {
	var former, changed []*catalog.Package
	var limits []string
	seen := map[string]bool{} // a transfer has two operations for the same package
	for i := range c.Command.Ops {
		put := c.Command.Ops[i].Package
		if put == nil || seen[put.ID] || after().Package(put.ID) == nil {
			continue
		}
		seen[put.ID] = true

		was, p := c.Before.Package(put.ID), after().Package(put.ID)
		if was != nil {
			former = append(former, was)
		}
		changed = append(changed, p)
		limits = append(limits, container.LimitWarnings(after(), was, p)...)
	}
	if len(changed) == 0 {
		return nil
	}

	return slices.Concat(newOverlaps(after(), c.Table, c.Caller, former, changed), newDoubts(former, changed), listOf(SharedLimit, limits))
}

// newDoubts returns the route warnings for the changed packages, except warnings that already applied before the change.
func newDoubts(former, changed []*catalog.Package) List {
	texts := table.RouteWarnings(changed...)
	if len(texts) == 0 {
		return nil
	}

	known := map[string]bool{}
	for _, text := range table.RouteWarnings(former...) {
		known[text] = true
	}
	return listOf(DoubtfulRoute, slices.DeleteFunc(texts, func(text string) bool { return known[text] }))
}

// newOverlaps returns the overlaps between the routes of the changed packages and other packages, except overlaps that existed
// before the change.
func newOverlaps(view *catalog.View, t *table.Table, caller access.Identity, former, changed []*catalog.Package) List {
	if t == nil {
		return nil
	}
	found, complete := t.Conflicts(changed...)

	var known []string
	if len(found) > 0 {
		old, _ := t.Conflicts(former...)
		known = slicesx.Map(old, table.Conflict.String)
	}

	var list List
	for _, c := range found {
		if maySee(view, caller, view.Package(c.Other.PackageID)) && !slices.Contains(known, c.String()) {
			isNeverServed := c.Rule.Pattern == c.Other.Pattern // one of the two routes
			list = append(list, Effect{Kind: Overlap, Text: c.String(), needsConfirmation: isNeverServed})
		}
	}

	if !complete {
		list = append(list, Effect{Kind: IncompleteSearch, Text: "more routes may overlap; `tallygate explain URL` shows which route serves a URL"})
	}
	return list
}

// collisions returns an effect for each collision between two packages that the caller may see.
func collisions(view *catalog.View, t *table.Table, caller access.Identity, all []table.Collision) (list List) {
	for _, c := range all {
		if !maySee(view, caller, c.Package) || !maySee(view, caller, c.Rule.Package) {
			continue
		}

		e := Effect{Kind: Collision, Text: c.String(), needsConfirmation: takesPath(t, c)}
		if loser := view.Package(c.Loser().ID); e.needsConfirmation && loser != nil {
			e.loser = loser
		}
		list = append(list, e)
	}
	return list
}

// takesPath reports whether a new collision takes a path away from something that currently serves it in t. An installer that was
// hidden from the start has no users to lose.
func takesPath(t *table.Table, c table.Collision) bool {
	h := t.Host(c.Host)
	if h == nil {
		return false
	}
	return !c.Hidden || t.Installer(h, c.Path, nil) != nil || len(t.Repository(h, c.Path, nil)) > 0
}

func maySee(view *catalog.View, caller access.Identity, p *catalog.Package) bool {
	return p != nil && caller.PackageRole(view, p) != ""
}
