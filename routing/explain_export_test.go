package routing_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/tools/serverconfig"
)

func TestNginxExportDiffersOnlyWhereItSaysSo(t *testing.T) {
	for _, isWithdrawn := range []bool{false, true} {
		s := newSite(t, isWithdrawn)
		var config strings.Builder
		require.NoError(t, serverconfig.Write(t.Context(), &config, s.rules, serverconfig.Options{
			Format: "nginx", Owners: []string{"acme"},
			TokenServer: func(context.Context, string, string) (string, string, error) { return "", "", nil },
		}))
		nginx := startNginx(t, config.String())
		differences, _, _ := strings.Cut(config.String(), "\nmap ")

		for _, a := range addresses() {
			if a.exportDiffers == notExported {
				continue
			}

			r, err := http.NewRequestWithContext(t.Context(), a.method, a.url, nil)
			require.NoError(t, err)
			resp, err := nginx.RoundTrip(r)
			require.NoError(t, err)
			resp.Body.Close()

			isListed := a.exportDiffers != "" && strings.Contains(differences, a.exportDiffers)
			if !isListed {
				want, got := fmt.Sprintln(s.answer(a)), fmt.Sprintln(resp.StatusCode, resp.Header.Get("Location"))
				assert.Equal(t, want, got, "%s %s (withdrawn: %t), and no difference names %q", a.method, a.url, isWithdrawn, a.exportDiffers)
			}
		}
	}
}

// startNginx runs an exported configuration on a Unix socket, and returns a transport that sends every request there.
func startNginx(t *testing.T, sites string) http.RoundTripper {
	program, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("needs nginx; run make test-tools")
	}

	dir, err := os.MkdirTemp("", "nginx") // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "socket")

	sites = strings.NewReplacer("listen 80;", "listen unix:"+socket+";", "listen [::]:80;", "", "/var/log/nginx/", dir+"/").Replace(sites)
	config := "daemon off; master_process off; pid pid; error_log error.log; events {} http { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += kind + "_temp_path temp;\n"
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config+sites+"\n}"), 0o600))

	server := exec.Command(program, "-p", dir, "-e", "stderr", "-c", "nginx.conf")
	server.Stderr = t.Output()
	require.NoError(t, server.Start())
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGTERM) // fails if it has ended
		_ = server.Wait()
	})

	testwait.Until(t, "nginx listens", func() bool {
		_, err := os.Stat(socket)
		return err == nil
	})
	return &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}
}
