package variables

import (
	"strings"
	"testing"
)

// isArtifact reports whether a chosen name counts for every client.
func isArtifact(path, version, packageName string, lookedUp bool) bool {
	_, audience := ClassifyChosen(File{Path: path, Version: version, Package: packageName, LookedUp: lookedUp})
	return audience == Everyone
}

func TestWhichChosenNamesCountForEveryone(t *testing.T) {
	for want, paths := range map[bool]string{
		true: `/install.sh /rocket.dmg /Rocket-Setup.exe /rocket /rocket-cli /rocket-linux-amd64 /bin/linux/amd64/kubectl /v1.30.1/kubectl /rocket-x86_64
			/1.2.0/data.json /dl/rocket-1.2 /rocket.deb /countries.db /nightly/rocket.tar.gz /rocket-2.4.min.js /Rocket /rocket.gz /rocket.jar /content/rocket.zip
			/.cache/rocket.zip /content-api-1.2.jar /0123456789abcdef0123456789abcdef01234567.tar.gz /1.2/manifest.yaml /1.2/latest-prices.json
			/01234567-89ab-cdef-0123-456789abcdef.bin`,
		false: `/ /2.4/docs.html /rocket.min.js /docs/ /1.2/ /index.html /wp-login.php /.env /.git/config /.env.zip /.vscode/sftp.sh /xmlrpc.php /admin /beta.yml /beta-mac.yml /latest.json /releases.win.json
			/feed.atom /appcast.xml /artifacthub-repo.yml /media.1/media /stable.txt /js/all /server-status /login /backend
			/acme-archive-keyring.gpg /acme.repo /acme.list /9.4/mirrorlist /RPM-GPG-KEY-acme /icons/rocket.png /style.css /fdroid/repo/entry.jar /fdroid/repo/index-v1.jar /p2/content.jar /p2/artifacts.xml.xz /p2/p2.index /openwrt/packages.adb /run_exports.json.zst
			/repo/objects/ab/0123456789abcdef0123456789abcdef0123456789abcdef.filez /shards/0123456789abcdef0123456789abcdef.msgpack.zst /setup.application
			/1.2/latest.json /1.2/beta-mac.yml /1.2/releases.win-x64.json /1.2/dist-manifest.json /1.2/latest-linux-64.yml /rock /wasi/docs`,
	} {
		for path := range strings.FieldsSeq(paths) {
			if got := isArtifact(path, "", "rocket-cli", false); got != want {
				t.Errorf("%s: got %v, want %v", path, got, want)
			}
		}
	}
	if !isArtifact("/dl/8/tool", "8", "rocket", false) || isArtifact("/latest.json", "1.1", "rocket", false) || isArtifact("/wp-admin/setup.php", "wp-admin", "rocket", false) {
		t.Error("only a version in the path makes a file an artifact")
	}
	if isArtifact("/rocket", "", "rocket", true) || isArtifact("/rocket/1.2.0.json", "", "rocket", true) || !isArtifact("/rocket-1.2.0.tgz", "", "rocket", true) {
		t.Error("who asks for data gets an archive only from its own address")
	}
	for path, want := range map[string]bool{"/1.2/rocket-linux-amd64": true, "/1.2/rocket-linux": false, "/1.2/rocket-amd64": false, "/1.2/linux-amd64": false, "/rocket-linux-amd64": false} {
		if got := isArtifact(path, "", "rocket", true); got != want {
			t.Errorf("%s as data: got %v, want %v", path, got, want)
		}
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
