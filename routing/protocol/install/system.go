// Package install implements the one-line installer, except for its HTTP routes: the install scripts, the [Answer] that tells a
// script what to download, and the rules that choose a release's file for a system. It does no I/O.
package install

import (
	"fmt"
	"slices"
	"strings"
)

// System is the platform that a program is built for. Its values are based on Go's GOOS and GOARCH names.
type System struct {
	OS   string // linux, darwin, windows, freebsd…
	Arch string // amd64, arm64, 386, armv6, armv7, riscv64…
	Libc string // gnu or musl on Linux, otherwise empty
}

// Systems are the systems that the table on a package's page lists. [Builds.Choose] also supports other systems.
var Systems = []System{
	{"linux", "amd64", "gnu"},
	{"linux", "amd64", "musl"},
	{"linux", "arm64", "gnu"},
	{"linux", "arm64", "musl"},
	{"linux", "armv7", "gnu"},
	{"darwin", "arm64", ""},
	{"darwin", "amd64", ""},
	{"windows", "amd64", ""},
	{"windows", "arm64", ""},
	{"freebsd", "amd64", ""},
}

// The words for systems, processors and C libraries in file names and in the output of uname. The first word of each string is
// the canonical name.
var (
	osWords = synonyms(
		"linux ubuntu debian alpine manylinux musllinux linuxstatic gnulinux lin lnx",
		"darwin macos macosx osx mac apple",
		"windows win windows_nt msvc mingw",
		"freebsd", "openbsd", "netbsd", "dragonfly dragonflybsd", "solaris sunos", "illumos", "aix", "plan9",
		"android androideabi termux", "ios", "wasi wasip1 wasm wasm32",
	)
	archWords = synonyms(
		"amd64 x86_64 x8664 x8664bit x64 64bit 64 intel intel64 amd64v1",
		"arm64 aarch64 armv8 arm64v8 arm64bit arm64e arm8 silicon m1",
		"386 i386 i486 i586 i686 686 x86 x86_32 x8632bit ia32 x32 32bit 32",
		"armv7 armv7l armv7a armv7hf armv7hl armv8l arm7 arm32v7 armhf",
		"armv6 armv6l armv6hf arm6 arm32v6 arm arm32 arm32bit aarch32",
		"armv5 armv5l armv5te armv5tel arm5 armel",
		"riscv64 riscv64gc riscv", "ppc64le ppc64el ppcle64 powerpc64le", "ppc64 powerpc64", "ppc ppc32 powerpc", "s390x s390 s39064",
		"loong64 loongarch64", "mips", "mipsle mipsel", "mips64", "mips64le mips64el", "sparc64 sparcv9", "riscv32", "m68k",
	)
	libcWords = synonyms(
		"gnu glibc gnueabi gnueabihf ubuntu debian manylinux",
		"musl musleabi musleabihf alpine musllinux",
	)
)

// synonyms maps each word to the first word of its line.
func synonyms(lines ...string) map[string]string {
	first := map[string]string{}
	for _, line := range lines {
		words := strings.Fields(line)
		for _, word := range words {
			first[word] = words[0]
		}
	}
	return first
}

// String returns the form that ParseSystem reads, such as linux/amd64/musl or darwin/arm64.
func (s System) String() string {
	return strings.TrimSuffix(s.OS+"/"+s.Arch+"/"+s.Libc, "/")
}

// ParseSystem parses OS/ARCH or OS/ARCH/LIBC. It also accepts the names that uname and Windows report, such as x86_64. For Linux,
// LIBC defaults to gnu.
func ParseSystem(text string) (System, error) {
	parts := strings.Split(strings.ToLower(text), "/")
	if len(parts) < 2 || len(parts) > 3 {
		return System{}, fmt.Errorf("invalid system %.60q: write it like linux/amd64/musl or darwin/arm64", text)
	}
	parts = append(parts, "")
	s := System{osWords[parts[0]], archWords[parts[1]], parts[2]}
	switch {
	case s.OS == "":
		return System{}, fmt.Errorf("unknown operating system %.60q: use a name such as linux, darwin, windows or freebsd", parts[0])
	case s.Arch == "":
		return System{}, fmt.Errorf("unknown processor %.60q: use a name such as amd64, arm64, 386, armv7 or riscv64", parts[1])
	case s.OS != "linux" && s.Libc != "":
		return System{}, fmt.Errorf("only Linux has a choice of C library: write %s/%s", s.OS, s.Arch)
	case !slices.Contains([]string{"", "gnu", "musl"}, s.Libc):
		return System{}, fmt.Errorf("unknown C library %.60q: use gnu or musl", s.Libc)
	case s.OS == "linux" && s.Libc == "":
		s.Libc = "gnu"
	}
	return s, nil
}
