package install

import (
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// project is an entry of testdata/projects.txt.
type project struct {
	name  string
	wrong bool
	files []string
	want  map[System][]string
}

func readProjects(t *testing.T) []*project {
	text, err := os.ReadFile("testdata/projects.txt")
	require.NoError(t, err)
	var projects []*project
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || line[0] == '#' {
			continue
		}
		if line[0] != '\t' {
			projects = append(projects, &project{name: fields[0], wrong: slices.Contains(fields, "wrong:"), want: map[System][]string{}})
			continue
		}
		p := projects[len(projects)-1]
		for _, field := range fields[1:] {
			part, systems, _ := strings.Cut(field, "=")
			file := strings.Replace(fields[0], "*", part, 1)
			p.files = append(p.files, file)
			for text := range strings.FieldsFuncSeq(systems, func(r rune) bool { return r == ',' }) {
				s := mustParse(t, text)
				p.want[s] = append(p.want[s], file)
				if s.OS == "linux" && strings.Count(text, "/") == 1 {
					s.Libc = "musl"
					p.want[s] = append(p.want[s], file)
				}
			}
		}
	}
	return projects
}

// mistakes returns the wrong choices for the systems in p.want and in Systems. A system that isn't in p.want must get the file
// for another processor that it can run. If the project has no such file, the system must get nothing.
func (p *project) mistakes() (mistakes []string) {
	alsoRuns := map[string][]string{
		"darwin/arm64": {"amd64"}, "windows/arm64": {"amd64", "386"}, "windows/amd64": {"386"}, "linux/armv7/gnu": {"armv6", "armv5"},
	}
	for _, s := range slices.AppendSeq(slices.Clone(Systems), maps.Keys(p.want)) {
		want := p.want[s]
		for _, arch := range alsoRuns[s.String()] {
			if want == nil {
				want = p.want[System{s.OS, arch, s.Libc}]
			}
		}
		if got, ok := ReadNames(path.Base(p.name), p.files).Choose(s); ok != (want != nil) || ok && !slices.Contains(want, got) {
			mistakes = append(mistakes, fmt.Sprintf("%s: got %q, want %q", s, got, want))
		}
	}
	slices.Sort(mistakes)
	return slices.Compact(mistakes)
}

func TestChooseAgreesWith95Of100Projects(t *testing.T) {
	projects, right := readProjects(t), 0
	for _, p := range projects {
		mistakes := p.mistakes()
		if len(mistakes) == 0 {
			right++
		}
		if p.wrong != (len(mistakes) > 0) {
			t.Errorf("%s is marked wrong: %t, and has these mistakes:\n%s", p.name, p.wrong, strings.Join(mistakes, "\n"))
		}
	}
	assert.Equal(t, 100, len(projects), "projects in the sample")
	assert.GreaterOrEqual(t, right, 95, "projects with the right file for every system")
}

func TestChooseIgnoresTheOrderOfFiles(t *testing.T) {
	for _, p := range readProjects(t) {
		reversed := slices.Clone(p.files)
		slices.Reverse(reversed)
		for _, s := range Systems {
			a, _ := ReadNames(path.Base(p.name), p.files).Choose(s)
			if b, _ := ReadNames(path.Base(p.name), reversed).Choose(s); a != b {
				t.Errorf("%s on %s: %q or %q", p.name, s, a, b)
			}
		}
	}
}

func TestChoose(t *testing.T) {
	for _, c := range []struct{ name, project, system, files, want string }{
		{"the project's name is no system", "win-tool", "windows/amd64", "win-tool-linux-amd64", ""},
		{"the project's name is no reason to drop a file", "docs", "linux/amd64", "docs-linux-amd64", "docs-linux-amd64"},
		{"a version is no processor", "r", "linux/amd64", "r-1.32-linux.tgz", "r-1.32-linux.tgz"},
		{"no other product fills a gap", "r", "linux/arm64", "r-linux-amd64 r-server-linux-amd64 r-server-linux-arm64", ""},
		{"no source code", "r", "linux/amd64", "r-1.0.tar.gz r-src-linux.tar.gz", ""},
		{"no installers", "r", "windows/amd64", "r-setup.exe r-x64.msi", ""},
		{"no packages", "r", "linux/amd64", "r-linux-amd64.deb r-linux-amd64.pkg.tar.zst r-linux-amd64.7z", ""},
		{"no debug files", "r", "linux/amd64", "r-linux-amd64-debug.tar.gz r-linux-amd64.tar.xz", "r-linux-amd64.tar.xz"},
		{"the plain edition first", "r", "linux/amd64", "r-linux-amd64-fips.tar.gz r-linux-amd64.zip", "r-linux-amd64.zip"},
		{"Android is not Linux", "r", "linux/arm64", "r-aarch64-linux-android.tgz", ""},
		{"iOS is not macOS", "r", "darwin/arm64", "r-aarch64-apple-ios.tgz", ""},
		{"Apple is not Linux", "r", "linux/arm64", "r-apple-silicon.zip", ""},
		{"win32 can be a system only", "r", "windows/arm64", "r-win32-x64.zip r-win32-arm64.zip", "r-win32-arm64.zip"},
		{"musl refuses gnu", "r", "linux/amd64/musl", "r-x86_64-linux-gnu.tgz", ""},
		{"zip first on Windows", "r", "windows/amd64", "r-windows.tar.gz r-windows.zip", "r-windows.zip"},
		{"WebAssembly is not Linux", "r", "linux/amd64", "r-linux-wasm.tgz", ""},
		{"a C library means Linux", "r", "linux/amd64", "r-musl.tgz", "r-musl.tgz"},
		{"a bare file must have the project's name", "r", "linux/amd64", "install", ""},
		{"a name shorter than the project's", "a-b-c-d", "linux/amd64", "a-linux", "a-linux"},
		{"Maven's spelling of ARM", "r", "linux/arm64", "r-linux-x86_64.zip r-linux-aarch_64.zip", "r-linux-aarch_64.zip"},
		{"Maven's ARM is not Intel", "r", "darwin/amd64", "r-osx-aarch_64.zip", ""},
		{"Maven's other processors", "r", "linux/amd64", "r-linux-x86_32.zip r-linux-ppcle_64.zip r-linux-s390_64.zip", ""},
		{"bits after the processor", "r", "linux/arm64", "r-linux-arm-32bit.tgz r-linux-arm-64bit.tgz", "r-linux-arm-64bit.tgz"},
		{".exe inside the name", "r", "windows/amd64", "r_x86_64-linux.tgz r.exe_x86_64-pc-windows-gnu.zip", "r.exe_x86_64-pc-windows-gnu.zip"},
		{".exe before an archive", "r", "windows/amd64", "r-linux-amd64.gz r.exe.gz", "r.exe.gz"},
		{".bin is a plain file", "r", "darwin/arm64", "r-linux-amd64.bin r-macos.bin", "r-macos.bin"},
		{".bin without a system may be anything", "r", "linux/amd64", "r.bin r-x64.bin", ""},
		{"a processor as the extension", "r", "linux/amd64", "r.linux.x86_64 r.linux.x86_64.sig", "r.linux.x86_64"},
		{"a system and a processor in one word", "r", "linux/arm64", "r-linuxx64.tgz r-linuxaarch64.tgz", "r-linuxaarch64.tgz"},
		{"a system and a C library in one word", "r", "linux/amd64/musl", "r-linux-x64.tgz r-linuxmusl-x64.tgz", "r-linuxmusl-x64.tgz"},
		{"a system and its release in one word", "r", "darwin/arm64", "r-linux-x64.tgz r-macos14-arm64.tgz", "r-macos14-arm64.tgz"},
		{"a word that starts like a system", "r", "darwin/arm64", "r-machine.tgz", ""},
		{"Apple silicon in one word", "r", "darwin/arm64", "r-AppleSilicon.zip r-mac-intel.zip", "r-AppleSilicon.zip"},
		{"no separator after the project", "rocket", "linux/amd64", "RocketLinux RocketMac", "RocketLinux"},
		{"the project after the system", "rocket", "linux/amd64", "linux-amd64-rocket linux-amd64-gui", "linux-amd64-rocket"},
		{"a dot in the project's name", "r.js", "linux/amd64", "r.js-linux-amd64 r.js.map", "r.js-linux-amd64"},
		{"ARM of a Mac has 64 bits", "r", "darwin/arm64", "r-mac-intel r-mac-arm", "r-mac-arm"},
		{"that of Linux has 32", "r", "linux/arm64", "r-linux-arm r-mac-arm", ""},
		{"the only zip file is for Windows", "r", "windows/amd64", "r.linux.x86_64.txz r.darwin.x86_64.txz r-1.2.zip", "r-1.2.zip"},
		{"unless it is the source code", "r", "windows/amd64", "r.linux.x86_64.txz r.darwin.x86_64.txz r-1.2.zip r-1.2.tar.gz", ""},
		{"a bottle is for Homebrew", "r", "linux/arm64", "r-1.0.arm64_mojave.bottle.tar.gz", ""},
		{"a Mac app is not for Linux", "r", "linux/amd64", "r-x64.zip r-x64.dmg", ""},
		{"a plain name is the Linux that others leave out", "r", "linux/amd64", "r r-linux-arm64 r-darwin r.exe", "r"},
		{"also without a file for Macs", "r", "linux/amd64", "r r-linux-arm64 r-server-linux-amd64", "r"},
		{"but not another processor's", "r", "linux/armv7", "r r-linux-arm64 r-darwin", ""},
		{"nor if Linux has its file", "r", "linux/amd64", "r r-linux r.exe", "r-linux"},
		{"the same with only a processor", "r", "linux/amd64", "r-x86_64.tgz r-linux-arm64.tgz r-mac.tgz", "r-x86_64.tgz"},
		{"which may be for Windows", "r", "linux/amd64", "r-x64.zip r-linux-arm64.tgz r-mac.tgz", ""},
		{"source code fills no gap", "r", "linux/amd64", "r.tar.gz r-linux-arm64 r-darwin", ""},
		{"no files", "", "linux/amd64", "", ""},
	} {
		got, ok := ReadNames(c.project, strings.Fields(c.files)).Choose(mustParse(t, c.system))
		assert.Equal(t, c.want, got, c.name)
		assert.Equal(t, c.want != "", ok, "%s: whether a file is chosen", c.name)
	}
}

func TestParseSystem(t *testing.T) {
	for text, want := range map[string]string{
		"Linux/x86_64/musl": "linux/amd64/musl", "Linux/aarch64": "linux/arm64/gnu", "Linux/armv7l/gnu": "linux/armv7/gnu",
		"Linux/i686/": "linux/386/gnu", "Darwin/arm64": "darwin/arm64", "windows/AMD64": "windows/amd64", "windows/x86": "windows/386",
	} {
		if got := mustParse(t, text).String(); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	for _, s := range Systems {
		assert.Equal(t, s, mustParse(t, s.String()), "system after formatting and parsing")
	}
	for text, want := range map[string]string{
		"": "like linux/amd64/musl", "a/b/c/d": "like linux/amd64/musl", "beos/amd64": "such as linux", "linux/z80": "such as amd64",
		"linux/amd64/bionic": "gnu or musl", "darwin/arm64/musl": "write darwin/arm64",
	} {
		_, err := ParseSystem(text)
		assert.ErrorContains(t, err, want, "%q", text)
	}
}

func mustParse(t *testing.T, text string) System {
	t.Helper()
	s, err := ParseSystem(text)
	require.NoError(t, err)
	return s
}
