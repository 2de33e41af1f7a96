package useragent

import (
	"fmt"
	"testing"
)

// realAgents has the User-Agents of the 30 programs that our tests name most often. Other tests shorten them, or make some up.
//
// To add one, send the program to a local listener, or read the code that builds its header, and name that source:
//
//   - "sent by" is the header as it was received. Only the kernel's release is replaced.
//   - "PROJECT: FILE" is the form in that file, filled in with example values.
//   - "no source" marks a fixture without an authoritative source, and names the substitute.
var realAgents = []struct {
	source string
	agent  string
	want   Client
}{
	// Downloaders.
	{"sent by curl 7.88.1", `curl/7.88.1`, Client{Name: "curl", Version: "7.88.1", Class: Tool}},
	{"sent by GNU Wget 1.21.3", `Wget/1.21.3`, Client{Name: "wget", Version: "1.21.3", Class: Tool}},
	{"sent by the wget of BusyBox on Debian 12", `Wget`, Client{Name: "wget", Class: Tool}},
	{"sent by aria2 1.36.0", `aria2/1.36.0`, Client{Name: "aria2", Version: "1.36.0", Class: Tool}},
	{"sent by git 2.39.5", `git/2.39.5`, Client{Name: "git", Version: "2.39.5", Class: Tool}},
	{
		"PowerShell/PowerShell: PSUserAgent.cs",
		`Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.26100; en-US) PowerShell/7.4.6`,
		Client{Name: "PowerShell", Version: "7.4.6", Platform: "windows", Class: Tool},
	},
	{
		"PowerShell/PowerShell: PSUserAgent.cs",
		`Mozilla/5.0 (Linux; Ubuntu 24.04.1 LTS; en-US) PowerShell/7.4.6`,
		Client{Name: "PowerShell", Version: "7.4.6", Platform: "linux", Class: Tool},
	},
	{
		"no source: Windows PowerShell is closed; requests that others have published agree on this form",
		`Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041.6456`,
		Client{Name: "PowerShell", Version: "5.1.19041.6456", Platform: "windows", Class: Tool},
	},
	{
		"no source: BITS is closed; requests that others have published agree on this form",
		`Microsoft BITS/7.8`,
		Client{Name: "BITS", Version: "7.8", Platform: "windows", Class: Tool},
	},

	// Container engines and registry clients.
	{
		"moby/moby: dockerversion/useragent.go",
		`docker/28.2.2 go/go1.24.3 git-commit/45873be kernel/6.1.0 os/linux arch/amd64 UpstreamClient(Docker-Client/28.2.2 \(linux\))`,
		Client{Name: "docker", Version: "28.2.2", Platform: "linux", Arch: "amd64", Class: Tool, Extra: vars("upstream_client", "Docker-Client/28.2.2")},
	},
	{"containerd/containerd: remotes/docker/resolver.go", `containerd/v1.6.20`, Client{Name: "containerd", Version: "1.6.20", Class: Tool}},
	{"sent by skopeo 1.9.3", `skopeo/1.9.3`, Client{Name: "skopeo", Version: "1.9.3", Class: Tool}},

	// Package managers.
	{
		"sent by pip 23.2.1",
		`pip/23.2.1 {"ci":null,"cpu":"x86_64","distro":{"id":"bookworm","libc":{"lib":"glibc","version":"2.36"},"name":"Debian GNU/Linux","version":"12"},"implementation":{"name":"CPython","version":"3.11.7"},"installer":{"name":"pip","version":"23.2.1"},"openssl_version":"OpenSSL 3.0.19 27 Jan 2026","python":"3.11.7","rustc_version":"1.95.0","setuptools_version":"65.5.0","system":{"name":"Linux","release":"6.1.0"}}`,
		Client{Name: "pip", Version: "23.2.1", Platform: "linux", Arch: "amd64", Class: Tool, Extra: vars(
			"distro", "Debian GNU/Linux", "distro_version", "12", "libc", "glibc", "libc_version", "2.36", "python_implementation", "CPython", "python_version", "3.11.7")},
	},
	{
		"sent by uv 0.12.21 with CI=true",
		`uv/0.12.21 {"installer":{"name":"uv","version":"0.12.21","subcommand":["pip","install"]},"python":"3.11.2","implementation":{"name":"CPython","version":"3.11.2"},"distro":{"name":"Debian GNU/Linux","version":"12","id":"bookworm","libc":{"lib":"glibc","version":"2.36"}},"system":{"name":"Linux","release":"6.1.0"},"cpu":"x86_64","openssl_version":null,"setuptools_version":null,"rustc_version":null,"ci":true}`,
		Client{Name: "uv", Version: "0.12.21", Platform: "linux", Arch: "amd64", Class: Tool, Extra: vars(
			"ci", "true", "distro", "Debian GNU/Linux", "distro_version", "12", "libc", "glibc", "libc_version", "2.36", "python_implementation", "CPython", "python_version", "3.11.2")},
	},
	{
		"sent by npm 11.19.1, also with CI=true: it reports only services that it knows",
		`npm/11.19.1 node/v20.20.2 linux x64 workspaces/false`,
		Client{Name: "npm", Version: "11.19.1", Platform: "linux", Arch: "amd64", Class: Tool, Extra: vars("node_version", "20.20.2")},
	},
	{
		"sent by npm 11.19.1 with GITHUB_ACTIONS, GITHUB_SERVER_URL and RUNNER_ENVIRONMENT of a hosted runner",
		`npm/11.19.1 node/v20.20.2 linux x64 workspaces/false ci/github-actions/dotcom-hosted`,
		Client{Name: "npm", Version: "11.19.1", Platform: "linux", Arch: "amd64", Class: Tool, Extra: vars("ci", "github-actions", "node_version", "20.20.2")},
	},
	{"sent by apt 2.6.1 on Debian 12", `Debian APT-HTTP/1.3 (2.6.1)`, Client{Name: "apt", Version: "2.6.1", Platform: "linux", Class: Tool}},
	{
		"sent by apt on Ubuntu 26.04, as published in issue 2293 of nielsbasjes/yauaa",
		`Debian APT-HTTP/1.3 (3.2.0) non-interactive`,
		Client{Name: "apt", Version: "3.2.0", Platform: "linux", Class: Tool},
	},
	{
		"Homebrew/brew: Library/Homebrew/utils/curl.sh and os.sh",
		`Homebrew/4.4.0 (Macintosh; arm64 Mac OS X 15.1) curl/8.7.1`,
		Client{Name: "Homebrew", Version: "4.4.0", Platform: "macos", Arch: "arm64", Class: Tool},
	},
	{
		"Homebrew/brew: Library/Homebrew/utils/curl.sh and os.sh",
		`Linuxbrew/4.4.0 (Linux; x86_64 Ubuntu 24.04.1 LTS) curl/8.5.0`,
		Client{Name: "Homebrew", Version: "4.4.0", Platform: "linux", Arch: "amd64", Class: Tool},
	},
	{"sent by cargo 1.95.0", `cargo/1.95.0 (f2d3ce0bd 2026-03-21)`, Client{Name: "cargo", Version: "1.95.0", Class: Tool}},
	{
		"rubygems/rubygems: bundler/lib/bundler/fetcher.rb",
		`bundler/2.4.10 rubygems/3.4.10 ruby/3.2.2 (x86_64-pc-linux-gnu) command/install options/jobs,retry ci/github,ci 7c46e74f562d1860`,
		Client{Name: "Bundler", Version: "2.4.10", Platform: "linux", Arch: "amd64", Class: Tool, Extra: vars("ci", "github", "ruby_version", "3.2.2")},
	},
	{
		"composer/composer: src/Composer/Util/StreamContextFactory.php",
		`Composer/2.5.5 (Linux; 6.1.0; PHP 8.2.11; cURL 7.88.1; Platform-PHP 8.1.0; CI)`,
		Client{Name: "Composer", Version: "2.5.5", Platform: "linux", Class: Tool, Extra: vars("ci", "true", "php_version", "8.2.11")},
	},
	{
		"gradle/gradle: UriTextResource.java",
		`Gradle/8.4 (Windows 11;10.0;amd64) (Eclipse Adoptium;17.0.8;17.0.8+7)`,
		Client{Name: "Gradle", Version: "8.4", Platform: "windows", Arch: "amd64", Class: Tool, Extra: vars("java_version", "17.0.8")},
	},

	// Sparkle sends the name and the version of the program that it updates.
	{"sparkle-project/Sparkle: Sparkle/SPUUserAgent.m", `Rocket/1.1 Sparkle/2.6.4`, Client{Name: "Rocket", Version: "1.1"}},

	// Libraries and services.
	{"sent by the go command 1.26.8", `Go-http-client/1.1`, Client{Name: "go", Class: Automation}},
	{"sent by Requests 2.31.0", `python-requests/2.31.0`, Client{Name: "python-requests", Version: "2.31.0", Class: Automation}},
	{
		"sent by urllib of Python 3.11.7", `Python-urllib/3.11`,
		Client{Name: "Python-urllib", Version: "3.11", Class: Automation, Extra: vars("python_version", "3.11")},
	},
	{
		"renovatebot/renovate: lib/util/http, in earlier versions",
		`RenovateBot/37.61.4 (https://github.com/renovatebot/renovate)`,
		Client{Name: "Renovate", Version: "37.61.4", Class: Automation},
	},
	{
		"renovatebot/renovate: lib/util/http",
		`Renovate/42.0.0 (https://github.com/renovatebot/renovate)`,
		Client{Name: "Renovate", Version: "42.0.0", Class: Automation},
	},

	// Browsers.
	{
		"mdn/content: the page on the header User-Agent",
		`Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/51.0.2704.103 Safari/537.36`,
		Client{Name: "Chrome", Version: "51.0.2704.103", Platform: "linux", Arch: "amd64", Class: Browser},
	},
	{
		"mdn/content: the page on the header User-Agent",
		`Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/91.0.4472.124 Safari/537.36 Edg/91.0.864.59`,
		Client{Name: "Edge", Version: "91.0.864.59", Platform: "windows", Arch: "amd64", Class: Browser},
	},
	{
		"mdn/content: the page on the header User-Agent",
		`Mozilla/5.0 (Windows NT 6.1; Win64; x64; rv:47.0) Gecko/20100101 Firefox/47.0`,
		Client{Name: "Firefox", Version: "47.0", Platform: "windows", Arch: "amd64", Class: Browser},
	},
	{
		"mdn/content: the page on the header User-Agent",
		`Mozilla/5.0 (iPhone; CPU iPhone OS 13_5_1 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/13.1.1 Mobile/15E148 Safari/604.1`,
		Client{Name: "Safari", Version: "13.1.1", Platform: "ios", Class: Browser},
	},

	// Bots.
	{
		"sent by the headless shell of Chromium 156",
		`Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/156.0.8078.159 Safari/537.36`,
		Client{Name: "HeadlessChrome", Version: "156.0.8078.159", Class: Bot, Bot: true, Extra: vars("crawler_kind", "browser-automation")},
	},
	{
		"mdn/content: the page on the header User-Agent",
		`Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)`,
		Client{Name: "Googlebot", Version: "2.1", Class: Bot, Bot: true, Extra: vars("crawler_kind", "search-engine")},
	},
	{
		"louislam/uptime-kuma: server/uptime-kuma-server.js", `Uptime-Kuma/1.23.16`,
		Client{Name: "Uptime-Kuma", Version: "1.23.16", Class: Bot, Bot: true, Extra: vars("crawler_kind", "monitoring")},
	},
}

func TestRealAgents(t *testing.T) {
	r := New()
	for _, tt := range realAgents {
		if got := r.Recognize(tt.agent); fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", tt.want) {
			t.Errorf("%q (%s)\n got %+v\nwant %+v", tt.agent, tt.source, got, tt.want)
		}
	}
}
