package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/change"
)

// Editor changes the catalog for pages, with the API's rules for permissions, validation and
// the audit log. An operation of the API changes one object and only the fields that its
// callers know; an edit contains whole objects, and can change several at once.
type Editor struct{ opts Options }

// NewEditor returns an editor. Of the options, it uses Catalog, Check, Table, Reports, Tester, BaseDomain and Now.
func NewEditor(opts Options) *Editor {
	if opts.Now == nil {
		opts.Now = time.Now
	}
	return &Editor{opts}
}

// editable lists the kinds of objects that pages may change.
var editable = []catalog.Kind{catalog.KindPackage, catalog.KindPixel, catalog.KindCollection, catalog.KindDomain}

// Edit puts and deletes packages, pixels, collections and domains, either all or none, and returns the effects once they
// are served here. It also claims the domains that packages name for their owner. If an object no longer has the version that its operation expects,
// Edit briefly waits for the concurrent change to reach this node, and then refuses. The error is a [catalog.Refusal] with
// indexes into ops, an *[effects.Unconfirmed], or the reason why the cluster can't be changed.
func (e *Editor) Edit(ctx context.Context, id access.Identity, requestID string, consent effects.Consent, ops ...catalog.Op) (effects.List, error) {
	view := e.opts.Catalog.View()
	request := e.request(view, id, requestID)
	request.Consent = consent
	request.Orphans = effects.NewOrphanSearch(ctx, e.opts.Reports, request.Actor)
	request.Destinations = effects.NewDestinationCheck(e.opts.Tester)

	ops, err := admitEdit(view, id, ops, request.Orphans.Find)
	if err != nil {
		return nil, err
	}

	changes := e.opts.Changes()
	plan, err := changes.Prepare(ctx, request, view, ops...)
	if err != nil {
		return nil, err
	}
	if _, err := changes.Commit(ctx, plan); err != nil {
		return nil, err
	}
	return plan.Effects, nil
}

// Refused returns the refusal that Edit would return for ops, without applying them.
func (e *Editor) Refused(id access.Identity, ops ...catalog.Op) error {
	view := e.opts.Catalog.View()
	ops, err := admitEdit(view, id, ops, nil)
	if err != nil {
		return err
	}
	return e.opts.Changes().Validate(e.request(view, id, ""), view, ops...)
}

// Preview returns the effects that [effects.Preview] predicts for an edit. It returns nil if Edit would refuse ops.
func (e *Editor) Preview(id access.Identity, ops ...catalog.Op) effects.List {
	view := e.opts.Catalog.View()
	ops, err := admitEdit(view, id, ops, nil)
	if err != nil {
		return nil
	}

	list, _ := e.opts.Changes().Preview(e.request(view, id, ""), view, ops...) // Refused reports the error
	return list
}

// request returns the part of a request that all methods of the editor need.
func (e *Editor) request(view *catalog.View, id access.Identity, requestID string) change.Request {
	return change.Request{
		Caller: id, Actor: id.Actor(requestID), Now: e.opts.Now(),
		Claims: func(ops []catalog.Op) []catalog.Op { return claimsFor(view, id, ops) },
	}
}

// admitEdit refuses the operations that the identity may not make. Otherwise, it returns a copy with what a form doesn't know: the
// state of a new claim, and the former ID of an object that is created again.
func admitEdit(view *catalog.View, id access.Identity, ops []catalog.Op, orphans func() []catalog.Orphan) ([]catalog.Op, error) {
	ops = slices.Clone(ops)
	for i := range ops {
		if refused := permitted(view, id, &ops[i]); refused != nil {
			refused.Op = i
			return nil, catalog.Refusal{refused}
		}
		if d := ops[i].Domain; d != nil && d.State == "" {
			// A new claim starts in the same state as a claim made through the API.
			claim := newClaim(id, d.Owner, d.Name)
			claim.Domain.ID = d.ID
			ops[i] = claim
		}
		reuseID(view, &ops[i], orphans)
	}
	return ops, nil
}

// reuseID reuses the ID of a deleted or orphaned package or pixel with the same name.
func reuseID(view *catalog.View, op *catalog.Op, orphans func() []catalog.Orphan) {
	switch {
	case op.Package != nil && view.Package(op.Package.ID) == nil:
		p := *op.Package
		p.ID = cmp.Or(view.IDs().WithOrphans(orphans).Package(&p), p.ID)
		op.Package = &p
	case op.Pixel != nil && view.Pixel(op.Pixel.ID) == nil:
		p := *op.Pixel
		p.ID = cmp.Or(view.IDs().WithOrphans(orphans).Pixel(p.Owner, p.Name), p.ID)
		op.Pixel = &p
	}
}

// claimsFor claims the domains in packages, collections and new pixels that their owner has not claimed yet
// and that serve no other owner. The catalog reports problems with other domains.
func claimsFor(view *catalog.View, id access.Identity, ops []catalog.Op) []catalog.Op {
	var claims []catalog.Op
	seen := map[[2]string]bool{}
	claim := func(owner, name string) {
		if canonical, err := catalog.CanonicalDomain(name); err != nil || canonical != name || seen[[2]string{owner, name}] {
			return
		}
		seen[[2]string{owner, name}] = true
		if view.Claim(owner, name) == nil && view.ServingDomain(name) == nil {
			claims = append(claims, newClaim(id, owner, name))
		}
	}
	for i := range ops {
		switch op := &ops[i]; {
		case op.Domain != nil:
			seen[[2]string{op.Domain.Owner, op.Domain.Name}] = true
		case op.Package != nil:
			for _, d := range op.Package.Domains {
				claim(op.Package.Owner, d.Name)
			}
		case op.Collection != nil && op.Collection.Domain != "":
			claim(op.Collection.Owner, op.Collection.Domain)
		case op.Pixel != nil && view.Pixel(op.Pixel.ID) == nil:
			for _, name := range op.Pixel.Domains {
				claim(op.Pixel.Owner, name)
			}
		}
	}
	return claims
}

// permitted returns an error unless the identity may make a change. This requires the role admin for the
// object's owner before and after the change.
func permitted(view *catalog.View, id access.Identity, op *catalog.Op) *catalog.Error {
	ref, owner := op.Target()
	refuse := func(code catalog.Code, message string) *catalog.Error {
		return &catalog.Error{Code: code, Kind: ref.Kind, Object: ref.ID, Message: message}
	}
	if !slices.Contains(editable, ref.Kind) {
		return refuse(catalog.CodeOperationInvalid, "can't be changed with this operation")
	}
	if !id.May(catalog.ScopeWrite) {
		return refuse(catalog.CodeForbidden, "you signed in with a read-only token")
	}
	var roles []catalog.Role
	if owner != "" {
		roles = append(roles, id.Role(view, owner))
	}
	switch before := view.Object(ref.Kind, ref.ID).(type) {
	case *catalog.Package:
		role := id.PackageRole(view, before)
		switch {
		case owner == before.Owner || owner == "":
			roles = []catalog.Role{role} // a role for the package is enough
		case role != "" && !id.MayGiveAway(view, before):
			return refuse(catalog.CodeForbidden, "only the owner of this package can transfer it")
		default:
			roles = append(roles, role)
		}
	case *catalog.Pixel:
		roles = append(roles, id.Role(view, before.Owner))
	case *catalog.Collection:
		roles = append(roles, id.Role(view, before.Owner))
	case *catalog.Domain:
		roles = append(roles, id.Role(view, before.Owner))
		if before.State == catalog.Asserted && !id.Operator() && !slices.Contains(roles, "") {
			return refuse(catalog.CodeOperatorOnly, "this domain was added by an operator, so only an operator can remove it")
		}
	}
	if slices.Contains(roles, "") {
		return refuse(catalog.CodeNotFound, notFoundMessage)
	}
	for _, role := range roles {
		if !role.Includes(catalog.RoleAdmin) {
			return refuse(catalog.CodeForbidden, "this requires the role admin; yours is "+string(role))
		}
	}
	return nil
}
