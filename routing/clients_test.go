package routing_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// clientRequests has the requests of one check for updates and one installation by each client, written down
// from the protocols, not captured. A line without indentation starts a client with its User-Agent; after "+", it
// continues on the same machine. Requests are "[HEAD] PATH [| HEADER]", and those that count end in
// "=> VERSION PLATFORM ARCH".
const clientRequests = `
Apache-Maven/3.9.6 (Java 17.0.9; Linux 6.5.0)
	/org/acme/rocket/maven-metadata.xml
	/org/acme/rocket/1.2.0/rocket-1.2.0.pom
	/org/acme/rocket/1.2.0/rocket-1.2.0.pom.sha1
	/org/acme/rocket/1.2.0/rocket-1.2.0.jar => 1.2.0 linux -
	/org/acme/rocket/1.2.0/rocket-1.2.0.jar.sha1
Gradle/8.5 (Linux;6.5.0;amd64) (Eclipse Adoptium;17.0.9;17.0.9+9)
	/org/acme/content/1.2.0/content-1.2.0.module
	HEAD /org/acme/content/1.2.0/content-1.2.0.jar
	/org/acme/content/1.2.0/content-1.2.0.jar => 1.2.0 linux amd64
NuGet Command Line/6.8.0 (Microsoft Windows NT 10.0.22631.0)
	/index.json
	/flatcontainer/rocket/index.json
	/registration/rocket/page/1.0.0/1.2.0.json
	/flatcontainer/rocket/1.2.0/rocket.1.2.0.nupkg => 1.2.0 windows -
Chocolatey Command Line/2.2.2 via NuGet Client/6.4.1 (Microsoft Windows NT 10.0.22631.0)
	/api/v2/$metadata
	/api/v2/FindPackagesById()?id='rocket'
	/api/v2/Packages(Id='rocket',Version='1.2.0')
	/api/v2/package/rocket/1.2.0 => 1.2.0 windows -
npm/10.2.4 node/v20.11.0 linux x64
	/rocket-linux-x64 | Accept: application/vnd.npm.install-v1+json; q=1.0, application/json; q=0.8, */*
	/rocket | Accept: application/json
	/rocket/-/rocket-1.2.0.tgz => 1.2.0 linux amd64
bundler/2.5.3 rubygems/3.5.3 ruby/3.3.0 (x86_64-pc-linux-gnu) command/install
	/versions | Range: bytes=1000-
	/info/rocket
	/gems/rocket-1.2.0.gem => 1.2.0 linux amd64
Composer/2.6.6 (Linux; 6.5.0; PHP 8.3.1; cURL 8.5.0)
	/packages.json
	/p2/acme/rocket.json
	/dists/acme/rocket/1.2.0/0123456789abcdef0123456789abcdef01234567.zip => 1.2.0 linux -
Go-http-client/1.1
	/acme.org/rocket/@v/list
	/rocket/v1.2.0?go-get=1
	/rocket/1.2.0 | Accept: application/vnd.acme.v1
	/acme.org/rocket/@v/v1.2.0.info
	/acme.org/rocket/@v/v1.2.0.zip => 1.2.0 - -
	/sumdb/sum.golang.org/lookup/acme.org/rocket@v1.2.0
	/v1/providers/acme/rocket/1.2.0/download/linux/amd64
cargo/1.75.0
	/index/config.json
	/index/ro/ck/rocket
	/crates/rocket/1.2.0/download => 1.2.0 - -
curl/8.4.0 Nix/2.18.1
	/nix-cache-info
	/p4pclmv1gyja5kzc26npqpia1qqxrf0l.narinfo
	/nar/1w1fff338fvdw53sqgamddn1b2xgds473pv6y13gizdbqjv4i5p3.nar.xz => - - -
F-Droid 1.19.0
	/repo/entry.jar
	/repo/diff/1700000000000.json
	/repo/org.acme.rocket/en-US/icon.png
	/repo/org.acme.rocket_12.apk => - android -
Scoop/1.0 (+http://scoop.sh/) PowerShell/5.1 (Windows NT 10.0; Win64; x64; Desktop)
	/1.2.0/rocket.json
	/1.2.0/rocket-x64.zip => 1.2.0 windows amd64
winget-cli WindowsPackageManager/1.7.10861 DesktopAppInstaller/Microsoft.DesktopAppInstaller v1.22.10861.0
	/cache/source2.msix
	/cache/manifests/a/Acme/Rocket/1.2.0/ab12
+Microsoft-Delivery-Optimization/10.0
	/Rocket-1.2.0-x64.msi | Range: bytes=0-1
	/Rocket-1.2.0-x64.msi | Range: bytes=0-1048575 => 1.2.0 windows amd64
	/Rocket-1.2.0-x64.msi | Range: bytes=1048576-2097151
Microsoft BITS/7.8
	HEAD /Rocket-1.2.0.exe
	/Rocket-1.2.0.exe | Range: bytes=0-5119 => 1.2.0 windows -
	/Rocket-1.2.0.exe | Range: bytes=5120-17000
	/Skates-1.2.0.exe | Range: bytes=5120-17000 => 1.2.0 windows -
	/Skates-1.2.0.exe.sig | Range: bytes=5120-17000
	HEAD /Anvil-1.2.0.exe | Range: bytes=0-5119
App Virt Client/1.0
	/Rocket.appinstaller | Range: bytes=0-600
	/Rocket_1.2.0.0_x64.msix | Range: bytes=900000-999999 => 1.2.0.0 windows amd64
	/Rocket_1.2.0.0_x64.msix | Range: bytes=0-65535
-
	/Rocket.application
	/Application%20Files/Rocket_1_2_0_0/Rocket.exe.manifest => 1.2.0.0 windows -
	/Application%20Files/Rocket_1_2_0_0/Rocket.exe.deploy
	/Application%20Files/Rocket_1_2_0_0/Engine.dll.deploy
tauri-plugin-updater/2.0.2
	/v1.2.0/latest.json
	/update/windows/x86_64/1.1.0 | Accept: application/json
	/v1.2.0/Rocket_1.2.0_x64-setup.nsis.zip | Accept: application/octet-stream => 1.2.0 windows amd64
electron-builder
	/1.2.0/beta.yml
	/Rocket-Setup-1.2.0.exe.blockmap
	/Rocket-Setup-1.2.0.exe | Range: bytes=50000-90000 => 1.2.0 windows -
	/Rocket-Setup-1.2.0.exe | Range: bytes=150000-190000
Rocket/1.1 Sparkle/2.6.4
	/appcast.xml
	/Rocket-1.2.0.html
	/Rocket-1.2.0.dmg => 1.2.0 macos -
p2/2.9.100 (Java 17.0.9+9 Eclipse Adoptium; Linux 6.5.0 x86-64; en_US)
	/1.2.0/p2.index
	/1.2.0/content.xml.xz
	/1.2.0/artifacts.jar
	/1.2.0/features/org.acme.rocket_1.2.0.v20260101.jar => 1.2.0 linux amd64
	/1.2.0/plugins/org.acme.rocket.ui_1.2.0.v20260101.jar
IntelliJ IDEA/233.13135.103
	/updatePlugins.xml?build=IU-233.13135.103
	/rocket-1.2.0.zip.blockmap.zip
	/rocket-1.2.0.zip.hash.json
	/rocket-1.2.0.zip => 1.2.0 - -
VSCode 1.85.1 (Code)
	/acme/rocket/1.2.0/Microsoft.VisualStudio.Code.Manifest
	/acme/rocket/1.2.0/Microsoft.VisualStudio.Services.VSIXPackage => 1.2.0 - -
	/acme/rocket/1.2.0/Microsoft.VisualStudio.Services.VsixSignature
	/acme.skates-1.2.0@linux-x64.vsix => 1.2.0 linux amd64
WordPress/6.4.2; https://blog.example
	/rocket/info.json
	/rocket.1.2.0.zip => 1.2.0 - -
opkg/0.6.2
	/23.05.2/Packages.gz
	/23.05.2/Packages.sig
	/23.05.2/rocket_1.2.0-1_x86_64.ipk => 1.2.0-1 linux amd64
pkg/1.21.3
	/FreeBSD:14:amd64/1.2/meta.conf
	/FreeBSD:14:amd64/1.2/data.pkg
	/FreeBSD:14:amd64/1.2/packagesite.tzst
	/FreeBSD:14:amd64/1.2/All/rocket-1.2.0_1.pkg => 1.2.0_1 freebsd amd64
libfetch/2.0
	/v3.22/main/x86_64/APKINDEX.tar.gz
	/24.10.0/x86_64/packages.adb
	/v3.22/main/x86_64/rocket-1.2.0-r0.apk => 1.2.0-r0 linux amd64
ZYpp 17.31.27 (curl 8.0.1) openSUSE-Leap-15.5-x86_64
	/15.5/media.1/media
	/15.5/repodata/repomd.xml.key
	/15.5/x86_64/rocket-1.2.0-1.x86_64.rpm => 1.2.0-1 linux amd64
libdnf (Fedora Linux 39; container; Linux.x86_64)
	/39/x86_64/repodata/repomd.xml
	/39/x86_64/repodata/0123-primary.xml.zck | Range: bytes=500-900,2000-2900
	/39/x86_64/rocket-1.2.0-1.fc39.x86_64.rpm => 1.2.0-1.fc39 linux amd64
pacman/6.0.2 (Linux x86_64) libalpm/13.0.2
	/acme.db
	/rocket-1.2.0-1-x86_64.pkg.tar.zst => 1.2.0-1 linux amd64
	/rocket-1.2.0-1-x86_64.pkg.tar.zst.sig
Debian APT-HTTP/1.3 (2.6.1)
	/dists/12.1/InRelease
	/dists/12.1/main/dep11/icons-48x48.tar.gz
	/dists/12.1/pool/rocket_1.2.0-1_amd64.deb => 1.2.0-1 linux amd64
Vagrant/2.4.1 (+https://www.vagrantup.com; ruby3.1.4)
	HEAD /acme/rocket | Accept: application/json
	/acme/rocket | Accept: application/json
	/acme/rocket/1.2.0/providers/virtualbox/amd64/vagrant.box => 1.2.0 - amd64
Terraform/1.7.0
	/.well-known/terraform.json
	/v1/providers/acme/rocket/versions
	/v1/providers/acme/rocket/1.2.0/download/linux/amd64
	/terraform-provider-rocket_1.2.0_SHA256SUMS
	/terraform-provider-rocket_1.2.0_linux_amd64.zip => 1.2.0 linux amd64
	/v1/modules/acme/pad/aws/1.2.0/download
	/pad-1.2.0.tar.gz => 1.2.0 - -
rustup/1.27.0 (reqwest)
	/dist/channel-rust-1.75.0.toml.sha256
	/dist/channel-rust-1.75.0.toml
	/dist/2023-12-28/rustc-1.75.0-x86_64-unknown-linux-gnu.tar.xz => 1.75.0 linux amd64
mise/2024.1.0
	/index.json
	/v1.2.0/SHASUMS256.txt
	/v1.2.0/rocket-v1.2.0-darwin-arm64.tar.gz => 1.2.0 macos arm64
ansible-httpget
	/1.2.0/sha256sums.txt
	/1.2.0/rocket-linux-amd64 => 1.2.0 linux amd64
	/1.2.0/rocket-linux-amd64 | If-Modified-Since: Sun, 01 Nov 2026 00:00:00 GMT
Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.22621.2506
	/rocket-1.2.0.zip => 1.2.0 windows -
libostree/2024.5 flatpak/1.14.6
	/repo/summary.idx
	/repo/refs/heads/app/org.acme.Rocket/x86_64/stable
	/repo/objects/ab/01.dirtree | Flatpak-Ref: appstream2/x86_64
	/repo/objects/ab/02.commit | Flatpak-Ref: app/org.acme.Rocket/x86_64/stable
	/repo/deltas/ab/02/superblock | Flatpak-Ref: app/org.acme.Rocket/x86_64/stable => - linux amd64
	/repo/deltas/ab/02/0 | Flatpak-Ref: app/org.acme.Rocket/x86_64/stable
	/repo/objects/ab/03.filez | Flatpak-Ref: app/org.acme.Rocket/x86_64/stable
	/repo/objects/ab/04.dirtree | Flatpak-Ref: runtime/org.acme.Rocket.Locale/x86_64/stable
	/repo/objects/ab/06.dirtree | Flatpak-Ref: runtime/org.acme.Rocket.Debug/x86_64/stable
	/repo/objects/ab/07.dirtree | Flatpak-Ref: runtime/org.acme.Rocket.Sources/x86_64/stable
	/repo/objects/ab/08.filez | Flatpak-Ref: runtime/org.acme.Platform/x86_64/stable => - linux amd64
	/repo/objects/ab/05.dirtree | Flatpak-Ref: app/org.acme.Skates/aarch64/stable => - linux arm64
+flatpak/1.14.6
	/repo/summary.idx
	/repo/summaries/0123456789abcdef0123456789abcdef-0123456789abcdef0123456789abcdef.delta
zsync/0.6.2
	/Rocket-1.2.0-x86_64.AppImage.zsync | Range: bytes=0-1023
	/Rocket-1.2.0-x86_64.AppImage.zsync => 1.2.0 linux amd64
	/Rocket-1.2.0-x86_64.AppImage.zsync
	/Rocket-1.2.0-x86_64.AppImage | Range: bytes=0-65535
	/Rocket-1.2.0-x86_64.AppImage | Range: bytes=70000-80000,90000-99999
Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/119.0.0.0 Mobile Safari/537.36
	/rocket-1.2.0.apk => 1.2.0 android -
+AndroidDownloadManager/10 (Linux; U; Android 10; Pixel Build/QQ3A)
	/rocket-1.2.0.apk
	/skates-1.2.0.apk => 1.2.0 android -
	/skates-1.2.0.apk => 1.2.0 android -
Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:121.0) Gecko/20100101 Firefox/121.0
	/rocket-1.2.0.zip => 1.2.0 windows amd64
	/rocket-1.2.0.zip | Range: bytes=0-
	/rocket-1.2.0.zip | Range: bytes=500000-
axios/1.7.9
	/v1.2.0/rocket-linux-amd64 | Accept: application/json, text/plain, */* => 1.2.0 linux amd64
	/v1.2.0/kubectl | Accept: application/json, text/plain, */* => 1.2.0 - -
	/v1.2.0/latest.json | Accept: application/json, text/plain, */*
RestSharp/110.2.0
	/v1.2.0/rocket-linux-amd64 | Accept: application/json, text/json, application/xml => 1.2.0 linux amd64
	/update/1.1.0/linux-amd64 | Accept: application/json, text/json, application/xml
Mozilla/5.0 (X11; Linux x86_64; rv:121.0) Gecko/20100101 Firefox/121.0
	/docs/1.2/guide.html | Sec-Fetch-Dest: document
	/docs/1.2/style.css | Sec-Fetch-Dest: style
	/docs/1.2/app.js | Sec-Fetch-Dest: script
	/docs/1.2/search.js | Sec-Fetch-Dest: worker
	/docs/1.2/logo.png | Sec-Fetch-Dest: image
	/docs/1.2/font.woff2 | Sec-Fetch-Dest: font
	/docs/1.2/guide.html | Sec-Fetch-Dest: empty
	/docs/1.2/index-of-words.json | Sec-Fetch-Dest: empty => 1.2 linux amd64
	/docs/1.2/guide.pdf | Sec-Fetch-Dest: document => 1.2 linux amd64
	/docs/1.2/tour.mp4 | Sec-Fetch-Dest: video => 1.2 linux amd64
	/docs/1.2/talk.mp3 | Sec-Fetch-Dest: audio => 1.2 linux amd64
	/1.2/rocket.zip | Sec-Fetch-Dest: iframe => 1.2 linux amd64
npm/10.8.2 node/v20.18.0 linux x64
	/get?name=core&v=1.2.0 => 1.2.0 linux amd64
	/get?name=socket.io&v=1.2.0 => 1.2.0 linux amd64
	/core-1.2.0.tgz => 1.2.0 linux amd64
	/cli-1.2.0.tgz => 1.2.0 linux amd64
+npm/10.8.1 node/v20.18.0 linux x64
	/cli-1.2.0.tgz => 1.2.0 linux amd64
	HEAD /sdk-1.2.0.tgz
	/sdk-1.2.0.tgz => 1.2.0 linux amd64
+npm/10.8.2 node/v20.18.0 linux x64
	/get?name=core&v=1.2.0
curl/8.4.0
	/download?file=rocket-1.2.0-linux-amd64.tgz => 1.2.0 linux amd64
	/download?file=rocket-1.2.0-linux-amd64.tgz.sha256
	/download?file=rocket-1.2.0-linux-amd64.tgz.asc
	/download?file=Rocket+Setup+1.2.0.exe => 1.2.0 windows -
	/download?file=latest.json
	/download?file=4711 => - - -
	/download.php?file=rocket_1.2.0_arm64.deb => 1.2.0 linux arm64
	/download.php?file=rocket_1.2.0_arm64.deb.sig
	/rocket.tgz?from=index.html => - - -
Mozilla/4.0 (compatible; ms-office; MSOffice 16)
	/rocket-1.2.0.zip
aria2/1.37.0
	/rocket-1.2.0.zip => 1.2.0 - -
	/rocket-1.2.0.zip | Range: bytes=500000-999999
`

func TestClientsCountOncePerInstallation(t *testing.T) {
	rules := withRoutes(t,
		catalog.Route{IncomingPath: "/*", Kind: catalog.CatchAllRoute, OutgoingURL: new("https://origin.example/*")},
		catalog.Route{IncomingPath: "/get?name={name}&v={version}", OutgoingURL: new("https://origin.example/{name}-{version}.tgz")},
		catalog.Route{IncomingPath: "/download?file={file}", OutgoingURL: new("https://origin.example/{file}")},
		catalog.Route{IncomingPath: "/download.php?file={file}", OutgoingURL: new("https://origin.example/get.php?f={file}")},
		catalog.Route{IncomingPath: "/rocket.tgz?from={from}", OutgoingURL: new("https://origin.example/rocket.tgz?from={from}")},
	)

	now, agent := time.Now(), ""
	g := newTestGateway(t, rules, oneMachine(&now))
	for line := range strings.SplitSeq(strings.TrimSpace(clientRequests), "\n") {
		request, isRequest := strings.CutPrefix(line, "\t")
		if !isRequest {
			var sameMachine bool
			agent, sameMachine = strings.CutPrefix(line, "+")
			if !sameMachine {
				now = now.Add(24 * time.Hour)
			}
			continue
		}

		request, want, _ := strings.Cut(request, " => ")
		parts := strings.Split(request, " | ")
		method, target, headers := "GET", parts[0], parts[1:]
		if !strings.HasPrefix(target, "/") {
			method, target, _ = strings.Cut(target, " ")
		}

		now = now.Add(time.Second)
		g.ask(t, method, target, append(headers, "User-Agent: "+agent)...)

		e, got := g.recorder.take()[0], ""
		if e.Uncounted == "" {
			got = cmp.Or(e.Version, "-") + " " + cmp.Or(e.Platform, "-") + " " + cmp.Or(e.Arch, "-")
		}
		if got != want {
			t.Errorf("%s: %s: got %q, uncounted %q; want %q", agent, request, got, e.Uncounted, want)
		}
	}
}
