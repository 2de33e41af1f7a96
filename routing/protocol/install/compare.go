package install

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// This file compares the builds of different releases. That includes packages, which the scripts can't install.

// packageSystems maps the extensions of packages to their operating systems.
var packageSystems = map[string]string{
	".deb": "linux", ".rpm": "linux", ".apk": "linux", ".appimage": "linux",
	".dmg": "darwin", ".pkg": "darwin",
	".msi": "windows",
}

// download is a build or a package.
type download struct {
	build
	packaging string // the extension of a package; empty for archives and plain programs
}

// readDownloads returns the builds and packages among files. project may be empty.
func readDownloads(project string, files []string) (list []download) {
	words := word.FindAllString(strings.ToLower(project), -1)
	for _, file := range files {
		name, packaging := strings.ToLower(file), ""
		if ending := path.Ext(name); packageSystems[ending] != "" {
			name, packaging = strings.TrimSuffix(name, ending)+".tar", ending
		}

		if b, ok := parseName(words, name); ok {
			b.file, b.OS = file, cmp.Or(b.OS, packageSystems[packaging])
			list = append(list, download{b, packaging})
		}
	}
	return list
}

func (d download) lacksSystem() bool { return d.System == System{} }

// Words normalizes a name to the form that [ProgramsIn] returns: Rocket_UI becomes rocket-ui.
func Words(name string) string {
	return strings.Join(word.FindAllString(strings.ToLower(name), -1), "-")
}

// ProgramsIn returns the names of the programs that the given files contain, as builds or as packages. A file that names no
// program, such as linux.tgz, yields "".
func ProgramsIn(files []string) (programs []string) {
	downloads := readDownloads("", files)

	// If other files name a system, an archive that names no system is usually the source code.
	if slices.ContainsFunc(downloads, func(d download) bool { return !d.lacksSystem() }) {
		downloads = slices.DeleteFunc(downloads, download.lacksSystem)
	}

	for _, d := range downloads {
		if !slices.Contains(programs, d.product) {
			programs = append(programs, d.product)
		}
	}
	return programs
}

// Successor returns the build that takes the place of a file in a later release, or "". The parameters "before" and "after" list
// the files of the earlier and the later release. isNew reports whether the earlier release lacked a file name.
func Successor(project, file string, before, after []string, isNew func(name string) bool) string {
	earlier, later := readDownloads(project, before), readDownloads(project, after)
	i := slices.IndexFunc(earlier, func(d download) bool { return d.file == file })
	if i < 0 {
		return ""
	}

	old := earlier[i]
	if mayBeSource := old.lacksSystem() && old.format != ""; mayBeSource {
		return ""
	}
	system := old.assumedSystem()

	has := func(list []download, program string) bool {
		return slices.ContainsFunc(list, func(d download) bool { return d.product == program && !d.lacksSystem() })
	}

	var candidates Builds
	for _, d := range later {
		if d.lacksSystem() || d.packaging != old.packaging || !isNew(d.file) {
			continue
		}

		d.System = d.assumedSystem()
		isSameProgram := d.product == old.product || !has(later, old.product) && !has(earlier, d.product)
		isSameProcessor := d.Arch == system.Arch || d.Arch == "universal" || old.Arch == "universal"
		if isSameProgram && isSameProcessor {
			d.Arch = system.Arch
			candidates = append(candidates, d.build)
		}
	}

	successor, _ := candidates.Choose(system)
	return successor
}

// assumedSystem returns the download's system, and assumes Linux and amd64 where the file name omits them.
func (d download) assumedSystem() System {
	s := System{cmp.Or(d.OS, "linux"), cmp.Or(d.Arch, "amd64"), d.Libc}
	if s.Arch == "armhf" {
		s.Arch = "armv7"
	}
	return s
}
