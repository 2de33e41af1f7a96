package node

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

const onSafeguards = "on the Safeguards page, or with `tallygate safeguards`"

const needsNoKeys = "’s bucket has answered a request without keys"

// archiveFaults returns the faults of the archive that this node writes, of the archive setting in the catalog, and
// of former archives.
func (n *clusterLayer) archiveFaults() faultList {
	faults := append(n.archiveSettingFaults(), n.leftoverFaults()...)
	state := n.analytics.ArchiveStatus()
	if state == nil {
		return faults
	}

	var repair, merge string       // empty selects the default remedies, which assume --archive-url
	stored, _ := n.storedArchive() // archiveSettingFaults reports the error
	fromCatalog := n.settings.ArchiveURL == "" && stored != nil
	if fromCatalog {
		repair = "Check the bucket and its keys, and test the archive " + onSafeguards + "."
		merge = n.mergeRemedy(stored.Value.URL)
	}

	switch {
	case state.IsPublic:
		faults = append(faults, problems.Fault{Kind: problems.BucketPublic, Detail: "the archive" + needsNoKeys, OfSafeguard: fromCatalog})
	case state.Error != "":
		faults = append(faults, problems.Fault{Kind: problems.ArchiveFails, Detail: state.Error, Remedy: repair, At: state.FailingSince, OfSafeguard: fromCatalog})
	}
	if state.KeptVersions != "" {
		faults = append(faults, problems.Fault{Kind: problems.BucketVersions, Detail: state.KeptVersions, OfSafeguard: fromCatalog})
	}
	if state.TableError != "" {
		faults = append(faults, problems.Fault{Kind: problems.TableFails, Detail: state.TableError, Remedy: repair, OfSafeguard: fromCatalog})
	}

	if months := state.Unmerged; len(months) > 0 {
		faults.add(problems.ArchiveUnmerged, "it"+hasUnmerged(months), merge)
	}
	if file := state.NewerCatalog; file != "" {
		faults.add(problems.CatalogOlder, "the archive keeps the later catalog as "+file, "")
	}
	return faults
}

// leftoverFaults returns faults for data that stayed in a former archive when the archive was moved or removed.
func (n *clusterLayer) leftoverFaults() (faults faultList) {
	const giveUp = "To continue without what the former archive has, remove analytics/" + archive.LeftoversFile + " from the node’s data directory."
	leftovers, err := n.analytics.ArchiveLeftovers()
	faults.addErr(problems.ArchiveUnmerged, err, giveUp)

	own := n.cluster.View().Cluster()
	for _, left := range leftovers {
		former := "the former archive at " + left.URL
		if len(left.Unmerged) > 0 {
			faults = append(faults, problems.Fault{
				Kind: problems.ArchiveUnmerged, Title: "A former archive of NODES may have events that the node lacks",
				Detail: former + hasUnmerged(left.Unmerged), Remedy: n.mergeRemedy(left.URL) + " " + giveUp,
			})
		}

		isUnrestored := own != nil && strings.Contains(left.NewerCatalog, own.ClusterID) // a restore would have changed the cluster's ID
		if isUnrestored {
			faults.add(problems.CatalogOlder, former+" keeps the later catalog as "+left.NewerCatalog,
				"Copy that file, stop the node, and run `tallygate restore FILE --replace` with the copy and that archive’s passphrase. "+
					"This undoes what you have changed after the node went back. "+giveUp)
		}
	}
	return faults
}

func hasUnmerged(months []string) string {
	return " has files that aren’t in this node’s database, for " + display.Months(months)
}

// mergeCommand returns the command that adds the events of an archive in a bucket to this node, once it has stopped.
func (n *process) mergeCommand(url string) string {
	return safeguard.MergeCommand(url, absolute(n.settings.DataDir))
}

func (n *process) mergeRemedy(url string) string {
	return "Put the bucket’s keys in an AWS credentials file named credentials. Stop the node, run `" + n.mergeCommand(url) +
		"`, and start it again. Events that it has already count once."
}

const (
	// settingGracePeriod is how long the archive setting may be unreadable before a problem is reported. The setting can be
	// briefly unreadable while a new cluster key reaches the nodes.
	settingGracePeriod = time.Minute
	// writerGracePeriod is how long the writer may be down before the archive has certainly missed an update.
	writerGracePeriod = 20 * time.Minute
)

// archiveSettingFaults returns a fault if the catalog's archive setting can't be read, or if the node that it names
// can't write the archive.
func (n *clusterLayer) archiveSettingFaults() faultList {
	since, err := n.analytics.ArchiveSettingErr()
	if err != nil && !errors.Is(err, errNotJoined) && time.Since(since) > settingGracePeriod {
		return faultList{{Kind: problems.ArchiveFails, Detail: err.Error(), Remedy: "Save the archive again " + onSafeguards + ".", At: since, OfSafeguard: true}}
	}

	stored, err := n.storedArchive()
	if err != nil || !stored.InUse() {
		return nil
	}
	return n.writerFaults(stored.Value.Node, time.Now())
}

// writerFaults returns why the node with an ID can't write the archive. Every node reports this fault, because the
// writer itself may be gone.
func (n *clusterLayer) writerFaults(id string, now time.Time) faultList {
	const another = safeguard.ChooseAnotherWriter + "."
	fault := func(since time.Time, detail, remedy string) faultList {
		return faultList{{Kind: problems.ArchiveFails, Title: "No node writes the archive", Detail: detail, Remedy: remedy, At: since, OfSafeguard: true}}
	}

	writer := n.cluster.View().NodeByID(id)
	switch {
	case writer == nil:
		return fault(n.started, "its node was removed or replaced", "To continue, "+another)
	case writer.State != catalog.NodeMember:
		return fault(writer.UpdatedAt, "its node, "+writer.Name+", was removed or replaced", "To continue, "+another)
	case id == n.id && !n.settings.Analytics:
		return fault(n.started, "its node, "+writer.Name+", runs with --no-analytics", "Start it with analytics, or "+another)
	}

	for _, m := range n.cluster.Roster() {
		since := *cmp.Or(m.Since, &n.started)
		if m.ID == id && !isRunningMember(m) && now.Sub(since) > writerGracePeriod {
			return fault(since, "its node, "+writer.Name+", is down", "Start it, or "+another)
		}
	}
	return nil
}

func isRunningMember(m member.Member) bool {
	return m.Self || m.State == member.StateAlive || m.State == member.StateDraining
}
