package problems

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestClientsReachTheOriginOfAPlatformWithoutTheGateway(t *testing.T) {
	p := &catalog.Package{Type: catalog.File, Routes: []catalog.Route{{
		OutgoingURL:  new("https://files.test/rocket.tgz"),
		PlatformURLs: map[string]string{"windows": "https://windows.test/rocket.zip"},
	}}}
	outages := []outage{{host: "windows.test", down: true}}

	assert.False(t, stranded(p, "windows.test", outages), "the package can't be served")
}

func TestAFailureEndsWhenItsPackageLeavesTheOrigin(t *testing.T) {
	w := newWorld(t)
	var id string
	for p := range w.store.View().Packages() {
		id = p.ID
	}
	changed := w.store.View().Package(id).UpdatedAt

	for last, isListed := range map[time.Time]bool{changed.Add(-time.Second): false, changed.Add(time.Second): true} {
		w.failures = []report.Failure{{PackageID: id, Origin: "typo.test", Status: 502, Requests: 1, Since: last, Last: last}}
		assert.Equal(t, isListed, strings.Contains(w.list(Scope{}), "typo.test"))
	}
}

func TestCountsFromACutListAreLowerBounds(t *testing.T) {
	ids := []string{"a", "b"}
	assert.Equal(t, "2 packages", viewer{}.what(ids))
	assert.Equal(t, "at least 2 packages", viewer{seesPart: true}.what(ids))
}

func TestMissingDownloadsNameTheRemedyForAPrivateHostAtOnce(t *testing.T) {
	w := newWorld(t)
	var p *catalog.Package
	for p = range w.store.View().Packages() {
		break
	}
	v := viewer{view: w.store.View(), now: p.UpdatedAt}
	missed := report.Failure{PackageID: p.ID, Origin: "files.test", Path: "/1.0.tgz", Status: 404, Last: p.UpdatedAt.Add(time.Second), Unconfirmed: true}
	confirmed := missed
	confirmed.Unconfirmed = false

	for _, f := range []report.Failure{missed, confirmed} {
		problem := v.failureProblem(failures{f})
		assert.Contains(t, problem.Action.Text, "counts: true")
		assert.Equal(t, !f.Unconfirmed, problem.Notify)
	}

	assert.False(t, v.isSuperseded(missed, []report.Failure{missed}))
	assert.True(t, v.isSuperseded(missed, []report.Failure{missed, confirmed}), "after a check")
	missed.Last = p.UpdatedAt.Add(-time.Second)
	assert.True(t, v.isSuperseded(missed, nil), "after a change of the package")
}
