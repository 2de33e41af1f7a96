package releases

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

func TestNodesAskTheLeaderRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, state := 0, ""
		lists := NewLists(nil, func(ctx context.Context, _ Question) (time.Duration, error) {
			switch asked++; state {
			case "hangs":
				<-ctx.Done()
				return 0, errors.New("timeout")
			case "fails":
				return 0, ErrNotLeader
			}
			return time.Minute, nil
		})
		defer lists.Close(t.Context())

		for _, step := range []struct {
			name  string
			later time.Duration
			state string // of the leader

			asked  int // questions so far
			waited time.Duration
			fails  bool
		}{
			{name: "at first", asked: 1},
			{name: "while the answer is valid", later: 59 * time.Second, asked: 1},
			{name: "the old answer is used while the next is on its way", later: 20 * time.Second, state: "hangs", asked: 2},
			{name: "the answer is too old", later: time.Second, state: "hangs", asked: 2, waited: 5 * time.Second, fails: true},
			{name: "the question has timed out", later: 24 * time.Second, state: "hangs", asked: 2, fails: true},
			{name: "the next question fails", later: 20 * time.Second, state: "fails", asked: 3, fails: true},
			{name: "in the pause after the failure", later: 19 * time.Second, asked: 3, fails: true},
			{name: "after the pause", later: time.Hour, asked: 4},
		} {
			state = step.state
			time.Sleep(step.later)
			synctest.Wait()

			began := time.Now()
			err := lists.Ask(t.Context(), Question{Project: "p"}, 5*time.Second)
			synctest.Wait()

			assert.Equal(t, step.asked, asked, "%s: questions so far", step.name)
			assert.Equal(t, step.waited, time.Since(began), "%s: time waited", step.name)
			assert.Equal(t, step.fails, err != nil, "%s: whether Ask fails: %v", step.name, err)
		}
	})
}

func TestInstallableVersions(t *testing.T) {
	const name, page = "rocket-linux-amd64.tgz", "https://github.com/acme/rocket/releases"
	files := []File{{Name: name}}
	k := Known{Package: &catalog.Package{Name: "rocket"}, Project: gitHub + "acme/rocket", Before: "v", List: &List{Marked: "v1.6", Releases: []Release{
		{Tag: "v1.7", Files: files},
		{Tag: "v1.6", Files: []File{{Name: name, Gone: true}}},
		{Tag: "v1.5", Files: []File{{Name: name}, {Name: "any-1.5"}, {Name: "gnu-1.5"}}},
		{Tag: "v1.4", Files: files, Gone: true},
		{Tag: "v1.3", Files: []File{{Name: name, Replaced: noon}}},
		{Tag: "v1.2", Trimmed: true},
	}}}

	k.Package.Withdrawn = []catalog.Withdrawal{{Version: "1.1", Reason: "Broken"}, {Version: "1.5", UndoneAt: noon}}
	for _, tt := range []struct {
		version string
		files   map[string]string
		want    string
	}{
		{"", nil, "v1.5/" + name},
		{"latest", nil, "v1.5/" + name},
		{"v1.7", nil, "v1.7/" + name},
		{"1.6", nil, "rocket 1.6 has no file for linux/amd64/gnu. See " + page},
		{"1.4", nil, "rocket has no such version. See " + page},
		{"1.3", nil, name + " was replaced after its release"},
		{"1.2", nil, "rocket 1.2 is too old for this installer"},
		{"1.1", nil, "rocket 1.1 was withdrawn: Broken"},
		{"", map[string]string{"linux/amd64": "any-{version}"}, "v1.5/any-1.5"},
		{"", map[string]string{"linux/amd64": "any-{version}", "linux/amd64/gnu": "gnu-{version}"}, "v1.5/gnu-1.5"},
		{"", map[string]string{"linux/amd64": "missing"}, "No release of rocket has a file for linux/amd64/gnu"},
	} {
		k.Package.Installer = &catalog.Installer{Files: tt.files}
		r, f, err := k.Installable(tt.version, linux)
		got := fmt.Sprint(err)
		if err == nil {
			got = r.Tag + "/" + f.Name
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%q with %v: got %q, want %q", tt.version, tt.files, got, tt.want)
		}
	}
	if list := k.Unconfirmed(); list != nil {
		t.Errorf("got %v to confirm without a digest", list)
	}
	for version, want := range map[string]bool{"v1.1": true, "1.5": false, "1.6": false} {
		if w := versioning.Withdrawal(k.Package, version); (w != nil) != want {
			t.Errorf("%s: got the withdrawal %v", version, w)
		}
	}
}

func TestURLsOfFiles(t *testing.T) {
	r := &Release{Tag: "cli/v1#"}
	for got, want := range map[string]string{
		Project("https://h.test/a/r").URL(r, &File{Name: "a b"}):                      "https://h.test/a/r/releases/download/cli%2Fv1%23/a%20b",
		Project("https://h.test/a/r/-").URL(r, &File{Name: "bin/a b"}):                "https://h.test/a/r/-/releases/cli%2Fv1%23/downloads/bin/a%20b",
		Project("https://h.test/a/r/-").URL(r, &File{Name: "a", URL: "https://f/a?"}): "https://f/a?",
	} {
		if got != want {
			t.Errorf("URL of the release's file: got %s, want %s", got, want)
		}
	}
}

func TestTrimmingKeepsWhatInstallersNeed(t *testing.T) {
	l := &List{Marked: "v1.2"}
	for tag := range strings.FieldsSeq("v3.0-rc.1 v2.4 v2.3 v2.2 v2.1 v2.0 v1.2 v1.1 sdk@1.0") {
		l.Releases = append(l.Releases, Release{Tag: tag, Files: make([]File, 1), Gone: tag == "v2.4"})
	}
	l.Release("v1.1").Files[0].Replaced = noon
	l.trim(7)
	var trimmed []string
	for _, r := range l.Releases {
		if r.Trimmed && r.Files == nil {
			trimmed = append(trimmed, r.Tag)
		}
	}
	if want := []string{"v2.4", "v2.0"}; !slices.Equal(trimmed, want) {
		t.Errorf("got %v without files, want %v", trimmed, want)
	}
}

func TestSystemsAndRangesOfPackagesAreChecked(t *testing.T) {
	files := NormalSystems(map[string]string{"macos/aarch64": "a", "linux/x86_64": "b", "linux/amd64": "c", "linux/aarch64/musl": "d", "toaster": "e"})
	if want := map[string]string{"darwin/arm64": "a", "linux/x86_64": "b", "linux/amd64": "c", "linux/arm64/musl": "d", "toaster": "e"}; !maps.Equal(files, want) {
		t.Errorf("installer files by normalized system: got %v, want %v", files, want)
	}
	advisories := []catalog.Advisory{{}, {Affected: "None"}, {Affected: "all"}, {Affected: "1.0 - 1.2 || 2.0"}, {Affected: "< 1 || soon"}}
	var got []string
	for _, err := range Check(&catalog.Command{Ops: []catalog.Op{
		{}, {Package: &catalog.Package{Advisories: advisories}}, {Package: &catalog.Package{Installer: &catalog.Installer{Files: files}}},
	}}) {
		got = append(got, fmt.Sprintf("%d %s %s", err.Op, err.Field, err.Message))
	}
	want := []string{`1 advisories[4].affected "< 1 || soon" is not a range`, `2 installer.files "linux/x86_64" is another name of linux/amd64`, "2 installer.files "}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("errors of the check (operation, field, message): got %q, want the prefixes %q", got, want)
	}
}

func TestLatestRelease(t *testing.T) {
	for name, tt := range map[string]struct {
		product            Product
		marked, tags, want string
	}{
		"a marked pre-release":                         {product: Product{Before: "v"}, marked: "v2.0-rc.1", tags: "v2.0-rc.2 v2.0-rc.1 v1.0", want: "v1.0"},
		"another product":                              {product: Product{}, marked: "jq-1.7", tags: "lib-1.6 jq-1.7", want: "jq-1.7"},
		"only the marked product":                      {product: Product{}, marked: "jq-1.7", tags: "lib-1.7 jq-1.7", want: "jq-1.7"},
		"another suffix":                               {product: Product{Before: "v", After: "-lts"}, tags: "v2.0 v1.0-lts", want: "v1.0-lts"},
		"a marked backport of one of several products": {product: Product{Before: "cli@"}, marked: "cli@1.9", tags: "cli@1.9 sdk@3.0 cli@2.0", want: "cli@2.0"},
		"a marked backport of the only product":        {product: Product{Before: "cli@"}, marked: "cli@1.9", tags: "cli@1.9 cli@2.0", want: "cli@2.0"},
	} {
		k := Known{Package: new(catalog.Package), Product: tt.product, List: &List{Marked: tt.marked}}
		for tag := range strings.FieldsSeq(tt.tags) {
			k.List.Releases = append(k.List.Releases, Release{Tag: tag})
		}

		got := k.Latest(nil)
		require.NotNil(t, got, "%s: latest release", name)
		assert.Equal(t, tt.want, got.Tag, "%s: latest tag", name)
	}
}

func TestFilesAreFollowedBetweenReadings(t *testing.T) {
	now, earlier := noon.Add(day), noon.Add(2*time.Hour)
	for name, tt := range map[string]struct{ was, read, want File }{
		"unchanged":                  {File{ID: 1, Size: 5, SHA256: "a", Late: true}, File{ID: 1, Size: 5}, File{ID: 1, Size: 5, SHA256: "a", Late: true}},
		"another size":               {File{ID: 1, Size: 5, SHA256: "a"}, File{ID: 1, Size: 6}, File{ID: 1, Size: 6, Replaced: now, First: "a"}},
		"another size, no digest":    {File{ID: 1, Size: 5}, File{ID: 1, Size: 6}, File{ID: 1, Size: 6, Replaced: now}},
		"another ID, no digest":      {File{ID: 1, Size: 5}, File{ID: 2, Size: 5}, File{ID: 2, Size: 5, Replaced: now}},
		"overwritten":                {File{ID: 1, SHA256: "a"}, File{ID: 1, SHA256: "b", Uploaded: noon}, File{ID: 1, SHA256: "b", Uploaded: noon, Replaced: noon, First: "a"}},
		"uploaded in the first hour": {File{ID: 1, SHA256: "a"}, File{ID: 2, SHA256: "b", Uploaded: noon}, File{ID: 2, SHA256: "b", Uploaded: noon}},
		"replaced twice":             {File{ID: 1, SHA256: "b", Replaced: earlier, First: "a"}, File{ID: 2, SHA256: "c"}, File{ID: 2, SHA256: "c", Replaced: now, First: "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			tt.was.Name, tt.read.Name, tt.want.Name = "x.tgz", "x.tgz", "x.tgz"
			l := &List{Releases: []Release{{Tag: "v1.2", Published: noon, Files: []File{tt.was}}}}
			read := Release{Tag: "v1.2", Published: now, Files: []File{tt.read}}
			l.merge([]Release{{Tag: "v2.0", draft: true}, read, read}, true, now)

			require.Len(t, l.Releases, 1, "releases")
			assert.Equal(t, noon, l.Releases[0].Published, "time of publication")
			assert.Equal(t, []File{tt.want}, l.Releases[0].Files, "files")
		})
	}

	for name, tt := range map[string]struct {
		old Release
		now time.Time
	}{
		"a file of a trimmed release isn't late":                {Release{Published: noon, Trimmed: true}, now},
		"a file that is deleted in the first hour is forgotten": {Release{Published: noon, Files: []File{{Name: "y.tgz"}}}, noon.Add(time.Hour)},
	} {
		r := Release{Tag: "v1.2", Published: noon, Files: []File{{Name: "x.tgz"}}}
		r.follow(&tt.old, tt.now)
		assert.Equal(t, []File{{Name: "x.tgz"}}, r.Files, name)
	}
}

func TestDeletedReleasesAndFilesAreIgnored(t *testing.T) {
	k := Known{Package: new(catalog.Package), Before: "v", List: &List{Releases: []Release{
		{Tag: "v1.3", Published: noon, Files: []File{{Name: "x"}}},
		{Tag: "v1.2", Published: noon.Add(time.Minute), Gone: true, Files: []File{{Name: "y", SHA256: "a", Replaced: noon}}},
		{Tag: "v1.1", Files: []File{{Name: "x"}, {Name: "y", SHA256: "a", Replaced: noon, Gone: true}}},
	}}}

	k.List.settle(noon)
	assert.False(t, k.List.Releases[0].Uploading, "v1.3 must not wait for deleted files")
	assert.Nil(t, k.Unconfirmed(), "files to confirm")
	assert.False(t, k.List.unsettled(noon.Add(uploadTime), noon.Add(uploadTime)), "a deleted release must not cause another reading")
}
