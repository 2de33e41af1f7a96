package variables

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/event"
)

func TestReadFileName(t *testing.T) {
	for path, want := range map[string]packageFile{
		"/deb/pool/main/r/rocket_1.2.0-1_amd64.deb":                {"rocket", "1.2.0-1", "linux", "amd64"},
		"/deb/rocket-cli_2%3a1.2.0%2bdfsg-1%7ebpo12_all.deb":       {"rocket-cli", "2:1.2.0+dfsg-1~bpo12", "linux", ""},
		"/rocket_1.2.0_linux_arm64.deb":                            {"rocket", "1.2.0", "linux", "arm64"},
		"/rocket_1.2.0_linux_amd64.rpm":                            {"rocket", "1.2.0", "linux", "amd64"},
		"/rocket-cli_1.2.0_linux_386.apk":                          {"rocket-cli", "1.2.0", "linux", "386"},
		"/rocket.deb":                                              {},
		"/rocket_latest_amd64.deb":                                 {},
		"/rpm/rocket-1.2.0-1.x86_64.rpm":                           {"rocket", "1.2.0-1", "linux", "amd64"},
		"/rpm/Packages/r/rocket-cli-1.2.0-1.fc42.noarch.rpm":       {"rocket-cli", "1.2.0-1.fc42", "linux", ""},
		"/rpm/acme-release-latest.rpm":                             {},
		"/alpine/v3.22/main/x86_64/rocket-1.2.0-r0.apk":            {"rocket", "1.2.0-r0", "linux", "amd64"},
		"/alpine/rocket-cli-1.2.0_rc1-r10.apk":                     {"rocket-cli", "1.2.0_rc1-r10", "linux", ""},
		"/android/rocket-1.2.0-release.apk":                        {},
		"/arch/x86_64/rocket-1.2.0-1-x86_64.pkg.tar.zst":           {"rocket", "1.2.0-1", "linux", "amd64"},
		"/arch/rocket-git-1:1.2.0.r5.gabcdef-1-any.pkg.tar.xz":     {"rocket-git", "1:1.2.0.r5.gabcdef-1", "linux", ""},
		"/rocket-1.2.0-1-x86_64.tar.gz":                            {},
		"/charts/rocket-1.2.0.tgz":                                 {"rocket", "1.2.0", "", ""},
		"/charts/rocket-2-v1.2.0-rc.1%2Bbuild.5.tgz":               {"rocket-2", "1.2.0-rc.1+build.5", "", ""},
		"/npm/@acme/rocket/-/rocket-1.2.0.tgz":                     {"@acme/rocket", "1.2.0", "", ""},
		"/dl/rocket-1.2.0-linux-amd64.tgz":                         {},
		"/dl/rocket-1.2.0-rc.1-darwin.tgz":                         {},
		"/dl/linux.tgz":                                            {},
		"/crates/rocket-cli-1.2.0-rc.1.crate":                      {"rocket-cli", "1.2.0-rc.1", "", ""},
		"/acme_rocket-1.2.0-py3-none-any.whl":                      {"acme_rocket", "1.2.0", "", ""},
		"/rocket-1.2-1-cp312-cp312-macosx_11_0_arm64.whl":          {"rocket", "1.2", "macos", "arm64"},
		"/rocket-1.2-cp312-cp312-manylinux_2_17_x86_64.whl":        {"rocket", "1.2", "linux", "amd64"},
		"/gems/rocket-1.2.0.gem":                                   {"rocket", "1.2.0", "", ""},
		"/gems/rocket-2-1.2.0.pre1-x86_64-linux-gnu.gem":           {"rocket-2", "1.2.0.pre1", "linux", "amd64"},
		"/gems/rocket-5.gem":                                       {"rocket", "5", "", ""},
		"/maven/org/acme/rocket-core/1.2.0/rocket-core-1.2.0.jar":  {"rocket-core", "1.2.0", "", ""},
		"/maven/org/acme/rocket/1.2-SNAPSHOT/rocket-1.2-2-all.jar": {"rocket", "1.2-SNAPSHOT", "", ""},
		"/dl/rocket-1.2.0.jar":                                     {"rocket", "1.2.0", "", ""},
		"/dl/rocket.jar":                                           {},
		"/nuget/acme.rocket.2/1.2.0/acme.rocket.1.2.0-beta.nupkg":  {"acme.rocket", "1.2.0-beta", "", ""},
		"/nuget/acme.rocket.nupkg":                                 {},
		"/FreeBSD:14:amd64/latest/All/rocket-1.2.0_1.pkg":          {"rocket", "1.2.0_1", "freebsd", "amd64"},
		"/FreeBSD:14:aarch64/All/Hashed/rocket-1.2~ab.pkg":         {"rocket", "1.2", "freebsd", "arm64"},
		"/macos/rocket-1.2.0.pkg":                                  {},
		"/Rocket_1_2_0_0/Rocket.exe.manifest":                      {"Rocket", "1.2.0.0", "windows", ""},
		"/Rocket_1_2/Rocket.exe.manifest":                          {},
		"/rocket--1.2.0.all.bottle.tar.gz":                         {"rocket", "1.2.0", "", ""},
		"/rocket-latest-1-any.pkg.tar.zst":                         {},
		"/Rocket-1.2.0-full.nupkg":                                 {},
		"/rocket-1.2-cp312-cp312-win32.whl":                        {"rocket", "1.2", "windows", "386"},
		"/rocket-latest-py3-none-any.whl":                          {},
		"/rocket-1.2.whl":                                          {},
		"/gems/rocket-cli-1.2.0-java.gem":                          {"rocket-cli", "1.2.0", "", ""},
		"/dl/rocket-1.2.0-arm64.tgz":                               {},
		"/android/rocket-1.2.0-21.apk":                             {},
		"/files/rocket-1.2.0-0.conda":                              {},
		"/linux-64/rocket-latest-0.conda":                          {},
		"/All/rocket-latest.pkg":                                   {},
		"/acme.org/rocket/@v/latest.zip":                           {},
		"/sdk/-/other-1.2.0.tgz":                                   {"other", "1.2.0", "", ""},
		"/linux-tools/-/linux-tools-1.2.0.tgz":                     {"linux-tools", "1.2.0", "", ""},
		"/rocket/stable/rocket-1.2.0.jar":                          {"rocket", "1.2.0", "", ""},
		"/rocket/1/rockets-1.2.0.jar":                              {"rockets", "1.2.0", "", ""},
		"/rocket_1.2.0%ff_amd64.deb":                               {},
		"/" + strings.Repeat("a", 255) + "_1_amd64.deb":            {},
		"/": {},
		"":  {},
	} {
		if got := readFileName(path); got != want {
			t.Errorf("readFileName(%.80q) = %q, want %q", path, got, want)
		}
	}
}

func FuzzReadFileName(f *testing.F) {
	for _, path := range []string{"/a_1_b.deb", "/a-1-1.b.rpm", "/b/a-1-r0.apk", "/a-1-1-b.pkg.tar.zst", "/a-1.2.3-b.tgz", "/a-1.0-b.gem", "/a/1/a-1.jar", "/a.1.0.nupkg"} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, path string) {
		p := readFileName(path)
		if p == (packageFile{}) {
			return
		}

		assert.NotEmpty(t, p.name, "package name in %q", path)
		assert.True(t, isVersion(p.version), "%q in %q is not a version", p.version, path)
	})
}

func TestReadFlatpakRef(t *testing.T) {
	var s Set
	var e event.Event
	s.ReadFlatpakRef(&e, "app/org.acme.Rocket/aarch64/stable")

	assert.Equal(t, []event.Variable{{Name: PackageName, Value: "org.acme.Rocket"}}, s.list, "variables")
	assert.Equal(t, "linux", e.Platform, "Platform")
	assert.Equal(t, "arm64", e.Arch, "Arch")
}

func TestFilesReplaceThePlatformOfTheClient(t *testing.T) {
	for path, want := range map[string]string{
		"/r_1.2_all.deb": "linux arm64", "/r-1.2.0.tgz": "linux arm64", "/All/r-1.2.pkg": "freebsd ", "/r.AppImage": "linux arm64", "/r.dmg": "macos ", "/r-x64.zip": "linux amd64",
	} {
		e, s := &event.Event{Platform: "linux", Arch: "arm64"}, new(Set)
		if s.ReadFileName(e, path); e.Version == "" {
			s.ReadShape(e, path)
		}
		if got := e.Platform + " " + e.Arch; got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
