package event

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// indexes are the names of files that list the packages of a repository: of apt (flat
// repositories), apk, Helm, Maven, RubyGems, conda, Nix, Composer, CRAN, FreeBSD, winget, electron-updater,
// Squirrel and Sparkle.
var indexes = []string{
	"InRelease", "Release", "Packages", "Sources", "APKINDEX.tar", "index.yaml", "maven-metadata.xml",
	"specs.4.8", "latest_specs.4.8", "prerelease_specs.4.8", "repodata.json", "current_repodata.json", "nix-cache-info", "packages.json",
	"repodata_shards.msgpack", "channeldata.json", "PACKAGES", "PACKAGES.rds", "source.msix", "source2.msix",
	"meta.conf", "meta.txz", "meta.pkg", "packagesite.txz", "packagesite.tzst", "packagesite.pkg", "data.pkg", "data.tzst",
	"latest.yml", "latest-mac.yml", "latest-linux.yml", "latest-linux-arm64.yml", "RELEASES", "appcast.xml",
}

// aptLists are the name prefixes of apt's index files below /dists/, apart from the files listed in [indexes].
var aptLists = []string{"Contents-", "Translation-", "Components-", "Commands-", "CID-Index-", "icons-", "Index"}

// packages are the suffixes, in lower case, of packages, installers and archives.
var packages = newSuffixes(
	".zip", ".7z", ".rar", ".tar", ".tgz", ".txz", ".tbz", ".tbz2", ".tzst", ".tar.gz", ".tar.xz", ".tar.bz2", ".tar.zst", ".tar.lz", ".tar.lz4",
	".deb", ".udeb", ".ddeb", ".rpm", ".drpm", ".apk", ".ipk", ".pkg", ".xbps", ".snap", ".flatpak", ".appimage",
	".exe", ".msi", ".msix", ".msixbundle", ".appx", ".dmg", ".ipa", ".iso", ".box",
	".whl", ".conda", ".gem", ".crate", ".jar", ".war", ".aar", ".nupkg", ".vsix", ".phar",
)

// IsPackage reports whether a lower-case file name has the extension of a package, installer or archive.
func IsPackage(name string) bool { return packages.end(name) }

// texts are the lower-case suffixes of text formats that are commonly used for listings and metadata.
var texts = newSuffixes(".txt", ".json", ".jsonl", ".xml", ".yml", ".yaml", ".toml", ".html", ".md")

// compressedSuffixes are the suffixes of compressed and signed indexes.
var compressedSuffixes = newSuffixes(".gz", ".xz", ".bz2", ".zst", ".lzma", ".lz4", ".gpg", ".asc")

// suffixes is a set of file name suffixes. It is indexed by their last byte for speed, because every download is checked.
type suffixes [256][]string

func newSuffixes(all ...string) *suffixes {
	e := new(suffixes)
	for _, ending := range all {
		last := ending[len(ending)-1]
		e[last] = append(e[last], ending)
	}
	return e
}

// end reports whether a name has one of the suffixes.
func (e *suffixes) end(name string) bool { return len(e.trim(name)) < len(name) }

// trim returns a name without the first matching suffix.
func (e *suffixes) trim(name string) string {
	if name != "" {
		for _, ending := range e[name[len(name)-1]] {
			if stem, ok := strings.CutSuffix(name, ending); ok {
				return stem
			}
		}
	}
	return name
}

// companions are the suffixes, in lower case, of signatures, checksums, attestations, bills of
// materials and other metadata that clients fetch together with a file.
var companions = newSuffixes(
	".sig", ".sign", ".prov", ".minisig", ".sigzip", ".p7s", ".att",
	".b3", ".sum", ".sums", ".sha", ".sha2", ".sfv", ".crc32", ".hash", ".hash.json", ".cdx.json", ".cdx.xml", "bom.json", ".blockmap", ".blockmap.zip", ".meta4", ".metalink",
	".dsc", ".debian.tar.xz", ".debian.tar.gz", // of a Debian source package, whose upstream archive counts
	".deploy",                                     // of a ClickOnce application, whose manifest counts
	".pom", ".module", ".nuspec", ".whl.metadata", // Maven, Gradle, NuGet and Python
)

// attached are the lower-case suffixes that may denote a download's signature or certificate, but may also denote a stand-alone
// file such as a key.
var attached = newSuffixes(".asc", ".gpg", ".bundle", ".crt", ".cer", ".cert", ".pem")

// pageFiles are files that browsers and crawlers request from every host.
var pageFiles = []string{"favicon.ico", "robots.txt", "sitemap.xml", "apple-touch-icon.png", "apple-touch-icon-precomposed.png"}

// FileReason returns [Index] or [Companion] if the file at an escaped path isn't an artifact, or else "". For an ambiguous file
// name, the result depends on client, the name of the client program, which may be empty.
func FileReason(escaped, client string) string {
	if escaped == "" {
		return "" // imported events may have no path
	}
	if strings.Contains(escaped, "%") {
		if plain, err := url.PathUnescape(escaped); err == nil {
			escaped = plain
		}
	}

	dir, name := path.Split(escaped)
	lower := strings.ToLower(name)
	isPackage := IsPackage(lower) // a package is an artifact in any folder

	switch {
	case isIndex(dir, name), !isPackage && inIndexFolder(dir, name):
		return Index
	case slices.Contains(pageFiles, name), isCompanion(lower), !isPackage && strings.HasPrefix(dir, "/.well-known/"):
		return Companion
	case client == "p2" && strings.HasSuffix(dir, "/plugins/"):
		return Companion // Eclipse fetches plug-ins as part of a feature, and only the feature counts
	case isPackage:
		return ""
	case onlyLooksUp(client, dir, lower), isKey(lower), isChannelFile(lower):
		return Index
	}
	return ""
}

// keys are the suffixes of public keys, in lower case.
var keys = newSuffixes(".asc", ".gpg", ".pgp", ".key", ".pub")

// isKey reports whether a lower-case file name denotes a public key, with which clients verify a repository or release.
func isKey(name string) bool {
	return keys.end(name) || name == "gpg" || name == "gpgkey" || strings.HasPrefix(name, "rpm-gpg-key")
}

// channels are the names of release channels.
var channels = []string{"stable", "latest", "current", "lts", "beta", "alpha", "rc", "edge", "nightly", "canary", "version"}

// IsChannel reports whether stem, a lower-case file name without its extension, names a release channel, such as stable-1.30.
func IsChannel(stem string) (named bool) {
	for word := range strings.FieldsFuncSeq(stem, func(r rune) bool { return r == '.' || r == '_' || r == '-' }) {
		isNumber := strings.Trim(word, "vx0123456789") == ""
		if !isNumber && !slices.Contains(channels, word) {
			return false
		}
		named = named || !isNumber
	}
	return named
}

// isChannelFile reports whether a lower-case name denotes a file that states a channel's newest version, such as stable.txt.
func isChannelFile(name string) bool {
	if stem, ok := strings.CutSuffix(name, ".txt"); ok {
		return IsChannel(stem)
	}
	return strings.HasPrefix(name, "channel-") && texts.end(name) // rustup's channel-rust-stable.toml
}

// isIndex reports whether a file has the name of an index.
func isIndex(dir, name string) bool {
	starts := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	ends := func(suffix string) bool { return strings.HasSuffix(name, suffix) }

	switch {
	case slices.Contains(indexes, compressedSuffixes.trim(name)), starts("RELEASES-"), ends(".appinstaller"):
		return true
	case ends(".narinfo"), ends(".gemspec.rz"), ends("-repodata"), name == "@latest": // Nix, RubyGems, xbps and Go
		return true
	case starts("Packages("), ends("()"): // queries of NuGet 2
		return true
	case strings.Contains(name, ".db.tar."), strings.Contains(name, ".files.tar."): // pacman
		return true
	case ends(".db") && pacmanArch(dir), ends(".files") && pacmanArch(dir):
		return true
	case slices.ContainsFunc(aptLists, starts) && strings.Contains(dir, "/dists/"):
		return true
	case ends("-icons.tar.gz") && strings.HasSuffix(dir, "/repodata/"):
		return true
	}
	return false
}

// inIndexFolder reports whether a file is in a folder where package repositories keep their indexes.
func inIndexFolder(dir, name string) bool {
	in := func(folder string) bool { return strings.Contains(dir, folder) }

	switch {
	case in("/by-hash/"), in("/dists/") && strings.HasSuffix(dir, ".diff/"), strings.HasSuffix(dir, "/repodata/"): // apt and dnf
		return true
	case in("/p2/") && strings.HasSuffix(name, ".json"), in("/v3") && name == "index.json": // Composer and NuGet
		return true
	case strings.HasSuffix(dir, "/@v/"), in("/sumdb/"): // Go
		return true
	case in("/providers/"): // Terraform: versions, and download/OS/ARCH
		return name == "versions" || strings.HasSuffix(path.Dir(dir[:len(dir)-1]), "/download")
	}
	return false
}

// spelledHash matches the name of a hash function with a separator in it, as in SHA2-256SUMS.
var spelledHash = regexp.MustCompile(`sha[23]?[-_](1|224|256|384|512)`)

// isCompanion reports whether a lower-case name denotes a file that accompanies a download, such as a signature or a checksum.
func isCompanion(name string) bool {
	if strings.Contains(name, "sha") && spelledHash.MatchString(name) {
		name = spelledHash.ReplaceAllString(name, "sha$1")
	}
	if companions.end(strings.TrimSuffix(name, ".txt")) {
		return true
	}
	if stem, ok := strings.CutSuffix(name, ".jar"); ok {
		return isSourceOrDocJar(stem)
	}
	if asset, ok := strings.CutPrefix(name, "microsoft.visualstudio."); ok && !IsPackage(name) {
		return asset != "services.vsixpackage" // the manifest, icon or signature of an extension
	}

	signed := attached.trim(name)
	if signed != name {
		// rocket-1.2.tgz.asc and rocket-linux-amd64.pem are signatures, and acme.asc is a key.
		return strings.Contains(signed, ".") || strings.HasSuffix(signed, "64") || isCompanion(signed)
	}

	stem := texts.trim(name)
	if stem == name {
		lastWord := name[strings.LastIndexAny(name, "._-")+1:] // rocket.sha256
		return describesFiles(lastWord) || isChecksumList(name)
	}

	if strings.HasSuffix(name, ".yaml") || strings.HasSuffix(name, ".yml") { // sbom-operator.yaml installs a program
		stem = stem[strings.LastIndexAny(stem, "_-")+1:]
	}
	for word := range strings.FieldsFuncSeq(stem, func(r rune) bool { return r == '.' || r == '_' || r == '-' }) {
		if describesFiles(word) {
			return true
		}
	}
	return IsPackage(stem) // rocket.tgz.json
}

// isSourceOrDocJar reports whether a JAR's name, without the suffix, is like rocket-1.2-sources or rocket-1.2-javadoc.
// IDEs fetch these with the library.
func isSourceOrDocJar(stem string) bool {
	before, classifier, found := strings.CutLast(stem, "-")
	followsVersion := found && strings.ContainsAny(before, "0123456789")
	return followsVersion && (classifier == "sources" || strings.HasSuffix(classifier, "doc"))
}

// isChecksumList reports whether a name, in lower case, is like sha256sums-linux.
func isChecksumList(name string) bool {
	first, _, _ := strings.Cut(name, "-")
	first, _, _ = strings.Cut(first, "_")
	return strings.HasSuffix(first, "sums") && describesFiles(first) && !IsPackage(name)
}

// describesFiles reports whether a word in lower case names a checksum, such as sha256, md5sums or
// shasums256, a signature or a bill of materials.
func describesFiles(word string) bool {
	if algorithm, rest, ok := strings.Cut(word, "sum"); ok && strings.Trim(rest, "s0123456789") == "" {
		switch algorithm {
		case "sha", "b2", "b3", "ck":
			return true
		}
		return strings.HasSuffix(algorithm, "check") || word == "sums" || describesFiles(algorithm)
	}
	switch strings.TrimSuffix(word, "s") {
	case "md5", "sha1", "sha224", "sha256", "sha384", "sha512", "sha3", "blake2", "blake2b", "blake3", "digest",
		"signature", "sigstore", "intoto", "provenance", "attestation", "sbom", "spdx", "cyclonedx":
		return true
	}
	return word == "hashes"
}

// onlyLooksUp reports whether the client is a package manager that fetches this file only to find packages. name is in lower
// case, and the caller has checked that it isn't a package.
func onlyLooksUp(client, dir, name string) bool {
	switch client {
	case "apt", "dnf", "yum", "zypper", "apk", "opkg", "pkg", "pacman", "Bundler", "RubyGems", "terraform", "opentofu", "p2":
		return true
	case "cargo": // addresses of crates may also end in a version or /download
		isCrateName := name != "download" && !strings.Contains(name, ".")
		return name == "config.json" || isCrateName
	case "winget":
		return strings.Contains(dir, "/manifests/") || strings.HasSuffix(name, ".mszyml")
	case "NuGet", "Chocolatey", "Scoop", "Composer", "vagrant", "rustup", "mise", "Sparkle": // their downloads may have any name
		return texts.end(name)
	}
	return false
}

// pacmanArch reports whether a folder is one of pacman's, which are named by architecture.
func pacmanArch(dir string) bool {
	return slices.Contains([]string{"x86_64", "aarch64", "armv7h", "any"}, path.Base(dir))
}
