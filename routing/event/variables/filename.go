package variables

import (
	"cmp"
	"net/url"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/routing/event"
)

// PackageName is the variable for the name of a package, which is derived from its file name.
const PackageName = "package_name"

// maxFileName is the longest file name that is read, in bytes; file systems allow no more.
const maxFileName = 255

// packageFile is the data in the file name of a package. Arch is empty for packages that run on any
// architecture.
type packageFile struct {
	name, version, platform, arch string
}

// formats maps a file's last extension to the function that parses its name. Each function receives the unescaped folder, which
// ends in "/", and the file name without the extension. It returns the zero value if the name doesn't follow the format's
// convention.
var formats = map[string]func(dir, stem string) packageFile{
	".deb": debian, ".udeb": debian, ".ipk": debian,
	".rpm": rpm,
	".apk": alpine,
	".zst": archive, ".xz": archive, ".gz": archive,
	".bz2":      bzip2,
	".pkg":      freeBSD,
	".manifest": clickOnce,
	".zip":      zip,
	".conda":    conda,
	".tgz":      npm, ".crate": chart,
	".whl": wheel,
	".gem": gem,
	".jar": maven, ".war": maven, ".aar": maven,
	".nupkg": nuget,
}

// ReadFileName sets version, platform and architecture of a download, and the variable [PackageName], if the file is a package
// with a standard name, such as rocket_1.2.0-1_amd64.deb. Call it after the route's variables were added to s and before [Fill],
// so that the route's variables take precedence.
func (s *Set) ReadFileName(e *event.Event, escapedPath string) {
	p := readFileName(escapedPath)
	if p.version == "" {
		return
	}
	s.Add(PackageName, p.name)
	e.Version = p.version
	setPlatform(e, p.platform, p.arch)
}

// ReadFlatpakRef sets the architecture of a download and the variable [PackageName] from a reference such as
// app/org.acme.Rocket/x86_64/stable, because the files in Flatpak's repositories are named by their hashes.
func (s *Set) ReadFlatpakRef(e *event.Event, ref string) {
	_, rest, _ := strings.Cut(ref, "/")
	if name, rest, ok := strings.Cut(rest, "/"); ok {
		arch, _, _ := strings.Cut(rest, "/")
		s.Add(PackageName, name)
		e.Platform, e.Arch = "linux", archOf(arch)
	}
}

func readFileName(escapedPath string) packageFile {
	slash := strings.LastIndexByte(escapedPath, '/')
	dir, name := escapedPath[:slash+1], escapedPath[slash+1:]
	dot := strings.LastIndexByte(name, '.')
	if dot <= 0 || len(name) > maxFileName {
		return packageFile{}
	}
	read := formats[name[dot:]]
	if read == nil {
		return packageFile{}
	}
	stem := name[:dot]
	if strings.IndexByte(escapedPath, '%') >= 0 { // apt escapes "+" and "~", and the go command escapes "!"
		plain, err := url.PathUnescape(escapedPath[:len(dir)+dot])
		if err != nil || !utf8.ValidString(plain) {
			return packageFile{}
		}
		dir, stem = path.Split(plain)
	}
	p := read(dir, stem)
	if p.name == "" {
		return packageFile{}
	}
	if len(p.version) > 1 && isVersion(p.version[1:]) { // v1.2.0 is the same as 1.2.0
		p.version = strings.TrimPrefix(p.version, "v")
	}
	return p
}

// debian reads rocket_1.2.0-1_amd64, and names as release tools write them: rocket_1.2.0_Linux_x86_64,
// rocket-1.2.0-amd64.
func debian(_, stem string) packageFile {
	name, version := cutVersion(stem, '_')
	version, arch, ok := strings.Cut(version, "_")
	if !ok {
		name, version = cutVersion(stem, '-')
		version, arch, _ = strings.Cut(version, "-")
	}
	_, known, _ := readWords(lower(arch))
	if known == "" && !ok {
		return packageFile{}
	}
	return packageFile{name, version, "linux", machine(cmp.Or(known, arch))}
}

// cutVersion splits a name at the first separator that is followed by a version. After a hyphen, the version must contain a dot,
// because the 2 in rocket-2 is part of the name.
func cutVersion(s string, separator byte) (name, version string) {
	for i := 1; i < len(s); i++ {
		if s[i] == separator && isVersion(s[i+1:]) && (separator == '_' || isDotted(strings.TrimPrefix(s[i+1:], "v"))) {
			return s[:i], s[i+1:]
		}
	}
	return "", ""
}

// rpm reads rocket-1.2.0-1.x86_64.
func rpm(dir, stem string) packageFile {
	rest, arch := cutLast(stem, '.')
	name, version := cutRelease(rest)
	if !isVersion(version) {
		return debian(dir, stem)
	}
	return packageFile{name, version, "linux", machine(arch)}
}

// alpine reads rocket-1.2.0-r0; the architecture is the name of the folder. Android's
// packages have the same extension, but no release number.
func alpine(dir, stem string) packageFile {
	name, version := cutRelease(stem)
	if _, release := cutLast(version, '-'); !isVersion(version) || len(release) < 2 || release[0] != 'r' || !isNumeric(release[1:]) {
		return goreleaser(dir, stem)
	}
	_, folder := cutLast(strings.TrimSuffix(dir, "/"), '/')
	return packageFile{name, version, "linux", arches[folder]}
}

// goreleaser reads the name of an .apk file that a release tool has named like a Debian package: rocket_1.2.0_linux_amd64.
func goreleaser(dir, stem string) packageFile {
	if system, _, _ := readWords(lower(stem)); system != "linux" {
		return packageFile{}
	}
	return debian(dir, stem)
}

// archive reads .tar files of pacman and Homebrew.
func archive(_, stem string) packageFile {
	stem, ok := strings.CutSuffix(stem, ".tar")
	if !ok {
		return packageFile{}
	}
	if stem, ok := strings.CutSuffix(stem, ".pkg"); ok {
		return pacman(stem)
	}
	if stem, _, ok := strings.Cut(stem, ".bottle"); ok {
		return bottle(stem)
	}
	return packageFile{}
}

// bzip2 reads conda's older format, whose names end in a build number, and other archives.
func bzip2(dir, stem string) packageFile {
	if name, ok := strings.CutSuffix(stem, ".tar"); ok && isNumber(name[strings.LastIndexAny(name, "_-")+1:]) {
		return conda(dir, name)
	}
	return archive(dir, stem)
}

// freeBSD reads FreeBSD:14:amd64/latest/All/rocket-1.2.0_1. Installers for macOS have the same extension, but
// not this folder.
func freeBSD(dir, stem string) packageFile {
	dir, ok := strings.CutSuffix(strings.TrimSuffix(dir, "Hashed/"), "/All/")
	stem, _, _ = strings.Cut(stem, "~") // a hash follows
	name, version := cutLast(stem, '-')
	if !ok || !isVersion(version) {
		return packageFile{}
	}
	_, abi := cutLast(dir, ':')
	arch, _, _ := strings.Cut(abi, "/")
	return packageFile{name, version, "freebsd", arches[arch]}
}

// clickOnce reads Rocket_1_2_0_0/Rocket.exe, the manifest of an application.
func clickOnce(dir, stem string) packageFile {
	name, _ := cutLast(stem, '.')
	_, folder := cutLast(strings.TrimSuffix(dir, "/"), '/')
	_, version := cutVersion(folder, '_')
	if strings.Count(version, "_") != 3 {
		return packageFile{}
	}
	return packageFile{name: name, version: strings.ReplaceAll(version, "_", "."), platform: "windows"}
}

// pacman reads rocket-1.2.0-1-x86_64.
func pacman(stem string) packageFile {
	rest, arch := cutLast(stem, '-')
	name, version := cutRelease(rest)
	if !isVersion(version) {
		return packageFile{}
	}
	return packageFile{name, version, "linux", machine(arch)}
}

// bottle reads the name of a Homebrew bottle, such as rocket-1.2.0.arm64_sequoia or rocket--1.2.0.x86_64_linux. A bottle that
// names a macOS release but no architecture is built for Intel.
func bottle(stem string) packageFile {
	stem, tag := cutLast(stem, '.')
	name, version := cutLast(stem, '-')
	name = strings.TrimSuffix(name, "-")
	if tag == "all" {
		return packageFile{name: name, version: version}
	}
	system, arch, _ := readWords(tag)
	return packageFile{name, version, cmp.Or(system, "macos"), cmp.Or(arch, "amd64")}
}

// conda reads linux-64/rocket-1.2.0-py312_0: name, version and build, in the folder of a platform.
func conda(dir, stem string) packageFile {
	rest, _ := cutLast(stem, '-')
	name, version := cutLast(rest, '-')
	_, folder := cutLast(strings.TrimSuffix(dir, "/"), '/')
	system, arch, ok := readPlatform(folder)
	if !ok || !isVersion(version) {
		return packageFile{}
	}
	if arch == "all" || system == "all" {
		system, arch = "", ""
	}
	return packageFile{name, version, system, arch}
}

// zip reads a Go module proxy's path, such as acme.org/rocket/@v/v1.2.0, in which "!a" stands for "A". A module's name starts
// with a host, so any folders before that host belong to the proxy.
func zip(dir, stem string) packageFile {
	name, ok := strings.CutSuffix(strings.Trim(dir, "/"), "/@v")
	if !ok || !isVersion(stem) {
		return packageFile{}
	}
	for rest, found := name, true; found; _, rest, found = strings.Cut(rest, "/") {
		if host, _, _ := strings.Cut(rest, "/"); strings.Contains(host, ".") {
			name = rest
			break
		}
	}
	for i := strings.IndexByte(name, '!'); i >= 0 && i+1 < len(name); i = strings.IndexByte(name, '!') {
		name = name[:i] + strings.ToUpper(name[i+1:i+2]) + name[i+2:]
	}
	return packageFile{name: name, version: stem}
}

// npm reads an npm registry's path, such as @acme/sdk/-/sdk-1.2.0, and takes the scope from the folder. It passes other .tgz
// files to [chart].
func npm(dir, stem string) packageFile {
	folder, _, inRegistry := strings.Cut(dir, "/-/")
	parent, name := cutLast(folder, '/')
	rest, named := strings.CutPrefix(stem, name)
	version, ok := strings.CutPrefix(rest, "-")
	if !inRegistry || !named || !ok || !isDotted(version) {
		return chart(dir, stem)
	}
	p := packageFile{name: name, version: version}
	if system, arch, _ := readWords(lower(name)); system != "" && arch != "" {
		p.platform, p.arch = system, arch
	}
	if _, scope := cutLast(parent, '/'); strings.HasPrefix(scope, "@") {
		p.name = folder[len(parent)-len(scope):]
	}
	return p
}

// chart reads a name followed by a semantic version, such as rocket-1.2.0-rc.1, which is how Helm charts and npm packages are
// named. It rejects names that include a platform, such as rocket-1.2.0-linux-amd64.
func chart(_, stem string) packageFile {
	for i := range len(stem) {
		if stem[i] != '-' {
			continue
		}
		version := stem[i+1:]
		core, suffix := version, ""
		if end := strings.IndexAny(version, "-+"); end >= 0 {
			core, suffix = version[:end], version[end+1:]
		}
		if !isVersion(core) || strings.Count(core, ".") != 2 || !isNumeric(core[1:]) {
			continue
		}
		if namesPlatform(suffix) || isBuild(stem[:i]) {
			return packageFile{}
		}
		return packageFile{name: stem[:i], version: version}
	}
	return packageFile{}
}

// wheel reads rocket-1.2.0-py3-none-any, and rocket-1.2.0-cp312-cp312-macosx_11_0_arm64.
func wheel(_, stem string) packageFile {
	name, rest, _ := strings.Cut(stem, "-")
	version, tags, ok := strings.Cut(rest, "-")
	if !ok || !isVersion(version) {
		return packageFile{}
	}
	p := packageFile{name: name, version: version}
	if _, system := cutLast(tags, '-'); system != "any" {
		if p.platform, p.arch = NormalizePlatform(system); system == "win32" {
			p.arch = "386"
		}
	}
	return p
}

// gem reads rocket-1.2.0 and rocket-1.2.0-x86_64-linux.
func gem(_, stem string) packageFile {
	for i := range len(stem) {
		if stem[i] != '-' {
			continue
		}
		version, system, _ := strings.Cut(stem[i+1:], "-")
		if !isVersion(version) || system != "" && !strings.Contains(version, ".") {
			continue // a number in the name
		}
		p := packageFile{name: stem[:i], version: version}
		if system != "" && system != "java" {
			p.platform, p.arch = NormalizePlatform(system)
		}
		return p
	}
	return packageFile{}
}

// maven reads org/acme/rocket/1.2.0/rocket-1.2.0, and rocket-1.2.0 in other folders.
func maven(dir, stem string) packageFile {
	parent, version := cutLast(strings.TrimSuffix(dir, "/"), '/')
	_, artifact := cutLast(parent, '/')
	if rest, ok := strings.CutPrefix(stem, artifact); ok && artifact != "" && strings.HasPrefix(rest, "-") && isVersion(version) {
		return packageFile{name: artifact, version: version}
	}
	return chart(dir, stem)
}

// nuget reads Acme.Rocket.1.2.0-beta.
func nuget(_, stem string) packageFile {
	for i := range len(stem) {
		if stem[i] != '.' {
			continue
		}
		if _, word := cutLast(stem[:i], '-'); isNumeric(word) {
			return packageFile{} // Rocket-1.2.0-full, as Squirrel and Velopack write it
		}
		core, _, _ := strings.Cut(stem[i+1:], "-")
		if dots := strings.Count(core, "."); dots > 0 && dots < 4 && isVersion(core) && isNumeric(core) {
			return packageFile{name: stem[:i], version: stem[i+1:]}
		}
	}
	return packageFile{}
}

// cutRelease splits rocket-1.2.0-1 into name and version. The release belongs to the
// version, as package managers show it.
func cutRelease(s string) (name, version string) {
	rest, _ := cutLast(s, '-')
	name, _ = cutLast(rest, '-')
	if name == "" {
		return "", ""
	}
	return name, s[len(name)+1:]
}

// cutLast splits s around its last separator. If s contains no separator, it returns "" and s.
func cutLast(s string, separator byte) (before, after string) {
	i := strings.LastIndexByte(s, separator)
	if i < 0 {
		return "", s
	}
	return s[:i], s[i+1:]
}

// machine returns a package's architecture as events spell it, or "" if the package runs on any architecture.
func machine(arch string) string {
	switch arch {
	case "all", "any", "noarch":
		return ""
	}
	return NormalizeArch(arch)
}

// isVersion reports whether s starts like a version: with a digit, or "v" and a digit.
func isVersion(s string) bool {
	s = strings.TrimPrefix(s, "v")
	return s != "" && s[0] >= '0' && s[0] <= '9'
}

// isNumeric reports whether s contains only digits and dots.
func isNumeric(s string) bool { return strings.Trim(s, "0123456789.") == "" }
