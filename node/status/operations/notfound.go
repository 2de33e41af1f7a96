package operations

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// notFoundTimeout is how long a page waits for the patterns of other nodes.
const notFoundTimeout = 2 * time.Second

// NotFound returns the patterns of the requests that got 404 at any node, the most frequent first. complete is false if a running
// node hasn't answered.
func (o *Operations) NotFound(ctx context.Context) (rows []unmatched.Row, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, notFoundTimeout)
	defer cancel()

	_, client := o.opts.Cluster.RPC()
	members := o.opts.Cluster.Roster()
	lists, failed := make([][]unmatched.Row, len(members)), make([]bool, len(members))

	var asking sync.WaitGroup
	for i, m := range members {
		if !m.Self && m.State.Present() {
			asking.Go(func() { failed[i] = client.Call(ctx, rpc.Peer{ID: m.ID}, pathNotFound, nil, &lists[i]) != nil })
		}
	}
	asking.Wait()

	return unmatched.Sum(append(lists, o.opts.Unmatched.All())...), !slices.Contains(failed, true)
}
