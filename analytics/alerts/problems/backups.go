package problems

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// backupOverdue is the age of the last backup at which daily backups have clearly stopped.
const backupOverdue = 7 * 24 * time.Hour

// backupProblems returns at most one problem, because one backup fixes every kind of backup problem.
func (v viewer) backupProblems(c *Cluster) List {
	state := BackupStateOf(c.Nodes)
	if list := v.halfBackup(c, state); list != nil {
		return list
	}

	// The node that makes the backups may be one that didn't answer.
	if state.Silence() != "" {
		return nil
	}
	if list := v.statisticsOnOneDisk(state); list != nil {
		return list
	}
	if state.catalog.IsZero() {
		return v.catalogOnOneDisk(c, state)
	}
	return v.oldBackup(state)
}

// halfBackup returns a problem if the last backup lacked statistics. A week after that backup, it returns nothing, because the
// other backup problems are then more informative.
func (v viewer) halfBackup(c *Cluster, state BackupState) List {
	mayHaveStore := func(n Node) bool { return n.Analytics || n.Report == nil }
	if !slices.ContainsFunc(c.Nodes, mayHaveStore) {
		return nil
	}

	last := slices.MaxFunc(c.Nodes, func(a, b Node) int { return a.HalfBackup.Time.Compare(b.HalfBackup.Time) })
	half := last.HalfBackup
	complete := timex.Latest(state.statistics, state.localStatistics)
	if !half.Time.After(complete) || v.now.Sub(half.Time) > backupOverdue {
		return nil
	}
	return List{{
		Check: Backups, Kind: "backup-lacks-statistics", Severity: Warning, Since: half.Time,
		Title:  "The last backup is missing statistics",
		Cause:  text.Sentence(half.Cause),
		Effect: "Downloads continue, but that backup can’t restore all statistics.",
		Action: Action{Text: "Keep your older backups. Fix the cause, and run `tallygate backup FILE`."},
		Nodes:  []string{last.Name},
	}}
}

// statisticsOnOneDisk returns the problem of statistics that have had no second copy for more than a week.
func (v viewer) statisticsOnOneDisk(state BackupState) List {
	only := state.onlyStore
	if only == nil || only.FirstDay.IsZero() {
		return nil
	}

	copied := state.statistics
	since := timex.Latest(copied, only.FirstDay)
	nothingNew := !copied.IsZero() && !only.LastEvent.After(copied)
	if v.now.Sub(since) <= backupOverdue || nothingNew {
		return nil
	}

	title, last := "Your statistics aren’t backed up", "Other disks have no backup of them, and no archive."
	if !copied.IsZero() {
		title, last = "Your latest statistics aren’t backed up", "Their last backup on another disk is from "+v.moment(copied)+"."
	}

	reason, action := v.backupAdvice(state, copied)
	days := count(int(v.now.Sub(since).Hours()/24), "day", "days")
	return List{{
		Check: Backups, Kind: "statistics-on-one-disk", Severity: Warning, Since: since.Add(backupOverdue),
		Title:  title,
		Cause:  "Statistics of " + days + " exist on one disk only, on server " + only.Name + ". " + last + reason,
		Effect: "Downloads continue, but these statistics are lost if that disk fails.",
		Action: action,
		Nodes:  []string{only.Name},
	}}
}

// catalogOnOneDisk returns a problem if the cluster has a single member that has been in use for more than a week. The caller has
// checked that the catalog was never backed up.
func (v viewer) catalogOnOneDisk(c *Cluster, state BackupState) List {
	if len(c.Nodes) != 1 {
		return nil
	}
	only := &c.Nodes[0]

	since := only.FirstDay
	for p := range v.view.Packages() {
		if since.IsZero() || p.CreatedAt.Before(since) {
			since = p.CreatedAt
		}
	}
	if since.IsZero() || v.now.Sub(since) <= backupOverdue {
		return nil
	}

	reason, action := v.backupAdvice(state, state.catalog)
	return List{{
		Check: Backups, Kind: "catalog-on-one-disk", Severity: Warning, Since: since.Add(backupOverdue),
		Title:  "Your catalog isn’t backed up",
		Cause:  "Your packages, domains and users exist on one disk only, on server " + only.Name + "." + reason,
		Effect: "Downloads continue, but the gateway can’t be restored if that disk fails.",
		Action: action,
		Nodes:  []string{only.Name},
	}}
}

// oldBackup returns the problem of a catalog whose backups have stopped.
func (v viewer) oldBackup(state BackupState) List {
	last := state.catalog
	if v.now.Sub(last) <= backupOverdue {
		return nil
	}

	reason, action := v.backupAdvice(state, last)
	return List{{
		Check: Backups, Kind: "backup-old", Severity: Warning, Since: last.Add(backupOverdue),
		Title:  "The last backup is " + count(int(v.now.Sub(last).Hours()/24), "day", "days") + " old",
		Cause:  "The catalog hasn’t been backed up since " + v.moment(last) + "." + reason,
		Effect: "Downloads continue, but later changes can’t be restored.",
		Action: action,
	}}
}

// backupAdvice returns the remedy for a missing or old backup. last is the time of the latest backup that counts. If newer copies
// exist, reason explains why they don't count, as a sentence with a leading space.
func (v viewer) backupAdvice(state BackupState, last time.Time) (reason string, action Action) {
	isRecent := func(copied time.Time) bool { return copied.After(last) && v.now.Sub(copied) <= backupOverdue }
	switch {
	case isRecent(state.statistics):
		reason = " The archive has the statistics, but not the catalog."
		action.Text = "Start the gateway with --archive-passphrase-file, so that the archive includes the catalog."
	case state.localCatalog.After(last):
		reason = " The latest copy is on the server’s own disk, and would be lost with it."
		action.Text = "Back up to another disk, and check that it is mounted. " +
			"If another program copies the file off this server, add --copied-elsewhere to `tallygate backup`."
	default:
		action.Text = "Set up an archive, or run `tallygate backup FILE` every day and keep the file on another machine."
	}
	return reason, action
}
