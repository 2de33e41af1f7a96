package python

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// distribution contains the data in a distribution's file name. Empty fields are unknown, or
// don't exist for that type of file.
type distribution struct {
	kind    string // wheel, sdist, egg, installer; "" if unknown
	version string // as written, unnormalized (PEP 440 has many spellings)

	// Wheels only (PEP 427), each possibly a set joined by "." (PEP 425).
	build, python, abi, platform string
}

// The kinds of distribution files.
const (
	wheel     = "wheel"
	sdist     = "sdist"
	egg       = "egg"
	installer = "installer" // obsolete formats: bdist_wininst, bdist_msi, bdist_rpm
)

// suffixes are the suffixes of distribution files, in lower case. PEP 625 only allows .tar.gz for
// sdists, but indexes still have files with the others.
var suffixes = []struct{ suffix, kind string }{
	{".whl", wheel},
	{".tar.gz", sdist},
	{".zip", sdist},
	{".tar.bz2", sdist},
	{".tar.xz", sdist},
	{".tgz", sdist},
	{".tbz", sdist},
	{".tar.z", sdist},
	{".tar", sdist},
	{".egg", egg},
	{".exe", installer},
	{".msi", installer},
	{".rpm", installer},
	{".deb", installer},
	{".dmg", installer},
}

// parseFileName parses the name of a project's file. It needs the normalized project name to
// find where the version of an sdist starts.
func parseFileName(name, project string) distribution {
	stem, kind := splitSuffix(name)
	switch kind {
	case wheel:
		return parseWheel(stem)
	case egg:
		// name-version[-pyX.Y[-platform]], names with "_" for "-".
		if parts := strings.SplitN(stem, "-", 3); len(parts) > 1 && plausibleVersion(parts[1]) {
			return distribution{kind: kind, version: parts[1]}
		}
		return distribution{kind: kind}
	case sdist, installer:
		return distribution{kind: kind, version: cutPlatform(versionAfter(stem, project))}
	}
	return distribution{}
}

// VersionOfFile returns the version in the name of a wheel or a source distribution, or "".
func VersionOfFile(name string) string { return parseFileName(name, "").version }

// splitSuffix splits a file name into its stem and its kind of distribution. kind is "" if the suffix is unknown.
func splitSuffix(name string) (stem, kind string) {
	for _, s := range suffixes {
		if n := len(name) - len(s.suffix); n > 0 && strings.EqualFold(name[n:], s.suffix) {
			return name[:n], s.kind
		}
	}
	return name, ""
}

// parseWheel reads name-version[-build]-python-abi-platform (PEP 427).
func parseWheel(stem string) distribution {
	parts := strings.Split(stem, "-")
	d := distribution{kind: wheel}
	switch {
	case len(parts) < 5 || len(parts) > 6 || !plausibleVersion(parts[1]):
		return d // not a valid wheel for installers, but still a file
	case len(parts) == 6:
		if parts[2] == "" || parts[2][0] < '0' || parts[2][0] > '9' {
			return d
		}
		d.build = parts[2]
	}
	n := len(parts)
	d.version, d.python, d.abi, d.platform = parts[1], parts[n-3], parts[n-2], parts[n-1]
	return d
}

// versionAfter returns the text after the first "-" that follows a spelling of project, like pip.
// If the file has another project's name, it returns the text after the last "-" if that starts
// like a version.
func versionAfter(stem, project string) string {
	last := -1
	for i := range len(stem) {
		if stem[i] != '-' {
			continue
		}
		if v := stem[i+1:]; plausibleVersion(v) && catalog.NormalizePythonProject(stem[:i]) == project {
			return v
		}
		last = i
	}
	if v := stem[last+1:]; last > 0 && plausibleVersion(v) {
		return v
	}
	return ""
}

// plausibleVersion reports whether s may be a version by PEP 440: it starts with a
// digit, or with "v" and a digit.
func plausibleVersion(s string) bool {
	if len(s) > 1 && (s[0] == 'v' || s[0] == 'V') {
		s = s[1:]
	}
	return s != "" && s[0] >= '0' && s[0] <= '9'
}

// cutPlatform removes the platform that bdist_dumb and bdist_wininst append to a version:
// "1.0.linux-x86_64", "1.0.win32-py2.7".
func cutPlatform(version string) string {
	for _, os := range []string{".linux-", ".macosx-", ".win32", ".win-", ".noarch", ".src", ".x86_64"} {
		if i := strings.Index(version, os); i > 0 {
			return version[:i]
		}
	}
	return version
}

// system returns the operating system and architecture of a wheel, spelled as in events. Each result is "" unless the wheel is
// built for exactly one system or architecture.
func (d distribution) system() (platform, arch string) {
	for i, tag := range strings.Split(d.platform, ".") {
		p, a := systemOf(tag)
		if i == 0 {
			platform, arch = p, a
			continue
		}
		if p != platform {
			platform = ""
		}
		if a != arch {
			arch = ""
		}
	}
	return platform, arch
}

// systems maps the prefixes of platform tags (PEP 425, 600, 656, 730, 738) to operating systems.
var systems = []struct{ prefix, platform string }{
	{"manylinux", "linux"},
	{"musllinux", "linux"},
	{"linux", "linux"},
	{"macosx", "macos"},
	{"win", "windows"},
	{"android", "android"},
	{"ios", "ios"},
	{"freebsd", "freebsd"},
	{"openbsd", "openbsd"},
	{"netbsd", "netbsd"},
}

// machines maps the suffixes of platform tags to Go's names of architectures. Universal binaries of
// macOS are omitted, because they support several.
var machines = []struct{ suffix, arch string }{
	{"_x86_64", "amd64"},
	{"_amd64", "amd64"},
	{"_x86_64_iphonesimulator", "amd64"},
	{"_aarch64", "arm64"},
	{"_arm64", "arm64"},
	{"_arm64_v8a", "arm64"},
	{"_arm64_iphoneos", "arm64"},
	{"_arm64_iphonesimulator", "arm64"},
	{"_i686", "386"},
	{"_i386", "386"},
	{"_x86", "386"},
	{"win32", "386"},
	{"_armv7l", "arm"},
	{"_armv6l", "arm"},
	{"_armeabi_v7a", "arm"},
	{"_arm32", "arm"},
	{"_ppc64le", "ppc64le"},
	{"_ppc64", "ppc64"},
	{"_s390x", "s390x"},
	{"_riscv64", "riscv64"},
	{"_loongarch64", "loong64"},
}

func systemOf(tag string) (platform, arch string) {
	for _, s := range systems {
		if strings.HasPrefix(tag, s.prefix) {
			platform = s.platform
			break
		}
	}
	if platform == "" {
		return "", ""
	}
	for _, m := range machines {
		if strings.HasSuffix(tag, m.suffix) {
			return platform, m.arch
		}
	}
	return platform, ""
}

// maxFileName is the length of the longest file name, in bytes. File systems allow no more.
const maxFileName = 255

// validFileName reports whether an origin's file may be listed. The name must end in a distribution's suffix, and must not be
// mistakable for a path, markup or a command-line option.
func validFileName(name string) bool {
	if len(name) > maxFileName || name == "" || !isAlnum(name[0]) && name[0] != '_' {
		return false
	}
	_, kind := splitSuffix(name)
	return kind != "" && alnumOr(name, "-_.+!~@=") && !strings.Contains(name, "..")
}

// maxName is the length of the longest project name, in bytes.
const maxName = 255

// normalized returns the normalized name of a project (PEP 503), and whether name is valid:
// letters, digits, "-", "_" and ".", with a letter or digit at both ends (PEP 508).
func normalized(name string) (normal string, ok bool) {
	if name == "" || len(name) > maxName {
		return "", false
	}

	hasValidEnds := isAlnum(name[0]) && isAlnum(name[len(name)-1])
	if !hasValidEnds || !alnumOr(name, "-_.") {
		return "", false
	}
	return catalog.NormalizePythonProject(name), true
}

// alnumOr reports whether s contains only ASCII letters, digits and the given additional characters.
func alnumOr(s, others string) bool {
	for i := range len(s) {
		if !isAlnum(s[i]) && strings.IndexByte(others, s[i]) < 0 {
			return false
		}
	}
	return true
}

func isAlnum(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}
