package event

import "maps"

// User-Agents, file names and variables all name platforms. The names that they share are here, so that one system or processor
// has one name in events, whatever its source.

// systems maps lower-case names of operating systems to those in [Event.Platform].
var systems = map[string]string{
	"linux": "linux", "alpine": "linux", "centos": "linux", "debian": "linux", "fedora": "linux", "rhel": "linux", "ubuntu": "linux",
	"macos": "macos", "darwin": "macos", "mac": "macos", "macintosh": "macos", "macosx": "macos", "osx": "macos",
	"windows": "windows", "cygwin": "windows", "mingw": "windows", "msys": "windows", "win": "windows", "winnt": "windows",
	"android": "android", "ios": "ios", "ipados": "ios", "iphone": "ios",
	"freebsd": "freebsd", "openbsd": "openbsd", "netbsd": "netbsd", "dragonfly": "dragonfly", "aix": "aix",
	"sunos": "sunos", "solaris": "sunos", "illumos": "sunos", // uname and Node.js call both systems SunOS
}

// arches maps lower-case names of architectures to those in [Event.Arch], which are Go's.
var arches = map[string]string{
	"amd64": "amd64", "x86_64": "amd64", "x64": "amd64",
	"arm64": "arm64", "aarch64": "arm64", "arm64v8": "arm64", "arm": "arm",
	"386": "386", "i386": "386", "i486": "386", "i586": "386", "i686": "386", "x86": "386", "ia32": "386",
	"ppc64": "ppc64", "ppc64le": "ppc64le", "ppc64el": "ppc64le", "powerpc64le": "ppc64le",
	"s390x": "s390x", "riscv64": "riscv64", "loong64": "loong64", "loongarch64": "loong64",
	"mips": "mips", "mipsel": "mipsle", "mips64": "mips64", "mips64el": "mips64le",
}

// SystemNames adds the shared names of operating systems to the names that only one source uses, and returns that map.
func SystemNames(own map[string]string) map[string]string {
	maps.Copy(own, systems)
	return own
}

// ArchNames is like [SystemNames], for architectures.
func ArchNames(own map[string]string) map[string]string {
	maps.Copy(own, arches)
	return own
}
