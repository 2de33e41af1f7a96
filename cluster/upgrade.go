package cluster

import (
	"context"
	"errors"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/conversion"
)

// During an upgrade, nodes of two releases work together. The leader raises the catalog to [catalog.OldestFormat] at once, which both
// read. The first command that needs [catalog.Format] raises it again, if every member can read that. Until then, the previous release
// can be installed again.

// raiseOldFormat is the leader's duty for a catalog below [catalog.OldestFormat].
func (c *Cluster) raiseOldFormat(ctx context.Context, _ uint64) error {
	canRaise := func() bool {
		view := c.View()
		return view.Format() < catalog.OldestFormat && len(c.unableToRead(view, catalog.OldestFormat)) == 0
	}

	for c.await(ctx, canRaise) {
		group := c.raft.group()
		if group == nil {
			return consensus.ErrNotLeader
		}
		if err := c.raiseFormat(ctx, group, catalog.OldestFormat); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// needsNewerFormat reports whether a command was rejected because of the catalog's format.
func needsNewerFormat(result catalog.Result) bool {
	return len(result.Errors) > 0 && result.Errors[0].Code == catalog.CodeCommandFormat
}

// proposeRaisingFormat proposes a command. If the command is rejected because it needs a newer format, it raises the catalog's
// format as far as necessary, and proposes the command again.
func (c *Cluster) proposeRaisingFormat(ctx context.Context, group *consensus.Consensus, propose func() (catalog.Result, error)) (catalog.Result, error) {
	result, err := propose()
	for _, format := range []int{catalog.OldestFormat, catalog.Format} {
		if err != nil || !needsNewerFormat(result) {
			break
		}

		if err := c.raiseFormat(ctx, group, format); err != nil {
			return result, err
		}
		result, err = propose()
	}
	return result, err
}

// raiseFormat raises the catalog to a format. It does nothing if some member can't read that.
func (c *Cluster) raiseFormat(ctx context.Context, group *consensus.Consensus, format int) error {
	c.admissions.format.Lock() // a node admitted in the meantime would not be counted
	defer c.admissions.format.Unlock()

	view := c.View()
	if view.Format() >= format {
		return nil
	}
	if behind := c.unableToRead(view, format); len(behind) > 0 {
		c.log.Info("some members can't read all changes; upgrade them", "format", format, "behind", behind)
		return nil
	}

	next := *view.Cluster()
	next.Format = format
	cmd := c.command(catalog.Op{Cluster: &next, IfVersion: &view.Cluster().Version})
	cmd.Format = view.Format() // the catalog accepts no newer one yet

	_, term := group.Leader()
	result, err := group.ProposeAs(ctx, term, cmd)
	if err = errors.Join(err, result.Err()); err != nil {
		return err
	}

	c.log.Info("switched to a newer format of catalog commands", "format", format)
	return nil
}

// unableToRead returns the names of the members that can't read a format. An absent member counts with its last known format, but
// at least with [catalog.OldestFormat]: if it is older, it is refused when it returns.
func (c *Cluster) unableToRead(view *catalog.View, format int) (names []string) {
	for n := range view.Nodes() {
		if n.State != catalog.NodeMember || n.ID == c.opts.NodeID {
			continue
		}

		m, isKnown := c.gossip.Member(n.ID)
		newest := max(view.Format(), m.Formats[1])
		if !isKnown {
			newest = max(newest, c.peers.get(n.ID).Format)
		}
		if !isKnown || !m.State.Present() {
			newest = max(newest, catalog.OldestFormat)
		}

		if newest < format {
			names = append(names, n.Name)
		}
	}
	return names
}

// OldMembers returns the names of the members that keep the catalog from getting [catalog.Format].
func (c *Cluster) OldMembers() []string { return c.unableToRead(c.View(), catalog.Format) }

// AllUpgraded reports whether all members are known to read [catalog.Format]. It is updated after each change of the members.
func (c *Cluster) AllUpgraded() bool { return c.allUpgraded.Load() }

// updateAllUpgraded must not be called without a catalog, because that lists the members.
func (c *Cluster) updateAllUpgraded(view *catalog.View) {
	c.allUpgraded.Store(len(c.unableToRead(view, catalog.Format)) == 0)
}

// announceFormat logs when the catalog gets a format that the previous release can't read, which may be weeks after the upgrade.
func (c *Cluster) announceFormat(view *catalog.View) {
	before := c.viewFormat
	c.viewFormat = view.Format()
	if before > 0 && view.Format() > max(before, catalog.OldestFormat) {
		conversion.Announce(c.log, "catalog", before, view.Format())
	}
}
