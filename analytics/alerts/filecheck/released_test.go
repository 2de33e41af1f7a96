package filecheck

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases"
)

const forge = "forge.test/acme/rocket/releases/download/"

func twoReleases() *releases.List {
	files := []releases.File{{Name: "rocket-linux.tgz"}}
	return &releases.List{Releases: []releases.Release{{Tag: "v1.2", Files: files}, {Tag: "v1.1", Files: files}}}
}

// newQuietWorld returns a world in which the latest release of a package of any type is 1.2.
func newQuietWorld(t *testing.T, p *catalog.Package, paths ...string) *world {
	w := newWorld(t, p, paths...)
	w.released, w.tags = twoReleases(), []string{"1.1", "1.2", "1.3-rc.1", "main"}
	w.wheels = []python.File{{Name: "rocket-0.9.tar.gz", Version: "0.9"}, {Name: "rocket-1.2.tar.gz", Version: "1.2"}, {Name: "rocket-2.0.tar.gz", Version: "2.0", Yanked: true}}
	return w
}

func TestQuietPackageIsTriedWithItsLatestRelease(t *testing.T) {
	at := func(folder string) *catalog.Package {
		return filesAt("/dl/{version}/{file}", folder+"v{version}/{file}")
	}
	byQuery := func(folder string) *catalog.Package {
		return filesAt("/dl?v={version}&f={file}", folder+"v{version}/{file}")
	}
	withdrawn := func(p *catalog.Package) *catalog.Package {
		p.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Reason: "broken"}}
		return p
	}
	twoRoutes := func(folder string) *catalog.Package {
		return filesAt("/busy/{file}", folder+"busy/{file}", "/dl/{version}/{file}", folder+"v{version}/{file}")
	}
	listed := func(host string) *catalog.Package {
		p := projectAt("")
		p.Index.RepositoryURL = ""
		p.Index.Files = []catalog.PythonFile{{FileName: "rocket-1.2.tar.gz", Version: "1.2", URL: "https://" + host + "/rocket-1.2.tar.gz"}}
		return p
	}

	const file, tag, sdist = "/dl/1.2/rocket-linux.tgz", "/v2/acme/rocket/manifests/1.2", "/simple/rocket/rocket-1.2.tar.gz"
	const noLatest = "old.test/acme/rocket:latest"
	for name, tt := range map[string]struct {
		from, to   *catalog.Package
		downloaded []string
		lacking    []string
		want       string
	}{
		"complete move":            {from: at(forge), to: at("new.test/")},
		"missing file":             {from: at(forge), to: at("new.test/"), lacking: []string{"new.test"}, want: "new.test 404 " + file},
		"only old releases lack":   {from: at(forge), to: at("new.test/"), lacking: []string{"new.test/v1.1"}},
		"connection refused":       {from: at(forge), to: at("closed.test/"), want: "closed.test 521 " + file},
		"old host lacks it too":    {from: at(forge), to: at("new.test/"), lacking: []string{"new.test", "forge.test"}},
		"latest is withdrawn":      {from: withdrawn(at(forge)), to: withdrawn(at("private.test/")), want: "private.test 403 /dl/1.1/rocket-linux.tgz"},
		"downloads take its place": {from: at(forge), to: at("new.test/"), downloaded: []string{"/dl/1.1/rocket-linux.tgz"}, lacking: []string{"new.test/v1.2"}},
		"only guesses of scanners": {
			from: at(forge), to: at("private.test/"), downloaded: []string{"/dl/x/.env"}, lacking: []string{forge + "vx"}, want: "private.test 403 " + file,
		},
		"the query selects the file": {
			from: byQuery(forge), to: byQuery("private.test/"), want: "private.test 403 /dl?v=1.2&f=rocket-linux.tgz",
		},
		"quiet route of a busy package": {
			from: twoRoutes(forge), to: twoRoutes("new.test/"), downloaded: []string{"/busy/a.tgz"}, lacking: []string{"new.test/v"}, want: "new.test 404 " + file,
		},

		"image is copied": {from: imageAt("old.test", false), to: imageAt("new.test", false)},
		"missing image":   {from: imageAt("old.test", false), to: imageAt("new.test", false), lacking: []string{"new.test", noLatest}, want: "new.test 404 " + tag},
		"missing latest": {
			from: imageAt("old.test", false), to: imageAt("new.test", false), lacking: []string{"new.test/acme/rocket:latest"},
			want: "new.test 404 /v2/acme/rocket/manifests/latest",
		},
		"image never existed": {from: imageAt("old.test", false), to: imageAt("new.test", false), lacking: []string{"old.test", "new.test"}},
		"slow old registry": {
			from: imageAt("slow.test", false), to: imageAt("new.test", false), lacking: []string{"new.test", "slow.test/acme/rocket:latest"}, want: "new.test 404 " + tag,
		},
		"old registry refuses": {from: imageAt("closed.test", false), to: imageAt("private.test", false), want: "closed.test is silent"},

		"index lacks the release": {from: projectAt("old.test"), to: projectAt("new.test"), want: "new.test 404 " + sdist},
		"old index refuses":       {from: projectAt("closed.test"), to: projectAt("new.test"), want: "closed.test is silent"},
		"listed file moves":       {from: listed("old.test"), to: listed("private.test"), want: "private.test 403 " + sdist},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newQuietWorld(t, tt.from, tt.downloaded...)
				w.lacking = tt.lacking

				assert.Equal(t, tt.want, describe(w.try(tt.to)))
			})
		})
	}
}

func TestQuietMoveFromAHostThatHangsWaitsOnlyBriefly(t *testing.T) {
	for name, move := range map[string][2]*catalog.Package{
		"image":          {imageAt("silent.test", false), imageAt("new.test", false)},
		"Python project": {projectAt("silent.test"), projectAt("new.test")},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newQuietWorld(t, move[0])
				start := time.Now()

				assert.Equal(t, Outcome{Silent: "silent.test"}, w.try(move[1]))
				assert.Equal(t, 600*time.Millisecond, time.Since(start), "time of the trial on the fake clock")
			})
		})
	}
}
