package filecheck

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// leader watches the moves of a package with one download.
type leader struct {
	*world
	moves *moves
	now   time.Time
}

func newLeader(t *testing.T) *leader {
	l := &leader{world: newWorld(t, filesAt("/*", "old.test/*"), "/a.tgz"), now: time.Now()}
	l.lacking = []string{"new.test"}
	l.moves = newMoves(&Options{View: l.store.View, Table: func() *table.Table { return l.table }, Reports: l.reports(), Recorder: l, Tester: l.tester})
	return l
}

func (l *leader) moveTo(host string) { l.apply(catalog.Op{Package: filesAt("/*", host+"/*")}) }

// after takes one step after a time, and returns the events that it has recorded.
func (l *leader) after(d time.Duration) []string {
	l.now, l.events = l.now.Add(d), nil
	l.moves.step(l.t.Context(), l.now)
	return l.events
}

func TestLeaderRecordsABrokenMoveAndItsUndoAtOnce(t *testing.T) {
	l := newLeader(t)

	l.moveTo("new.test")
	assert.Equal(t, []string{"/a.tgz 404"}, l.after(time.Second))

	l.moveTo("old.test")
	assert.Equal(t, []string{"/a.tgz 0"}, l.after(time.Second))
}

func TestBrokenMoveEndsWhenTheFileIsCopied(t *testing.T) {
	l := newLeader(t)
	l.moveTo("new.test")
	l.after(time.Second)

	l.lacking = nil
	assert.Equal(t, []string{"/a.tgz 0"}, l.after(retryInterval))
}

func TestBrokenMoveLastsWhenTheOldHostIsEmptied(t *testing.T) {
	l := newLeader(t)
	l.moveTo("new.test")
	l.after(time.Second)

	l.lacking = []string{"new.test", "old.test"}
	assert.Equal(t, []string{"/a.tgz 404"}, l.after(recordInterval))
}

func TestSecondMistakeKeepsTheFailure(t *testing.T) {
	l := newLeader(t)
	l.moveTo("new.test")
	l.after(time.Second)

	l.moveTo("private.test")
	assert.Equal(t, []string{"/a.tgz 403"}, l.after(time.Second))
}

func TestLeaderRepeatsATrialWithoutAnswer(t *testing.T) {
	l := newLeader(t)
	l.queryErr, l.downloads = errors.New("busy"), nil
	l.moveTo("new.test")
	assert.Empty(t, l.after(time.Second))

	l.queryErr, l.downloads = nil, []report.Redirect{{PackageID: "p", Path: "/a.tgz", Domain: domain}}
	assert.Equal(t, []string{"/a.tgz 404"}, l.after(retryInterval))
}

func TestNextLeaderTriesAMoveThatHappenedJustBefore(t *testing.T) {
	l := newLeader(t)
	l.moveTo("new.test")

	l.moves = newMoves(l.moves.opts)
	assert.Equal(t, []string{"/a.tgz 404"}, l.after(time.Second))
}

func TestNextLeaderEndsARecordedFailure(t *testing.T) {
	l := newLeader(t)
	l.failures = []report.Failure{{PackageID: "p", Origin: "new.test", Domain: domain, Path: "/a.tgz", Status: Lacks, Moved: true, Since: l.now, Last: l.now}}
	l.after(time.Second)

	assert.Equal(t, []string{"/a.tgz 0"}, l.after(time.Second))
}

func TestLeaderRecordsARefusedConnection(t *testing.T) {
	l := newLeader(t)

	l.moveTo("closed.test")
	assert.Equal(t, []string{"/a.tgz 521"}, l.after(time.Second))

	l.moveTo("old.test")
	assert.Equal(t, []string{"/a.tgz 0"}, l.after(time.Second))
}

func TestLeaderTriesAQuietPackageWithItsLatestRelease(t *testing.T) {
	l := newLeader(t)
	l.downloads, l.released = nil, twoReleases()
	l.moveTo("forge.test/acme/rocket/releases/download")
	l.after(time.Second)

	l.lacking = []string{"new.test/v1.2/rocket-linux.tgz"}
	l.moveTo("new.test")
	assert.Equal(t, []string{"/v1.2/rocket-linux.tgz 404"}, l.after(time.Second))

	l.lacking = nil
	assert.Equal(t, []string{"/v1.2/rocket-linux.tgz 0"}, l.after(retryInterval))
}

func TestBrokenDownloadHasTheTimeOfTheChange(t *testing.T) {
	l := newLeader(t)
	change := func(host, description string) time.Time {
		p := filesAt("/*", host+"/*")
		p.ShortDescription = description
		l.apply(catalog.Op{Package: p})

		var at time.Time
		for e := range l.store.View().AuditAfter(0) {
			at = e.Time
		}
		return at
	}
	since := func() time.Time {
		l.moves = newMoves(l.moves.opts)
		l.after(3 * time.Minute)
		return l.moves.broken[brokenKey{"p", "/a.tgz"}].since
	}

	change("old.test", "before")
	moved := change("new.test", "before")
	change("new.test", "after")
	assert.Equal(t, moved, since(), "for the next leader")

	l.failures = []report.Failure{{PackageID: "p", Origin: "new.test", Domain: domain, Path: "/a.tgz", Status: Lacks, Moved: true, Since: moved, Last: l.now}}
	change("private.test", "after")
	assert.Equal(t, moved, since(), "after a second mistake and another election")
}
