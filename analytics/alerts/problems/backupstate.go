package problems

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/cluster/member"
)

// BackupState describes which copies of the data would survive the loss of a server. Problems, the list of checks and the setup
// checklist all use it.
type BackupState struct {
	// The times of the latest copies that would survive.
	catalog, statistics time.Time
	// These are the times of the last copies on a node's own disk.
	localCatalog, localStatistics time.Time

	onlyStore *Node // nil unless exactly one node has the statistics

	silent []string // the names of the members that didn't answer
}

// BackupStateOf combines what the members of a cluster report.
func BackupStateOf(nodes []Node) BackupState {
	nodes = members(nodes)

	var s BackupState
	var stores []*Node
	for i := range nodes {
		n := &nodes[i]
		s.catalog = timex.Latest(s.catalog, n.Backup)
		s.statistics = timex.Latest(s.statistics, n.StatisticsBackup)
		s.localCatalog = timex.Latest(s.localCatalog, n.LocalBackup)
		s.localStatistics = timex.Latest(s.localStatistics, n.LocalStatisticsBackup)
		if n.Analytics {
			stores = append(stores, n)
		}
		if n.Report == nil {
			s.silent = append(s.silent, n.Name)
		}
	}

	if len(stores) == 1 {
		s.onlyStore = stores[0]
	}
	if len(nodes) > 1 { // every member has the catalog, so its backup may be on any disk
		s.catalog = timex.Latest(s.catalog, s.localCatalog)
	}
	return s
}

// Silence names the members that didn't answer, such as "eu2 doesn’t respond", or returns "" if all did. A backup is recorded only
// on the node that made it, so there may then be a later or more complete backup than the state shows.
func (s BackupState) Silence() string {
	if len(s.silent) == 0 {
		return ""
	}
	return some(s.silent) + verb(s.silent, " doesn’t respond", " don’t respond")
}

// Complete returns the time up to which both the catalog and the statistics are backed up. It is zero if either isn't.
func (s BackupState) Complete() time.Time {
	if s.onlyStore != nil && s.statistics.Before(s.catalog) {
		return s.statistics
	}
	return s.catalog
}

// Flaw returns the reason why the existing copies aren't a complete backup, such as "missing the catalog". It returns "" if the
// backup is complete, or if no copies exist.
func (s BackupState) Flaw() string {
	switch {
	case !s.Complete().IsZero():
		return ""
	case !s.statistics.IsZero():
		return "missing the catalog"
	case !s.localCatalog.IsZero() && !s.localCatalog.Before(s.catalog):
		return "on the server’s own disk"
	case !s.catalog.IsZero():
		return "missing the statistics"
	}
	return ""
}

// OnlyCopy returns the node with data that no other node has: the only member, or the only analytics node. It may be nil.
func OnlyCopy(nodes []Node) *Node {
	nodes = members(nodes)
	if len(nodes) == 1 {
		return &nodes[0]
	}
	return BackupStateOf(nodes).onlyStore
}

// members returns the nodes that haven't left.
func members(nodes []Node) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.State == member.StateLeft })
}
