package change

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// validate refuses a command that the catalog would reject, or that the gateway couldn't serve.
//
// The leader might accept a command that this node's catalog rejects, if that is outdated. It is refused all the same, because the
// effects of an invalid command can't be found, and it would be applied without anybody's consent.
func (s *Service) validate(_ context.Context, p *Plan) error {
	known := catalog.Validate(p.before, p.command)
	further := withoutRepeatsOfDomains(s.unservable(p.before, p.command, known))
	return p.refusal(slices.Concat(known, further))
}

// unservable returns the reasons why the gateway can't serve a command, as far as they add to the known errors of the catalog.
func (s *Service) unservable(view *catalog.View, cmd *catalog.Command, known []*catalog.Error) []*catalog.Error {
	// Further errors about a forbidden change, such as a loop through another route, could name packages that the actor may not see.
	if hasCode(known, catalog.CodeForbidden) {
		return nil
	}

	errs := catalog.CheckReserved(view, cmd, s.BaseDomain)
	if s.Check != nil {
		errs = append(errs, s.Check(view, cmd)...)
	}

	// One error is enough for a route.
	return slices.DeleteFunc(errs, func(e *catalog.Error) bool {
		route := routeOf(e.Field)
		return route != "" && slices.ContainsFunc(known, func(k *catalog.Error) bool { return k.Op == e.Op && routeOf(k.Field) == route })
	})
}

// routeOf returns the route to which a field belongs, such as "routes[1]", or "".
func routeOf(field string) string {
	route, _, found := strings.Cut(field, ".")
	if !found || !strings.HasPrefix(route, "routes[") {
		return ""
	}
	return route
}

// withoutRepeatsOfDomains drops the error about a domain's claim if an object that uses the domain has the same one, because that
// names the field which the caller has sent.
func withoutRepeatsOfDomains(errs []*catalog.Error) []*catalog.Error {
	return slices.DeleteFunc(slices.Clone(errs), func(e *catalog.Error) bool {
		isRepeat := func(other *catalog.Error) bool { return other.Kind != catalog.KindDomain && other.Message == e.Message }
		return e.Kind == catalog.KindDomain && slices.ContainsFunc(errs, isRepeat)
	})
}

// refusal returns nil if there are no errors, and otherwise a [catalog.Refusal] whose indexes refer to the caller's operations. If
// any of those failed, errors about added claims are left out, because they are only a consequence.
func (p *Plan) refusal(errs []*catalog.Error) error {
	if len(errs) == 0 {
		return nil
	}

	isFromCaller := func(e *catalog.Error) bool { return e.Op >= len(p.from) || p.from[e.Op] != addedClaim }
	hidesClaims := slices.ContainsFunc(errs, isFromCaller)

	var refusal catalog.Refusal
	for _, e := range errs {
		if hidesClaims && !isFromCaller(e) {
			continue
		}

		located := *e
		switch {
		case !isFromCaller(e):
			located.Op = 0 // a claim has no place among the caller's operations
		case e.Op < len(p.from):
			located.Op = p.from[e.Op]
		}
		refusal = append(refusal, &located)
	}
	return refusal
}

// IsConflict reports whether a refusal includes a version mismatch, which a concurrent change causes.
func IsConflict(refusal catalog.Refusal) bool { return hasCode(refusal, catalog.CodeVersionMismatch) }

func hasCode(errs []*catalog.Error, code catalog.Code) bool {
	return slices.ContainsFunc(errs, func(e *catalog.Error) bool { return e.Code == code })
}
