package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

// A cluster that is older than the previous release stops all nodes to upgrade. So a node of this release doesn't run beside such
// members. Once the catalog has [catalog.OldestFormat], it is the old member that is refused: see [Cluster.checkFormat].

// peekTimeout limits how long unreachable members delay the first start after an upgrade.
const peekTimeout = 3 * time.Second

// CheckMembers returns a *[member.Refusal] if members run a version that is too old for this node. Call it before any stored data
// is converted, so that the operator can start the old version again. It uses only Dir, KeyFile and Join of the options,
// writes nothing, and isn't noticed by the members.
//
// It asks nobody if this node has run beside a member that is new enough. Otherwise, every start would wait for members that are down.
func CheckMembers(ctx context.Context, opts Options) error {
	known := openPeers(opts.Dir).all()
	if slices.ContainsFunc(known, func(p member.Peer) bool { return p.Format >= catalog.OldestFormat }) {
		return nil
	}

	var seeds []string
	for _, p := range known {
		seeds = append(seeds, p.Gossip)
	}
	runsAlone := len(known) == 0 && keys.WasMember(opts.Dir)
	if !runsAlone {
		seeds = append(seeds, opts.Join...)
	}

	c := &Cluster{opts: opts}
	key, err := keys.ReadKey(c.ownKeyPath())
	if err != nil {
		key, err = keys.ReadKey(c.keyPath())
	}
	if err != nil || len(seeds) == 0 {
		return nil // Open reports a missing key
	}

	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	running := membership.Peek(ctx, dial, key, key.ClusterID, seeds)

	isUpgraded := slices.ContainsFunc(running, func(m membership.Meta) bool { return m.Formats[1] > catalog.OldestFormat })
	if isUpgraded {
		return nil // an old member in the list is about to be refused
	}
	return refuseOldMembers(running)
}

// checkOldMembers stops this node if it finds the old members that [CheckMembers] couldn't reach.
func (c *Cluster) checkOldMembers(view *catalog.View) {
	if view.Format() >= catalog.OldestFormat {
		return
	}

	var running []membership.Meta
	for _, m := range c.nearest() {
		if c.isMember(m.ID) {
			running = append(running, m.Meta)
		}
	}
	if err := refuseOldMembers(running); err != nil {
		c.fail(err)
	}
}

// refuseOldMembers returns a *[member.Refusal] if any of the running members is too old.
func refuseOldMembers(running []membership.Meta) error {
	var old []string
	for _, m := range running {
		if m.Formats[1] < catalog.OldestFormat {
			old = append(old, fmt.Sprintf("%s (%s)", m.Name, m.Version))
		}
	}
	if len(old) == 0 {
		return nil
	}

	slices.Sort(old)
	return &member.Refusal{Reason: fmt.Sprintf("this version works only with the release before it, but these members run an older one: %s. "+
		"Stop all nodes, upgrade them together, and start them again; see docs/guides/upgrade.md", strings.Join(old, ", "))}
}
