package e2e

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// The same clients download through the gateway, and through web servers with the exported configuration.
func TestLogsOfWebServersCountLikeTheGateway(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "nginx", "curl", "aria2c", "skopeo", "python3", "pip3")

	content := make([]byte, 8<<20)
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	}))
	t.Cleanup(files.Close)
	index := harness.StartPackageIndex(t, "rocket", "1.0")
	registry := harness.StartRegistry(t, harness.RegistryOptions{})
	for _, tag := range []string{"1.2", "1.3"} {
		registry.Push(t, "acme/app", tag, harness.NewIndex(t, harness.DockerFormat))
	}

	const wheel = "rocket-1.0-py3-none-any.whl"
	catalog := fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: cli, type: file, domains: [localhost], incoming_path: "/dl/{version}/{platform}.tgz", outgoing_url: "%[1]s/{version}/{platform}.tgz"}
  - {owner: acme, name: py, type: python, domains: [localhost], project: rocket, plain_http: true, files: [{file_name: %[3]s, version: "1.0", url: "%[2]s/files/%[3]s"}]}
  - {owner: acme, name: app, type: docker, domains: [localhost], backend_registry: %[4]s, repository_name: acme/app, plain_http: true}
`, files.URL, index.URL, wheel, registry.Address)

	download := func(t *testing.T, host string) {
		dir := t.TempDir()
		for _, args := range [][]string{{}, {}, {"--head"}, {"--range", "100-"}, {"--header", "DNT: 1"}} {
			harness.Command(t, "curl", append(args, "-fsSL", "-o", filepath.Join(dir, "file"), "http://"+host+"/dl/1.2/linux.tgz")...)
		}
		harness.Command(t, "aria2c", ariaResolvesLocalhost, "--quiet", "--split=4", "--max-connection-per-server=4", "--min-split-size=1M", "--dir", dir, "http://"+host+"/dl/1.3/darwin.tgz")
		harness.Command(t, "python3", "-m", "pip", "install", "--quiet", "--no-cache-dir", "--disable-pip-version-check", "--target", dir,
			"--index-url", "http://"+host+"/simple/", "--trusted-host", "localhost", "--trusted-host", "127.0.0.1", "rocket")
		for _, tag := range []string{"1.2", "1.3"} {
			harness.Command(t, "skopeo", "copy", "--all", "--src-tls-verify=false", "docker://"+host+"/acme/app:"+tag, "dir:"+t.TempDir())
		}
	}

	const want = "app 1.2 1, app 1.3 1, cli 1.2 linux 2, cli 1.3 macos 1, py 1.0 linux 1"
	const query = `SELECT string_agg(line, ', ' ORDER BY line) AS downloads FROM (
		SELECT concat_ws(' ', package, version, CASE WHEN package <> 'app' THEN platform END) || ' ' || count(*) AS line FROM downloads
		GROUP BY package, version, CASE WHEN package <> 'app' THEN platform END)`
	check := func(n *harness.Node) error {
		n.AwaitEvents()
		if got := n.SQL(query)[0]["downloads"]; got != want {
			return fmt.Errorf("got the downloads %v, want %s", got, want)
		}
		return nil
	}

	gateway := harness.StartNode(t)
	gateway.Apply(catalog)
	download(t, strings.Replace(gateway.Gateway, "127.0.0.1", "localhost", 1))
	harness.WaitFor(t, "the gateway's downloads", func() error { return check(gateway) })

	for _, format := range []string{"nginx", "caddy"} {
		t.Run(format, func(t *testing.T) {
			host, log := startWebServer(t, format, gateway.Run("export", "--format", format))
			download(t, host)

			n := harness.StartNode(t)
			n.Apply(catalog)
			harness.WaitFor(t, "the log to have all requests", func() error {
				n.Run("import", log, "--owner", "acme")
				return check(n)
			})
		})
	}
}

func TestFollowedLogSurvivesRotationsAndRestarts(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t, "--log-level", "debug")
	n.Apply(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: cli, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}.tgz", outgoing_url: "https://files.acme.test/{version}.tgz"}
`)

	const address = "198.51.100.77"
	log, written := filepath.Join(t.TempDir(), "access.log"), 0
	write := func(lines int) {
		f, err := os.OpenFile(log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		require.NoError(t, err)
		defer f.Close()

		// Each call writes identical lines, with a version that no other call uses.
		line := fmt.Sprintf(`%[1]s - - [%[2]s] "GET /dl/1.%[3]d.tgz?ip=%[1]s HTTP/1.1" 302 9 "http://%[1]s/" "curl/8"`+"\n",
			address, time.Now().Format("02/Jan/2006:15:04:05 -0700"), written)
		f.WriteString(strings.Repeat(line, lines))
		written += lines
	}
	rotate := func(suffix string) {
		require.NoError(t, os.Rename(log, log+suffix))
	}
	follow := func(files ...string) *harness.Process {
		args := append([]string{"import", "--follow", "--owner", "acme", "--data-dir", n.Dir}, files...)
		return harness.StartProcess(t, "import --follow", exec.Command(harness.Binary(), args...))
	}
	awaitAll := func() {
		t.Helper()
		harness.WaitFor(t, "all lines to count once", func() error {
			if got := n.Count("SELECT count(*) FROM downloads"); got != written {
				return fmt.Errorf("got %d downloads of %d lines", got, written)
			}
			return nil
		})
	}

	write(3)
	follower := follow(log)
	awaitAll()

	n.Kill()
	write(2)
	awaitLog(t, follower.Log.String, "trying again")
	write(1)
	rotate(".2")
	write(4)
	n.Start()
	awaitAll()

	if code := follower.Stop(); code != 0 {
		t.Errorf("got exit code %d: %s", code, follower.Log.String())
	}
	write(1)
	rotate(".1")
	write(2)
	follow(log, log+".1", log+".2")
	awaitAll()
	write(1)
	awaitAll()

	found := n.Log() + follower.Log.String() + n.Run("sql", "--format", "csv", "FROM events")
	filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path) // fails for directories and sockets
		found += string(data)
		return nil
	})
	if strings.Contains(found, address) {
		t.Error("the address is in the data directory, a log or the events")
	}
}

// After a boot, the command can start before the node.
func TestFollowFindsItsPackageOnceTheNodeIsUp(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply(filesCatalog("https://origin.example"))
	n.Kill()
	line := fmt.Sprintf(`198.51.100.7 - - [%s] "GET /dl/1.2/linux.tgz HTTP/1.1" 200 9 "-" "curl/8"`+"\n", time.Now().Format("02/Jan/2006:15:04:05 -0700"))
	args := []string{"import", writeTemp(t, "access.log", line), "--follow", "--owner", "acme", "--package", "acme/rocket", "--data-dir", n.Dir}

	follower := harness.StartProcess(t, "import --follow", exec.Command(harness.Binary(), args...))
	awaitLog(t, follower.Log.String, "trying again")
	n.Start()

	harness.WaitFor(t, "the line to count", func() error {
		if got := n.Count("SELECT count(*) FROM downloads"); got != 1 {
			return fmt.Errorf("got %d downloads, and the output %s", got, follower.Log.String())
		}
		return nil
	})
}
