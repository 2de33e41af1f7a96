package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Compose files, `docker run --env-file` and people write settings in these ways.
func TestSettingsAsPeopleTypeThem(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "config.yaml")
	require.NoError(t, os.WriteFile(file, []byte("proxy-protocol: [10.1.0.0/16, ' 10.2.0.0/16']\n---\njoin: gate-1 , gate 2,\n---\n"), 0o600))
	t.Setenv("TALLYGATE_CONFIG", file)
	t.Setenv("TALLYGATE_DATA_DIR", dir)
	t.Setenv("TALLYGATE_HTTP3", "")
	t.Setenv("TALLYGATE_REGION", "")
	t.Setenv("TALLYGATE_ADMIN_LISTEN", `"127.0.0.1:0"`)
	t.Setenv("TALLYGATE_LOG_FORMAT", " text\r")
	t.Setenv("TALLYGATE_TRUSTED_PROXIES", `"192.0.2.7, 192.0.2.x, 198.51.100.0/24"`)
	code, _, problems := runCLI(t, "run", "--acme-directory", "letsencrypt, ftp://ca.example")
	assert.Equal(t, exitUsage, code, "exit code")

	var got []string
	for line := range strings.Lines(problems) {
		if line, ok := strings.CutPrefix(line, "tallygate: "); ok {
			got = append(got, strings.TrimSpace(line[:strings.Index(line, `":`)+1]))
		}
	}
	want := []string{file + `:3: join "gate 2"`, `--trusted-proxies "192.0.2.x"`, `--acme-directory "ftp://ca.example"`}
	for _, w := range want {
		if !strings.Contains(strings.Join(got, "\n"), w) {
			t.Errorf("%s isn't reported", w)
		}
	}
	assert.Len(t, got, len(want)+1, "errors in\n%s", problems) // a node that joins also needs a key
}

func TestQuotesAroundSecretsAreNamed(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	defer node.Close()
	t.Setenv("TALLYGATE_TOKEN", `"0123456789abcdef"`)
	t.Setenv("TALLYGATE_PASSPHRASE", "'correct horse battery'")
	_, _, problems := runCLI(t, "backup", "-", "--addr", node.URL)
	for _, want := range []string{"the passphrase is in quotes", "token: it is in quotes"} {
		if !strings.Contains(problems, want) {
			t.Errorf("stderr of a backup with a quoted token and passphrase: got %q, want it to contain %q", problems, want)
		}
	}
}

func TestHTTPSToAPlainListenerNamesTheRemedy(t *testing.T) {
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	_, _, problems := runCLI(t, "status", "--addr", "https://"+node.Listener.Addr().String(), "--token", "t0ken")
	assert.Contains(t, problems, "--admin-tls-listen")
}
