package event

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSetCountable(t *testing.T) {
	request := func(method string, headers ...string) *http.Request {
		r := &http.Request{Method: method, Header: http.Header{}}
		for i := 0; i < len(headers); i += 2 {
			r.Header.Add(headers[i], headers[i+1])
		}
		return r
	}
	get, yes, no := request("GET"), true, false
	file := Event{Type: BinaryDownload}
	for name, tt := range map[string]struct {
		event   Event
		request *http.Request
		want    string
		counts  *bool
		earlier string
	}{
		"a download":                                 {event: file, request: get, want: ""},
		"an imported download":                       {event: file, request: nil, want: ""},
		"an imported crate":                          {event: Event{Type: BinaryDownload, Client: "cargo"}, want: ""},
		"an imported index of crates":                {event: Event{Type: BinaryDownload, Client: "cargo", Path: "/config.json"}, want: Index},
		"a pull":                                     {event: Event{Type: ManifestFetch}, request: get, want: ""},
		"a verifier of signatures":                   {event: Event{Type: ManifestFetch, Client: "cosign"}, request: get, want: Inspection},
		"an update watcher":                          {event: Event{Type: ManifestFetch, Client: "Tag-Watcher"}, request: get, want: Inspection},
		"a file for an update watcher":               {event: Event{Type: BinaryDownload, Client: "Renovate"}, request: get, want: ""},
		"a failed download":                          {event: Event{Type: BinaryDownload}, earlier: Failed, request: get, counts: &yes, want: Failed},
		"an update check":                            {event: Event{Type: UpdateCheck}, request: get, want: Update},
		"an update check opened in a browser":        {event: Event{Type: UpdateCheck}, request: request("GET", "Sec-Fetch-Mode", "navigate"), want: Visit},
		"an appcast":                                 {event: Event{Type: BinaryDownload, Path: "/feed.json", UserAgent: "Rocket/1 Sparkle/2"}, want: Index},
		"a layer":                                    {event: Event{Type: BlobFetch}, request: get, want: Blob},
		"an imported file check":                     {event: Event{Type: FileCheck}, request: nil, want: Check},
		"an imported layer":                          {event: Event{Type: BlobFetch}, request: nil, want: Blob},
		"an index page":                              {event: Event{Type: IndexFetch}, request: get, want: Index},
		"HEAD":                                       {event: file, request: request("HEAD"), want: Head},
		"HEAD of an index page":                      {event: Event{Type: IndexFetch}, request: request("HEAD"), want: Index},
		"a redirected POST":                          {event: file, request: request("POST"), want: Method},
		"a collected event":                          {event: Event{Type: Custom}, request: request("POST"), want: ""},
		"an installation":                            {event: Event{Type: PackageInstall}, request: request("POST"), want: ""},
		"a bot":                                      {event: Event{Type: BinaryDownload, Bot: true}, request: get, want: Bot},
		"the whole file as a range":                  {event: file, request: request("GET", "Range", "bytes=0-"), want: ""},
		"the first part":                             {event: file, request: request("GET", "Range", "bytes=0-1048575"), want: ""},
		"a later part":                               {event: file, request: request("GET", "Range", "bytes=1048576-2097151"), want: Range},
		"the rest of a broken download":              {event: file, request: request("GET", "Range", "bytes=500-"), want: Range},
		"the end, where archives have their index":   {event: file, request: request("GET", "Range", "bytes=-65536"), want: Range},
		"the first byte only":                        {event: file, request: request("GET", "Range", "bytes=0-0"), want: Range},
		"the beginning of a wheel, for its metadata": {event: file, request: request("GET", "Range", "bytes=0-16383"), want: Range},
		"several ranges":                             {event: file, request: request("GET", "Range", "bytes=0-99, 50000-50099"), want: Range},
		"a range in another unit":                    {event: file, request: request("GET", "Range", "lines=5-"), want: ""},
		"a copy that is checked by its ETag":         {event: file, request: request("GET", "If-None-Match", `"1"`), want: Conditional},
		"a cached copy, checked by date":             {event: file, request: request("GET", "If-Modified-Since", "Sun, 01 Nov 2026 00:00:00 GMT"), want: Conditional},
		"a changed manifest from the gateway":        {event: Event{Type: ManifestFetch, Reference: "1.2", Status: 200}, request: request("GET", "If-None-Match", `"1"`), want: ""},
		"a Chrome prefetch":                          {event: file, request: request("GET", "Sec-Purpose", "prefetch"), want: Prefetch},
		"a Chrome prerender":                         {event: Event{Type: PixelFetch}, request: request("GET", "Sec-Purpose", "prefetch;prerender"), want: Prefetch},
		"a prefetch by older browsers":               {event: file, request: request("GET", "Purpose", "prefetch"), want: Prefetch},
		"a prerender":                                {event: file, request: request("GET", "X-Moz", "Prerender"), want: Prefetch},
		"a preview by Safari":                        {event: file, request: request("GET", "X-Purpose", "preview"), want: Prefetch},
		"another purpose":                            {event: file, request: request("GET", "Purpose", "download")},
		"a range of a pixel":                         {event: Event{Type: PixelFetch}, request: request("GET", "Range", "bytes=5-", "If-None-Match", `"1"`)},
		"an unchanged manifest":                      {event: Event{Type: ManifestFetch, Status: 304}, request: request("GET", "If-None-Match", `"1"`), want: Conditional},
		"the smallest first part":                    {event: file, request: request("GET", "Range", "bytes=0-16384")},
		"a download opened in a browser":             {event: file, request: request("GET", "Sec-Fetch-Mode", "navigate")},
		"a link check by Office":                     {event: Event{Type: BinaryDownload, Path: "/rocket.zip", UserAgent: "Microsoft Office Word 2014"}, request: get, want: Bot},
		"an e-mail opened in Outlook":                {event: Event{Type: PixelFetch, UserAgent: "Mozilla/4.0 (compatible; ms-office; MSOffice 16)"}, request: get},
		"a checksum":                                 {event: Event{Type: BinaryDownload, Path: "/rocket-1.2.tgz.sha256"}, request: get, want: Companion},
		"a pacman database":                          {event: Event{Type: BinaryDownload, Path: "/arch/acme.db", Client: "pacman"}, request: get, want: Index},
		"a checksum counted by its route":            {event: Event{Type: BinaryDownload, Path: "/rocket-1.2.tgz.sha256"}, request: get, counts: &yes},
		"a range counted by its route":               {event: file, request: request("GET", "Range", "bytes=500-"), counts: &yes, want: Range},
		"a file not counted by its route":            {event: file, request: get, counts: &no, want: Route},
		"a signature of an image":                    {event: Event{Type: ManifestFetch, Reference: "sha256-" + strings.Repeat("a", 64) + ".sig"}, request: get, want: Companion},
		"a manifest attached to an image":            {event: Event{Type: ManifestFetch, Reference: "sha256:1"}, earlier: Companion, request: get, want: Companion},
		"HEAD of a manifest attached to an image":    {event: Event{Type: ManifestFetch, Reference: "sha256:1"}, earlier: Companion, request: request("HEAD"), want: Head},
		"a bot requesting a Debian Release file":     {event: Event{Type: BinaryDownload, Path: "/deb/dists/stable/Release", Bot: true}, request: get, want: Index},
	} {
		e := tt.event
		e.SetCountable(tt.request, tt.counts, tt.earlier)
		countable := tt.want == "" || tt.want == Bot
		assert.Equal(t, tt.want, e.Uncounted, "%s: Uncounted", name)
		assert.Equal(t, countable, e.Countable, "%s: Countable", name)
	}
}

func TestFileAndImageReasons(t *testing.T) {
	const hex = "7173b809ca12ec5dee4506cd86be934c4596dd234ee82c0662eac04a8c2c71dc"
	for reason, paths := range map[string]string{
		"": `/dl/1.2/linux.tgz /rocket /rocket-1.2.0.tar.gz /rocket_1.2.0_amd64.deb /rpm/rocket-1.2.0-1.x86_64.rpm /charts/rocket-1.2.0.tgz
			/notes.txt /1.2.txt /stable-rocket.txt /latest /data/countries.db /Packages/rocket.exe /PackagesManager.dmg /install.sh /Release-notes.pdf
			/checksummer-1.0.zip /Microsoft.VisualStudio.Services.VSIXPackage /release/1.2 /
			/acme.example/rocket/@v/v1.2.0.zip /data/rocket.files /files/packages.json.zip
			/sha256sum-1.0.tar.gz /rocket.pem /rocket.bundle /data/index.json /data-sources.jar /rocket-1.2.0-all.jar /rocket-pandoc.jar
			/dists/stable/pool/main/rocket_1.2.0-1_amd64.deb /dists/1.2/linux.tgz /dists/install.sh /dists/1.2/rocket-linux-amd64 /by-hash/ab12/rocket.zip
			/repodata/rocket-1.2-1.x86_64.rpm /.well-known/rocket.tgz /Release.tar.gz /Sources.tar.gz /providers/rocket/download/linux/amd64.zip
			/sha256sum-linux-amd64 /md5.js /sbom-tool-linux-x64 /1.2/sbom-operator.yaml /ca.cert /checksums-1.0.tgz /rocket.AppImage.zsync /possum.txt
			/Index.pdf /app-icons.tar.gz /p2/rocket /v3/rocket.json /providers/a/b/rocket /Microsoft.VisualStudio.Setup.exe /albums-rocket /possums-rocket /checksummer.txt`,
		Index: `/deb/dists/stable/InRelease /deb/dists/stable/main/binary-amd64/Packages.gz /deb/dists/stable/main/i18n/Translation-en.xz
			/deb/dists/stable/main/binary-all/by-hash/SHA256/` + hex + ` /flat/Packages /flat/Packages.lz4 /flat/Release.gpg
			/flat/by-hash/SHA256/` + hex + ` /composer/packages.json /acme.example/rocket/@v/list /acme.example/rocket/@v/v1.2.0.mod /acme.example/rocket/@latest /rpm/repodata/repomd.xml
			/rpm/repodata/` + hex + `-primary.xml.gz /alpine/v3.22/main/x86_64/APKINDEX.tar.gz /arch/x86_64/acme.db /arch/x86_64/acme.files /arch/x86_64/acme.db.tar.zst
			/arch/x86_64/acme.files.tar.gz /charts/index.yaml /maven/org/acme/rocket/maven-metadata.xml /gems/specs.4.8.gz /updates/latest-mac.yml
			/gems/quick/Marshal.4.8/rocket-1.2.0.gemspec.rz /composer/p2/acme/rocket~dev.json /nuget/v3/index.json /nuget/v3-flatcontainer/rocket/index.json
			/cran/src/contrib/PACKAGES.gz /cran/src/contrib/PACKAGES.rds /freebsd/packagesite.pkg /void/x86_64-repodata /conda/noarch/repodata_shards.msgpack.zst
			/dists/stable/main/dep11/icons-64x64.tar.gz /dists/stable/main/Contents-amd64.gz /dists/stable/main/binary-amd64/Packages.diff/T-2026-01-01-0200.15.gz
			/nuget/Packages(Id=1) /nuget/FindPackagesById() /repodata/appdata-icons.tar.gz /v1/providers/acme/rocket/1.2.0/download/linux/amd64 /v1/providers/acme/linux/versions
			/RELEASES-arm64 /acme.asc /acme-archive-keyring.gpg /cosign.pub /1.30/Release.key /RPM-GPG-KEY-acme /linux/gpg
			/stable.txt /release/latest-1.30.txt /1.2/VERSION.txt /dist/channel-rocket-stable.toml`,
		Companion: `/rocket-1.2.tgz.asc /rocket-1.2.tgz.sig /rocket-1.2.0.tgz.prov /rocket-1.2.tgz.sha256 /rocket.sha512 /SHA256SUMS /SHA256SUMS.txt /rocket_1.2_checksums.txt
			/sha256sum.txt /Microsoft.VisualStudio.Code.Manifest /rocket-1.2.spdx.json /rocket-1.2.intoto.jsonl /favicon.ico /robots.txt /.well-known/security.txt /a%2Bb-1.0.tgz%2Easc
			/SHA256SUMS.asc /SHA256SUMS.gpg /SHASUMS256.txt /rocket.tgz.SHA256 /rocket.tgz.sha256.txt /rocket.tar.xz.DIGESTS /rocket.tgz.b2sum /sha256.sum
			/checksums.txt.pem /rocket.tgz.cosign.bundle /sbom.json /rocket-1.2.0.pom /rocket-1.2.0.module /rocket.nuspec /rocket.iso.meta4
			/rocket.tgz.cert /rocket-linux-amd64.pem /sha256.txt /checksums.json /checksums-linux.txt /SHA512SUMS-1.2 /B3SUMS /hashes.yml /rocket.zip.json
			/Rocket-39-x86_64-CHECKSUM /rocket.md5 /rocket.sigstore.json /rocket.sbom /rocket-1.2-provenance.json /rocket.exe.signature
			/rocket-1.2.0-sources.jar /rocket-1.2.0-test-sources.jar /rocket-1.2.0-javadoc.jar /rocket-1.2-SNAPSHOT-groovydoc.jar`,
	} {
		for path := range strings.FieldsSeq(paths) {
			if got := FileReason(path, ""); got != reason {
				t.Errorf("%s: got %q, want %q", path, got, reason)
			}
		}
	}
	for reason, tags := range map[string]string{
		"":        "latest 1.2 sha256-short sha256:" + hex + " sha256-" + strings.Repeat("x", 64),
		Companion: "sha256-" + hex + " sha256-" + hex + ".sig sha256-" + hex + ".att sha256-" + hex + ".sbom",
	} {
		for tag := range strings.FieldsSeq(tags) {
			if got := imageReason(tag); got != reason {
				t.Errorf("tag %s: got %q, want %q", tag, got, reason)
			}
		}
	}
}

func TestClientsDecideAboutAmbiguousFiles(t *testing.T) {
	for _, tt := range []struct{ client, path, want string }{
		{"apt", "/anything", Index},
		{"apt", "/rocket.deb", ""},
		{"cargo", "/ro/ck/rocket", Index},
		{"cargo", "/rocket/1.2.0", ""},
		{"cargo", "/rocket/1.2.0/download", ""},
		{"p2", "/plugins/rocket.jar", Companion},
		{"p2", "/features/rocket.jar", ""},
		{"Maven", "/plugins/rocket.jar", ""},
		{"winget", "/manifests/r/rocket/ab12", Index},
		{"winget", "/rocket/ab12", ""},
		{"winget", "/packages/rocket/versionData.mszyml", Index},
		{"Scoop", "/rocket.json", Index},
		{"Scoop", "/rocket", ""},
	} {
		if got := FileReason(tt.path, tt.client); got != tt.want {
			t.Errorf("%s for %s: got %q, want %q", tt.path, tt.client, got, tt.want)
		}
	}
}

func TestKnownType(t *testing.T) {
	for name, want := range map[string]string{" Pull": ManifestFetch, "Manifest_Fetch": ManifestFetch, "pixel fetch": PixelFetch, "Sign Up": "Sign Up"} {
		if got := KnownType(name); got != want {
			t.Errorf("KnownType(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestChecksumsAsPeopleNameThem(t *testing.T) {
	for name := range strings.FieldsSeq("SHA2-256SUMS SHA2-512SUMS.sig SHA3-256SUMS SHA-256SUMS.txt sha_512sums SHA256SUMS_linux SUMS rocket.tgz.sha " +
		"rocket.tgz.sha-256 rocket.sha2 rocket.sfv checksums_hashes_order rocketchecksums.txt rocket.cksum") {
		assert.Equal(t, Companion, FileReason("/1.2/"+name, "curl"), name)
	}
	for name := range strings.FieldsSeq("shadowsocks-linux rocket-sha-1a2b3c4.tgz rocket-git-sha sha256-tool.zip opossums checksums-1.2.tar.gz") {
		assert.Empty(t, FileReason("/1.2/"+name, "curl"), name)
	}
}
