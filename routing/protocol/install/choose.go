package install

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// formats are the endings that the scripts can install, those that need the most common tools first.
var formats = []string{".tar.gz", ".tgz", "", ".exe", ".zip", ".gz", ".tar.xz", ".txz", ".xz", ".tar.bz2", ".tbz", ".tbz2", ".bz2", ".tar.zst", ".zst", ".tar"}

var (
	// extension matches a file's extension, but not the end of a version.
	extension = regexp.MustCompile(`\.([a-z][a-z0-9]*|7z)$`)
	// word matches a word of a file name. The names of some processors contain a separator.
	word = regexp.MustCompile(`x86[_-]64|(32|64)[_-]bit|arm[_-]v?[5-7]\b|arm[_-]64|[a-z0-9]+`)
	// version matches a version with dots, so that 1.32 names no processor.
	version = regexp.MustCompile(`(^|[_.-])v?\d+(\.\d+)+`)
	// joined matches a system and a processor in one word, such as win64.
	joined = regexp.MustCompile(`^(linux|windows|win|macos|mac|osx|darwin|[a-z]+bsd)(32|64|x64|amd64|arm64|arm)$`)
	// notProgram matches the words of files that contain something else.
	notProgram = regexp.MustCompile(`^(src|sources?|vendor|vendored|debug|dbg|dbgsym|debuginfo|dsym|pdb|symbols|setup|installer|sbom|` +
		`checksums?|sha\d+(sums?)?|docs?|man|manpages?|completions?|licenses?|headers|deb|rpm|msi|dmg|pkg|appimage)$`)
	// filler matches words that don't make a file a special edition.
	filler = regexp.MustCompile(`^(unknown|pc|bin|binary|portable|release|v?\d+)$`)

	separators = strings.NewReplacer("-", "", "_", "")
)

// build is what a file's name says about it. Fields of System that it doesn't name are empty.
type build struct {
	System
	file    string
	product string // the words before version and system
	format  int    // index in formats
	extras  int    // number of words that mark a special edition, such as "fips"
}

// Choose returns the file of a release to install on s. project is the name of the repository. The order of files doesn't matter.
func Choose(project string, files []string, s System) (file string, ok bool) {
	project = strings.Join(word.FindAllString(strings.ToLower(project), -1), "-")
	var best []int
	for _, b := range programs(project, files) {
		arch := slices.Index(processors(s), b.Arch)
		libc := slices.Index(libraries(s), b.Libc)
		if b.OS != s.OS || arch < 0 || libc < 0 {
			continue
		}
		format := b.format
		if s.OS == "windows" && (formats[format] == ".zip" || formats[format] == ".exe") {
			format -= len(formats) // older Windows has no tar
		}
		rank := []int{b.extras, arch, libc, format, len(b.file)}
		if best == nil || cmp.Or(slices.Compare(rank, best), cmp.Compare(b.file, file)) < 0 {
			file, best = b.file, rank
		}
	}
	return file, best != nil
}

// processors returns the processors whose programs run on s, best first. A name without a processor usually means amd64.
func processors(s System) []string {
	switch {
	case s.Arch == "arm64" && s.OS == "darwin":
		return []string{"arm64", "universal", "", "amd64"}
	case s.Arch == "arm64" && s.OS == "windows":
		return []string{"arm64", "amd64", "", "386"}
	case s.Arch == "amd64" && s.OS == "windows":
		return []string{"amd64", "", "386"}
	case s.Arch == "amd64":
		return []string{"amd64", "universal", ""}
	case s.Arch == "armv7":
		return []string{"armv7", "armhf", "armv6", "armv5"}
	case s.Arch == "armv6":
		return []string{"armv6", "armv5", "armhf"}
	}
	return []string{s.Arch}
}

// libraries returns the C libraries whose programs run on s, best first. Files for musl aren't always static, so glibc takes them
// last. On Windows, gnu is the second choice after MSVC.
func libraries(s System) []string {
	switch s.Libc {
	case "musl":
		return []string{"musl", "static", ""}
	case "gnu":
		return []string{"gnu", "", "static", "musl"}
	}
	return []string{"", "static", "gnu", "musl"}
}

// programs returns the builds of the release's main product. Without this, a system that only the project's server is built for
// would get the server in place of the client.
func programs(project string, files []string) []build {
	var builds []build
	for _, file := range files {
		if b, ok := parseName(project, file); ok {
			builds = append(builds, b)
		}
	}
	namesLinux := slices.ContainsFunc(builds, func(b build) bool { return b.OS == "linux" && b.Arch != "" })
	count := map[string]int{}
	for i, b := range builds {
		// Some projects take Linux for granted. But an archive that names neither system nor processor is usually the source code.
		if b.OS == "" && !namesLinux && (b.Arch != "" || b.Libc != "" || formats[b.format] == "" && b.product == project) {
			builds[i].OS = "linux"
		}
		if builds[i].OS != "" {
			count[b.product]++
		}
	}
	var main string
	var best []int
	for product, n := range count {
		rank := []int{slices.Index([]string{project + "-cli", project}, product), n, -len(product)}
		if best == nil || cmp.Or(slices.Compare(rank, best), cmp.Compare(main, product)) > 0 {
			main, best = product, rank
		}
	}
	return slices.DeleteFunc(builds, func(b build) bool { return b.product != main })
}

// parseName reads a file's name. It reports false if the file is not a program that the scripts can install.
func parseName(project, file string) (build, bool) {
	name, b := strings.ToLower(file), build{file: file, format: slices.Index(formats, "")}
	for i, ending := range formats {
		if strings.HasSuffix(name, ending) && len(ending) > len(formats[b.format]) {
			b.format = i
		}
	}
	name = strings.TrimSuffix(name, formats[b.format])
	if formats[b.format] == ".exe" || strings.HasSuffix(name, ".exe") {
		name, b.OS = strings.TrimSuffix(name, ".exe"), "windows"
	}
	if m := extension.FindStringSubmatch(name); m != nil && formats[b.format] == "" && !new(build).learn(m[1]) {
		return b, false
	}

	// The project's own name says nothing about the system: go-arch-lint, win-tool.
	words := word.FindAllString(version.ReplaceAllString(name, "-0"), -1)
	var product []string
	if own := strings.Split(project, "-"); len(words) >= len(own) && slices.Equal(words[:len(own)], own) {
		product, words = own, words[len(own):]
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
		default:
			b.extras++
		}
	}
	b.product = strings.Join(product, "-")
	return b, true
}

// learn records what a word says about the system, and reports whether it says anything.
func (b *build) learn(w string) bool {
	if m := joined.FindStringSubmatch(w); m != nil {
		return b.learn(m[1]) && b.learn(m[2])
	}
	os, libc := osWords[w], libcWords[w]
	arch := cmp.Or(archWords[strings.ReplaceAll(w, "-", "_")], archWords[separators.Replace(w)])
	switch w {
	case "universal", "universal2", "all":
		arch = "universal"
	case "armhf": // armv7 for Debian, armv6 for Raspberry Pi OS
		arch = w
	case "static":
		libc = cmp.Or(b.Libc, w)
	case "gnueabi": // today's systems have the loader for gnueabihf
		b.extras++
	}
	if b.OS == "" || os == "android" || os == "ios" || os == "wasi" { // aarch64-linux-android, aarch64-apple-ios
		b.OS = os
	}
	if arch != "" && (b.Arch == "" || w[0] > '9') { // a number of bits yields to a name: win32-x64, arm64-64bit
		b.Arch = arch
	}
	b.Libc = cmp.Or(libc, b.Libc)
	return os != "" || arch != "" || libc != ""
}
