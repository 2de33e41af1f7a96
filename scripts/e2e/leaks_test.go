package e2e

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// Passwords and tokens must not appear in events, logs, API responses or command output. The data
// directory may have them only encrypted or hashed.
func TestSecretsAreNotExposed(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	g := newPrivateGateway(t)
	g.apply(t)
	token := strings.TrimSpace(g.Run("token", "create", "pulls", "--scopes", "read"))
	operator := strings.TrimSpace(g.Run("token", "create", "all", "--scopes", "read,write,cluster"))
	const before = "the-password-before"
	g.storeCredential(t, before)
	g.storeCredential(t, harness.PullerPassword) // the audit trail has the previous value, too
	storedToken := g.clientToken(t, "stored", basicAuth("x", token))
	ownToken := g.clientToken(t, "own", basicAuth(harness.Puller, harness.PullerPassword))
	for _, authorization := range []string{"Bearer " + storedToken, "Bearer " + ownToken, basicAuth("x", token), basicAuth(harness.Puller, harness.PullerPassword), basicAuth(harness.Puller, "a-wrong-guess")} {
		g.statuses(t, "stored", authorization)
		g.statuses(t, "own", authorization)
	}
	secrets := map[string]string{
		"registry password": harness.PullerPassword, "previous registry password": before, "rejected password": "a-wrong-guess",
		"gateway token": token, "operator's token": operator, "client token with stored credentials": storedToken, "client token with own credentials": ownToken,
		"registry token in a client token":        ownToken[strings.Index(ownToken, ".ey")+1:],
		"Basic header with the registry password": strings.TrimPrefix(basicAuth(harness.Puller, harness.PullerPassword), "Basic "),
		"Basic header with the gateway token":     strings.TrimPrefix(basicAuth("x", token), "Basic "),
		"Basic header with the rejected password": strings.TrimPrefix(basicAuth(harness.Puller, "a-wrong-guess"), "Basic "),
	}
	g.AwaitEvents()
	rows, err := json.Marshal(g.SQL("select * from events"))
	require.NoError(t, err)
	outputs := map[string]string{
		"events": string(rows), "log": g.Log(), "export": g.Run("export"), "status": g.Run("status", "--output", "json"),
		"explain": g.Run("explain", "https://localhost/v2/stored/manifests/1.2"), "credentials": g.Run("credential", "list", "--output", "json"),
		"tokens": g.Run("token", "list", "--output", "json"), "metrics": "",
	}
	_, outputs["metrics"] = g.GetAdmin("/metrics")
	for what, path := range map[string]string{"audit trail": "/v1/audit?per_page=1000", "audit trail of acme": "/v1/audit?owner=acme&per_page=1000", "packages of acme": "/v2/packages/acme"} {
		outputs[what] = g.askAPI(t, path, operator)
	}
	if !strings.Contains(outputs["audit trail"], `"changed_secrets":["sealed"]`) {
		t.Errorf("the audit trail lacks the change of a password: %s", outputs["audit trail"])
	}
	for what, text := range outputs {
		if len(text) == 0 {
			t.Errorf("%s is empty", what)
		}
		for name, secret := range secrets {
			if secret != "" && strings.Contains(text, secret) {
				t.Errorf("%s: contains the %s", what, name)
			}
		}
	}
	// On disk, credentials are encrypted and tokens are hashed.
	g.Stop()
	err = filepath.WalkDir(g.Dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		for name, secret := range secrets {
			if strings.Contains(string(data), secret) {
				t.Errorf("file %s contains the %s", strings.TrimPrefix(path, g.Dir), name)
			}
		}
		return err
	})
	assert.NoError(t, err)
}

// askAPI sends a GET request to the API with a token, and returns the body.
func (g *privateGateway) askAPI(t *testing.T, path, token string) string {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, "http://"+g.Admin+path, nil)
	require.NoError(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err, path)
	require.Equal(t, http.StatusOK, resp.StatusCode, "status of %s, with the body %s", path, body)

	return string(body)
}
