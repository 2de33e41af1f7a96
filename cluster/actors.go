package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
)

// Services returns the long-running tasks, for a supervisor. After a restart, each checks its subject at once:
//
//   - replica owns the changes that wait for earlier ones, and the leader's gossip of changes. It drops and counts gossip when its
//     mailbox is full, and fetches what is missing.
//   - watch owns which nodes are disconnected, whether all are upgraded or one is too old, this node's stage of a key rotation, and
//     the restarts of a stuck raft. It is woken by a timer, and by changes of nodes, keys and gossip.
//   - certificate renews this node's certificate, and authorities completes a voter's keys after each check of the watch.
//   - admission asks for this node's membership again when members reject it.
//   - rejoin contacts the last known addresses once, and search contacts absent members.
//   - call-back asks members to reach this node, until one has.
func (c *Cluster) Services() []suture.Service {
	return []suture.Service{
		actor{"catalog replica", c.replica.Serve},
		actor{"cluster watch", (&watch{c: c}).serve},
		actor{"cluster certificate", c.renewCertificates},
		actor{"cluster authorities", c.completeAuthorities},
		actor{"cluster admission", c.keepJoined},
		actor{"cluster rejoin", c.rejoin},
		actor{"cluster call-back", c.awaitCallBack},
		actor{"cluster search", c.searchEmpty},
	}
}

// actor is a named service.
type actor struct {
	name  string
	serve func(context.Context) error
}

func (a actor) String() string                  { return a.name }
func (a actor) Serve(ctx context.Context) error { return a.serve(ctx) }

// Duty is a task that only the leader runs. See [consensus.Duty].
type Duty = consensus.Duty

// openDuties lists the leader's duties. They run with raft, and not under the caller's supervisor: see
// [consensus.Consensus.RunDuties]. In their order, they choose the voters and replace lost ones, raise an older catalog to the format
// of the previous release, end the invitations and scopes whose holders have lost the role for them, keep secrets encrypted, and move
// a rotation of the cluster key through its stages.
func (c *Cluster) openDuties() error {
	manager, err := c.newManager()
	if err != nil {
		return err
	}

	c.duties = append([]Duty{
		manager.Duty(),
		{Name: "catalog-format", Run: c.raiseOldFormat},
		{Name: "lapsed-rights", Run: c.endEarlierRights},
		{Name: "data-keys", Run: c.maintainDataKeys},
		{Name: "key-rotation", Run: c.driveRotation},
	}, c.opts.Duties...)
	return c.newMetrics()
}

// stuckAfter is how long a duty may take to end before it is reported.
const stuckAfter = 10 * time.Second

// StuckDuties returns an error that names the leader's duties that should have ended but still run. The error includes the
// remedy. It is nil if no duty is stuck.
func (c *Cluster) StuckDuties() error { return c.stuckDuties(time.Now()) }

func (c *Cluster) stuckDuties(now time.Time) error {
	var names []string
	var oldest time.Time
	for i := range c.duties {
		since := c.duties[i].StoppingSince()
		if since.IsZero() || now.Sub(since) < stuckAfter {
			continue
		}

		names = append(names, c.duties[i].Name)
		if oldest.IsZero() || since.Before(oldest) {
			oldest = since
		}
	}

	if len(names) == 0 {
		return nil
	}

	cause := fmt.Errorf("a task of the leader hangs (%s): it should have ended at %s UTC, when this node stopped being the leader",
		strings.Join(names, ", "), oldest.UTC().Format(time.DateTime))
	return remedy.Add(cause, "Restart this node. Until then, this work isn't done while the node is the leader")
}
