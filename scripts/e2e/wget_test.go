package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestWgetDownloadIsSavedAndRecorded(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "wget")
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Disposition", `attachment; filename="rocket-skates.tgz"`)
		fmt.Fprintf(w, "bytes of %s", r.URL.RequestURI())
	}))
	t.Cleanup(origin.Close)
	n := harness.StartNode(t)
	n.Apply(strings.ReplaceAll(filesCatalog(origin.URL), "get.acme.test", "localhost"))
	_, port, _ := strings.Cut(n.Gateway, ":")

	for _, tt := range []struct {
		name, saved string
		args        []string
	}{
		{"with --content-disposition", "rocket-skates.tgz", []string{"--content-disposition"}},
		{"without options", "linux.tgz", nil},
		{"with --trust-server-names", "rocket-linux.tgz", []string{"--trust-server-names"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before := n.Count("select count(*) from events where counted")
			dir := t.TempDir()
			cmd := exec.Command("wget", append(tt.args, "--no-config", "--no-proxy", "--quiet", "--tries=1", "http://localhost:"+port+"/dl/1.2/linux.tgz")...)
			cmd.Dir = dir
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("wget: %v\n%s", err, out)
			}
			data, err := os.ReadFile(filepath.Join(dir, tt.saved))
			require.NoError(t, err)
			if want := "bytes of /releases/1.2/rocket-linux.tgz"; string(data) != want {
				t.Errorf("saved %q, want %q", data, want)
			}
			n.AwaitEvents()
			rows := n.SQL(`select package, version, platform, client, client_class, status from events where counted order by time desc`)
			if len(rows) != before+1 {
				t.Fatalf("%d new counted rows, want 1: %v", len(rows)-before, rows)
			}
			checkRow(t, rows[0], map[string]any{
				"package": "rocket", "version": "1.2", "platform": "linux", "client": "wget", "client_class": "client", "status": float64(302),
			})
		})
	}
}
