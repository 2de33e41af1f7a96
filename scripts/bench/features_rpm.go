package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

const rpmCatalog = `
packages:
  - {owner: acme, name: rpms, type: file, domains: [get.acme.test], rpm: true, incoming_path: "/rpms/{version}/{file}",
     outgoing_url: "%s/acme/rocket/releases/download/v{version}/{file}"}
`

// rpmRelease returns the URL of a server that stands in for GitHub Enterprise. It has one release, whose files are in the trial's
// directory "rpms".
func (t *trial) rpmRelease() string {
	var spec strings.Builder
	spec.WriteString("Name: rocket\nVersion: 1.0\nRelease: 1\nSummary: A rocket\nLicense: MIT\nBuildArch: noarch\n%description\nFlies.\n")
	for i := range t.size {
		fmt.Fprintf(&spec, "%%package part%d\nSummary: A part\nRequires: fuel >= 1.0\n%%description part%[1]d\nFlies too.\n%%files part%[1]d\n", i)
	}
	usageOfCommands(exec.Command("rpmbuild", "-bb", "-D", "_topdir "+t.files, "-D", "_rpmdir "+t.file("rpms"),
		"-D", "_rpmfilename %%{NAME}-1.0-1.noarch.rpm", t.write("rocket.spec", spec.String())))

	const published = "2026-01-01T00:00:00Z"
	var assets []map[string]any
	for i, file := range must(os.ReadDir(t.file("rpms"))) {
		content := must(os.ReadFile(t.file("rpms/" + file.Name())))
		digest := fmt.Sprintf("sha256:%x", sha256.Sum256(content))
		assets = append(assets, map[string]any{"id": i + 1, "name": file.Name(), "size": len(content), "digest": digest, "created_at": published})
	}
	releases := must(json.Marshal([]map[string]any{{"tag_name": "v1.0", "published_at": published, "assets": assets}}))

	const download = "/acme/rocket/releases/download/v1.0/"
	mux := http.NewServeMux()
	mux.Handle(download, http.StripPrefix(download, http.FileServer(http.Dir(t.file("rpms")))))
	mux.Handle("/acme/rocket/releases/latest", http.RedirectHandler("/acme/rocket/releases/tag/v1.0", http.StatusFound))
	mux.HandleFunc("/api/v3/repos/acme/rocket/releases", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(releases) })

	server := httptest.NewServer(mux)
	t.cleanup(server.Close)
	return server.URL
}

var (
	dnfHeader   = http.Header{"User-Agent": {"libdnf (Fedora Linux 42; generic; Linux.x86_64)"}}
	primaryPath = regexp.MustCompile(`repodata/[0-9a-f]+-primary\.xml`)
)

// rpmRepository starts a node with a repository. It returns the path of its index, and what it cost to read the files and list them.
func (t *trial) rpmRepository() (m *meter, index string, used usage) {
	const suite = "/rpm/stable/"
	host := t.rpmRelease()

	m = t.emptyNode(catalog)
	usageOfCommands(m.cli("rpm-keys", "acme", "--new-spare", t.file("spare.asc")))
	used = usageOf(m.process, func() {
		check(m.apply(fmt.Sprintf(rpmCatalog, host)))
		check(m.run("releases", "acme/rpms", "--refresh", "1.0", "--timeout", "2m"))
		check(m.awaitQuiet(500 * time.Millisecond))
	})

	index = suite + primaryPath.FindString(m.get(suite+"repodata/repomd.xml", dnfHeader, http.StatusOK))
	expect("packages in the index", strings.Count(m.get(index, dnfHeader, http.StatusOK), "<package "), t.size)
	return m, index, used
}

func rpmBuild(t *trial) (job, floor usage) {
	_, _, job = t.rpmRepository()

	cmd := exec.Command("sh", "-c", "rpm --query --package --info --requires --provides *.rpm && sha256sum *.rpm")
	cmd.Dir = t.file("rpms")
	return job, usageOfCommands(cmd)
}

func rpmIndex(t *trial) (job, floor usage) {
	m, index, _ := t.rpmRepository()
	origin := t.origin("application/xml", m.get(index, dnfHeader, http.StatusOK))
	return m.usageOfRequests(200, index, dnfHeader, http.StatusOK), t.proxiedByNginx(origin)
}
