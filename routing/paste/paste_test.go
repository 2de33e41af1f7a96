package paste

import (
	"errors"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// summarize returns a package in one line.
func summarize(f *Found) string {
	p := f.Package
	s := string(p.Type) + " " + p.Name
	switch {
	case p.Image != nil:
		s += " " + p.Image.Registry + " " + p.Image.Repository
	case p.Index != nil:
		s += " " + p.Index.Project + " " + p.Index.RepositoryURL
	}
	for _, r := range p.Routes {
		s += " " + r.IncomingPath + " " + *r.OutgoingURL
	}
	if f.Sample != "" {
		s += " ~" + f.Sample
	}
	return s
}

func TestReadCommandsAndURLs(t *testing.T) {
	const release = "https://github.com/acme/rocket/releases/download/v1.2.0/rocket-1.2.0-linux-amd64.tar.gz"
	const published = "file rocket /dl/{version}/{platform}.tar.gz https://github.com/acme/rocket/releases/download/v{version}/rocket-{version}-{platform}.tar.gz ~/dl/1.2.0/linux-amd64.tar.gz"
	for text, want := range map[string]string{
		"docker pull acme/rocket":                                    "docker acme/rocket docker.io acme/rocket",
		"$ sudo docker pull ghcr.io/acme/rocket:1.2":                 "docker acme/rocket ghcr.io acme/rocket ~1.2",
		"docker run --rm -it -p 80:80 -e A=b ghcr.io/acme/rocket sh": "docker acme/rocket ghcr.io acme/rocket",
		"docker run \\\n  --name x \\\n  quay.io/acme/rocket:latest": "docker acme/rocket quay.io acme/rocket ~latest",
		"podman pull docker://quay.io/acme/rocket":                   "docker acme/rocket quay.io acme/rocket",
		"FROM ghcr.io/acme/rocket:1 AS build":                        "docker acme/rocket ghcr.io acme/rocket ~1",
		"image: ghcr.io/acme/rocket:1":                               "docker acme/rocket ghcr.io acme/rocket ~1",
		"ghcr.io/acme/rocket":                                        "docker acme/rocket ghcr.io acme/rocket",
		"https://hub.docker.com/r/acme/rocket":                       "docker acme/rocket docker.io acme/rocket",
		"https://github.com/Acme/rocket/pkgs/container/rocket":       "docker acme/rocket ghcr.io acme/rocket",
		"helm install r oci://ghcr.io/acme/charts/app --version 1.2": "docker acme/charts/app ghcr.io acme/charts/app ~1.2",
		"helm repo add acme https://charts.acme.org/stable/":         "file stable /stable/* https://charts.acme.org/stable/* ~/stable/index.yaml",
		"https://github.com/Acme/Rocket":                             "file rocket /rocket/{version}/{file} https://github.com/Acme/Rocket/releases/download/{version}/{file}",
		"https://github.com/acme/rocket/releases/tag/v1":             "file rocket /rocket/{version}/{file} https://github.com/acme/rocket/releases/download/{version}/{file}",
		"pip install rocket":                                         "python rocket rocket https://pypi.org/simple/",
		"python3 -m pip install -U 'Rocket_Skates[fast]>=1.2'":       "python Rocket_Skates rocket-skates https://pypi.org/simple/",
		"pip install --extra-index-url https://py.acme.org/x rocket": "python rocket rocket https://py.acme.org/x/",
		"uv pip install rocket==1.0":                                 "python rocket rocket https://pypi.org/simple/",
		"uv add rocket":                                              "python rocket rocket https://pypi.org/simple/",
		"https://pypi.org/project/rocket/":                           "python rocket rocket https://pypi.org/simple/",
		"npm install --save-dev @acme/sdk@^1.2":                      "npm @acme/sdk",
		"yarn global add rocket":                                     "npm rocket",
		"npx rocket@latest":                                          "npm rocket",
		"https://www.npmjs.com/package/@acme/sdk":                    "npm @acme/sdk",
		"cabal install acme-hs-1.2":                                  "hackage acme-hs",
		"https://hackage.haskell.org/package/acme-hs":                "hackage acme-hs",
		release:                published,
		"curl -fLO " + release: published,
		"wget -q -O x " + release + " && tar xf x":                    published,
		"cd /tmp && curl -sSL '" + release + "' | tar xz":             published,
		"curl -LO https://dl.acme.org/${VERSION}/rocket_$(uname).tgz": "file rocket /dl/{version}/rocket.tgz https://dl.acme.org/{version}/rocket_.tgz",
		"curl https://acme.org/install.sh | sh":                       "file install /install.sh https://acme.org/install.sh ~/install.sh",
		"https://dl.acme.org/rocket-x86_64-unknown-linux-musl.zip":    "file rocket /dl/{platform}.zip https://dl.acme.org/rocket-{platform}.zip ~/dl/x86_64-unknown-linux-musl.zip",
		"https://dl.acme.org/2.0.0-rc.1/rocket.deb?raw=1":             "file rocket /dl/{version}/rocket.deb https://dl.acme.org/{version}/rocket.deb?raw=1 ~/dl/2.0.0-rc.1/rocket.deb",
	} {
		f, err := Read(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if got := summarize(f); got != want {
			t.Errorf("%q:\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestReadErrors(t *testing.T) {
	for text, part := range map[string]string{
		"":                                    "Paste a command",
		"go install github.com/acme/x@latest": "not supported",
		"https://github.com/acme":             "That is a web page",
		"helm install rocket acme/rocket":     "helm repo add",
		"pip install -r requirements.txt":     "names no project",
		"Get It Here!":                        "Choose a type",
		strings.Repeat("x", MaxText+1):        "too long",
	} {
		if _, err := Read(text); !errors.Is(err, ErrUnread) || !strings.Contains(err.Error(), part) {
			t.Errorf("%.60q: %v, want …%s…", text, err, part)
		}
	}
}

// FuzzRead checks what the form relies on: the package is complete, and its routes and samples are
// valid.
func FuzzRead(f *testing.F) {
	for _, s := range []string{
		"docker pull acme/rocket:1", "pip install x", "https://a.example/v1.2.0/x-1.2.0-linux-amd64.tgz", "curl -o x \"https://a.example/$V/{y}\"",
		"helm repo add a https://b.example", "https://x.example/%7Bversion%7D/1.2", "npx @a/b@1", "x\\", "$(", "https://a.example",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		found, err := Read(text)
		if (found == nil) == (err == nil) {
			t.Fatalf("%v, %v", found, err)
		}
		if err != nil {
			return
		}
		if p := found.Package; p.Type == "" || (p.Type == catalog.File) != (len(p.Routes) > 0) {
			t.Fatalf("%+v", p)
		}
		for _, form := range found.Forms {
			if !strings.HasPrefix(form.Route.IncomingPath, "/") || form.Route.OutgoingURL == nil || strings.Contains(form.Sample, "{") {
				t.Fatalf("%+v", form)
			}
		}
	})
}
