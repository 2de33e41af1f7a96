package problems

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// backupOverdue is the age of the last backup at which daily backups have clearly stopped.
const backupOverdue = 7 * 24 * time.Hour

// backupProblems returns at most one problem, because one backup solves all kinds.
func (v viewer) backupProblems(c *Cluster) List {
	if list := v.halfBackup(c); list != nil {
		return list
	}

	// The node that makes the backups may be one that didn't answer.
	if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report == nil }) {
		return nil
	}
	if list := v.singleCopy(c); list != nil {
		return list
	}

	last := c.lastBackup()
	if last.IsZero() || v.now.Sub(last) <= backupOverdue {
		return nil
	}
	return List{{
		Check: Backups, Kind: "backup-old", Severity: Warning, Since: last.Add(backupOverdue),
		Title:  "The last backup is " + count(int(v.now.Sub(last).Hours()/24), "day", "days") + " old",
		Cause:  "No node has written one since " + v.moment(last) + ".",
		Effect: "Downloads continue, but later changes can’t be restored.",
		Action: Action{Text: "Run `tallygate backup` every day."},
	}}
}

// halfBackup returns the problem of a backup that lacked statistics, until a later one has them. After a week without
// another attempt, the other kinds say more.
func (v viewer) halfBackup(c *Cluster) List {
	mayHaveStore := func(n Node) bool { return n.Analytics || n.Report == nil }
	if !slices.ContainsFunc(c.Nodes, mayHaveStore) {
		return nil
	}

	last := slices.MaxFunc(c.Nodes, func(a, b Node) int { return a.HalfBackup.Time.Compare(b.HalfBackup.Time) })
	half := last.HalfBackup
	if !half.Time.After(c.lastStatisticsBackup()) || v.now.Sub(half.Time) > backupOverdue {
		return nil
	}
	return List{{
		Check: Backups, Kind: "backup-lacks-statistics", Severity: Warning, Since: half.Time,
		Title:  "The last backup is missing statistics",
		Cause:  text.Sentence(half.Cause),
		Effect: "Downloads continue, but that backup can’t restore all statistics.",
		Action: Action{Text: "Keep your older backups. Fix the cause, and run `tallygate backup FILE --require-statistics`."},
		Nodes:  []string{last.Name},
	}}
}

// singleCopy returns the problem of statistics that have had no second copy for more than a week.
func (v viewer) singleCopy(c *Cluster) List {
	stores := slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return !n.Analytics })
	if len(stores) != 1 || stores[0].FirstDay.IsZero() {
		return nil
	}
	only := stores[0]

	copied := c.lastStatisticsBackup()
	since := timex.Latest(copied, only.FirstDay)
	nothingNew := !copied.IsZero() && !only.LastEvent.After(copied)
	if v.now.Sub(since) <= backupOverdue || nothingNew {
		return nil
	}

	title, last := "Your statistics aren’t backed up", "There is no backup of them, and no archive on another disk."
	if !copied.IsZero() {
		title, last = "Your latest statistics aren’t backed up", "The last backup with statistics is from "+v.moment(copied)+"."
	}

	days := count(int(v.now.Sub(since).Hours()/24), "day", "days")
	return List{{
		Check: Backups, Kind: "statistics-on-one-disk", Severity: Warning, Since: since.Add(backupOverdue),
		Title:  title,
		Cause:  "Statistics of " + days + " exist on one disk only, on node " + only.Name + ". " + last,
		Effect: "Downloads continue, but these statistics are lost if that disk fails.",
		Action: Action{Text: "Run `tallygate backup FILE` every day, and keep the file on another machine."},
		Nodes:  []string{only.Name},
	}}
}

func (c *Cluster) lastBackup() (last time.Time) {
	for i := range c.Nodes {
		last = timex.Latest(last, c.Nodes[i].Backup)
	}
	return last
}

func (c *Cluster) lastStatisticsBackup() (last time.Time) {
	for i := range c.Nodes {
		last = timex.Latest(last, c.Nodes[i].StatisticsBackup)
	}
	return last
}
