package load

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestFilesOfAPull lists the source files in which a pull of cached manifests runs code, from the
// listener to the stored row. docs/architecture.md follows them.
func TestFilesOfAPull(t *testing.T) {
	if !*full {
		t.Skip("compiles the binary again, with coverage: needs -full")
	}
	binary := filepath.Join(t.TempDir(), "tallygate")
	build := exec.CommandContext(t.Context(), "go", "build", "-cover", "-covermode=atomic", "-o", binary, "./node/tallygate")
	build.Dir = harness.Root()
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	const most = 20
	files := filesOfPulls(t, binary, true, false)
	t.Logf("%d files:\n%s", len(files), strings.Join(files, "\n"))
	if len(files) > most || !slices.Contains(files, "node/server/listener.go") || !slices.Contains(files, "analytics/store/write.go") {
		t.Errorf("want at most %d files, from the listener to the store", most)
	}
	others := func(list []string) []string {
		return slices.DeleteFunc(list, func(file string) bool { return slices.Contains(files, file) })
	}
	t.Log("over plain HTTP also:", others(filesOfPulls(t, binary, false, false)))
	t.Log("with layers also:", others(filesOfPulls(t, binary, true, true)))
}

// afterTheRow are the files by which a store tells the spool how far it has read. They run after a row is
// stored, and at most four times a second for all events together.
var afterTheRow = []string{"analytics/ingest/reader.go", "analytics/ingest/session.go", "analytics/spool/readers.go", "cluster/lib/loop/loop.go"}

// filesOfPulls returns the files with code that runs for nearly every pull. Two nodes run for the same
// time, and only one gets the pulls, so that what timers run cancels out.
func filesOfPulls(t *testing.T, binary string, secure, blobs bool) []string {
	const pulls = 50
	reg := newRegistry(t, func(*registry) {})
	reg.add(t, "acme/app", "1")
	authority := harness.NewAuthority(t)
	cert, key := authority.Issue("get.acme.test")
	var clients [2]*clientPool // idle, busy
	dirs := [2]string{t.TempDir(), t.TempDir()}
	for i := range clients {
		n := harness.StartNodeWith(t, harness.NodeOptions{
			Binary: binary, Env: []string{"GOCOVERDIR=" + dirs[i]},
			Args: []string{"--gateway-tls-listen", "127.0.0.1:0", "--gateway-tls-cert", cert, "--gateway-tls-key", key},
		})
		n.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages: [{owner: acme, name: app, type: docker, backend_registry: %q, repository_name: acme/app, plain_http: true, domains: [get.acme.test]}]
`, reg.host()))
		c := newClientPool(t, n, 1)
		if c.host = "get.acme.test"; secure {
			c.url = "https://" + n.GatewayTLS
			c.client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: authority.ClientConfig().RootCAs, ServerName: c.host}
		}
		clients[i] = c
	}
	pull := func(c *clientPool) {
		if err := c.pull("acme/app", "1", "docker/27.0.3 os/linux arch/amd64", blobs); err != nil {
			t.Fatal(err)
		}
	}
	pull(clients[0])
	pull(clients[1])
	pace := time.Tick(200 * time.Millisecond) // so that each pull has its own transaction
	for range pulls {
		<-pace
		pull(clients[1])
	}
	clients[0].node.Stop()
	clients[1].node.Stop()

	idle, files := runsOfBlocks(t, dirs[0]), map[string]bool{}
	for block, runs := range runsOfBlocks(t, dirs[1]) {
		if runs-idle[block] >= pulls*3/4 && runs > 2*idle[block] {
			file, _, _ := strings.Cut(strings.TrimPrefix(block, "github.com/tallygate/tallygate/"), ":")
			if !slices.Contains(afterTheRow, file) {
				files[file] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(files))
}

// runsOfBlocks returns how often each block of code ran, from the coverage data in dir.
func runsOfBlocks(t *testing.T, dir string) map[string]int {
	profile := filepath.Join(t.TempDir(), "profile")
	harness.Command(t, "go", "tool", "covdata", "textfmt", "-i", dir, "-o", profile)
	text, err := os.ReadFile(profile)
	if err != nil {
		t.Fatal(err)
	}
	runs := map[string]int{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 { // the block, its statements and its runs
			if runs[fields[0]], err = strconv.Atoi(fields[2]); err != nil {
				t.Fatal(err)
			}
		}
	}
	return runs
}
