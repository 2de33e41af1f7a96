package cluster

import (
	"context"
	"errors"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
)

// During an upgrade, nodes of two releases work together. The first command that needs a newer
// format of the catalog raises the format, if every member can read it. Until then, the previous
// release can be installed again.

// raiseFormatIfUseful raises the catalog's format before a command is proposed, if a newer format records the
// command better and every member can read that format. If not, the command is applied in the current format.
// cmd is called only if the format can be raised.
func (c *Cluster) raiseFormatIfUseful(ctx context.Context, group *consensus.Consensus, cmd func() (*catalog.Command, error)) {
	view := c.View()
	canReach := func(format int) bool { return view.Format() < format && c.CommonFormat() >= format }
	if !canReach(catalog.AuditListsFormat) && !canReach(catalog.PastFormat) && !canReach(catalog.KeptFormat) {
		return
	}

	leaderID, _ := group.Leader()
	if leaderID != c.opts.NodeID {
		return
	}
	decoded, err := cmd()
	if err != nil {
		return // proposing the command returns the error
	}

	forLists := canReach(catalog.AuditListsFormat) && view.ChangesLists(decoded)
	forPast := canReach(catalog.PastFormat) && view.WantsPastFormat(decoded)
	forKept := canReach(catalog.KeptFormat) && view.WantsKeptFormat(decoded)
	isUseful := forLists || forPast || forKept
	if !isUseful || decoded.Governs() { // a governing command may write the cluster's record, which raising the format also changes
		return
	}

	if _, err := c.raiseFormat(ctx, group); err != nil {
		c.log.Warn("cannot switch to a newer format of catalog commands", "err", err)
	}
}

// proposeRaisingFormat proposes a command. If the command is rejected because it needs a newer format, and every member can read
// a newer format, it raises the catalog's format and proposes the command again.
func (c *Cluster) proposeRaisingFormat(ctx context.Context, group *consensus.Consensus, propose func() (catalog.Result, error)) (catalog.Result, error) {
	result, err := propose()
	needsNewer := len(result.Errors) > 0 && result.Errors[0].Code == catalog.CodeCommandFormat
	if err != nil || !needsNewer {
		return result, err
	}

	raised, err := c.raiseFormat(ctx, group)
	if err != nil || !raised {
		return result, err
	}
	return propose()
}

// unableToRead returns the names of members that can't read a format. Missing members count with their last known format. Members
// that haven't been seen since this node started are assumed to read the present format.
func (c *Cluster) unableToRead(view *catalog.View, format int) (names []string) {
	for n := range view.Nodes() {
		if n.State != catalog.NodeMember || n.ID == c.opts.NodeID {
			continue
		}

		newest := view.Format()
		if m, ok := c.gossip.Member(n.ID); ok {
			newest = max(newest, m.Formats[1])
		}
		if newest < format {
			names = append(names, n.Name)
		}
	}
	return names
}

// CommonFormat returns the newest format of catalog commands that all members read. The catalog may
// use an older one. It is updated after each change of the members.
func (c *Cluster) CommonFormat() int {
	format := c.commonFormat.Load()
	if format > 0 {
		return int(format)
	}
	return c.updateCommonFormat()
}

func (c *Cluster) updateCommonFormat() int {
	view, format := c.View(), catalog.Format
	for format > view.Format() && len(c.unableToRead(view, format)) > 0 {
		format--
	}

	c.commonFormat.Store(int32(format))
	return format
}

// raiseFormat raises the catalog's format to the newest one that every member can read.
func (c *Cluster) raiseFormat(ctx context.Context, group *consensus.Consensus) (raised bool, err error) {
	c.admissions.format.Lock() // a node admitted in the meantime would not be counted
	defer c.admissions.format.Unlock()

	view := c.View()
	cl := view.Cluster()
	if cl == nil || view.Format() >= catalog.Format {
		return cl != nil, nil
	}

	format := c.updateCommonFormat()
	if format < catalog.Format {
		c.log.Info("some members can't read all changes; upgrade them", "format", catalog.Format, "behind", c.unableToRead(view, catalog.Format))
	}
	if format == view.Format() {
		return false, nil
	}

	next := *cl
	next.Format = format
	_, term := group.Leader()
	result, err := group.ProposeAs(ctx, term, c.command(catalog.Op{Cluster: &next, IfVersion: &cl.Version}))
	if err = errors.Join(err, result.Err()); err != nil {
		return false, err
	}

	c.log.Info("switched to a newer format of catalog commands", "format", format)
	return true, nil
}
