package variables

import "testing"

// isArtifact reports whether a chosen name counts for every client.
func isArtifact(path, version, packageName string, lookedUp bool) bool {
	_, audience := ClassifyChosen(File{Path: path, Version: version, Package: packageName, LookedUp: lookedUp})
	return audience == Everyone
}

func TestWhichChosenNamesCountForEveryone(t *testing.T) {
	tests := []struct {
		name, path string
		want       bool
	}{
		{"install script", "/install.sh", true},
		{"disk image", "/rocket.dmg", true},
		{"Windows installer", "/Rocket-Setup.exe", true},
		{"first word of the package's name", "/rocket", true},
		{"package's name", "/rocket-cli", true},
		{"program with a platform", "/rocket-linux-amd64", true},
		{"program in a platform's folder", "/bin/linux/amd64/kubectl", true},
		{"program in a version's folder", "/v1.30.1/kubectl", true},
		{"program with an architecture", "/rocket-x86_64", true},
		{"data in a version's folder", "/1.2.0/data.json", true},
		{"program with a version", "/dl/rocket-1.2", true},
		{"Debian package", "/rocket.deb", true},
		{"database", "/countries.db", true},
		{"nightly archive", "/nightly/rocket.tar.gz", true},
		{"script with a version", "/rocket-2.4.min.js", true},
		{"capitalized program", "/Rocket", true},
		{"compressed program", "/rocket.gz", true},
		{"Java archive", "/rocket.jar", true},
		{"archive in a folder named like an index", "/content/rocket.zip", true},
		{"archive in a hidden folder", "/.cache/rocket.zip", true},
		{"archive that begins like an index", "/content-api-1.2.jar", true},
		{"archive named after a commit", "/0123456789abcdef0123456789abcdef01234567.tar.gz", true},
		{"manifest in a version's folder", "/1.2/manifest.yaml", true},
		{"data that begins like a channel file", "/1.2/latest-prices.json", true},
		{"binary named by a UUID", "/01234567-89ab-cdef-0123-456789abcdef.bin", true},

		{"root", "/", false},
		{"page in a version's folder", "/2.4/docs.html", false},
		{"script without a version", "/rocket.min.js", false},
		{"folder", "/docs/", false},
		{"version's folder", "/1.2/", false},
		{"index page", "/index.html", false},
		{"probe for WordPress", "/wp-login.php", false},
		{"hidden file", "/.env", false},
		{"probe for a Git repository", "/.git/config", false},
		{"hidden archive", "/.env.zip", false},
		{"probe for an editor's settings", "/.vscode/sftp.sh", false},
		{"PHP script", "/xmlrpc.php", false},
		{"admin page", "/admin", false},
		{"channel file", "/beta.yml", false},
		{"channel file of a platform", "/beta-mac.yml", false},
		{"pointer to the latest release", "/latest.json", false},
		{"list of releases", "/releases.win.json", false},
		{"Atom feed", "/feed.atom", false},
		{"Sparkle feed", "/appcast.xml", false},
		{"Artifact Hub metadata", "/artifacthub-repo.yml", false},
		{"zypper media file", "/media.1/media", false},
		{"pointer to the stable release", "/stable.txt", false},
		{"script bundle", "/js/all", false},
		{"status page", "/server-status", false},
		{"login page", "/login", false},
		{"unrelated word", "/backend", false},
		{"apt keyring", "/acme-archive-keyring.gpg", false},
		{"rpm repository file", "/acme.repo", false},
		{"apt source list", "/acme.list", false},
		{"mirror list", "/9.4/mirrorlist", false},
		{"rpm key", "/RPM-GPG-KEY-acme", false},
		{"icon", "/icons/rocket.png", false},
		{"style sheet", "/style.css", false},
		{"F-Droid entry", "/fdroid/repo/entry.jar", false},
		{"F-Droid index", "/fdroid/repo/index-v1.jar", false},
		{"p2 content", "/p2/content.jar", false},
		{"p2 artifacts", "/p2/artifacts.xml.xz", false},
		{"p2 index", "/p2/p2.index", false},
		{"OpenWrt index", "/openwrt/packages.adb", false},
		{"conda metadata", "/run_exports.json.zst", false},
		{"OSTree object", "/repo/objects/ab/0123456789abcdef0123456789abcdef0123456789abcdef.filez", false},
		{"conda shard", "/shards/0123456789abcdef0123456789abcdef.msgpack.zst", false},
		{"ClickOnce manifest", "/setup.application", false},
		{"pointer in a version's folder", "/1.2/latest.json", false},
		{"channel file in a version's folder", "/1.2/beta-mac.yml", false},
		{"list of releases in a version's folder", "/1.2/releases.win-x64.json", false},
		{"dist manifest", "/1.2/dist-manifest.json", false},
		{"channel file with an architecture", "/1.2/latest-linux-64.yml", false},
		{"part of the package's first word", "/rock", false},
		{"docs in a platform's folder", "/wasi/docs", false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := isArtifact(tt.path, "", "rocket-cli", false); got != tt.want {
				t.Errorf("%s: got %v, want %v", tt.path, got, tt.want)
			}
		})
	}
}

func TestOnlyAVersionInThePathMakesAFileAnArtifact(t *testing.T) {
	tests := []struct {
		name, path, version string
		want                bool
	}{
		{name: "version in the path", path: "/dl/8/tool", version: "8", want: true},
		{name: "version from elsewhere", path: "/latest.json", version: "1.1", want: false},
		{name: "word in place of a version", path: "/wp-admin/setup.php", version: "wp-admin", want: false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := isArtifact(tt.path, tt.version, "rocket", false); got != tt.want {
				t.Errorf("%s: got %v, want %v", tt.path, got, tt.want)
			}
		})
	}
}

func TestWhichChosenNamesCountWhenLookedUp(t *testing.T) {
	tests := []struct {
		name, path string
		want       bool
	}{
		{"package's name", "/rocket", false},
		{"metadata of a version", "/rocket/1.2.0.json", false},
		{"archive", "/rocket-1.2.0.tgz", true},
		{"program with a version and a platform", "/1.2/rocket-linux-amd64", true},
		{"no architecture", "/1.2/rocket-linux", false},
		{"no operating system", "/1.2/rocket-amd64", false},
		{"no program name", "/1.2/linux-amd64", false},
		{"no version", "/rocket-linux-amd64", false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := isArtifact(tt.path, "", "rocket", true); got != tt.want {
				t.Errorf("%s: got %v, want %v", tt.path, got, tt.want)
			}
		})
	}
}

func TestADateIsTheVersionOfAnArchiveThatHasNoOther(t *testing.T) {
	for path, want := range map[string]string{
		"/maps-20240229.tar.xz": "20240229", "/firmware_v2024031502.zip": "2024031502", "/1.4/maps-20240229.zip": "1.4",
		"/maps-20241399.zip": "", "/notes-20240229.txt": "",
	} {
		if got := shapeOf(path).version; got != want {
			t.Errorf("%s has the version %q, want %q", path, got, want)
		}
	}
}
