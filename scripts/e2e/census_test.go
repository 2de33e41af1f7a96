package e2e

import (
	"crypto/sha256"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const censusCatalog = `
owner: acme
organizations: [{name: acme}]
packages:
  - id: files
    name: rocket
    type: file
    domains: [localhost]
    installer: true
    apt: true
    rpm: true
    routes:
      - {incoming_path: "/dl/{version}/{file}", outgoing_url: "%[1]s/acme/rocket/releases/download/v{version}/{file}"}
      - {incoming_path: /windows, outgoing_url: "%[1]s/acme/rocket/releases/download/latest/rocket-windows-amd64.exe"}
      - {incoming_path: "/repo/*", outgoing_url: "%[4]s/repo/*"}
  - {id: image, name: rocket-skates, type: docker, domains: [localhost], backend_registry: "%[2]s", repository_name: acme/rocket-skates, plain_http: true}
  - {id: python, name: boots, type: python, domains: [localhost], repository_url: "%[3]s/simple/", plain_http: true}
  - {id: npm, name: rocket-js, type: npm}
`

// census is a project that has published 1.1.0 and 1.2.0 on every channel.
type census struct {
	t       *testing.T
	node    *harness.Node
	session *harness.Session
	url     string // of the gateway
	rpmPath string // of the newest package in our repository
}

// censusUser is someone who downloads once, with the truth about that download.
type censusUser struct {
	name         string
	download     func()
	pkg, release string
	facts        string // what the requests tell, as [censusFacts] spells it
}

const censusFacts = `SELECT concat_ws(' ', version, platform, arch, variables['distro'], variables['distro_version'], sender) AS facts FROM downloads ORDER BY time`

func (c *census) users() []censusUser {
	const (
		curl = "curl/8.5.0"
		apt  = "Debian APT-HTTP/1.3 (2.6.1)"
		dnf  = "libdnf (AlmaLinux 9.4; generic; Linux.x86_64)"
		pip  = `pip/24.0 {"ci":%s,"cpu":"aarch64","python":%q,"system":{"name":"Linux"}}`
		here = " linux " + runtime.GOARCH
	)
	return []censusUser{
		{"a pinned file", c.get(curl, "/dl/1.1.0/rocket-linux-arm64"), "files", "1.1.0", "1.1.0 linux arm64"},
		{"our latest link", c.get(curl, "/dl/latest/rocket-linux-arm64"), "files", "1.2.0", "1.2.0 linux arm64"},
		{"the host's latest link", c.get("Microsoft-Delivery-Optimization/10.0", "/windows"), "files", "1.2.0", "1.2.0 windows amd64"},
		{"the installer by hand", c.install("CI=false VERSION=1.1.0"), "files", "1.1.0", "1.1.0" + here},
		{"the installer in CI", c.install("CI=true VERSION="), "files", "1.2.0", "1.2.0" + here + " automation"},
		{"our apt repository", c.aptInstall("jammy"), "files", "1.2.0", "1.2.0" + here + " ubuntu 22.04"},
		{"a noarch package of our rpm repository", c.get(dnf, c.rpmPath), "files", "1.2.0", "1.2.0 linux all AlmaLinux 9.4"},

		{"an existing apt repository", c.get(apt, "/repo/rocket_1.2.0%7ejammy_arm64.deb"), "files", "1.2.0", "1.2.0~jammy linux arm64"},
		{"a candidate there", c.get(apt, "/repo/rocket_1.2.0%7erc1-1_arm64.deb"), "files", "1.2.0~rc1", "1.2.0~rc1-1 linux arm64"},
		{"an existing rpm repository", c.get(dnf, "/repo/rocket-1.2.0-1.el9.x86_64.rpm"), "files", "1.2.0", "1.2.0-1.el9 linux amd64 AlmaLinux 9.4"},
		{"a chart", c.get("Helm/3.16.0", "/repo/launchpad-1.2.0.tgz"), "files", "1.2.0", "1.2.0"},

		{"pip by hand", c.get(fmt.Sprintf(pip, "null", "3.9.2"), "/simple/boots/boots-1.1.0-py3-none-any.whl"), "python", "1.1.0", "1.1.0 linux arm64 person"},
		{"pip in CI", c.get(fmt.Sprintf(pip, "true", "3.12.1"), "/simple/boots/boots-1.2.0-py3-none-any.whl"), "python", "1.2.0", "1.2.0 linux arm64 automation"},
		{"npm by hand", c.npmInstall("CI=0", "1.1.0"), "npm", "1.1.0", "1.1.0" + here},
		{"npm in CI", c.npmInstall("CI=woodpecker", "1.2.0"), "npm", "1.2.0", "1.2.0" + here + " automation"},

		{"a pinned image", c.pull(":1.1.0", "amd64"), "image", "1.1.0", "1.1.0 linux amd64"},
		{"the latest image", c.pull(":latest", "arm64"), "image", "1.2.0", "latest linux arm64"},
	}
}

func TestCensusOfEveryChannel(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl", "apt-get", "dpkg-deb", "rpmbuild", "node")
	harness.NeedsOneDay(t)
	c := startCensus(t)

	users := c.users()
	hasNewest := map[string]int{} // by package
	for _, u := range users {
		u.download()
		if u.release == "1.2.0" {
			hasNewest[u.pkg]++
		}
	}

	c.node.AwaitEvents()
	rows := c.node.SQL(censusFacts)
	if len(rows) != len(users) {
		t.Fatalf("got %d downloads, want %d: %v", len(rows), len(users), rows)
	}
	for i, u := range users {
		if got := rows[i]["facts"]; got != u.facts {
			t.Errorf("%s: got %q, want %q", u.name, got, u.facts)
		}
	}

	awaitWords(t, c.session, "/packages/acme/python/boots", "3.12 1 50% 3.9 1 50%")
	awaitWords(t, c.session, "/packages/acme/npm/rocket-js", "Node.js versions", " 2 100%")
	awaitWords(t, c.session, "/releases?package=files", "8 73%", "2 18%")
	awaitWords(t, c.session, "/releases/withdraw?version=1.2.0&package=files", "Versions 1.2.0 1.2.0-1.el9 1.2.0~jammy Charts or packages launchpad rocket")

	for id, pkg := range map[string]string{"files": "rocket", "image": "rocket-skates", "python": "boots"} {
		c.node.Run("withdraw", "acme", pkg, "1.2.0", "--reason", "It loses wheels", "--yes")
		awaitWords(t, c.session, "/releases/withdraw?version=1.2.0&package="+id, fmt.Sprintf("It was downloaded %d time", hasNewest[id]))
	}
	for file, want := range map[string]int{"rocket_1.2.0%7ejammy_arm64.deb": http.StatusGone, "rocket_1.2.0%7erc1-1_arm64.deb": http.StatusFound} {
		if got := c.node.Get(http.MethodGet, "localhost", "/repo/"+file).StatusCode; got != want {
			t.Errorf("after the withdrawal, %s gets %d, want %d", file, got, want)
		}
	}
}

func startCensus(t *testing.T) *census {
	c := &census{t: t, node: harness.StartNode(t, "--no-public-counts")}
	host, registry := harness.StartGitea(t, "127.0.0.1"), startRegistry(t)
	for _, version := range []string{"1.1.0", "1.2.0"} {
		program := []byte("#!/bin/sh\necho " + version + "\n")
		deb := harness.Deb(t, "Package: rocket\nVersion: "+version+"\nArchitecture: "+runtime.GOARCH+"\n", version, "gzip")
		spec := harness.RPM{Name: "rocket", Version: version, Release: "1"}
		rpm := spec.Build(t, "rpmbuild")
		c.rpmPath = fmt.Sprintf("/rpm/el9/stable/pool/%x/%s", sha256.Sum256(rpm), spec.FileName())
		host.Release(version, map[string][]byte{
			"rocket-linux-amd64": program, "rocket-linux-arm64": program, "rocket-windows-amd64.exe": program,
			"rocket_" + version + "_" + runtime.GOARCH + ".deb": deb, spec.FileName(): rpm,
		})

		image := harness.NewIndex(t, harness.OCIFormat)
		registry.Push(t, "acme/rocket-skates", version, image)
		registry.Push(t, "acme/rocket-skates", "latest", image)
	}

	repository := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) // it has every file
	t.Cleanup(repository.Close)
	c.node.Apply(fmt.Sprintf(censusCatalog, host.URL, registry.Address, harness.StartPackageIndex(t, "boots", "1.1.0", "1.2.0").URL, repository.URL))
	for _, command := range []string{"apt-keys", "rpm-keys"} {
		c.node.Run(command, "acme", "--new-spare", filepath.Join(t.TempDir(), "spare.asc"))
	}
	c.node.Run("releases", "acme", "rocket", "--refresh", "1.2.0")

	_, port, _ := strings.Cut(c.node.Gateway, ":")
	c.url, c.session = "http://localhost:"+port, c.node.SignIn()
	return c
}

// get sends the request that a client would send for a file.
func (c *census) get(agent, path string) func() {
	return func() {
		if status := c.node.Get(http.MethodGet, "localhost", path, "User-Agent", agent).StatusCode; status != http.StatusFound {
			c.t.Fatalf("%s gets %d, want a redirect", path, status)
		}
	}
}

func (c *census) install(env string) func() {
	return func() {
		harness.Command(c.t, "sh", "-c", `curl -fsS "$0/install.sh" | DO_NOT_TRACK= BIN_DIR=$1 `+env+" sh", c.url, c.t.TempDir())
	}
}

func (c *census) aptInstall(codename string) func() {
	return func() {
		apt := harness.NewApt(c.t, harness.AwaitText(c.t, c.url+"/apt/"+codename+"/acme.sources", ""))
		apt.Write(c.t, "etc/apt/apt.conf.d/person", `Acquire::http::User-Agent-Non-Interactive "false";`) // also if a service runs the test
		apt.Await(c.t, "1.2.0")
	}
}

var npmLine = regexp.MustCompile(`"postinstall": ("node -e .*?\\"")`)

// npmInstall runs the line from the package's settings as npm does.
func (c *census) npmInstall(env, version string) func() {
	return func() {
		line := npmLine.FindStringSubmatch(html.UnescapeString(c.session.Page("/packages/acme/npm/rocket-js?tab=install")))
		if line == nil {
			c.t.Fatal("the settings have no line for package.json")
		}
		script, err := strconv.Unquote(line[1])
		require.NoError(c.t, err)

		dir := filepath.Join(c.t.TempDir(), "node_modules")
		harness.Command(c.t, "env", "DO_NOT_TRACK=", env, "npm_package_version="+version, "sh", "-c", `mkdir "$0" && cd "$0" && `+script, dir)
	}
}

func (c *census) pull(tag, arch string) func() {
	return func() {
		ref, err := name.ParseReference(imageName(c.node, tag), name.Insecure)
		require.NoError(c.t, err)
		_, err = remote.Image(ref, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: arch}), remote.WithUserAgent("crane/0.20.0"))
		require.NoError(c.t, err)
	}
}
