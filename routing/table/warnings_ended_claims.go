package table

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// routeClaim is a request that a package's new route matches, and that another package serves before the change.
type routeClaim struct {
	addressKey
	by     *catalog.Package
	target string // path with query
	old    *Match

	// isNewFolder is true if the old route is one such as /* or /{version}/{file}, and the new one is below a folder. Such an old
	// route matches every folder, but doesn't own them all.
	isNewFolder bool
}

// Displaced returns the IDs of the packages whose requests a package's new routes may take. before is nil for a new package.
func (t *Table) Displaced(before, after *catalog.Package) []string {
	var former any
	if before != nil {
		former = before
	}
	return slicesx.Map(t.claimsOf(former, after), func(c routeClaim) string { return c.old.Rule.id() })
}

// claimsOf returns a claim for each route that an object gains at a host, and each other package whose requests that route matches.
// Both versions of the object may be nil.
func (t *Table) claimsOf(before, after any) (claims []routeClaim) {
	p, ok := after.(*catalog.Package)
	if !ok || len(p.Routes) == 0 {
		return nil
	}

	had := map[addressKey]bool{}
	for _, a := range t.addressesOf(before) {
		had[a.addressKey] = true
	}

	for _, name := range t.hostNames(p) {
		h := t.servedFor(name, p.Owner)
		for i := 0; h != nil && i < len(p.Routes); i++ {
			route := &p.Routes[i]
			isAtHost := route.Domain == "" || route.Domain == name
			if isAtHost && !had[routeKeyAt(name, route)] {
				claims = append(claims, h.claimsOfRoute(p, route)...)
			}
		}
	}
	return claims
}

func (h *Host) claimsOfRoute(p *catalog.Package, route *catalog.Route) (claims []routeClaim) {
	rule, errs := compileRoute(p.Type, route)
	if errs != nil {
		return nil
	}

	for _, target := range rule.sampleTargets() {
		old := h.matchTarget(target)
		if old.Rule == nil || old.Rule.id() == p.ID {
			continue
		}

		isNewFolder := old.Rule.prefix() <= len("/") && rule.prefix() > old.Rule.prefix()
		isKnown := slices.ContainsFunc(claims, func(c routeClaim) bool { return c.old.Rule.id() == old.Rule.id() })
		if !isKnown {
			claims = append(claims, routeClaim{routeKeyAt(h.name, route), p, target, old, isNewFolder})
		}
	}
	return claims
}

// succeeds reports whether the new route takes the request from a route that stays, and answers it differently.
func (c routeClaim) succeeds(after *Table) bool {
	h, loser := after.Host(c.host), after.PackageByID(c.old.Rule.id())
	if c.isNewFolder || h == nil || loser == nil {
		return false
	}

	// A route that goes is reported as an address of its own package.
	lost := routeKeyAt(c.host, c.old.Rule.Route)
	stays := slices.ContainsFunc(after.addressesOf(loser), func(a address) bool { return a.addressKey == lost })

	m := h.matchTarget(c.target)
	return stays && m.Rule != nil && m.Rule.id() == c.by.ID && !m.continues(c.old)
}

func (c routeClaim) ended() EndedAddress {
	ended := address{addressKey: c.addressKey}.ended(c.old.Rule.Package, "give "+c.by.Owner+"/"+c.by.Name+" another path")
	ended.IsTaken = true
	return ended
}
