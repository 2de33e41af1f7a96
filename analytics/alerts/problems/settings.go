package problems

import (
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
)

// Setting is a node's value of a setting that must match on other nodes. Nodes send it only to each other.
type Setting struct {
	Digest string `json:"digest"` // of the value in effect

	// Given is the digest of the flag, if the value in effect also depends on the catalog. Nodes with the same flag
	// agree, even while a change of the catalog has reached only one of them.
	Given string `json:"given,omitempty"`

	// Idle is set if the setting's feature is off on this node. A difference then matters only if the feature is on elsewhere.
	Idle bool `json:"idle,omitempty"`

	settled bool // the node has had the value for at least [grace]
}

func (s Setting) matches(other Setting) bool {
	return s.Digest == other.Digest || s.Given != "" && s.Given == other.Given
}

// settleSettings marks the values that a node has had for at least [grace]. Settings change only at startup, so the node's uptime
// is enough to decide this. The previous observations bridge restarts and missed answers, which would otherwise clear the warning
// and raise it again.
func (c *nodeFacts) settleSettings(last *nodeFacts) {
	earlier := map[string]map[string]Setting{} // by the node's name
	if c.at.Sub(last.at) <= 2*slowAge {
		for i := range last.Nodes {
			earlier[last.Nodes[i].Name] = last.Nodes[i].Settings
		}
	}

	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Report == nil {
			isExpectedBack := n.State.Present() || c.at.Sub(c.since(n)) < grace
			if isExpectedBack {
				n.Settings = earlier[n.Name]
			}
			continue
		}

		uptime := n.Report.Time.Sub(n.Report.Started)
		n.Settings = maps.Clone(n.Settings)
		for name, s := range n.Settings {
			before := earlier[n.Name][name]
			s.settled = uptime >= grace || before.settled && before.matches(s)
			n.Settings[name] = s
		}
	}
}

// settingGroup is the nodes that agree on a setting.
type settingGroup struct {
	Setting // settled if it is settled on any of the nodes
	nodes   []string
}

// disagreement groups the names of the nodes by their value of a setting, the smallest group first. It returns nil unless the
// difference has lasted. Nodes that don't report the setting are left out: they don't use it, or their release doesn't compare it.
func (c *Cluster) disagreement(name string) (sides [][]string) {
	var groups []settingGroup
	inUse := false
	for i := range c.Nodes {
		s, ok := c.Nodes[i].Settings[name]
		if !ok {
			continue
		}

		at := slices.IndexFunc(groups, func(g settingGroup) bool { return g.matches(s) })
		if at < 0 {
			at, groups = len(groups), append(groups, settingGroup{Setting: s})
		}
		groups[at].nodes = append(groups[at].nodes, c.Nodes[i].Name)
		groups[at].settled = groups[at].settled || s.settled
		inUse = inUse || !s.Idle
	}

	lasting := 0
	for _, g := range groups {
		sides = append(sides, g.nodes)
		if g.settled {
			lasting++
		}
	}
	if lasting < 2 || !inUse {
		return nil
	}

	slices.SortStableFunc(sides, func(a, b []string) int { return len(a) - len(b) })
	return sides
}

// settingNames returns the settings that any node reports, in order.
func (c *Cluster) settingNames() (names []string) {
	for i := range c.Nodes {
		names = slices.AppendSeq(names, maps.Keys(c.Nodes[i].Settings))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// settingProblems returns one warning for all settings that differ between nodes.
func settingProblems(c *Cluster) List {
	// Settings that divide the nodes in the same way share a sentence.
	flags := map[string][]string{}
	var nodes []string
	for _, name := range c.settingNames() {
		sides := c.disagreement(name)
		if sides == nil {
			continue
		}

		division := describeSides(sides)
		flags[division] = append(flags[division], "--"+name)
		nodes = append(nodes, slices.Concat(sides...)...)
	}
	if len(flags) == 0 {
		return nil
	}

	var causes []string
	for division, names := range flags {
		causes = append(causes, display.Enumerate(names, "and")+verb(names, " has ", " have ")+division+".")
	}
	slices.Sort(causes)

	return List{{
		Check:    Changes,
		Kind:     "settings-differ",
		Severity: Warning,
		Title:    "Settings differ between nodes",
		Cause:    strings.Join(causes, " "),
		Effect:   "What depends on them can change or stop when another node answers or becomes the leader.",
		Action:   Action{Text: "Give these nodes the same values, and restart those that you changed, one at a time."},
		Nodes:    c.named(func(n *Node) bool { return slices.Contains(nodes, n.Name) }),
	}}
}

// describeSides returns a text such as "one value on eu1, and another on eu2 and us1".
func describeSides(sides [][]string) string {
	texts := make([]string, len(sides))
	for i, nodes := range sides {
		texts[i] = display.Enumerate(nodes, "and")
	}

	last := len(texts) - 1
	return "one value on " + strings.Join(texts[:last], ", another on ") + ", and another on " + texts[last]
}
