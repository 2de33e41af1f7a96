package install

import (
	"cmp"
	"slices"
	"strings"
)

// Builds are the files of a release that contain its main program. They are immutable.
type Builds []build

// ReadNames returns the builds among the files of a release. project is the name of the program or of its repository.
// The order of files doesn't matter.
func ReadNames(project string, files []string) Builds {
	words := word.FindAllString(strings.ToLower(project), -1)
	project = strings.Join(words, "-")

	var builds Builds
	for _, file := range files {
		if b, ok := parseName(words, file); ok {
			builds = append(builds, b)
		}
	}
	builds.complete(project, files)

	// Keep only the main program. Otherwise, if a project builds its server but not its client for some system, users of that
	// system would get the server.
	main := builds.mainProduct(project)
	return slices.DeleteFunc(builds, func(b build) bool { return b.product != main })
}

// complete fills in the operating system of builds whose names omit it, if the release's other file names imply the system.
func (builds Builds) complete(project string, files []string) {
	has := func(match func(build) bool) bool { return slices.ContainsFunc(builds, match) }
	namesLinux := has(func(b build) bool { return b.OS == "linux" && b.Arch != "" })
	namesMac := has(func(b build) bool { return b.OS == "darwin" })
	namesWindows := has(func(b build) bool { return b.OS == "windows" })

	// An archive that names neither system nor processor is usually the source code. A zip file may then contain the same source code.
	hasSource := has(func(b build) bool {
		return b.System == System{} && b.product == project && (strings.HasPrefix(b.format, ".tar") || b.format == ".tgz")
	})
	linuxHasZip := has(func(b build) bool { return b.OS == "linux" && b.format == ".zip" })
	lacksOnlyWindows := namesLinux && namesMac && !namesWindows
	zipIsWindows := lacksOnlyWindows && !hasSource && !linuxHasZip
	isMacApp := slices.ContainsFunc(files, func(file string) bool { return strings.HasSuffix(file, ".dmg") })

	// Projects that began with only a Linux amd64 build often keep that file's plain name when they add other systems.
	isLinuxAmd64 := func(b build) bool {
		return b.OS == "linux" && b.product == project && (b.Arch == "amd64" || b.Arch == "")
	}
	lacksLinuxAmd64 := !has(isLinuxAmd64)
	hasUsualLinux := has(func(b build) bool { return isLinuxAmd64(b) && b.Libc == "" && b.extras == 0 })

	for i := range builds {
		b := &builds[i]
		isPlainProgram := b.format == "" && b.product == project && !hasUsualLinux
		isForNoOther := namesMac && (namesWindows || b.format != ".zip")
		isPlainWithoutArch := b.Arch == "" && isPlainProgram
		isUnclaimedAmd64 := b.Arch == "amd64" && b.product == project && isForNoOther
		fillsGap := isPlainWithoutArch || isUnclaimedAmd64
		switch {
		case b.OS != "", b.format == ".bin": // rocket-arm.bin may be firmware
		case isMacApp && !namesLinux && b.format == ".zip": // a zipped macOS app bundle
		case !namesLinux && (b.Arch != "" || b.Libc != "" || isPlainProgram): // some projects take Linux for granted
			b.OS = "linux"
		case lacksLinuxAmd64 && fillsGap:
			b.OS = "linux"
		case zipIsWindows && b.format == ".zip" && b.extras == 0:
			b.OS = "windows"
		}
	}
}

// mainProduct returns the product that is named like the project, or else the one with the most builds.
func (builds Builds) mainProduct(project string) string {
	count := map[string]int{}
	for _, b := range builds {
		if b.OS != "" {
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
	return main
}

// Choose returns the file to install on s.
func (builds Builds) Choose(s System) (file string, ok bool) {
	arches, libcs := processors(s), libraries(s)

	var best []int
	for _, b := range builds {
		arch, libc := slices.Index(arches, b.Arch), slices.Index(libcs, b.Libc)
		if b.OS != s.OS || arch < 0 || libc < 0 {
			continue
		}

		format := slices.Index(formats, b.format)
		if s.OS == "windows" && (b.format == ".zip" || b.format == ".exe") {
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
		return []string{"arm64", "universal", "armv6", "", "amd64"} // "arm" is parsed as armv6, but on a Mac it can only mean arm64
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

// libraries returns the C libraries whose programs run on s, best first. Files for musl aren't always static, so they are the
// last choice on a system with glibc. On Windows, gnu is the second choice after MSVC.
func libraries(s System) []string {
	switch s.Libc {
	case "musl":
		return []string{"musl", "static", ""}
	case "gnu":
		return []string{"gnu", "", "static", "musl"}
	}
	return []string{"", "static", "gnu", "musl"}
}
