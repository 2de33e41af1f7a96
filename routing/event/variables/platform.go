package variables

import (
	"cmp"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// maxPlatform is the length of the longest unknown platform name, in bytes.
const maxPlatform = 64

// systems maps the names that files, runtimes and tools use for operating systems to the names in reports. Sources: the
// documented platform names of similar gateways (macos, darwin, linux, windows, ios, android, aix, freebsd, openbsd, sunos,
// unknownplatform, allplatforms), Go's GOOS, Node's os.platform(), Python's platform.system() and sys.platform, Rust's target
// triples, and common names of release files.
var systems = event.SystemNames(map[string]string{
	"gnu": "linux", "musl": "linux", "linuxmusl": "linux", "manylinux": "linux", "musllinux": "linux",
	"deb": "linux", "rpm": "linux", "appimage": "linux",
	"apple": "macos", "mac os": "macos", "mac os x": "macos", "os x": "macos",
	"windows_nt": "windows", "nt": "windows", "msvc": "windows", "pc-windows": "windows",
	"iphoneos": "ios", "androideabi": "android",
	"plan9": "plan9", "haiku": "haiku", "fuchsia": "fuchsia",
	"js": "js", "wasi": "wasi", "wasip1": "wasi", "wasm": "wasm",

	"allplatforms": "all", "all": "all", "any": "all", "noarch": "all", "universal": "all",

	"unknownplatform": "", "unknown": "", "none": "", "null": "", "undefined": "", "n/a": "", "-": "",
})

// arches maps names of architectures to Go's names. The many names of 32-bit ARM follow a pattern, which archOf handles.
var arches = event.ArchNames(map[string]string{
	"amd64v1": "amd64", "amd64v2": "amd64", "amd64v3": "amd64", "amd64v4": "amd64",
	"x8664": "amd64", "x86-64": "amd64", "64bit": "amd64", "64-bit": "amd64", "intel64": "amd64",
	"x32": "386", "32bit": "386", "32-bit": "386",
	"arm64ec": "arm64", "powerpc64": "ppc64", "ppcle64": "ppc64le", "s39064": "s390x", "riscv64gc": "riscv64",
	"mipsle": "mipsle", "mips64le": "mips64le", "wasm32": "wasm",
	"universal2": "all", "universal": "all", "noarch": "all",
})

// macs maps the words that can follow a name of macOS, as in mac-intel, to architectures.
var macs = map[string]string{"intel": "amd64", "apple": "arm64", "silicon": "arm64", "applesilicon": "arm64", "m1": "arm64"}

// windowsBuilds maps short names of builds for Windows to their architectures. "woa" is Windows on ARM.
var windowsBuilds = map[string]string{"w32": "386", "w64": "amd64", "w64a": "arm64", "win64a": "arm64", "woa64": "arm64"}

// archOf returns Go's name for the architecture with the given lower-case name, or "".
func archOf(name string) string {
	if a := arches[name]; a != "" {
		return a
	}
	version, ok := strings.CutPrefix(name, "arm") // armv7, arm6, armhf, arm32v7
	switch version = strings.TrimPrefix(version, "v"); {
	case !ok || version == "" || strings.ContainsFunc(version, isSeparator):
	case version[0] == '8':
		return "arm64"
	case '3' <= version[0] && version[0] <= '7', version == "hf", version == "el", version == "hfp":
		return "arm"
	}
	return ""
}

// abis are parts of platform names that are neither a system nor an architecture.
var abis = map[string]bool{
	"pc": true, "unknown": true, "gnu": true, "musl": true, "gnueabihf": true, "musleabihf": true, "gnueabi": true,
	"eabihf": true, "msvc": true, "static": true, "apple": true, "v1": true, "v2": true, "v3": true, "v4": true,
	"v6": true, "v7": true, "v8": true, "glibc": true, "bit": true,
	"softfloat": true, "hardfloat": true, "gnullvm": true, "baseline": true,
}

// NormalizePlatform returns the operating system and architecture of a platform name, as reports
// use them. "Darwin" is macos; "linux-amd64", "win32-x64", "darwin_arm64", "linux/arm/v7" and
// "x86_64-unknown-linux-musl" contain both. For an empty name, or one that means unknown, it
// returns two empty strings. Other names are kept, in lower case and truncated to 64 bytes, so that
// rare systems are counted.
func NormalizePlatform(name string) (platform, arch string) {
	name = lower(strings.TrimSpace(name))
	if name == "" {
		return "", ""
	}
	if s, a, ok := readPlatform(name); ok {
		return s, a
	}
	return event.Cut(name, maxPlatform), ""
}

// readPlatform parses a name in lower case. ok is false for unknown names.
func readPlatform(name string) (platform, arch string, ok bool) {
	if name == "win32" { // Node.js and Python call every Windows win32
		return "windows", "", true
	}
	if s, known := systems[name]; known {
		return s, "", true
	}
	if a := archOf(name); a != "" {
		return "", a, true
	}
	return parts(name)
}

// NormalizeArch returns Go's name of an architecture. An unknown name is kept, in lower case
// and cut to 64 bytes. An ABI such as gnu is not an architecture and returns "".
func NormalizeArch(name string) string {
	name = lower(strings.TrimSpace(name))
	if abis[name] {
		return ""
	}
	if a := archOf(name); a != "" {
		return a
	}
	if s, ok := systems[name]; ok && s == "" {
		return ""
	}
	return event.Cut(name, maxPlatform)
}

// parts parses a name that consists of a system, an architecture and optionally an ABI. It
// fails if there is any other part, because the name then means something else
// ("linux-for-workgroups").
func parts(name string) (platform, arch string, ok bool) {
	platform, arch, ok = readWords(name)
	return platform, arch, ok && (platform != "" || arch != "")
}

// readWords returns the system and the architecture that the words of a lower-case text name. The result "all" reports whether
// every word is a system, an architecture, an ABI or a number.
func readWords(text string) (system, arch string, all bool) {
	w := wordsOf(text)
	return w.system, w.arch(), !w.hasOthers
}

// platformWords is what the words of a text say about a platform.
type platformWords struct {
	system    string
	processor string // spelled out, as in x64 or arm64
	byBits    string // the architecture that a word such as win32 or 64bit suggests
	isBareARM bool   // processor comes from the word "arm" alone
	hasOthers bool   // a word is no system, architecture, ABI or number
}

// arch returns the architecture. Bits only decide if no processor is named: many projects call every Windows win32.
func (w platformWords) arch() string { return cmp.Or(w.processor, w.byBits) }

// wordsOf reads a lower-case text. If it names several systems or processors, the last wins, because earlier words are parts of
// triples such as aarch64-apple-ios, or of names such as android-studio-linux.
func wordsOf(text string) (w platformWords) {
	before, hint := "", ""
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		if before != "" && (word == "64" || word == "32" || word == "bit") { // x86_64, linux-64, 64-bit
			if _, a, ok := systemAndArch(before + word); ok && a != "" {
				w.setArch("", before+word, a)
				before = ""
				continue
			}
		}
		previous := before
		before = word
		switch s, a, known := systemAndArch(word); {
		case previous == "mingw" && word == "w64": // the name of a compiler
		case w.system == "macos" && macs[word] != "":
			w.processor = macs[word]
		case abis[word]:
			// An ABI can imply the system, as in "x86_64-gnu". This hint is used only if no other word names the system.
			switch word {
			case "musl", "gnu":
				hint = "linux"
			case "apple":
				hint = "macos"
			}
		case isNumber(word): // a release: manylinux_2_28, macosx_11_0
		case !known:
			w.hasOthers = true
		case s == "all" && w.system != "":
			w.processor = "all"
		default:
			w.system = cmp.Or(s, w.system)
			w.setArch(previous, word, a)
		}
	}
	w.system = cmp.Or(w.system, hint)
	return w
}

// setArch notes the architecture of a word, which may be empty. previous is the word before it.
func (w *platformWords) setArch(previous, word, arch string) {
	switch {
	case word == "arm" && statesBits(previous) && w.byBits == "amd64":
		w.processor = "arm64"
	case !statesBits(word):
		w.processor, w.isBareARM = cmp.Or(arch, w.processor), word == "arm" || arch == "" && w.isBareARM
	case previous == "arm" && arch == "amd64":
		w.processor = "arm64"
	case previous == "x86" && word == "64bit":
		w.processor = "amd64"
	case previous != "arm" && w.isBareARM: // gcc-arm-none-eabi-win32 is a tool for ARM that runs on another processor
		w.processor, w.byBits, w.isBareARM = "", arch, false
	default:
		w.byBits = cmp.Or(arch, w.byBits)
	}
}

// statesBits reports whether a word has a number of bits in place of a processor, as win32, w64 and 64bit do.
func statesBits(word string) bool {
	rest, hasBits := strings.CutSuffix(word, "32")
	if !hasBits {
		rest, hasBits = strings.CutSuffix(word, "64")
	}
	return strings.HasSuffix(word, "bit") || hasBits && (systems[rest] != "" || rest == "w")
}

// namesPlatform reports whether any word of a text, in upper or lower case, is a system or an architecture.
func namesPlatform(text string) bool {
	var buffer [32]byte // longer than any such word; it saves an allocation
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		small := buffer[:copy(buffer[:], word)]
		for i, c := range small {
			if 'A' <= c && c <= 'Z' {
				small[i] += 'a' - 'A'
			}
		}

		if system, arch, _ := systemAndArch(string(small)); system != "" || arch != "" {
			return true
		}
	}
	return false
}

// systemAndArch returns the system and architecture that a lower-case word names. The word may combine a system with an
// architecture, a number of bits or a release: macaarch64, linux64, ubuntu2204.
func systemAndArch(word string) (system, arch string, known bool) {
	if a := archOf(word); a != "" {
		return "", a, true
	}
	if s, ok := systems[word]; ok {
		return s, "", true
	}
	if a := windowsBuilds[word]; a != "" {
		return "windows", a, true
	}
	if word == "" || !isDigit(word[len(word)-1]) && !strings.HasSuffix(word, "arm") {
		return "", "", false
	}
	for end := len(word) - 1; end > 1; end-- {
		s := systems[word[:end]]
		if s == "" || s == "all" {
			continue
		}
		switch rest := word[end:]; {
		case rest == "64":
			return s, "amd64", true
		case rest == "32":
			return s, "386", true
		case archOf(rest) != "":
			return s, archOf(rest), true
		case isNumber(rest):
			return s, "", true
		}
	}
	return "", "", false
}

// compoundArch removes an architecture that contains a separator from the start of s.
func compoundArch(s string) (arch, after string, ok bool) {
	for _, name := range [...]string{"x86_64", "x86-64"} {
		if rest, found := strings.CutPrefix(s, name); found {
			if rest == "" {
				return "amd64", "", true
			}
			if strings.IndexByte("-_/., ", rest[0]) >= 0 {
				return "amd64", rest[1:], true
			}
		}
	}
	return "", "", false
}

func isNumber(s string) bool {
	for i := 0; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	// 386 is an architecture.
	return s != "386"
}

// lower returns s in lower case. It truncates long text first.
func lower(s string) string {
	if len(s) > 4*maxPlatform {
		s = s[:4*maxPlatform]
	}
	return strings.ToLower(s)
}
