package change

import (
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// followRenames adds the operations that update the segments, links and exclusions of renamed companies. It fails if it needs the
// statistics and can't read them, because a later change couldn't make up for it.
func (s *Service) followRenames(ctx context.Context, p *Plan) (err error) {
	p.networks = corrections.FindNetworkChanges(s.Reports, p.before, p.command.Ops)
	p.renames, err = p.networks.FollowRenames(ctx)
	if err != nil || len(p.renames) == 0 {
		return err
	}

	// The updates can exceed a limit, such as the length of an exclusion's filters.
	complete := withOps(p.command, p.renames)
	if p.File == nil {
		return p.refusal(catalog.Validate(p.before, complete))
	}
	return p.refusal(catalog.ValidateOps(p.before, complete.Actor, complete.Time, complete.Ops))
}

// withRenames returns one of a plan's commands with the updates that follow its own renames.
//
// The plan's updates hold only for the catalog from which it was made. Somebody may have saved an exclusion while the destinations
// were checked, or between the commands of a large file. That exclusion would miss the rename, so withRenames recomputes them.
func (s *Service) withRenames(ctx context.Context, p *Plan, cmd *catalog.Command) (*catalog.Command, error) {
	view := s.Catalog.View()
	isAsPlanned := view.Version() == p.before.Version() && len(p.commands()) == 1
	if isAsPlanned {
		return withOps(cmd, p.renames), nil
	}

	updates, err := corrections.FindNetworkChanges(s.Reports, view, cmd.Ops).FollowRenames(ctx)
	return withOps(cmd, updates), err
}

// withOps returns a command with the same ID and further operations.
func withOps(cmd *catalog.Command, ops []catalog.Op) *catalog.Command {
	if len(ops) == 0 {
		return cmd
	}

	complete := *cmd
	complete.Ops = slices.Concat(cmd.Ops, ops)
	complete.Format = catalog.FormatOf(complete.Ops)
	return &complete
}
