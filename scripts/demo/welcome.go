package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/tallygate/tallygate/node/welcome"
)

// demoHost is the domain of the demo. It needs no DNS, and container clients allow plain HTTP for
// it.
const demoHost = "localhost"

// demoCatalog returns the demo's catalog file, with the files at origin. If madeUp is set, every description mentions that the
// figures are made up, because pages show descriptions next to the figures.
func demoCatalog(origin string, madeUp bool) []byte {
	mark := "."
	if madeUp {
		mark = ", with made-up figures and companies."
	}
	return []byte(strings.NewReplacer("HOST", demoHost, "REGISTRY", registryName(origin), "ORIGIN", origin, "MARK", mark).Replace(`# The catalog of "make run", applied once. docs/reference/catalog.md describes the format.
# Its files are only available while "make run" is running.
owner: demo

organizations:
  - name: demo
    description: Packages to try TallygateMARK

packages:
  - name: hello
    type: docker
    short_description: A container imageMARK
    domains: [HOST]
    backend_registry: REGISTRY
    plain_http: true

  - name: hello-cli
    type: file
    short_description: Tarballs of releasesMARK
    domains: [HOST]
    routes:
      - incoming_path: /dl/{version}/{platform}.tgz
        outgoing_url: http://ORIGIN/demo/hello/releases/download/v{version}/hello-{platform}.tgz

  - name: demo-hello
    type: python
    short_description: A Python projectMARK
    domains: [HOST]
    repository_url: http://ORIGIN/simple/
    plain_http: true

  - name: hello-events
    type: event
    short_description: Events that the program reportsMARK
    domains: [HOST]
    incoming_path: /events
    installation_id: instance
    variables: [status, runner, nodes, seconds]
    public_page: true

pixels:
  - name: readme
    id: demo-pixel
    domains: [HOST]
    package: hello-cli
`))
}

const defaultOrigin = "127.0.0.1:5055"

var originURL = regexp.MustCompile(`http://([^/]+)/simple/`)

// readOrigin returns the origin's address in an applied catalog, or the default address. applied
// reports whether there is a catalog.
func readOrigin(catalogFile string) (addr string, applied bool) {
	content, err := os.ReadFile(catalogFile)
	if err != nil {
		return defaultOrigin, false
	}
	if match := originURL.FindSubmatch(content); match != nil {
		return string(match[1]), true
	}
	return defaultOrigin, true
}

// registryName returns the registry's name for the catalog. On this machine it is localhost,
// because crane doesn't follow redirects from a name to a private IP address.
func registryName(origin string) string {
	if port, ok := strings.CutPrefix(origin, "127.0.0.1:"); ok {
		return demoHost + ":" + port
	}
	return origin
}

// welcomeText returns the text that is printed when the node is ready.
func welcomeText(s status, o *options, link, origin string) string {
	_, port, _ := net.SplitHostPort(s.Gateway)
	host := downloadHost(s.Gateway)
	pull := pullCommand(host, func(client string) bool {
		if client == "docker" { // the daemon may not be running
			return exec.Command(client, "info").Run() == nil
		}
		_, err := exec.LookPath(client)
		return err == nil
	})
	more := fmt.Sprintf(`Try these, and watch the admin pages:
  curl -L http://%[1]s/dl/1.0/linux.tgz -o hello.tgz
  %[2]s
  curl -d '{"instance":"my-laptop","version":"1.9","status":"success","nodes":3}' http://%[1]s/events

`, host, pull)
	if o.port == 0 && port != strconv.Itoa(defaultPort) {
		more += fmt.Sprintf("Port %d or %d is in use, so downloads are at %s and the admin pages at %s.\n  To choose the ports: make run PORT=9000\n\n",
			defaultPort, defaultPort+10, host, s.Admin)
	}
	if origin == defaultOrigin {
		more += "The demo's own files and registry are at " + origin + ", on this machine only.\n"
	} else {
		more += "The demo's own files and registry are at " + origin + ", because " + defaultOrigin + " was in use.\n"
	}
	if until := madeUpUntil(o.dataDir); until.IsZero() {
		more += "The data stays in " + o.dataDir + ". It has no made-up events: only a new .demo gets them.\n\n"
	} else {
		more += "All downloads and companies before " + until.Local().Format("2 January 2006, 15:04") + " are made up. Real installations identify far fewer companies:\n  only those with a network of their own. Delete " + o.dataDir + " to remove the demo or begin again.\n\n"
	}
	adminURL, _, _ := strings.Cut(link, "/sign-in/")
	return welcome.Node{Program: o.program(), DataDir: o.dataDir, AdminURL: adminURL, Link: link, Public: s.PublicName, Listeners: s.Listeners, More: more}.Text()
}

// welcomeText returns the text that is printed when all nodes are ready. It suggests that the reader kills the leader,
// so its link and its commands are for another node, the survivor.
func (c *cluster) welcomeText(leader, survivor *member, link string) string {
	var b strings.Builder
	b.WriteString("\n  Tallygate is running on three nodes. Each one votes and has all events.\n\n")

	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "  Node\tRegion\tDownloads\tAdmin pages\tTo kill it\n")
	for _, m := range c.members {
		fmt.Fprintf(table, "  %s\t%s\thttp://%s\thttp://%s\t%s\n", m.name, m.region, downloadHost(m.at.gateway), m.at.admin, m.killCommand())
	}
	_ = table.Flush() // a strings.Builder doesn't fail

	command := welcome.Node{Program: c.program(), DataDir: survivor.dataDir}.Command
	fmt.Fprintf(&b, `
  Sign in with this single-use link:
    %s
    For another one: %s
`, link, command("user sign-in-link"))

	fmt.Fprintf(&b, `
  Kill the leader, %s, from a second terminal, and watch http://%s/cluster:
    %s
    curl -L http://%s/dl/1.0/linux.tgz -o hello.tgz
    %s
`, leader.name, survivor.at.admin, leader.killCommand(), downloadHost(survivor.at.gateway), command("members"))

	fmt.Fprintf(&b, `
  The year of downloads and its companies are made up. Real installations identify far fewer companies.
  The nodes keep their data and logs in %s. Delete it to remove the demo or begin again.

  Enter starts a killed node again. Ctrl-C stops all nodes.

`, c.dataDir)
	return b.String()
}

// downloadHost returns the host and port for the demo's download URLs, given the address that a gateway listens on.
func downloadHost(gateway string) string {
	_, port, _ := net.SplitHostPort(gateway)
	return strings.TrimSuffix(demoHost+":"+port, ":80")
}

// program returns the binary's path as the user would type it in a shell.
func (o *options) program() string {
	if filepath.Base(o.tallygate) == o.tallygate {
		return "./" + o.tallygate
	}
	return o.tallygate
}

// pullCommand returns a command that pulls the image with an installed client.
func pullCommand(host string, works func(client string) bool) string {
	image := host + "/demo/hello:1.0"
	for _, c := range []struct{ client, command string }{
		{"docker", "docker pull " + image},
		{"podman", "podman pull --tls-verify=false " + image},
		{"skopeo", "skopeo inspect --tls-verify=false docker://" + image},
		{"crane", "crane manifest --insecure " + image},
	} {
		if works(c.client) {
			return c.command
		}
	}
	return "curl http://" + host + "/v2/demo/hello/manifests/1.0 -L # no container client is installed"
}
