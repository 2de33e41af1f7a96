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

// Services returns the long-running tasks, for a supervisor.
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
// [consensus.Consensus.RunDuties].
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
