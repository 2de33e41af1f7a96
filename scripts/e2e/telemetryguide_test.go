package e2e

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// guidePrograms make programs of the functions in docs/guides/telemetry.md. Each takes the file of its ID and its version, and prints "done".
var guidePrograms = []struct {
	language, file string
	before, after  string
	command        []string
}{
	{
		language: "go", file: "main.go", command: []string{"go", "run"},
		before: `package main; import ("crypto/rand"; "net/http"; "net/url"; "os"; "runtime"; "time")` + "\n",
		after:  `func main() { beat(os.Args[1], os.Args[2]); println("done") }`,
	},
	{language: "python", file: "main.py", command: []string{"python3"}, after: `beat(*sys.argv[1:], nodes=3); print("done")`},
	{language: "js", file: "main.mjs", command: []string{"node"}, after: `await beat(process.argv[2], process.argv[3], { nodes: 3 }); console.log("done");`},
	{language: "sh", file: "main.sh", command: []string{"sh"}, before: "set -eu\n", after: `beat "$@"; echo done`},
}

// guideTimeLimit matches the 2 of each function's limit of two seconds.
var guideTimeLimit = regexp.MustCompile(`(Timeout: |timeout[=(]|-m )2`)

func TestFunctionsOfTheTelemetryGuide(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile(filepath.Join(harness.Root(), "docs", "guides", "telemetry.md"))
	require.NoError(t, err)
	_, functions, _ := strings.Cut(string(guide), "Report from your program\n")

	for _, p := range guidePrograms {
		t.Run(p.language, func(t *testing.T) {
			harness.Needs(t, p.command[0])
			if p.language == "sh" {
				harness.Needs(t, "curl")
			}

			function := regexp.MustCompile("(?s)```" + p.language + "\n(.*?)```").FindStringSubmatch(functions)[1]
			dir := t.TempDir()

			// A busy machine can need more than two seconds for a request that must arrive.
			patient := guideTimeLimit.ReplaceAllString(function, "${1}120")
			if patient == function {
				t.Fatal("the function has no limit of two seconds")
			}

			// run fails the test unless the program ends as usual, and prints nothing else.
			run := func(function, gateway, idFile, version, doNotTrack string) {
				t.Helper()
				file := filepath.Join(dir, p.file)
				source := p.before + strings.ReplaceAll(function, "https://get.acme.org", gateway) + p.after
				require.NoError(t, os.WriteFile(file, []byte(source), 0o600))

				cmd := exec.CommandContext(t.Context(), p.command[0], append(p.command[1:], file, filepath.Join(dir, idFile), version)...)
				cmd.Env = append(os.Environ(), "DO_NOT_TRACK="+doNotTrack, "NO_PROXY=*", "no_proxy=*")
				out, err := cmd.CombinedOutput()
				require.NoError(t, err, "with %s and %s:\n%s", gateway, idFile, out)
				require.Equal(t, "done\n", string(out), "output with %s and %s", gateway, idFile)
			}

			n := harness.StartNode(t)
			n.Apply(`{organizations: [{name: acme}], packages: [{owner: acme, name: beat, type: event, domains: [localhost], incoming_path: /beat,
  installation_id: instance, variables: [nodes]}]}`)
			_, port, _ := net.SplitHostPort(n.Gateway)
			gateway := "http://localhost:" + port
			run(patient, gateway, "a", "1.1", "")
			run(patient, gateway, "a", "1.2+7", "")
			run(patient, gateway, "b", "1.2+7", "")
			run(patient, gateway, "missing/c", "1.0", "")

			n.AwaitEvents()
			var got installationsReport
			err := n.Call(http.MethodGet, "/v1/reports/acme/installations?filter=platform="+runtime.GOOS, nil, &got)
			require.NoError(t, err)
			assert.Equal(t, 2, got.Count, "installations")
			require.Len(t, got.Versions, 1, "versions")
			assert.Equal(t, "1.2+7", got.Versions[0].Version, "version of the installations")

			var requests atomic.Int32
			hanging := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				_, _ = io.Copy(io.Discard, r.Body) // so that the server notices when the client gives up
				<-r.Context().Done()
			}))
			defer hanging.Close()
			run(function, hanging.URL, "d", "1.2", "true")
			_, err = os.Stat(filepath.Join(dir, "d"))
			assert.ErrorIs(t, err, os.ErrNotExist, "with DO_NOT_TRACK, no ID file may be created")
			assert.Zero(t, requests.Load(), "requests with DO_NOT_TRACK")

			run(function, hanging.URL, "a", "1.2", "")

			n.Stop()
			run(function, gateway, "a", "1.2", "")
		})
	}
}
