package latest

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

const releasesOfRocket = "/acme/rocket/releases/download/"

// way is one way by which a node finds the latest version.
type way struct {
	folder   string // of the versions at the host
	route    string // the folder in the outgoing URL, if it is another
	lists    string // the files that the leader's list names; "" for no list
	outdated bool   // the leader doesn't answer
	restarts bool   // before each request
}

const allFiles = "linux.tgz linux.tgz.sha256 linux.tgz.sha256.asc SHA256SUMS"

var ways = map[string]way{
	"list":                        {folder: releasesOfRocket, lists: allFiles},
	"list without checksums":      {folder: releasesOfRocket, lists: "linux.tgz"},
	"list of other files":         {folder: releasesOfRocket, lists: "mac.tgz"},
	"outdated list":               {folder: releasesOfRocket, lists: allFiles, outdated: true},
	"outdated, without checksums": {folder: releasesOfRocket, lists: "linux.tgz", outdated: true},
	"project that clients choose": {folder: releasesOfRocket, route: "/acme/{name}/releases/download/", lists: allFiles},
	"host":                        {folder: releasesOfRocket},
	"host, with restarts":         {folder: releasesOfRocket, restarts: true},
	"latest.txt":                  {folder: "/files/"},
	"latest.txt, with restarts":   {folder: "/files/", restarts: true},
}

// node is a node that finds versions in one way, with its host and the leader's list.
type node struct {
	way
	t        *testing.T
	host     *host
	versions *Versions
	store    *webapi.Store
	pkg      catalog.Package
	uploaded []releases.Release // newest first
}

// inEachWay runs a test for each way, after version 1.2 was released with all files.
func inEachWay(t *testing.T, test func(*node)) {
	for name, w := range ways {
		t.Run(name, func(t *testing.T) {
			withHost(t, func(t *testing.T, h *host, v *Versions) {
				n := &node{way: w, t: t, host: h, versions: v, store: newStore()}
				if w.lists != "" {
					v.Lists = releases.NewLists(n.store, func(context.Context, releases.Question) (time.Duration, error) {
						return time.Minute, map[bool]error{true: releases.ErrNotLeader}[w.outdated]
					})
					defer v.Lists.Close(t.Context())
				}

				n.upload("1.2", allFiles+" mac.tgz")
				n.wait(2 * uploadTime)
				test(n)
			})
		})
	}
}

// upload adds files to the newest release at the host, or to a new one.
func (n *node) upload(version, names string) {
	n.host.set(func() {
		if n.host.latest != version {
			n.host.latest, n.host.text, n.host.tags = version, version, append([]string{version}, n.host.tags...)
			n.uploaded = append([]releases.Release{{Tag: version, Published: time.Now()}}, n.uploaded...)
		}
		for name := range strings.FieldsSeq(names) {
			n.host.files = append(n.host.files, n.folder+version+"/"+name)
			if strings.Contains(n.lists+" ", name+" ") {
				n.uploaded[0].Files = append(n.uploaded[0].Files, releases.File{Name: name})
			}
		}
	})
}

// wait lets time pass, after which the leader has read the releases.
func (n *node) wait(d time.Duration) {
	time.Sleep(d)

	list := &releases.List{Marked: n.host.latest, Releases: n.uploaded}
	_, lacking := list.Lacking(&list.Releases[0])
	list.Releases[0].Uploading = len(lacking) > 0 && list.Releases[0].MayGetFiles(time.Now())
	require.NoError(n.t, n.store.Save(n.t.Context(), 1, catalog.ReleaseLists+site+"/acme/rocket", list))
}

// find returns the version to which "latest" leads for a file.
func (n *node) find(name string) string {
	if n.restarts {
		n.host.set(func() { _ = n.versions.Close(n.t.Context()) })
		n.versions = versions(n.t, n.host, n.versions.path)
	}

	r := &catalog.Route{OutgoingURL: new(site + cmp.Or(n.route, n.folder) + "{version}/{file}")}
	version, _ := n.versions.newestOf(n.t.Context(), &n.pkg, r, file(site+n.folder+placeholder+"/"+name))
	return version
}

// expect checks that files have one version, which is one of those in want.
func (n *node) expect(when, want, names string) {
	n.t.Helper()
	var got []string
	for name := range strings.FieldsSeq(names) {
		got = append(got, n.find(name))
	}

	distinct := slices.Compact(slices.Clone(got))
	if assert.Len(n.t, distinct, 1, "%s: %s must have one version, but have %q", when, names, got) {
		assert.Contains(n.t, strings.Fields(want), distinct[0], "%s: version of %s", when, names)
	}
}

func TestChecksumHasTheVersionOfItsFileWhileAReleaseAppears(t *testing.T) {
	inEachWay(t, func(n *node) {
		n.expect("at first", "1.2", "linux.tgz")
		n.upload("1.3", allFiles+" mac.tgz")
		n.expect("just after a release", "1.2 1.3", allFiles+" linux.tgz")
		n.wait(maxAge)
		n.expect("a few minutes later", "1.3", "linux.tgz.sha256 "+allFiles)
	})
}

func TestFileWaitsForItsChecksum(t *testing.T) {
	inEachWay(t, func(n *node) {
		want := "1.2"
		if n.folder != releasesOfRocket {
			want = "1.3" // latest.txt says so
		}

		n.upload("1.3", "linux.tgz mac.tgz")
		n.wait(maxAge)
		n.expect("during the upload", want, "linux.tgz linux.tgz.sha256 linux.tgz.sha256.asc")
		n.upload("1.3", "linux.tgz.sha256 linux.tgz.sha256.asc SHA256SUMS")
		n.wait(maxAge)
		n.expect("after the upload", "1.3", allFiles)
	})
}

func TestChecksumOfAnOlderFileIsNeverServed(t *testing.T) {
	inEachWay(t, func(n *node) {
		const files = "linux.tgz.sha256 linux.tgz linux.tgz.sha256.asc"
		n.expect("at first", "1.2", files)
		n.upload("1.3", "linux.tgz mac.tgz")
		n.wait(maxAge)
		n.expect("in the first hour", "1.2 1.3", files)
		n.wait(uploadTime)

		want := "1.3"
		if n.restarts {
			want = "1.2 1.3" // a node forgets for how long it has waited
		}
		n.expect("an hour later", want, files)
	})
}

func TestChecksumWithoutTheExtensionHasTheVersionOfItsFile(t *testing.T) {
	inEachWay(t, func(n *node) {
		const files = "linux.sha256 linux.tgz linux.sha256.asc"
		if n.lists == allFiles {
			n.lists += " " + files
		}

		n.upload("1.2", "linux.sha256 linux.sha256.asc")
		n.wait(maxAge)
		n.expect("at first", "1.2", files)

		n.upload("1.3", allFiles+" mac.tgz")
		n.wait(maxAge)
		if n.folder == releasesOfRocket {
			n.expect("in the first hour", "1.2", files)
		}

		n.wait(uploadTime)
		want := "1.3"
		if n.restarts {
			want = "1.2 1.3" // a node forgets for how long it has waited
		}
		n.expect("an hour later", want, files)
	})
}

func TestChecksumStaysWithAFileThatWasDropped(t *testing.T) {
	inEachWay(t, func(n *node) {
		if n.folder != releasesOfRocket {
			return // latest.txt names no older version
		}

		n.expect("at first", "1.2", "linux.tgz")
		n.upload("1.3", "mac.tgz linux.tgz.sha256")
		for range 2 {
			n.wait(uploadTime)
			n.expect("without the file", "1.2", "linux.tgz linux.tgz.sha256")
		}
	})
}

func TestChecksumHasTheVersionOfItsFileWhileTheHostRefuses(t *testing.T) {
	inEachWay(t, func(n *node) {
		n.expect("at first", "1.2", "linux.tgz")
		n.upload("1.3", allFiles+" mac.tgz")
		n.wait(maxAge)
		n.expect("another file", "1.3", "mac.tgz")
		n.host.set(func() { n.host.refuses = true })
		n.expect("without the host", "1.2 1.3", "linux.tgz.sha256 linux.tgz linux.tgz.sha256.asc")
	})
}

func TestChecksumLeavesAWithdrawnVersionWithItsFile(t *testing.T) {
	inEachWay(t, func(n *node) {
		n.upload("1.3", allFiles+" mac.tgz")
		n.wait(maxAge)
		n.expect("at first", "1.3", allFiles)
		n.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.3", Previous: "1.2"}}
		n.expect("after the withdrawal", "1.2", allFiles)
	})
}

func TestChecksumWithoutAFileOfItsNameIsFound(t *testing.T) {
	inEachWay(t, func(n *node) {
		n.upload("1.2", "all.sha256")
		n.expect("at first", "1.2", "all.sha256 linux.tgz")
	})
}

func TestReleaseWithoutADateWaitsAnHourForUnlistedChecksums(t *testing.T) {
	inEachWay(t, func(n *node) {
		if n.lists != "linux.tgz" {
			return
		}

		n.upload("1.3", "linux.tgz")
		n.uploaded[0].Published = time.Time{}
		for _, want := range []string{"1.2", "1.2", "1.3"} {
			n.wait(uploadTime / 2)
			n.expect("without a checksum", want, "linux.tgz linux.tgz.sha256")
		}
	})
}

func TestListedFilesOfASettledReleaseCostNoRequests(t *testing.T) {
	inEachWay(t, func(n *node) {
		if !strings.HasPrefix(n.lists, "linux.tgz") || n.outdated || n.route != "" {
			return
		}

		n.upload("1.3", allFiles)
		n.wait(uploadTime)
		n.expect("after an hour", "1.3", "linux.tgz linux.tgz.sha256")
		if n.host.requests > 0 {
			n.t.Errorf("got %d requests, want none", n.host.requests)
		}
	})
}

func TestChecksumFollowsAnArchiveThatChangesItsFormat(t *testing.T) {
	inEachWay(t, func(n *node) {
		if n.folder != releasesOfRocket || n.restarts {
			return
		}
		if n.lists == allFiles {
			n.lists += " app.tar.gz app.zip app.sha256"
		}

		n.upload("1.2", "app.tar.gz app.sha256")
		n.upload("1.3", allFiles+" mac.tgz app.zip app.sha256")
		n.wait(2 * uploadTime)
		n.expect("after the change", "1.3", "app.zip app.sha256")
	})
}
