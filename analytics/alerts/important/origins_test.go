package important

import "testing"

func TestOriginOfAURL(t *testing.T) {
	for url, want := range map[string]string{
		"https://dl.acme.org/rocket/1.2/linux.tgz?token=x":                       "dl.acme.org",
		"https://kim:secret@dl.acme.org:8443/{version}":                          "dl.acme.org:8443",
		"https://www.github.com/Acme/Rocket/releases/download/v1.2/a.tgz":        "github.com/acme/rocket",
		"https://github.com/acme/*":                                              "github.com/acme/*",
		"https://github.com/acme/rocket/../%2E%2E/other/rocket/archive/1.zip":    "github.com/other/rocket",
		"https://raw.githubusercontent.com/acme/rocket/v1.2/install.sh":          "raw.githubusercontent.com/acme/rocket",
		"https://gitlab.com/acme/tools/rocket/-/releases/v1.2/downloads/a.tgz":   "gitlab.com/acme/tools/rocket",
		"https://git.acme.org/api/v4/projects/17/packages/generic/r/1.2/a.tgz":   "git.acme.org/api/v4/projects/17",
		"https://git.acme.org/acme/rocket/releases/download/v{version}/{file}":   "git.acme.org/acme/rocket",
		"https://downloads.sourceforge.net/project/rocket/1.2/rocket-1.2.tar.gz": "downloads.sourceforge.net/project/rocket",
		"https://downloads.sourceforge.net/rocket/rocket-1.2.tgz":                "downloads.sourceforge.net/rocket",
		"https://dl.acme.org/rocket/1.2/archive/a.tgz":                           "dl.acme.org/rocket",
		"https://gitlab.com/-/project/17/uploads/ab12/a.tgz":                     "gitlab.com/-/project/17",
		"https://cr.example/v2/acme/rocket/blobs/sha256:12":                      "cr.example/v2/acme/rocket",
		"https://repo.example/maven2/org/acme/rocket/1.2/rocket-1.2.jar":         "repo.example/maven2/org/acme/rocket",
		"https://cdn.jsdelivr.net/npm/@acme/rocket@1.2/a.js":                     "cdn.jsdelivr.net/npm/@acme/rocket",
		"https://git.acme.org/acme/v2ray/archive/v1.2.zip":                       "git.acme.org/acme/v2ray",
		"https://dl.acme.org/1.2/amd64/raw/disk.xz":                              "dl.acme.org",
		"https://sourceforge.net/p/rocket/code/a.tgz":                            "sourceforge.net/p/rocket",
		"https://api.bitbucket.org/2.0/repositories/acme/rocket/downloads/a":     "api.bitbucket.org/acme/rocket",
	} {
		if got := originOfURL(url); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}
