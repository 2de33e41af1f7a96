package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Timings of proposals.
const (
	proposeTimeout = 15 * time.Second // if the caller has no deadline
	// stuckTimeout replaces proposeTimeout while too few voters respond to elect a leader.
	stuckTimeout = 3 * time.Second
	// proposeEach is added for each operation: a file of 100,000 packages takes a while to decide.
	proposeEach = time.Millisecond

	retryFirst = 20 * time.Millisecond
	retryMax   = 250 * time.Millisecond
)

const pathPropose = "/v1/proposals"

// codeNotLeader is returned by a node that isn't the leader and couldn't forward the command.
const codeNotLeader = "not_leader"

// proposals are encoded commands for the leader. Nodes send one at a time.
type proposals struct {
	Commands  [][]byte `json:"commands"`
	Forwarded bool     `json:"forwarded,omitempty"` // by a voter; it isn't forwarded again
}

// decisions are the response to proposals.
type decisions struct {
	Each   []decision `json:"each"` // in the order of the commands
	Leader string     `json:"leader"`
	Term   uint64     `json:"term"`
}

// decision is the result of one command.
type decision struct {
	Version uint64           `json:"version"`
	Errors  []*catalog.Error `json:"errors,omitempty"`
	Failed  *rpc.Error       `json:"failed,omitempty"` // the command was not decided
}

// Propose sends a command to the leader, and repeats that during an election. It returns when this
// node serves the change. If the catalog rejects the command, err is nil: see
// [catalog.Result.Err].
//
// When ctx ends first, the command may still take effect; it is safe to propose it again under
// the same ID. Without a deadline, ctx gets one of 15 s, and more for a large command, but 3 s
// while too few voters respond to elect a leader. Errors: [member.ErrNoLeader], [member.ErrLate], [member.ErrNotServed],
// [member.ErrDiskFails], [member.ErrClosed], [member.ErrNotJoined], [consensus.ErrTooLarge], ctx's error.
func (c *Cluster) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	if err := c.blockingDiskFault(); err != nil {
		return catalog.Result{}, fmt.Errorf("%w: %w", member.ErrDiskFails, err)
	}

	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, proposeTimeout+time.Duration(len(cmd.Ops))*proposeEach)
		defer cancel()
		ctx, cancel = c.whileElectable(ctx)
		defer cancel()
	}

	if catalog.ChangesRoles(cmd.Ops) {
		return c.proposeRoles(ctx, cmd)
	}
	return c.propose(ctx, cmd)
}

// propose is [Cluster.Propose] with the caller's deadline.
func (c *Cluster) propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	// A leader of the previous release couldn't decode the command.
	view := c.View()
	if cmd.Format > view.Format() && len(c.unableToRead(view, cmd.Format)) > 0 {
		return catalog.Result{Version: view.Version(), Errors: []*catalog.Error{view.CheckFormat(cmd.Format)}}, nil
	}
	if errs := view.CheckNewerRules(cmd); len(errs) > 0 {
		return catalog.Result{Version: view.Version(), Errors: errs}, nil
	}

	result, err := c.decide(ctx, cmd)
	if errors.Is(err, member.ErrNoLeader) {
		return result, fmt.Errorf("%w. The change may still take effect; `tallygate get audit` shows whether it has", err)
	}
	if err != nil {
		return result, err
	}

	if len(result.Errors) > 0 {
		// Wait for the catalog version that caused the rejection, because callers use it to explain the error. The rejection
		// stands even if that version doesn't arrive.
		_ = c.progress.wait(ctx, result.Version)
		return result, nil
	}
	if err := c.awaitServed(ctx, result.Version); err != nil {
		return result, fmt.Errorf("%w (%w)", member.ErrNotServed, err)
	}
	return result, nil
}

// ProposeAs proposes a command of a duty once. It fails with [consensus.ErrNotLeader] unless this
// node is the leader in that term.
func (c *Cluster) ProposeAs(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
	group := c.raft.group()
	if group == nil {
		return catalog.Result{}, consensus.ErrNotLeader
	}
	return c.proposeRaisingFormat(ctx, group, func() (catalog.Result, error) { return group.ProposeAs(ctx, term, cmd) })
}

// decide proposes a command to the leader, and repeats that during an election.
func (c *Cluster) decide(ctx context.Context, cmd *catalog.Command) (result catalog.Result, err error) {
	var encoded []byte
	err = c.retryOnLeader(ctx, func() (err error) {
		result, err = c.commit(ctx, cmd)
		return err
	}, func(ctx context.Context, peer rpc.Peer) (err error) {
		if encoded == nil {
			encoded, err = encodeCommand(cmd)
			if err != nil {
				return err
			}
		}
		result, err = c.proposeTo(ctx, peer, encoded)
		return err
	})
	return result, err
}

// encodeCommand rejects commands that the leader would reject, before they are sent.
func encodeCommand(cmd *catalog.Command) ([]byte, error) {
	encoded, err := catalog.EncodeCommand(cmd)
	if err != nil {
		return nil, err
	}
	if len(encoded) > catalog.MaxCommandBytes {
		return nil, fmt.Errorf("%w: %d bytes, but the limit is %d; split it", consensus.ErrTooLarge, len(encoded), catalog.MaxCommandBytes)
	}

	_, err = catalog.DecodeCommand(encoded)
	return encoded, err
}

// proposeTo sends an encoded command to one node, which decides it or forwards it to the leader.
func (c *Cluster) proposeTo(ctx context.Context, peer rpc.Peer, command []byte) (catalog.Result, error) {
	var d decisions
	if err := c.client.Call(ctx, peer, pathPropose, proposals{Commands: [][]byte{command}}, &d); err != nil {
		return catalog.Result{}, c.recheckIfRefused(err)
	}
	if len(d.Each) != 1 {
		return catalog.Result{}, rpc.Errorf(rpc.CodeInternal, "node %s confirmed %d commands instead of 1", peer.ID, len(d.Each))
	}

	c.leader.learn(d.Leader, d.Term)
	if d.Each[0].Failed != nil {
		return catalog.Result{}, d.Each[0].Failed
	}
	return catalog.Result{Version: d.Each[0].Version, Errors: d.Each[0].Errors}, nil
}

// retryable reports whether another attempt may succeed.
func retryable(err error) bool {
	switch {
	case errors.Is(err, consensus.ErrTooLarge),
		errors.Is(err, rpc.ErrTooLarge),
		errors.Is(err, catalog.ErrCommandDamaged),
		errors.Is(err, member.ErrClosed):
		return false
	case errors.Is(err, consensus.ErrNotLeader),
		errors.Is(err, consensus.ErrClosed),
		errors.Is(err, rpc.ErrUnreachable),
		errors.Is(err, rpc.ErrRefused),
		errors.Is(err, rpc.ErrWrongNode),
		errors.Is(err, context.DeadlineExceeded),
		errors.Is(err, context.Canceled),
		errors.Is(err, member.ErrNoLeader):
		return true
	}

	switch rpc.CodeOf(err) {
	case codeNotLeader, rpc.CodeUnavailable, rpc.CodeDeadlineExceeded, rpc.CodeCanceled, rpc.CodeInternal, rpc.CodeUnknownPath:
		return true
	}
	return false
}

// handleProposals decides commands on the leader. Other voters forward them once.
func (c *Cluster) handleProposals(ctx context.Context, p proposals) (decisions, error) {
	group := c.raft.group()
	if group == nil {
		return decisions{}, rpc.Errorf(codeNotLeader, "this node is not a voter")
	}

	id, term := group.Leader()
	if id == c.opts.NodeID {
		d := decisions{Leader: id, Term: term}
		for _, command := range p.Commands {
			d.Each = append(d.Each, c.commitEncoded(ctx, group, command))
		}
		return d, nil
	}

	if id == "" || p.Forwarded {
		return decisions{}, rpc.Errorf(codeNotLeader, "this node is not the leader")
	}
	p.Forwarded = true
	var d decisions
	err := c.client.Call(ctx, rpc.Peer{ID: id}, pathPropose, p, &d)
	if err != nil && retryable(err) {
		err = rpc.Errorf(codeNotLeader, "the leader did not respond: %v", err)
	}
	return d, err
}

// commitEncoded is like commit for a command of another node.
func (c *Cluster) commitEncoded(ctx context.Context, group *consensus.Consensus, command []byte) decision {
	result, err := c.proposeRaisingFormat(ctx, group, func() (catalog.Result, error) { return group.ProposeFromMember(ctx, command) })

	return decision{
		Version: result.Version,
		Errors:  result.Errors,
		Failed:  rpc.AsError(proposalError(err)),
	}
}

// proposalError adds the code that tells the caller whether to retry.
func proposalError(err error) error {
	switch {
	case errors.Is(err, consensus.ErrNotLeader), errors.Is(err, consensus.ErrClosed):
		return rpc.Errorf(codeNotLeader, "%v", err)
	case errors.Is(err, consensus.ErrTooLarge):
		return rpc.Errorf(rpc.CodeTooLarge, "%v", err)
	case errors.Is(err, catalog.ErrCommandDamaged), errors.Is(err, catalog.ErrCommandFormat):
		return rpc.Errorf(rpc.CodeBadRequest, "%v", err)
	}
	return err
}

// commit proposes a command on this node, which must be the leader.
func (c *Cluster) commit(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	group := c.raft.group()
	if group == nil {
		return catalog.Result{}, consensus.ErrNotLeader
	}

	return c.proposeRaisingFormat(ctx, group, func() (catalog.Result, error) { return group.Propose(ctx, cmd) })
}

// command creates a command with this node as the actor.
func (c *Cluster) command(ops ...catalog.Op) *catalog.Command {
	self := catalog.Actor{Kind: "node", ID: c.opts.NodeID, Name: c.opts.Name, Operator: true}
	return catalog.NewCommand(time.Now(), self, ops...)
}

// versionOf returns the version of a node's record, for a conditional change. It is zero if there
// is no record.
func versionOf(n *catalog.Node) *uint64 {
	version := uint64(0)
	if n != nil {
		version = n.Version
	}
	return &version
}
