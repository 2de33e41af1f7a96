package useragent

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// rule describes how to recognize a client.
//
// A rule matches if the User-Agent starts with token, ignoring case, and the next character ("/", a space, a bracket, ...) isn't
// part of a name. Tokens that end in "-" are prefixes. If the field "inside" is set, the rule matches instead when token is the
// name of any product but the first.
type rule struct {
	token string
	name  string // what the client is called in reports
	class Class

	// detail sets the platform, the architecture and extras, and the version if it doesn't follow the token. Nil means [scanPlatform].
	detail func(a *agent, c *Client)

	// inside looks for token among the products after the first.
	inside bool

	// shared is true if other programs, including crawlers, also use this name. The crawler patterns are then tried before this
	// rule.
	shared bool
}

// imageProxies fetch the images of a page or e-mail when it is opened. They hide the reader and
// the reader's system.
var imageProxies = []struct{ token, name string }{
	{"github-camo", "GitHub image proxy"},
	{"Camo Asset Proxy", "Camo image proxy"}, // GitLab and others
	{"go-camo", "Camo image proxy"},
	{"GoogleImageProxy", "Gmail image proxy"},
	{"YahooMailProxy", "Yahoo Mail image proxy"},
	{"StartpagePrivateImageProxy", "Startpage image proxy"},
}

// families groups clients that share a class and a detail function, and whose names in reports equal their User-Agent tokens.
var families = []struct {
	class  Class
	detail func(a *agent, c *Client) // see rule
	shared bool
	names  string
}{
	// Container engines and registry clients.
	{Tool, docker, false, "docker cri-o"},
	{Tool, nil, false, "containerd nerdctl buildkit buildx podman skopeo kubelet crane ko kaniko jib oras helmfile cosign notation " +
		"apptainer singularity"},
	{Automation, nil, false, "go-containerregistry trivy grype syft flux argocd argocd-image-updater diun"},
	// Python.
	{Tool, pip, false, "pip uv pdm pipenv hatch rye pex"},
	{Tool, python, false, "poetry twine conda mamba setuptools"},
	{Tool, nil, false, "micromamba pixi rattler"},
	// JavaScript.
	{Tool, npm, false, "npm yarn pnpm bun cnpm lerna corepack"},
	{Tool, nil, false, "deno"},
	// JVM, .NET, Rust, Ruby, PHP, Go and others.
	{Tool, jvm, false, "Maven Ivy Coursier sbt Leiningen"},
	{Tool, nil, false, "Bazel NuGet Paket cargo cargo-binstall rustup hex stack opam CocoaPods vcpkg Julia"},
	// Package managers of operating systems.
	{Tool, nil, false, "yum"},
	{Tool, onLinux, false, "zypper pacman xbps snapd flatpak libostree opkg fwupd"},
	// Infrastructure and developers' tools.
	{Tool, nil, false, "pulumi git git-lfs mise proto p2 WordPress"},
	// Downloaders.
	{Tool, nil, true, "curl HTTPie"},
	{Tool, nil, false, "aria2 xh lftp PowerShell JDownloader electron-builder"},
	// Mirrors, proxies and caches.
	{Mirror, nil, false, "bandersnatch devpi proxpi pypicloud Artifactory Harbor pulp verdaccio cnpmcore sinopia ProGet Cloudsmith " +
		"distribution zot spegel dragonfly kraken apt-mirror debmirror aptly reposync Gemstash Panamax Athens Archiva " +
		"Reposilite rclone"},
	// Monitors and load balancers whose names contain none of [machineWords].
	{Bot, nil, false, "GoogleHC Gatus Freshping Prometheus Monit Icinga lychee muffet htmltest Envoy cardyb uscan"},
	// Automation: services that act for a project, and HTTP libraries.
	{Automation, nil, false, "Jenkins Renovate nvchecker k6 ApacheBench hey Artillery aws-cli"},
	{Automation, nil, true, "urllib3 aiohttp Python Scrapy axios node-fetch node undici got superagent okhttp Jetty akka-http Dart reqwest " +
		"ureq hyper Ruby Faraday excon rest-client http.rb PHP libwww-perl HTTP-Tiny RestSharp"},
}

// aliases lists the clients whose name in reports differs from their User-Agent token, or that need their own detail function.
// "|" separates alternative tokens. If two tokens match, the longer token wins.
var aliases = []rule{
	// Container engines and registry clients.
	{token: "Docker-Client", name: "docker", class: Tool},
	{token: "moby", name: "docker", class: Tool, detail: docker},
	{token: "buildkitd", name: "buildkit", class: Tool},
	{token: "containers", name: "podman", class: Tool, detail: containersImage},
	{token: "libpod", name: "podman", class: Tool},
	{token: "Buildah", name: "buildah", class: Tool},
	{token: "krane|gcrane", name: "crane", class: Tool},
	{token: "oras-go", name: "oras", class: Tool},
	{token: "regclient/regctl", name: "regctl", class: Tool, detail: commentVersion},
	{token: "regclient/regsync", name: "regsync", class: Mirror, detail: commentVersion},
	{token: "regclient/regbot", name: "regbot", class: Automation, detail: commentVersion},
	{token: "Helm", name: "helm", class: Tool},
	{token: "source-controller", name: "flux", class: Automation},
	{token: "Watchtower", name: "watchtower", class: Automation},
	{token: "regclient", name: "regclient", class: Automation, detail: commentVersion},

	// Python.
	{token: "unearth", name: "pdm", class: Tool, detail: pip},
	{token: "libmamba", name: "mamba", class: Tool},

	// JavaScript.
	{token: "npm-registry-fetch", name: "npm", class: Tool, detail: npm},

	// JVM, .NET, Rust, Ruby, PHP, Go and others.
	{token: "Apache-Maven", name: "Maven", class: Tool, detail: jvm},
	{token: "Apache Ivy", name: "Ivy", class: Tool, detail: jvm},
	{token: "Bazel/release", name: "Bazel", class: Tool},
	{token: "NuGet Command Line|NuGet .NET Core MSBuild Task|NuGet Desktop MSBuild Task|NuGet MSBuild Task|NuGet VS VSIX|NuGet VS PowerShell Console|NuGet xplat", name: "NuGet", class: Tool},
	{token: "bundler", name: "Bundler", class: Tool, detail: ruby},
	{token: "RubyGems|Ruby, RubyGems", name: "RubyGems", class: Tool, detail: ruby},
	{token: "Go-http-client|Go 1.1 package http", name: "go", class: Automation, detail: goHTTP, shared: true},
	{token: "GoModuleMirror", name: "Go module mirror", class: Mirror},
	{token: "mix", name: "hex", class: Tool},
	{token: "cabal-install", name: "cabal", class: Tool},
	{token: "Dart pub", name: "pub", class: Tool},
	{token: "SwiftPackageManager", name: "SwiftPM", class: Tool},
	{token: "cmake", name: "CMake", class: Tool},
	{token: "Gradle", name: "Gradle", class: Tool, detail: gradle},
	{token: "Composer", name: "Composer", class: Tool, detail: composer},
	{token: "Conan", name: "Conan", class: Tool, detail: python},

	// Package managers of operating systems.
	{token: "Debian APT-HTTP|Ubuntu APT-HTTP|Raspbian APT-HTTP|Debian APT-CURL|Telesphoreo APT-HTTP|APT-HTTP", name: "apt", class: Tool, detail: apt},
	{token: "aptitude", name: "apt", class: Tool},
	{token: "dnf|libdnf|libdnf5|dnf5|librepo", name: "dnf", class: Tool, detail: libdnf},
	{token: "urlgrabber", name: "yum", class: Tool, detail: yum},
	{token: "ZYpp|libzypp", name: "zypper", class: Tool, detail: onLinux},
	{token: "apk-tools", name: "apk", class: Tool, detail: onLinux},
	{token: "fetch libfetch", name: "fetch", class: Tool, detail: onFreeBSD},
	{token: "Nix", name: "nix", class: Tool, inside: true},
	{token: "GNU Guile", name: "guix", class: Tool, detail: onLinux},
	{token: "Chocolatey Core|chocolatey command line|chocolatey", name: "Chocolatey", class: Tool, detail: onWindows},
	{token: "winget-cli|WindowsPackageManager", name: "winget", class: Tool, detail: onWindows},
	{token: "Microsoft BITS", name: "BITS", class: Tool, detail: onWindows},
	{token: "Microsoft-Delivery-Optimization", name: "Microsoft-Delivery-Optimization", class: Tool, detail: onWindows},
	{token: "App Virt Client", name: "App Installer", class: Tool, detail: onWindows},
	{token: "F-Droid", name: "F-Droid", class: Tool, detail: onAndroid},
	{token: "pkg", name: "pkg", class: Tool, detail: onFreeBSD},
	{token: "Homebrew", name: "Homebrew", class: Tool, detail: homebrew},
	{token: "Linuxbrew", name: "Homebrew", class: Tool, detail: homebrew},
	{token: "MacPorts", name: "MacPorts", class: Tool, detail: onMac},
	{token: "Scoop", name: "Scoop", class: Tool, detail: onWindows},

	// Infrastructure and developers' tools.
	{token: "HashiCorp Terraform|Terraform", name: "terraform", class: Tool},
	{token: "OpenTofu", name: "opentofu", class: Tool},
	{token: "HashiCorp Packer|Packer", name: "packer", class: Tool},
	{token: "Vagrant", name: "vagrant", class: Tool},
	{token: "ansible-httpget", name: "ansible", class: Automation},
	{token: "Chef Client", name: "chef", class: Automation},
	{token: "Puppet", name: "puppet", class: Automation},
	{token: "VSCode", name: "VS Code", class: Tool},

	// Downloaders.
	{token: "Wget|Wget2", name: "wget", class: Tool, shared: true},
	{token: "AndroidDownloadManager", name: "AndroidDownloadManager", class: Tool, detail: onAndroid},
	{token: "Axel", name: "axel", class: Tool},
	{token: "WindowsPowerShell|PowerShell", name: "PowerShell", class: Tool, inside: true},

	// Mirrors, proxies and caches.
	{token: "devpi-server|devpi-web", name: "devpi", class: Mirror},
	{token: "JFrog", name: "Artifactory", class: Mirror},
	{token: "harbor-registry-client", name: "Harbor", class: Mirror},
	{token: "pulpcore|pulp_python|pulp_container|pulp_rpm|pulp_deb", name: "pulp", class: Mirror},
	{token: "npmmirror.com", name: "cnpmcore", class: Mirror},
	{token: "Debian Apt-Cacher-NG|Apt-Cacher-NG", name: "apt-cacher-ng", class: Mirror},
	{token: "apt-mirror2", name: "apt-mirror", class: Mirror},
	{token: "Ruby, RubyGems Mirror", name: "rubygems-mirror", class: Mirror},
	{token: "Amazon CloudFront", name: "CloudFront", class: Mirror},
	{token: "Nexus", name: "Nexus", class: Mirror, detail: nexus},

	// Automation: services that act for a project, and HTTP libraries.
	{token: "GitHubActionsRunner-", name: "GitHub Actions", class: Automation, detail: runner},
	{token: "GitHub-Actions|GitHub Actions|actions/tool-cache|actions", name: "GitHub Actions", class: Automation},
	{token: "gitlab-runner", name: "GitLab Runner", class: Automation},
	{token: "RenovateBot", name: "Renovate", class: Automation},
	{token: "dependabot|dependabot-core", name: "Dependabot", class: Automation},
	{token: "dependabot-core", name: "Dependabot", class: Automation, inside: true},
	{token: "scala-steward", name: "Scala Steward", class: Automation},
	{token: "python-urllib3", name: "urllib3", class: Automation, shared: true},
	{token: "python-httpx", name: "httpx", class: Automation, shared: true},
	{token: "aiohttp", name: "aiohttp", class: Automation, inside: true, shared: true},
	{token: "Node.js", name: "node", class: Automation, shared: true},
	{token: "node-superagent", name: "superagent", class: Automation, shared: true},
	{token: "Java|Java-http-client", name: "Java", class: Automation, shared: true},
	{token: "Jakarta Commons-HttpClient", name: "Apache-HttpClient", class: Automation, shared: true},
	{token: "AHC", name: "AsyncHttpClient", class: Automation, shared: true},
	{token: "ktor-client|Ktor client", name: "ktor", class: Automation, shared: true},
	{token: "GuzzleHttp", name: "Guzzle", class: Automation, shared: true},
	{token: "PHP-Curl-Class", name: "PHP", class: Automation, shared: true},
	{token: "LWP::Simple", name: "libwww-perl", class: Automation, shared: true},
	{token: "PostmanRuntime", name: "Postman", class: Automation},
	{token: "insomnia", name: "Insomnia", class: Automation},
	{token: "aws-sdk-go|Boto3", name: "aws-sdk", class: Automation},
	{token: "WinHttp.WinHttpRequest", name: "WinHTTP", class: Automation, detail: onWindows, shared: true},
	{token: "python-requests", name: "python-requests", class: Automation, detail: python, shared: true},
	{token: "Python-urllib", name: "Python-urllib", class: Automation, detail: urllib, shared: true},
	{token: "Apache-HttpClient", name: "Apache-HttpClient", class: Automation, detail: jvm, shared: true},
}

// rules contains one rule for each token in families and aliases. The tests contain real User-Agents for each family.
var rules = func() (list []rule) {
	for _, f := range families {
		for name := range strings.FieldsSeq(f.names) {
			list = append(list, rule{token: name, name: name, class: f.class, detail: f.detail, shared: f.shared})
		}
	}
	for _, r := range aliases {
		for token := range strings.SplitSeq(r.token, "|") {
			r.token = token
			list = append(list, r)
		}
	}
	return list
}()

// index finds the rule of a User-Agent by the first letters and digits of its token. So an unknown
// client needs one lookup, independent of the number of rules.
type index struct {
	lead   map[string][]*rule // by the first word of the token; longer tokens first
	inside map[string]*rule   // by the token
}

func newIndex(rules []rule) *index {
	ix := &index{lead: map[string][]*rule{}, inside: map[string]*rule{}}
	for i := range rules {
		r := &rules[i]
		if r.inside {
			ix.inside[strings.ToLower(r.token)] = r
			continue
		}
		word := wordOf(r.token)
		ix.lead[word] = append(ix.lead[word], r)
	}
	for _, list := range ix.lead {
		slices.SortStableFunc(list, func(a, b *rule) int { return cmp.Compare(len(b.token), len(a.token)) })
	}
	return ix
}

// maxWord is longer than the first word of any token, in bytes.
const maxWord = 32

// wordOf returns the letters and digits that s starts with, in lower case.
func wordOf(s string) string {
	end := 0
	for end < len(s) && end < maxWord && isAlnum(s[end]) {
		end++
	}
	return strings.ToLower(s[:end])
}

// find returns the rule that matches a, or nil, and the text after the rule's token.
func (ix *index) find(a *agent) (r *rule, rest string) {
	for _, r := range ix.lead[wordOf(a.raw)] {
		if hasToken(a.raw, r.token) {
			return r, a.raw[len(r.token):]
		}
	}
	return nil, ""
}

// findInside returns the rule of a product after the first one, or nil, and the product's version.
func (ix *index) findInside(a *agent) (r *rule, version string) {
	for i, p := range a.products {
		if i == 0 || len(p.name) > maxWord {
			continue
		}
		if r := ix.inside[strings.ToLower(p.name)]; r != nil {
			return r, p.version
		}
	}
	return nil, ""
}

// findBot looks for a bot whose name follows its vendor's name, as in "Debian uscan 2.23" and "Mozilla/5.0 (compatible; Bluesky
// Cardyb/1.1)". It returns the bot's rule, or nil, and the text after the rule's token.
func (ix *index) findBot(a *agent) (r *rule, rest string) {
	name := a.raw
	if _, after, ok := strings.Cut(name, "compatible; "); ok {
		name = after
		if r, rest := ix.find(&agent{raw: name}); r != nil && r.class == Bot {
			return r, rest
		}
	}
	if vendor, product, _ := strings.Cut(name, " "); !strings.ContainsAny(vendor, "/;)") {
		if r, rest := ix.find(&agent{raw: product}); r != nil && r.class == Bot {
			return r, rest
		}
	}
	return nil, ""
}

// hasToken reports whether s starts with token, ignoring case, and the product's name ends where the token does. A token that
// ends in "-" matches as a prefix.
func hasToken(s, token string) bool {
	if len(s) < len(token) || !strings.EqualFold(s[:len(token)], token) {
		return false
	}
	return len(s) == len(token) || !isToken(token[len(token)-1]) || token[len(token)-1] == '-' || !isToken(s[len(token)])
}

// isToken reports whether c can be part of a product's name (tchar in RFC 9110 section 5.6.2).
func isToken(c byte) bool { return httpguts.IsTokenRune(rune(c)) }

func isAlnum(c byte) bool {
	return isDigit(c) || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}
