package change

import (
	"context"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// followRenames adds the operations that update the segments, links and exclusions of renamed companies. It fails if it needs the
// statistics and can't read them, because a later change couldn't make up for it.
func (s *Service) followRenames(ctx context.Context, p *Plan) error {
	p.networks = corrections.FindNetworkChanges(s.Reports, p.before, p.command.Ops)
	if p.networks == nil {
		return nil
	}

	updates, err := p.networks.FollowRenames(ctx)
	if err != nil || len(updates) == 0 {
		return err
	}
	p.setOps(slices.Concat(p.command.Ops, updates))

	// The updates can exceed a limit, such as the length of an exclusion's filters.
	if p.File == nil {
		return p.refusal(catalog.Validate(p.before, p.command))
	}
	if errs := catalog.ValidateOps(p.before, p.command.Actor, p.command.Time, p.command.Ops); len(errs) > 0 {
		return p.refusal(errs)
	}

	p.batches, err = withUpdates(p.batches, updates)
	return err
}

// withUpdates adds the updates that follow renames to the last command of a file, and moves all changes of networks there. If the
// networks were changed by an earlier command and a later one failed, applying the file again would find no rename to follow.
func withUpdates(batches []*catalog.Command, updates []catalog.Op) ([]*catalog.Command, error) {
	earlier, last := batches[:len(batches)-1], batches[len(batches)-1]

	var out []*catalog.Command
	var networks []catalog.Op
	for _, cmd := range earlier {
		var others []catalog.Op
		for _, op := range cmd.Ops {
			if corrections.ChangesNetwork(op) {
				networks = append(networks, op)
			} else {
				others = append(others, op)
			}
		}

		if len(others) > 0 {
			out = append(out, catalog.NewCommand(cmd.Time, cmd.Actor, others...))
		}
	}

	ops := slices.Concat(networks, last.Ops, updates)
	if len(ops) > catalog.MaxOps {
		const message = "the file renames a company that is used in filters, so its networks must change at once, but that takes " +
			"%d operations, and the limit is %d; divide the networks among several files, and apply one after the other"
		return nil, catalog.Refusal{{Code: catalog.CodeCommandTooLarge, Message: fmt.Sprintf(message, len(ops), catalog.MaxOps)}}
	}
	return append(out, catalog.NewCommand(last.Time, last.Actor, ops...)), nil
}
