package problems

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/collect"
)

const (
	// grace is how long a node may be away or behind, as it is during a restart.
	grace = time.Minute
	// renewalOverdue is the remaining lifetime below which the renewal of a node's certificate must have failed. A certificate is
	// valid for a month, and is renewed in the last third of that time.
	renewalOverdue = 7 * 24 * time.Hour
	// enoughDisk is the free space in bytes that is enough on a disk of any size.
	enoughDisk = 20e9
)

// Cluster is the state of all nodes, as one of them sees it.
type Cluster struct {
	Nodes      []Node
	Leaderless error     // see Leaderless of cluster.Cluster
	Started    time.Time // when the node that collected this state started
}

// Node is a cluster member, with its own observations and other nodes' observations about it.
type Node struct {
	member.Member
	Observed
	Origins []origin.Health

	// Gateway is the error of the last request to the node's gateway, or nil. GatewaySince is when the requests began to fail.
	Gateway      error
	GatewaySince time.Time
}

// Observed is what a node reports about itself.
type Observed struct {
	Faults []Fault `json:"faults,omitempty"`

	// Backup is when the node last copied the catalog to a backup or archive on another disk. StatisticsBackup is the same for
	// statistics.
	Backup           time.Time `json:"backup,omitzero"`
	StatisticsBackup time.Time `json:"statistics_backup,omitzero"`
	// LocalBackup and LocalStatisticsBackup are the same for copies on the same disk as the original data.
	LocalBackup           time.Time `json:"local_backup,omitzero"`
	LocalStatisticsBackup time.Time `json:"local_statistics_backup,omitzero"`
	// Disks identifies the file systems that hold the node's data.
	Disks []string `json:"disks,omitempty"`
	// HalfBackup is the node's last backup that lacked statistics.
	HalfBackup status.HalfBackup `json:"half_backup,omitzero"`

	// FirstDay and LastEvent are the time range of the data in the node's store. They are zero without a store.
	FirstDay  time.Time `json:"first_day,omitzero"`
	LastEvent time.Time `json:"last_event,omitzero"`

	// Sealed are the months, such as 2026-03, that the node's archive has sealed.
	Sealed []string `json:"sealed,omitempty"`
	// ArchiveRetention is how long the node's archive keeps events, if longer than the node itself does. Zero means forever.
	ArchiveRetention *time.Duration `json:"archive_retention,omitempty"`

	// Relays are the senders of events whose clients the node can't tell apart.
	Relays []collect.Relay `json:"relays,omitempty"`

	// Settings holds the settings that must match on other nodes, by flag name.
	Settings map[string]Setting `json:"settings,omitempty"`
}

type nodeFacts struct {
	Cluster
	at   time.Time
	uses map[string]*Use // what uses each failing origin, by [hostOf]

	elsewhere map[string]reach // for origins that are down for some nodes: whether another node reaches them
}

func (f *Finder) readNodes(ctx context.Context, last nodeFacts) nodeFacts {
	facts := nodeFacts{Cluster: f.opts.Cluster(ctx), at: f.opts.Now()}
	facts.Nodes = slices.DeleteFunc(facts.Nodes, func(n Node) bool { return n.State == member.StateLeft })
	facts.rememberSealed(last.Nodes)
	facts.settleSettings(&last)
	facts.uses = failingUses(f.opts.View(), &facts)
	facts.elsewhere = f.tryElsewhere(ctx, &facts, last.elsewhere)
	return facts
}

// rememberSealed copies the sealed months from the previous answer of each node that didn't answer this time. Months stay sealed
// while a node is down.
func (c *Cluster) rememberSealed(last []Node) {
	for _, earlier := range last {
		i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.ID == earlier.ID })
		isSilent := i >= 0 && c.Nodes[i].Report == nil && len(c.Nodes[i].Sealed) == 0
		if isSilent {
			c.Nodes[i].Sealed = earlier.Sealed
		}
	}
}

// named returns the names of the nodes that meet a condition.
func (c *Cluster) named(meets func(*Node) bool) (names []string) {
	for i := range c.Nodes {
		if meets(&c.Nodes[i]) {
			names = append(names, c.Nodes[i].Name)
		}
	}
	return names
}

// responds reports whether the other nodes hear from the node.
func (n *Node) responds() bool {
	return n.State == member.StateAlive || n.State == member.StateDraining
}

// serves reports whether the node accepts new clients.
func (n *Node) serves() bool { return n.State == member.StateAlive && n.Gateway == nil }

// since returns when n entered its current state. If that is unknown, it returns when the observing node started.
func (c *Cluster) since(n *Node) time.Time {
	if n.Since == nil {
		return c.Started
	}
	return *n.Since
}

// voters returns the numbers of all voters, and of those that respond.
func (c *Cluster) voters() (all, up int) {
	votes := func(n *Node) bool { return n.Role != member.RoleReplica }
	return len(c.named(votes)), len(c.named(func(n *Node) bool { return votes(n) && n.responds() }))
}

// clockOffsets returns how far the clock of each node is ahead of most others, by name. The nodes' reports give offsets from the
// asking node, whose own clock may be wrong, so with three or more nodes the median is the reference.
func (c *Cluster) clockOffsets() map[string]time.Duration {
	offsets := map[string]time.Duration{}
	var all []time.Duration
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Report != nil {
			offsets[n.Name] = time.Duration(n.Report.ClockOffset * float64(time.Millisecond))
			all = append(all, offsets[n.Name])
		}
	}
	if len(all) > 2 {
		slices.Sort(all)
		for name := range offsets {
			offsets[name] -= all[len(all)/2]
		}
	}
	return offsets
}

// NodePath returns the path of a node's page.
func NodePath(name string) string { return "/cluster/" + url.PathEscape(name) }

// onNodes returns an action that a person takes on the machines of nodes.
func onNodes(names []string, text string) Action {
	return Action{Text: text, Label: "Show " + names[0], Path: NodePath(names[0])}
}

// EventDelay returns the age of the oldest event of a node that no analytics node has stored.
func EventDelay(r *member.Report) time.Duration {
	if r == nil || r.Vitals.Unshipped == 0 || r.Vitals.OldestUnshipped.IsZero() {
		return 0
	}
	return max(0, r.Time.Sub(r.Vitals.OldestUnshipped))
}

const continues = "Downloads continue."

func (v viewer) nodeProblems(c *nodeFacts) (list List) {
	if !v.Cluster {
		return nil
	}
	list = append(v.leaderProblems(&c.Cluster), v.faultProblems(&c.Cluster)...)
	if !v.operator() {
		return list
	}
	offsets := c.clockOffsets()
	for i := range c.Nodes {
		n := &c.Nodes[i]
		for _, p := range append(v.reachProblems(&c.Cluster, n), v.reportProblems(n, offsets[n.Name])...) {
			if p.Nodes, p.node = []string{n.Name}, n.Name; p.Action.Path == "" {
				p.Action = onNodes(p.Nodes, p.Action.Text)
			}
			p.Severity, p.Effect = cmp.Or(p.Severity, Warning), cmp.Or(p.Effect, continues)
			list = append(list, p)
		}
	}
	return slices.Concat(list, settingProblems(&c.Cluster), v.backupProblems(&c.Cluster))
}

func (v viewer) leaderProblems(c *Cluster) List {
	if !errors.Is(c.Leaderless, member.ErrNoLeader) {
		return nil
	}
	p := Problem{
		Check: Changes, Kind: "no-leader", Severity: Warning, Title: "The configuration can’t be changed",
		Cause: "The cluster has no leader.", Effect: continues, Action: Action{Text: "Try again later, or tell an operator."},
	}
	if v.operator() {
		_, action := remedy.Split(c.Leaderless)
		p.Action.Text = sentence(action)
		if p.Nodes = c.named(func(n *Node) bool { return n.Role != member.RoleReplica && !n.State.Present() }); len(p.Nodes) > 0 {
			p.Action = onNodes(p.Nodes, p.Action.Text)
		}
	}
	return List{p}
}

// nodeDown is the kind of problem of a node that is still dead or stopped after [grace].
const nodeDown = "node-down"

// reachProblems returns the problem of a node that clients or other nodes don't reach.
func (v viewer) reachProblems(c *Cluster, n *Node) List {
	since := c.since(n)
	settled := v.now.Sub(since) >= grace
	switch {
	case !n.State.Present() && settled:
		p := Problem{
			Check: Downloads, Kind: nodeDown, Since: since, Title: n.Name + " isn’t responding", Cause: "It hasn’t been heard from since " + v.moment(since) + ".",
			Action: Action{Text: "Start it again, or remove it with `tallygate remove`.", Label: "How to restart it", Path: NodePath(n.Name), Obvious: true},
		}
		if n.State == member.StateStopped {
			p.Cause = "It was stopped at " + v.moment(since) + "."
		}
		others := c.named(func(o *Node) bool { return o.serves() && o.Region == n.Region })
		if len(others) == 0 {
			others = c.named((*Node).serves)
		}
		p.Effect = some(others) + verb(others, " answers", " answer") + " its downloads."
		if len(others) == 0 {
			p.Severity, p.Effect, p.blocks = Critical, "No other node takes new clients.", "those from "+n.Name
		}

		all, up := c.voters()
		switch {
		case n.Role == member.RoleReplica:
		case all == 1:
			p.Effect += " Nobody can sign in or make changes, because it is the only voter."
			p.Action.Text = "Start it again." // a removal needs a leader
		case up > all/2:
			p.Effect += " Changes are possible until " + count(up-all/2, "more voter fails.", "more voters fail.")
		}
		return List{p}
	case n.responds() && n.Gateway != nil && v.now.Sub(n.GatewaySince) >= grace:
		p := Problem{
			Check: Downloads, Kind: "gateway-down", Since: n.GatewaySince, Title: "The gateway of " + n.Name + " isn’t responding",
			Cause: "Since " + v.moment(n.GatewaySince) + ": " + n.Gateway.Error() + ".", Effect: "It is drained, so new clients use other nodes.",
			Action: Action{Text: "Check its log, and that the other nodes can reach the gateway’s port."},
		}
		if n.State != member.StateDraining {
			p.Severity, p.Effect, p.blocks = Critical, "Downloads fail for clients that are sent to it.", "those from "+n.Name
		}
		return List{p}
	case n.responds() && n.Report == nil && settled:
		return List{{
			Check: Downloads, Kind: "node-slow", Title: n.Name + " can’t be checked", Cause: "It is running, but didn’t respond within a second.",
			Effect: "Its downloads may be slow.", Action: Action{Text: "Check its load, and that the other nodes can reach its cluster port."},
		}}
	}
	return nil
}

// reportProblems returns the problems that the figures of a node show.
func (v viewer) reportProblems(n *Node, offset time.Duration) (list List) {
	r := n.Report
	if r == nil {
		return nil
	}
	add := func(check Check, kind, title, cause, effect, action string) {
		list = append(list, Problem{Check: check, Kind: kind, Title: title, Cause: cause, Effect: effect, Action: Action{Text: action}})
	}
	stopped := slices.ContainsFunc(n.Faults, func(f Fault) bool { return f.Kind == RecordingStopped })
	if free := r.Vitals.DiskFree; free < min(r.Vitals.DiskTotal/10, enoughDisk) {
		add(Disks, "disk-low", "The disk of "+n.Name+" is almost full", "Only "+display.Bytes(free)+" of "+display.Bytes(r.Vitals.DiskTotal)+" are free.",
			"Downloads continue, but aren’t counted once it is full.", "Free some space, or enlarge the disk.")
	}
	if delay := EventDelay(r); delay > grace && !stopped {
		add(Statistics, "events-wait", "Events of "+n.Name+" aren’t stored", "The oldest has been waiting for "+display.Duration(delay)+".",
			"Downloads continue, and are counted later.", "Check that an analytics node is running and can reach this one.")
	}
	if offset.Abs() > max(time.Second, time.Duration(n.RoundTrip*float64(time.Millisecond))) {
		direction := " ahead of"
		if offset < 0 {
			direction = " behind"
		}
		add(Clocks, "clock-offset", "The clock of "+n.Name+" is wrong", "It is "+display.Duration(offset.Abs())+direction+" the others.",
			"Downloads continue, but are recorded with the wrong time.", "Turn on time synchronization (NTP) on all nodes.")
	}
	if r.Diverged {
		add(Changes, "diverged", "The configuration of "+n.Name+" has diverged", "Its raft state differs from the configuration that it served.", "It may serve different routes than the other nodes.",
			"Save a copy of its data directory for a bug report, remove the node, and let it join again with an empty one.")
	}
	if n.CatalogLag > 0 && v.missesOldChange(n.CatalogVersion) {
		add(Changes, "catalog-behind", n.Name+" serves an outdated configuration", "It lacks "+count(int(min(n.CatalogLag, 1<<30)), "change", "changes")+".",
			"Its downloads still use the old routes.", "Check that it can reach the cluster port of the other nodes.")
	}
	if at := r.CertificateExpires; !at.IsZero() && at.Sub(v.now) < renewalOverdue {
		add(Certificates, "node-certificate", "The cluster certificate of "+n.Name+" wasn’t renewed", "It is valid until "+v.moment(at)+".",
			"Downloads continue, but the node needs it to talk to the others.", "Check its clock, and that it can reach the leader.")
	}
	return list
}

// missesOldChange reports whether a version of the catalog lacks a change that should have arrived by now.
func (v viewer) missesOldChange(version uint64) bool {
	for e := range v.view.AuditBefore(0) {
		if e.Version <= version || v.now.Sub(e.Time) > grace {
			return e.Version > version
		}
	}
	return false
}
