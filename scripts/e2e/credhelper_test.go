package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestCredentialHelperReplacesAnExpiredPassword uses a registry like Amazon's, which uses basic
// authentication and responds with 403 once the password has expired.
func TestCredentialHelperReplacesAnExpiredPassword(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program, current := filepath.Join(dir, "docker-credential-test"), filepath.Join(dir, "password")
	write := func(path, text string, mode os.FileMode) {
		t.Helper()
		require.NoError(t, os.WriteFile(path, []byte(text), mode))
	}
	write(current, "first-secret", 0o600)
	write(program, fmt.Sprintf(`#!/bin/sh
[ "$1" = get ] && printf '{"ServerURL":"%%s","Username":"AWS","Secret":"%%s"}' "$(cat)" "$(cat %s)"
`, current), 0o700)
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		valid, err := os.ReadFile(current)
		user, password, given := r.BasicAuth()
		switch {
		case err != nil:
			w.WriteHeader(http.StatusInternalServerError)
		case !given:
			w.Header().Set("Www-Authenticate", `Basic realm="registry"`)
			w.WriteHeader(http.StatusUnauthorized)
		case user != "AWS" || password != string(valid):
			w.WriteHeader(http.StatusForbidden)
		case strings.Contains(r.URL.Path, "/manifests/"):
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
			_, _ = io.WriteString(w, `{"schemaVersion":2}`)
		}
	}))
	t.Cleanup(registry.Close)
	address := strings.TrimPrefix(registry.URL, "http://")
	authority := harness.NewAuthority(t)
	cert, key := authority.Issue("localhost")
	g := &privateGateway{authority: authority, Node: harness.StartNode(t, append(clusterListeners(t), "--gateway-tls-listen", "127.0.0.1:0",
		"--gateway-tls-cert", cert, "--gateway-tls-key", key, "--credential-helper", "acme@"+address+"="+program)...)}
	g.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: app, type: docker, backend_registry: "%s", public_name: app, plain_http: true, domains: [localhost], serve_with_stored_credentials: true}
`, address))
	token := strings.TrimSpace(g.Run("token", "create", "pulls", "--scopes", "read"))
	pull := func() error {
		if got := g.statuses(t, "app", basicAuth("x", token))[0]; got != http.StatusOK {
			return fmt.Errorf("status %d", got)
		}
		return nil
	}
	if err := pull(); err != nil {
		t.Fatalf("the pull failed: %v\n%s", err, g.Run("status"))
	}
	write(current, "second-secret", 0o600)
	harness.WaitFor(t, "the new password to be used", pull)

	write(program, "#!/bin/sh\nexit 1\n", 0o700)
	write(current, "third-secret", 0o600)
	harness.WaitFor(t, "the status to report the failed helper", func() error {
		_ = pull()
		if status := g.Run("status"); !strings.Contains(status, "docker-credential-test failed: exit status 1") {
			return errors.New(status)
		}
		return nil
	})
	if status := g.Run("status", "--output", "json"); strings.Contains(status, "-secret") {
		t.Errorf("the status has a password: %s", status)
	}
}
