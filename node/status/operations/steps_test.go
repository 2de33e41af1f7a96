package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/cluster/member"
)

func TestNoBackupIsDeniedWhileANodeIsAway(t *testing.T) {
	made := time.Date(2026, 3, 4, 5, 6, 0, 0, time.UTC)
	responds := member.Member{Name: "eu2", State: member.StateAlive, Report: new(member.Report)}
	away := member.Member{Name: "eu2", State: member.StateDead}

	for name, tt := range map[string]struct {
		own   problems.Observed
		other member.Member
		want  string
	}{
		"all nodes respond":           {other: responds, want: "There is no backup yet."},
		"a node is away":              {other: away, want: "The last backup is unknown while eu2 doesn’t respond."},
		"a node has left":             {other: member.Member{State: member.StateLeft}, want: "There is no backup yet."},
		"the known backup has a flaw": {own: problems.Observed{StatisticsBackup: made}, other: away, want: "The last backup is unknown"},
		"another backup is known":     {own: problems.Observed{Backup: made}, other: away, want: "The last known backup is from 4 Mar 2026, 05:06 UTC."},
		"all backups are known":       {own: problems.Observed{Backup: made}, other: responds, want: "The last backup is from 4 Mar 2026, 05:06 UTC."},
	} {
		self := problems.Node{Name: "eu1", State: member.StateAlive, Report: new(member.Report), Observed: tt.own}
		step := backupStepOf(problems.BackupStateOf([]problems.Node{self, {Member: tt.other}}))
		assert.Contains(t, step.Detail, tt.want, name)
	}
}

func TestServersWithoutDatabasesShareOneSentence(t *testing.T) {
	both := networks{Missing: []string{"geo/country.mmdb", "geo/asn.mmdb"}}
	one := networks{Missing: []string{"geo/asn.mmdb"}}
	failed := networks{Missing: both.Missing, Problem: "timeout"}
	busy := networks{Missing: both.Missing, Fetching: "asn.mmdb"}

	for want, lacking := range map[string]map[string]networks{
		"Server a lacks the databases of countries and networks.":                                         {"a": both},
		"Servers a, b and c lack the databases of countries and networks.":                                {"a": both, "b": one, "c": both},
		"Servers a and b lack one of the two databases, the file asn.mmdb.":                               {"a": one, "b": one},
		"Servers a and b lack the databases of countries and networks (timeout).":                         {"a": failed, "b": failed},
		"Servers a and b lack the databases of countries and networks. Server b is downloading asn.mmdb.": {"a": both, "b": busy},
	} {
		assert.Equal(t, want, describeLacking(lacking))
	}
}
