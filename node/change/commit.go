package change

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const (
	// MaxFileOps is the number of operations after which a file is split, so that a large one doesn't become one raft entry that
	// blocks all others.
	MaxFileOps = 2000

	// conflictWait is how long Commit waits for the concurrent change that made the leader reject a command.
	conflictWait = 2 * time.Second
)

// Result describes the part of a plan that was applied.
type Result struct {
	Commands int    // that were applied; only a large file has more than one
	Version  uint64 // of the catalog that contains them
}

// Commit applies a plan, and returns when this node serves the change. Each command is atomic, but a large file has several, and the
// result counts those that were applied before an error.
//
// The error is one of [Plan.CheckConsent], a [catalog.Refusal] as from [Service.Prepare], or the reason why the cluster can't be
// changed. Before it reports a conflict, Commit briefly waits for the concurrent change to reach this node, so that the caller can
// show it, or plan again.
func (s *Service) Commit(ctx context.Context, p *Plan) (Result, error) {
	done := Result{Version: p.before.Version()}
	if err := p.CheckConsent(); err != nil {
		return done, err
	}

	appliedOps := 0
	for _, cmd := range p.commands() {
		p.reportProgress(appliedOps)

		complete, err := s.withRenames(ctx, p, cmd)
		if err != nil {
			return done, err
		}

		result, err := s.Catalog.Propose(ctx, complete)
		if err != nil {
			return done, err
		}
		if IsConflict(result.Errors) {
			s.awaitBriefly(ctx, result.Version)
		}
		if err := p.refusal(result.Errors); err != nil {
			return done, err
		}

		done = Result{Commands: done.Commands + 1, Version: result.Version}
		appliedOps += len(cmd.Ops)
	}
	return done, nil
}

// commands returns the commands that apply the plan.
func (p *Plan) commands() []*catalog.Command {
	if p.File == nil {
		return []*catalog.Command{p.command}
	}
	return p.batches
}

// reportProgress calls [Request.Progress]. Its total counts only the file's own changes, and not the operations added to them.
func (p *Plan) reportProgress(appliedOps int) {
	if p.File == nil || p.request.Progress == nil {
		return
	}

	total := len(p.File.Ops)
	p.request.Progress(min(appliedOps, total), total)
}

func (s *Service) awaitBriefly(ctx context.Context, version uint64) {
	ctx, cancel := context.WithTimeout(ctx, conflictWait)
	defer cancel()

	_ = s.Catalog.AwaitView(ctx, version) // the conflict stands even if that version doesn't arrive
}
