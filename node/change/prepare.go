package change

import (
	"cmp"
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Prepare plans operations on a view of the catalog. If they are invalid, the error is a [catalog.Refusal] with indexes into ops.
func (s *Service) Prepare(ctx context.Context, r Request, view *catalog.View, ops ...catalog.Op) (*Plan, error) {
	return run(ctx, newPlan(r, view, ops),
		addTransfers,
		addClaims,
		s.validate,
		s.followRenames,
		s.findEffects,
	)
}

// PrepareFile is [Service.Prepare] for the operations that make the catalog match a file. If the file has errors, the error is
// an [InvalidFile]. A [catalog.Refusal] is about operations that have no position in the file.
func (s *Service) PrepareFile(ctx context.Context, r Request, view *catalog.View, doc *document.Document, options document.PlanOptions) (*Plan, error) {
	return run(ctx, newPlan(r, view, nil),
		s.planFile(doc, options),
		s.followRenames,
		s.findEffects,
	)
}

// Validate returns the refusal of invalid operations, as [Service.Prepare] would, or nil. It asks neither the statistics nor other
// hosts, so a form can call it while its user types.
func (s *Service) Validate(r Request, view *catalog.View, ops ...catalog.Op) error {
	_, err := run(context.Background(), newPlan(r, view, ops), addTransfers, addClaims, s.validate)
	return err
}

// Preview is like [Service.Validate], and also returns the effects that [effects.Preview] finds.
func (s *Service) Preview(r Request, view *catalog.View, ops ...catalog.Op) (effects.List, error) {
	p, err := run(context.Background(), newPlan(r, view, ops), addTransfers, addClaims, s.validate)
	if err != nil {
		return nil, err
	}
	return effects.Preview(s.describe(p)), nil
}

func newPlan(r Request, view *catalog.View, ops []catalog.Op) *Plan {
	cmd := catalog.NewCommand(r.Now, r.Actor, ops...)
	cmd.ID = cmp.Or(r.CommandID, cmd.ID)
	return &Plan{request: r, before: view, command: cmd}
}

// stage adds to a plan, or refuses it.
type stage func(context.Context, *Plan) error

// run passes a plan through some stages, and stops at the first error.
func run(ctx context.Context, p *Plan, stages ...stage) (*Plan, error) {
	for _, next := range stages {
		if err := next(ctx, p); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// addTransfers adds the operations that move domains and exclusions together with their objects.
func addTransfers(_ context.Context, p *Plan) error {
	ops, from, errs := catalog.Transfers(p.before, p.command.Ops)
	if len(errs) > 0 {
		return catalog.Refusal(errs)
	}

	p.setOps(ops)
	p.from = from
	return nil
}

// addClaims puts the operations of [Request.Claims] first.
func addClaims(_ context.Context, p *Plan) error {
	if p.request.Claims == nil {
		return nil
	}

	claims := p.request.Claims(p.command.Ops)
	p.setOps(slices.Concat(claims, p.command.Ops))
	p.from = slices.Concat(slices.Repeat([]int{addedClaim}, len(claims)), p.from)
	return nil
}

// InvalidFile is the error for a file with problems. They are ordered by position.
type InvalidFile []*document.Problem

func (f InvalidFile) Error() string { return slicesx.Join(f, "\n", (*document.Problem).Error) }

// planFile returns the stage that compares a file with the catalog. The file's planner adds transfers and claims, and validates the
// operations, because only it knows their positions, and reports their errors together with those of parsing.
func (s *Service) planFile(doc *document.Document, options document.PlanOptions) stage {
	return func(_ context.Context, p *Plan) error {
		complete := options
		complete.Check = func(cmd *catalog.Command, known []*catalog.Error) (errs []*catalog.Error) {
			if options.Check != nil {
				errs = options.Check(cmd, known)
			}
			return append(errs, s.unservable(p.before, cmd, known)...)
		}

		file, problems := doc.Plan(p.before, complete)
		if len(problems) > 0 {
			return InvalidFile(problems)
		}

		p.File, p.batches = file, file.Commands(MaxFileOps, catalog.NewID)
		p.setOps(file.Completed())
		return nil
	}
}

// findEffects finds the effects of the complete command. It may wait a few seconds for the statistics and for new destinations.
func (s *Service) findEffects(ctx context.Context, p *Plan) error {
	p.Effects = effects.Of(ctx, s.describe(p))
	return nil
}

// describe returns a plan in the terms of package effects.
func (s *Service) describe(p *Plan) effects.Change {
	r := &p.request
	c := effects.Change{
		Command: withOps(p.command, p.renames), Before: p.before, Networks: p.networks,
		Caller: r.Caller, Consent: r.Consent, Orphans: r.Orphans, Destinations: r.Destinations,
		Reports: s.Reports, Notifications: s.Notifications,
	}
	if s.Table != nil {
		c.Table = s.Table()
	}
	return c
}
