package cli

import (
	"bufio"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGeoErrors(t *testing.T) {
	tests := map[string]struct {
		args []string
		code int
		want string
	}{
		"no database":        {[]string{"geo", "unlabelled"}, exitUsage, "tallygate geo update"},
		"not a database":     {[]string{"geo", "unlabelled", "run_test.go"}, exitRefused, "run_test.go is not a MaxMind DB"},
		"invalid URL":        {[]string{"geo", "update", "--geo-asn-url", "asn.mmdb?key=hidden-word"}, exitUsage, "--geo-asn-url"},
		"connection refused": {[]string{"geo", "update", "--geo-asn-url", "http://127.0.0.1:1/x?key=hidden-word"}, exitRefused, "fetch asn.mmdb from 127.0.0.1:1"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			code, _, stderr := runCLI(t, append(tt.args, "--data-dir", t.TempDir())...)
			assert.Equal(t, tt.code, code, "exit code")
			assert.Contains(t, stderr, tt.want)
			assert.NotContains(t, stderr, "hidden-word")
		})
	}
}

func TestGeoUpdateAsRootLeavesItsFolderToTheNode(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const nodeUser = 12345
	dir := t.TempDir()
	require.NoError(t, os.Chown(dir, nodeUser, nodeUser))
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "no database") }))
	defer origin.Close()

	runCLI(t, "geo", "update", "--data-dir", dir, "--geo-asn-url", origin.URL)
	info, err := os.Stat(filepath.Join(dir, "geo"))
	require.NoError(t, err)
	if owner := info.Sys().(*syscall.Stat_t).Uid; owner != nodeUser {
		t.Errorf("the folder belongs to user %d, want %d", owner, nodeUser)
	}
}

func TestNodesSurviveSIGHUP(t *testing.T) {
	log, w := io.Pipe()
	defer surviveSignals(slog.New(slog.NewTextHandler(w, nil)))()
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	line, err := bufio.NewReader(log).ReadString('\n')
	require.NoError(t, err)
	assert.Contains(t, line, "restart the node")
}

func TestStartNamesSettings(t *testing.T) {
	for name := range strings.FieldsSeq(`TRUSTED_PROXY ADMIN_TOKN ADDR TOKEN PASSPHRASE VERSION PORT SERVICE_HOST SERVICE_PORT
		SERVICE_PORT_HTTP PORT_80_TCP PORT_80_TCP_ADDR ADMIN_PORT DNS_PORT NATS_PORT GATEWAY_SERVICE_HOST E2E_BINARY WHATEVER_ELSE`) {
		t.Setenv("TALLYGATE_"+name, "hidden-word")
	}

	expect(t, "run --log-level loud", exitUsage, "TALLYGATE_TRUSTED_PROXY is ignored")

	// The node logs its settings, and then can't create its data directory.
	dir := filepath.Join(t.TempDir(), "d")
	require.NoError(t, os.Symlink("missing/d", dir))
	_, _, log := runCLI(t, "run", "--trusted-proxies", "10.0.0.0/8,cloudflare", "--data-dir", dir)
	for _, want := range []string{
		"TALLYGATE_TRUSTED_PROXY is ignored (did you mean TALLYGATE_TRUSTED_PROXIES?)",
		"TALLYGATE_ADMIN_TOKN is ignored (did you mean TALLYGATE_ADMIN_TOKEN?)",
		"trusted_proxies=10.0.0.0/8,cloudflare",
	} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
	assert.Equal(t, 2, strings.Count(log, "unknown variable"), "warnings about unknown variables in\n%s", log)
	assert.NotContains(t, log, "hidden-word", "the log must not show a variable's value")
}
