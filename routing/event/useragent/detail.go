package useragent

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
)

// scanPlatform sets the platform and the architecture, each from the first word in the User-Agent that names it.
func scanPlatform(a *agent, c *Client) { scan(c, a.raw) }

// onPlatform returns a variant of [scanPlatform] for clients that run only on the given platform.
func onPlatform(platform string) func(*agent, *Client) {
	return func(a *agent, c *Client) {
		c.Platform = platform
		scanPlatform(a, c)
	}
}

var (
	onLinux   = onPlatform("linux")
	onFreeBSD = onPlatform("freebsd")
	onAndroid = onPlatform("android")
	onMac     = onPlatform("macos")
	onWindows = onPlatform("windows")
)

// docker reads "docker/V go/V git-commit/C kernel/K os/linux arch/amd64 UpstreamClient(Docker-Client/V \(linux\))". It takes the
// daemon's platform, where images run, and ignores the platform of the command-line client.
func docker(a *agent, c *Client) {
	if os := a.product("os"); os != "" {
		c.Platform = platformOf(os)
	}
	if arch := a.product("arch"); arch != "" {
		c.Arch = archOf(arch)
	}
	if i := strings.Index(a.raw, "UpstreamClient("); i >= 0 {
		name := a.raw[i+len("UpstreamClient("):]
		if end := strings.IndexAny(name, " )\\("); end > 0 {
			extra(c, "upstream_client", name[:end])
		}
	}
}

// containersImage reads "containers/V (github.com/containers/image)", the default User-Agent of podman's library. V is the
// version of the library, not of podman, so it is recorded as a variable instead.
func containersImage(_ *agent, c *Client) {
	extra(c, "containers_image", c.Version)
	c.Version = ""
}

// commentVersion reads "regclient/regctl (v0.11.7)".
func commentVersion(a *agent, c *Client) {
	c.Version = versionOf(a.comment(0))
	scan(c, a.comment(0))
}

// pipData is the JSON that pip, uv, pdm and others send after their name; see user_agent in
// pip/_internal/network/session.py.
type pipData struct {
	Python         string       `json:"python"`
	CPU            string       `json:"cpu"`
	CI             *bool        `json:"ci"`
	Implementation nameVersion  `json:"implementation"`
	System         nameVersion  `json:"system"`
	Distro         distribution `json:"distro"`
}

type nameVersion struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

type distribution struct {
	nameVersion
	Libc struct {
		Lib     string `json:"lib"`
		Version string `json:"version"`
	} `json:"libc"`
}

// pip reads "pip/V {json}". It ignores invalid JSON.
func pip(a *agent, c *Client) {
	if a.json == "" {
		python(a, c)
		return
	}
	var d pipData
	if json.NewDecoder(strings.NewReader(a.json)).Decode(&d) != nil {
		return
	}
	c.Platform = platformOf(d.System.Name)
	c.Arch = archOf(d.CPU)
	if d.CI != nil && *d.CI {
		extra(c, "ci", "true")
	}
	extra(c, "distro", d.Distro.Name)
	extra(c, "distro_version", d.Distro.Version)
	extra(c, "libc", d.Distro.Libc.Lib)
	extra(c, "libc_version", d.Distro.Libc.Version)
	extra(c, "python_implementation", d.Implementation.Name)
	extra(c, "python_version", d.Python)
}

// python reads the interpreter and the system from "poetry/V CPython/V Linux/V" and similar strings.
func python(a *agent, c *Client) {
	for _, p := range a.products {
		switch strings.ToLower(p.name) {
		case "cpython", "pypy", "python", "python-urllib":
			if len(c.Extra) == 0 && p.version != "" {
				if !strings.HasPrefix(strings.ToLower(p.name), "python") {
					extra(c, "python_implementation", p.name)
				}
				extra(c, "python_version", versionOf(p.version))
			}
		}
	}
	scan(c, a.raw)
}

// urllib reads "Python-urllib/3.11": the version is Python's own.
func urllib(a *agent, c *Client) {
	extra(c, "python_version", c.Version)
	scan(c, a.raw)
}

// npm reads "npm/V node/vV linux x64 workspaces/false ci/github-actions". Other package managers use the same format, with
// "npm/?". Newer versions append the kind of runner, as in "ci/github-actions/dotcom-hosted". That suffix is dropped, so that
// each CI service has a single name in reports.
func npm(a *agent, c *Client) {
	ci, _, _ := strings.Cut(a.product("ci"), "/")
	if ci != "" && ci != "false" {
		extra(c, "ci", ci)
	}
	extra(c, "node_version", versionOf(a.product("node")))
	// Scan only the words without a version, such as "win32" and "x64".
	for _, p := range a.products {
		if p.version == "" {
			scan(c, p.name)
		}
	}
	scan(c, strings.Join(a.comments, " "))
}

// jvm reads "Apache-Maven/V (Java V; Linux V)".
func jvm(a *agent, c *Client) {
	for _, s := range a.comments {
		if _, after, ok := strings.Cut(s, "Java"); ok {
			extra(c, "java_version", versionOf(strings.TrimLeft(after, "/ ")))
			break
		}
	}
	scan(c, a.raw)
}

// gradle reads "Gradle/V (Linux;V;amd64) (Vendor;V;V)".
func gradle(a *agent, c *Client) {
	scan(c, a.comment(0))
	if parts := strings.Split(a.comment(1), ";"); len(parts) > 1 {
		extra(c, "java_version", versionOf(parts[1]))
	}
}

// nexus reads "Nexus/V (PRO; Linux; V; amd64; V)".
func nexus(a *agent, c *Client) {
	scanPlatform(a, c)
	if edition, _, ok := strings.Cut(a.comment(0), ";"); ok {
		extra(c, "edition", edition)
	}
}

// ruby reads "bundler/V rubygems/V ruby/V (x86_64-pc-linux-gnu) ... ci/NAME"
// and "Ruby, RubyGems/V x86_64-linux Ruby/V".
func ruby(a *agent, c *Client) {
	scanPlatform(a, c)
	if ci := a.product("ci"); ci != "" {
		extra(c, "ci", ci)
	}
	extra(c, "ruby_version", versionOf(a.product("ruby")))
}

// composer reads "Composer/V (Linux; V; PHP V; cURL V; Platform-PHP V; CI)".
func composer(a *agent, c *Client) {
	scanPlatform(a, c)
	for part := range strings.SplitSeq(a.comment(0), ";") {
		part = strings.TrimSpace(part)
		if part == "CI" {
			extra(c, "ci", "true")
		} else if v, ok := strings.CutPrefix(part, "PHP "); ok {
			extra(c, "php_version", versionOf(v))
		}
	}
}

// goHTTP clears the version of "Go-http-client/2.0", because that number is the HTTP version.
func goHTTP(_ *agent, c *Client) { c.Version = "" }

// apt reads "Debian APT-HTTP/1.3 (2.6.1)". The version of apt is in the comment; 1.3 is the version of its HTTP method's
// protocol. "Debian" isn't the distribution, because Ubuntu's apt sends it too.
func apt(a *agent, c *Client) {
	c.Version = cmp.Or(versionOf(a.comment(0)), c.Version)
	c.Platform = "linux"
	switch distro := strings.ToLower(firstWord(a.raw)); distro {
	case "ubuntu", "raspbian":
		extra(c, "distro", distro)
	case "telesphoreo":
		c.Platform = "ios"
	}
}

// libdnf reads "libdnf (Fedora Linux 38; server; Linux.x86_64)". The three parts are the distribution, its variant, and the
// system with its base architecture.
func libdnf(a *agent, c *Client) {
	parts := strings.Split(a.comment(0), ";")
	if len(parts) < 3 {
		c.Platform = "linux"
		return
	}
	scan(c, parts[len(parts)-1])
	distro := strings.TrimSpace(parts[0])
	if i := strings.LastIndexByte(distro, ' '); i > 0 && versionOf(distro[i+1:]) != "" {
		extra(c, "distro", distro[:i])
		extra(c, "distro_version", distro[i+1:])
	} else {
		extra(c, "distro", distro)
	}
}

// yum reads "urlgrabber/3.10 yum/3.4.3".
func yum(a *agent, c *Client) {
	c.Platform = "linux"
	c.Version = versionOf(a.product("yum"))
}

// homebrew reads "Homebrew/V (Macintosh; arm64 Mac OS X 13.6) curl/V" and
// "Linuxbrew/V (Linux; x86_64 Ubuntu 22.04) curl/V".
func homebrew(a *agent, c *Client) {
	scan(c, a.comment(0))
	// Browsers send "Intel Mac OS X" on every Mac, but Homebrew reports the real processor.
	if c.Arch == "" && strings.Contains(a.comment(0), "Intel") {
		c.Arch = "amd64"
	}
}

// runner reads "GitHubActionsRunner-linux-x64/V".
func runner(a *agent, c *Client) {
	target, version, _ := strings.Cut(strings.TrimPrefix(firstWord(a.raw), "GitHubActionsRunner-"), "/")
	c.Version = versionOf(version)
	scan(c, target)
}

// firstWord returns s up to its first space.
func firstWord(s string) string {
	word, _, _ := strings.Cut(s, " ")
	return word
}

// maxExtra is the length of the longest extra value, in bytes.
const maxExtra = 128

// extra adds a variable to c.Extra, which stays sorted. It ignores a value that is empty or longer than maxExtra.
func extra(c *Client, name, value string) {
	if value == "" || len(value) > maxExtra {
		return
	}
	i, _ := slices.BinarySearchFunc(c.Extra, name, func(v event.Variable, name string) int {
		return strings.Compare(v.Name, name)
	})
	c.Extra = slices.Insert(c.Extra, i, event.Variable{Name: name, Value: value})
}

// platforms maps words in User-Agents to operating systems, including names of distributions.
var platforms = event.SystemNames(map[string]string{
	"redhat": "linux", "rocky": "linux", "almalinux": "linux", "opensuse": "linux", "suse": "linux", "sles": "linux",
	"raspbian": "linux", "amzn": "linux",
	"win32": "windows", "win64": "windows", "mswin": "windows", "mingw32": "windows", "mingw64": "windows",
	"ipad": "ios", "cros": "chromeos", "chromeos": "chromeos",
})

// arches maps words found in User-Agents to Go's names of architectures.
var arches = event.ArchNames(map[string]string{
	"armv8": "arm64", "armv8l": "arm64", "arm64e": "arm64",
	"armhf": "arm", "armv6": "arm", "armv6l": "arm", "armv7": "arm", "armv7l": "arm", "armhfp": "arm", "armv5tel": "arm",
	"sparc64": "sparc64",
})

// platformOf returns the operating system that a word names, or "". In the names of build targets, the
// release follows the system: darwin23, freebsd14.
func platformOf(word string) string {
	if platform := lookUp(platforms, word); platform != "" {
		return platform
	}

	end := len(word)
	for end > 0 && isDigit(word[end-1]) {
		end--
	}
	if slices.Contains(numberedSystems, word[:end]) {
		return platforms[word[:end]]
	}
	return ""
}

// numberedSystems are the operating systems whose release number appears in the names of build targets, as in darwin23.
var numberedSystems = []string{"darwin", "freebsd", "openbsd", "netbsd", "dragonfly", "solaris", "aix", "mswin"}

// archOf returns the architecture that a word names, in Go's spelling, or "".
func archOf(word string) string { return lookUp(arches, word) }

// lookUp looks a word up in a map, ignoring the word's case.
func lookUp(words map[string]string, word string) string {
	const longest = 16 // bytes; no word of the tables is longer
	if len(word) > longest {
		return ""
	}
	var lower [longest]byte
	for i := range len(word) {
		c := word[i]
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		lower[i] = c
	}
	return words[string(lower[:len(word)])]
}

// scan fills in the platform and architecture of c, where they are empty, with the first platform and architecture named in s.
func scan(c *Client, s string) {
	for s != "" && (c.Platform == "" || c.Arch == "") {
		end := strings.IndexFunc(s, func(r rune) bool {
			return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && r != '_'
		})
		word := s
		if end >= 0 {
			word, s = s[:end], s[end+1:]
		} else {
			s = ""
		}
		if strings.EqualFold(word, "x86") && strings.HasPrefix(s, "64") {
			word = "x86_64" // written "x86-64"
		}
		// User-Agents of Android contain "Linux" as well, so Android takes precedence.
		if p := platformOf(word); p != "" && (c.Platform == "" || c.Platform == "linux" && p == "android") {
			c.Platform = p
		}
		if c.Arch == "" {
			c.Arch = archOf(word)
		}
	}
}
