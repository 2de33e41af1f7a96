package problems

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
)

func TestOnlySeriousProblemsStopTheHeartbeat(t *testing.T) {
	now := time.Now()
	finder := New(Options{View: catalog.NewStore().View, Now: func() time.Time { return now }})
	with := func(kind string, age time.Duration) Node {
		return Node{
			Member:   member.Member{ID: "other", State: member.StateAlive},
			Observed: Observed{Faults: []Fault{{Kind: kind, Detail: "it fails", At: now.Add(-age)}}},
		}
	}
	stopped := func(id string, age time.Duration) Node {
		since := now.Add(-age)
		return Node{Member: member.Member{ID: id, State: member.StateStopped, Since: &since}}
	}

	for name, c := range map[string]struct {
		node  Node
		stops bool
	}{
		"a warning":                   {with(ExportFails, 2*time.Hour), false},
		"a critical problem":          {with(HTTPSClosed, 0), true},
		"recording has stopped":       {with(RecordingStopped, 0), true},
		"an archive fails briefly":    {with(ArchiveFails, 59*time.Minute), false},
		"an archive fails for long":   {with(ArchiveFails, time.Hour), true},
		"messages fail for a while":   {with(NotificationsUnusable, 6*time.Hour-time.Minute), false},
		"messages fail for long":      {with(NotificationsUnusable, 6*time.Hour), true},
		"the monitor refuses":         {with(HeartbeatFails, 24*time.Hour), false},
		"its writer restarts":         {stopped("writer", 5*time.Minute), false},
		"its writer is away for long": {stopped("writer", time.Hour), true},
		"another node is away":        {stopped("other", time.Hour), false},
	} {
		found := &Findings{f: finder}
		found.nodes.Nodes = []Node{{Member: member.Member{ID: "leader", State: member.StateAlive}}, c.node}

		alarm, err := found.Alarm(t.Context(), "writer")
		require.NoError(t, err, name)
		assert.Equal(t, c.stops, alarm != "", "%s: whether there is an alarm; got %q", name, alarm)
	}
}
