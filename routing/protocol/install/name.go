package install

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// formats are the file endings that the scripts can install. Formats that need the most common tools come first.
var formats = []string{".tar.gz", ".tgz", "", ".bin", ".exe", ".zip", ".gz", ".tar.xz", ".txz", ".xz", ".tar.bz2", ".tbz", ".tbz2", ".bz2", ".tar.zst", ".zst", ".tar"}

var (
	// extension matches a file's extension, but not the end of a version.
	extension = regexp.MustCompile(`\.([a-z][a-z0-9]*|7z)$`)
	// innerExe matches .exe in rocket.exe.zip and rocket.exe_x86_64.zip.
	innerExe = regexp.MustCompile(`\.exe($|[-_])`)
	// word matches a word of a file name. The names of some processors contain a separator.
	word = regexp.MustCompile(`(x86|amd|arm|aarch|loongarch|riscv|ppc|ppcle|s390)[_-](32|64)(bit|le)?|(32|64)[_-]bit|arm[_-]v?[5-8]\b|[a-z0-9]+`)
	// version matches a version with dots, so that the 32 of 1.32 isn't read as a processor.
	version = regexp.MustCompile(`(^|[_.-])v?\d+(\.\d+)+`)
	// joined matches a system and what follows it in one word, such as win64, linuxmusl or ubuntu2204.
	joined = regexp.MustCompile(`^(linux|ubuntu|debian|alpine|manylinux|windows|win|mingw|macosx|macos|mac|osx|darwin|apple|[a-z]+bsd)(.+)$`)
	// notProgram matches words that mark a file as something other than an installable program, such as sources or checksums.
	notProgram = regexp.MustCompile(`^(src|sources?|vendor|vendored|debug|dbg|dbgsym|debuginfo|dsym|pdb|symbols|setup|installer|sbom|` +
		`checksums?|sha\d+(sums?)?|docs?|man|manpages?|completions?|licenses?|headers|deb|rpm|msi|dmg|pkg|appimage|bottle)$`)
	// filler matches words that don't make a file a special edition.
	filler = regexp.MustCompile(`^(unknown|pc|bin|binary|portable|release|v?\d+)$`)

	separators = strings.NewReplacer("-", "", "_", "")
)

// build holds the information in a file's name. The fields of System are empty if the name doesn't specify them.
type build struct {
	System
	file    string
	product string // the words before version and system
	format  string // one of formats
	extras  int    // number of words that mark a special edition, such as "fips"
}

// parseName parses a file's name. project is the project's name, split into words. The second result is false if the file is not
// a program that the scripts can install.
func parseName(project []string, file string) (build, bool) {
	name, b := strings.ToLower(file), build{file: file}
	for _, ending := range formats {
		if strings.HasSuffix(name, ending) && len(ending) > len(b.format) {
			b.format = ending
		}
	}
	name = strings.TrimSuffix(name, b.format)
	if b.format == ".exe" || innerExe.MatchString(name) {
		name, b.OS = innerExe.ReplaceAllString(name, "$1"), "windows"
	}

	// The project's own name says nothing about the system or the format: go-arch-lint, win-tool, rocket.js.
	var product []string
	words := word.FindAllString(version.ReplaceAllString(name, "-0"), -1)
	if rest, ok := cutProject(words, project); ok {
		product, words = slices.Clone(project), rest
	}

	hasExtension := b.format == "" && len(words) > 0 && extension.MatchString(name)
	if hasExtension && !namesSystem(words[len(words)-1]) {
		return b, false
	}

	inProduct := true
	for _, w := range words {
		switch {
		case notProgram.MatchString(w):
			return b, false
		case b.learn(w) || filler.MatchString(w):
			inProduct = false
		case inProduct:
			product = append(product, w)
		case !slices.Contains(project, w): // linux-amd64-rocket
			b.extras++
		}
	}
	b.product = strings.Join(product, "-")
	return b, true
}

// cutProject removes the project's name from the start of words, and reports whether it was there. A system may follow the name
// without a separator, as in RocketLinux.
func cutProject(words, project []string) (rest []string, ok bool) {
	last := len(project) - 1
	if last < 0 || len(words) <= last || !slices.Equal(words[:last], project[:last]) {
		return nil, false
	}

	attached, ok := strings.CutPrefix(words[last], project[last])
	if !ok || attached == "" {
		return words[last+1:], ok
	}
	return slices.Concat([]string{attached}, words[last+1:]), namesSystem(attached)
}

// namesSystem reports whether a word names an operating system, a processor or a C library.
func namesSystem(w string) bool { return new(build).learn(w) }

// learn records what a word says about the system, and reports whether it says anything.
func (b *build) learn(w string) bool {
	os, libc := osWords[w], libcWords[w]
	arch := cmp.Or(archWords[strings.ReplaceAll(w, "-", "_")], archWords[separators.Replace(w)])
	switch w {
	case "universal", "universal2", "all":
		arch = "universal"
	case "armhf": // armv7 for Debian, armv6 for Raspberry Pi OS
		arch = w
	case "static":
		libc = cmp.Or(b.Libc, w)
	case "gnueabi": // rank it lower, because current systems use the gnueabihf loader
		b.extras++
	}
	if os == "" && arch == "" && libc == "" {
		return b.learnJoined(w)
	}

	if b.OS == "" || os == "android" || os == "ios" || os == "wasi" { // aarch64-linux-android, aarch64-apple-ios
		b.OS = os
	}
	if arch != "" && (b.Arch == "" || w[0] > '9') { // a processor's name overrides a number of bits: win32-x64, arm64-64bit
		b.Arch = arch
	}
	b.Libc = cmp.Or(libc, b.Libc)
	return true
}

// learnJoined is like learn, for a word that joins a system with a processor, a C library or a release number, such as win64.
func (b *build) learnJoined(w string) bool {
	m := joined.FindStringSubmatch(w)
	if m == nil {
		return false
	}

	system, rest := m[1], m[2]
	isRelease := strings.Trim(rest, "0123456789") == ""
	if !isRelease && !namesSystem(rest) || !b.learn(system) {
		return false
	}
	b.learn(rest)
	return true
}
