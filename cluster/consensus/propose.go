package consensus

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Propose commits a command and returns when it has been applied on this node. If the catalog
// rejects the command, err is nil: see Result.Errors and [catalog.Result.Err].
//
// If ctx ends first, Propose returns its error and the command may still take effect. It is safe
// to propose it again under the same command ID.
func (c *Consensus) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	encoded, err := catalog.EncodeCommand(cmd)
	if err != nil {
		return catalog.Result{}, err
	}
	return c.propose(ctx, encoded, nil)
}

// ProposeFromMember is like Propose for a command of another member, encoded by
// [catalog.EncodeCommand]. It rejects commands that change the cluster itself
// ([catalog.Command.Governs]): with them, a member could make itself a voter or undo its removal.
func (c *Consensus) ProposeFromMember(ctx context.Context, encoded []byte) (catalog.Result, error) {
	if cmd, err := catalog.DecodeCommand(encoded); err == nil && cmd.Governs() {
		return catalog.Result{Version: c.fsm.store.View().Version(), Errors: []*catalog.Error{{
			Code: catalog.CodeForbidden, Message: "only the leader can change the cluster's nodes and keys",
		}}}, nil
	}
	result, err := c.propose(ctx, encoded, nil)
	if err == nil {
		// The proposing member waits until it has applied the command itself. A follower learns of a commit with the next log
		// entry, or otherwise only after 50 to 100 ms, so append a barrier entry to tell it sooner.
		c.raft.Barrier(0)
	}
	return result, err
}

func (c *Consensus) propose(ctx context.Context, encoded, fence []byte) (catalog.Result, error) {
	if len(encoded) > catalog.MaxCommandBytes {
		return catalog.Result{}, fmt.Errorf("%w: %d bytes, but the limit is %d; split it", ErrTooLarge, len(encoded), catalog.MaxCommandBytes)
	}

	// A command that can't be decoded, for example because its text isn't UTF-8, must not enter
	// the log.
	cmd, err := catalog.DecodeCommand(encoded)
	if err != nil {
		return catalog.Result{}, err
	}

	// Members that still run the previous release would stop applying the log at a command in a newer format.
	view := c.fsm.store.View()
	if cmd.Format > view.Format() {
		return catalog.Result{Version: view.Version(), Errors: []*catalog.Error{view.CheckFormat(cmd.Format)}}, nil
	}
	if result, ok := c.fsm.recent.result(cmd.ID); ok {
		return result, nil
	}

	var result catalog.Result
	err = c.within(ctx, func() error {
		start := time.Now()
		future := c.raft.ApplyLog(raft.Log{Data: encoded, Extensions: fence}, 0)
		err := future.Error()
		if err == nil {
			switch r := future.Response().(type) {
			case catalog.Result:
				result = r
			case error:
				err = r
			}
		}
		c.metrics.proposed(result, err, time.Since(start))
		return err
	})
	if err != nil { // don't read result: another goroutine may still write it
		return catalog.Result{}, fmt.Errorf("commit catalog command: %w", err)
	}
	return result, nil
}

// recentCommands is how many results [recent] keeps. It exceeds the number of commands that a group commits in the 15 s or so
// during which a proposal is repeated. The catalog itself remembers only [catalog.RememberedCommands] commands, and many
// concurrent writers can commit more than that in two seconds.
const recentCommands = 1 << 16

// recent contains the results of recently applied commands by ID, so that a repeated command is
// not applied twice. It isn't part of the catalog's state, and applying commands doesn't depend
// on it, because it differs between voters.
type recent struct {
	mu       sync.Mutex // guards the fields below
	versions map[string]uint64
	order    []string // a ring buffer once it is full
	next     int
}

func (r *recent) add(id string, version uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.versions[id]; ok {
		return
	}

	if len(r.order) < recentCommands {
		r.order = append(r.order, id)
	} else {
		delete(r.versions, r.order[r.next])
		r.order[r.next] = id
		r.next = (r.next + 1) % recentCommands
	}
	r.versions[id] = version
}

func (r *recent) result(id string) (result catalog.Result, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	version, ok := r.versions[id]
	return catalog.Result{Version: version}, ok
}
