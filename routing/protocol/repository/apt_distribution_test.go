package repository

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/distro"
)

func TestBuiltForReadsNamesAndVersions(t *testing.T) {
	for _, c := range []struct{ file, version, want string }{
		{"rocket_1.0.bookworm_all.deb", "1.0~bookworm", "bookworm"},
		{"rocket_1.0_all.deb", "1.0-1~bookworm1", "bookworm"},
		{"Rocket-1.0-Jammy-amd64.deb", "1.0", "jammy"},
		{"rocket_1.0+maria~ubu2204_amd64.deb", "1.0+maria~ubu2204", "jammy"},
		{"rocket_1.0_ubuntu22.04_amd64.deb", "1.0", "jammy"},
		{"rocket_1.0_ubuntu21.04_amd64.deb", "1.0", "hirsute"},
		{"rocket-ubuntu-22.04.deb", "22", "jammy"},
		{"rocket_22_ubuntu-22.04.deb", "22", "jammy"},
		{"rocket_1.0-1_amd64.xUbuntu_24.10.deb", "1.0-1", "oracular"},
		{"rocket_1.0_amd64_ubuntu2404.deb", "1.0", "noble"},
		{"rocket-ubuntu20-1.0.deb", "1.0", "focal"},
		{"rocket_1.0_amd64-22.04.deb", "1.0", "jammy"},
		{"rocket_1.0-1_all_25.04.deb", "1.0-1", "plucky"},
		{"rocket_1.0-1_all_25.10.deb", "1.0-1", "questing"},
		{"rocket.deb", "1.0-0ubuntu0.22.04.1", "jammy"},
		{"rocket.deb", "2:1.0-1ubuntu1~24.04", "noble"},
		{"rocket_1.0_deb12_amd64.deb", "1.0", "bookworm"},
		{"rocket_1.0_Debian-11_amd64.deb", "1.0", "bullseye"},
		{"rocket.deb", "1.0-1+deb13u2", "trixie"},
		{"rocket.deb", "1.0-1~bpo12+1", "bookworm"},
		{"rocket_1.0_ubuntu28.04.deb", "1.0", "ubuntu28.04"},
		{"rocket_1.0_debian16.deb", "1.0", "debian16"},
		{"rocket_ubuntu_amd64.deb", "1.0", "ubuntu"},
		{"rocket_debian_12.1_amd64.deb", "12.1", "debian"},
		{"rocket_1.0_amd64.deb", "1.0", ""},
		{"rocket_1.0-1ubuntu22_amd64.deb", "1.0-1ubuntu22", ""},
		{"rocket_24.04_amd64.deb", "24.04", ""},
		{"rocket_24.04.1_amd64.deb", "24.4.1", ""},
		{"rocket_1.0+git3deb12f_amd64.deb", "1.0+git3deb12f", ""},
		{"rocket-inside_1.0.deb", "1.0", ""},
	} {
		if got := builtFor(c.file, Content{Name: "rocket", Version: c.version}).String(); got != c.want {
			t.Errorf("%s with the version %s: got %q, want %q", c.file, c.version, got, c.want)
		}
	}

	if got := builtFor("lunar_lander_1.0_all.deb", Content{Name: "lunar-lander", Version: "1.0"}); got != (distro.Distribution{}) {
		t.Errorf("the package's own name is read as %s", got)
	}
}

// builds returns files of the same version for some distributions. Their descriptions are VERSION/DISTRIBUTION.
func (w *world) builds(version, distributions string) (files []releases.File) {
	for name := range strings.FieldsSeq(distributions) {
		files = append(files, w.file("rocket_"+name+".deb", version, version+"/"+name))
	}
	return files
}

var description = regexp.MustCompile(`Description: (.*)`)

// expectOffers compares the descriptions in the lists at some paths, and checks that each list is signed.
func (w *world) expectOffers(x *Index, want map[string]string) {
	w.t.Helper()
	for path, descriptions := range want {
		list, _ := x.File(path+"/Packages", "")
		var got []string
		for _, m := range description.FindAllStringSubmatch(list, -1) {
			got = append(got, m[1])
		}
		if strings.Join(got, " ") != descriptions {
			w.t.Errorf("%s: got %v, want %s", path, got, descriptions)
		}

		signed, _ := x.File(path+"/InRelease", "")
		byHash, _ := x.File(path+"/by-hash/SHA256/"+digest(list), "")
		assert.Contains(w.t, signed, digest(list), "%s: InRelease must have the digest of the list", path)
		assert.Equal(w.t, list, byHash, "%s: list fetched by its hash", path)
	}
}

func TestEachDistributionGetsTheNearestBuild(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.builds("1", "deb11 bookworm ubuntu22.04 ubuntu28.04")...)
		w.release("2-rc1", w.builds("2~rc1", "bookworm jammy")...)
		x := w.expect("1 2~rc1")
		w.expectOffers(x, map[string]string{
			"stable":              "1/bookworm",
			"bullseye/stable":     "1/deb11",
			"debian12/stable":     "1/bookworm",
			"trixie/stable":       "1/bookworm",
			"faye/stable":         "1/bookworm",
			"kali-rolling/stable": "1/bookworm",
			"jammy/stable":        "1/ubuntu22.04",
			"noble/stable":        "1/ubuntu22.04",
			"focal/stable":        "1/deb11",
			"ubuntu28.04/stable":  "1/ubuntu28.04",
			"unheard/stable":      "1/ubuntu28.04",
			"jammy/next":          "2~rc1/jammy",
			"bullseye/next":       "",
		})

		sources, _ := x.File("jammy/next/acme.sources", "https://get.test/apt/")
		assert.Contains(t, sources, "URIs: https://get.test/apt/jammy/\nSuites: stable/ next/\n", "jammy/next/acme.sources")
		for _, path := range []string{"jammy/Packages", "jammy/jammy/stable/Packages", "jammy/stable/Release", "pool/a.sources", "/a.sources"} {
			if _, ok := x.File(path, ""); ok {
				t.Errorf("%s exists", path)
			}
		}
	})
}

func TestDistributionsFollowChangingBuilds(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		w.release("1", w.builds("1", "any")...)
		w.expectOffers(w.expect("1"), map[string]string{"bullseye/stable": "1/any", "unheard/stable": "1/any"})

		w.release("2", w.builds("2", "bullseye bookworm")...)
		before, _ := w.expect("2 1").File("bullseye/stable/Packages", "")

		w.release("3", w.builds("3", "bookworm trixie")...)
		w.expectOffers(w.expect("3 2 1"), map[string]string{
			"bullseye/stable": "2/bullseye 1/any",
			"jammy/stable":    "2/bullseye 1/any",
			"bookworm/stable": "3/bookworm 2/bookworm 1/any",
			"trixie/stable":   "3/trixie 2/bookworm 1/any",
		})

		w.release("4", w.builds("4", "any trixie ubuntu")...)
		x := w.expect("4 3 2 1")
		w.expectOffers(x, map[string]string{
			"bullseye/stable": "4/any 2/bullseye 1/any",
			"jammy/stable":    "4/ubuntu 2/bullseye 1/any",
			"trixie/stable":   "4/trixie 3/trixie 2/bookworm 1/any",
		})
		if got, _ := x.File("bullseye/"+byHash(Stable, digest(before)), ""); got != before {
			t.Errorf("a former list is %q, want %q", got, before)
		}

		w.pause(time.Hour)
		if w.expect("4 3 2 1") != x {
			t.Error("the next leader has signed the same index again")
		}
	})
}

func TestBuildForANewerDistributionHidesNoneThatFits(t *testing.T) {
	for _, first := range []string{"any", "ubuntu", "debian", "focal", "bionic", "buster"} {
		t.Run(first, func(t *testing.T) {
			leading(t, func(_ *testing.T, w *world) {
				w.release("1", w.builds("1", first)...)
				w.release("2", w.builds("2", "jammy bookworm")...)
				w.release("3-rc1", w.builds("3~rc1", "jammy")...)
				w.expectOffers(w.expect("2 1 3~rc1"), map[string]string{
					"focal/stable": "1/" + first,
					"focal/next":   "",
					"jammy/stable": "2/jammy 1/" + first,
				})
			})
		})
	}
}

func TestLateFileOnlyAddsADistribution(t *testing.T) {
	leading(t, func(_ *testing.T, w *world) {
		late := append(w.builds("1", "trixie deb12"), w.builds("9", "noble")...)
		for i := range late {
			late[i].Late = true
		}
		w.release("1", slices.Concat(w.builds("1", "bookworm"), late)...)
		w.release("2", w.file("a_trixie.deb", "1", "its version was forgotten"))
		w.list.Releases[1].Uploading = true

		want := map[string]string{"stable": "1/bookworm", "bookworm/stable": "1/bookworm", "trixie/stable": "1/trixie", "noble/stable": "1/bookworm"}
		w.expectOffers(w.expect("1"), want)

		w.list.Releases[1].Uploading = false
		w.expectOffers(w.expect("1"), want)
	})
}

func TestFullIndexHasRoomForTheListsOfAllDistributions(t *testing.T) {
	leading(t, func(_ *testing.T, w *world) {
		var names []string
		names = append(names, distro.Codenames()...)
		w.release("9", w.builds("9", strings.Join(names, " "))...)
		for v := range strings.FieldsSeq("8 7 6 5 4") {
			w.release(v, w.large(v, 4)...)
		}
		x := w.expect("9 8 7 6")
		if len(x.Signed) != len(distro.Codenames())-1 {
			w.t.Errorf("got %d more signatures for %d distributions", len(x.Signed), len(distro.Codenames()))
		}
	})
}

func TestNamesThatDpkgInstallsAreListed(t *testing.T) {
	leading(t, func(t *testing.T, w *world) {
		named := func(name string) releases.File {
			return w.fileWith(name+".deb", "Package: "+name+"\nVersion: 1\nArchitecture: all")
		}
		w.release("1", named("r"), named("rocket_exporter"), named("_rocket"))
		good := w.expect("1 1")
		assert.Contains(t, good.Entries[0].Omitted, `"_rocket" must begin with a letter or digit`, "why the file is omitted")
		w.stop()

		// An earlier release has refused one of them.
		earlier := &Index{Keys: good.Keys, Date: good.Date, Entries: slices.Clone(good.Entries)}
		e := &earlier.Entries[2]
		e.Content, e.Omitted = Content{SHA256: e.SHA256, Invalid: refusedByStricterRules + "; a name has two or more"}, refusedByStricterRules
		require.NoError(t, w.store.Save(t.Context(), 1, w.indexName("acme", ""), earlier))
		w.run()
		w.expect("1 1")
	})
}

func TestADownloadsFolderNamesItsDistribution(t *testing.T) {
	for folder, want := range map[string]string{
		"bookworm/": "debian 12", "jammy/": "ubuntu 22.04", "ubuntu28.04/": "ubuntu 28.04", "sid/": "debian sid", "debian/": "debian",
		"": "", "other/": "", "kali-rolling/": "",
	} {
		file, _ := ParsePoolPath(catalog.Apt, "/apt/"+folder+"pool/"+strings.Repeat("a", 64)+"/rocket_1.0_amd64.deb")
		if got := strings.TrimSpace(file.Distribution.Family + " " + file.Distribution.Version()); got != want {
			t.Errorf("%q: got %q, want %q", folder, got, want)
		}
	}
}
