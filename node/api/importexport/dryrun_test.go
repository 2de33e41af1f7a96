package importexport

import (
	"bytes"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestADryRunChangesNothingInAnyOperation(t *testing.T) {
	env := newTestEnv(t)
	event := `{"$time":"` + yesterday() + `","$package":"rocket"}`
	operations := map[string]struct {
		path   string
		status int
	}{
		"POST /v2/packages/{owner}/{id}/import":        {"/v2/packages/acme/rocket/import", http.StatusOK},
		"POST /v2/tracking-pixels/{owner}/{id}/import": {"/v2/tracking-pixels/acme/docs/import", http.StatusOK},
		"POST /v2/{owner}/import":                      {"/v2/acme/import", http.StatusOK},
		"POST /v2/imports/{owner}/{id}/abort":          {"/v2/imports/acme/any/abort", http.StatusUnprocessableEntity},
	}

	for _, pattern := range env.handler.patterns {
		method, _, _ := strings.Cut(pattern, " ")
		if method == http.MethodGet {
			continue
		}
		op, ok := operations[pattern]
		require.True(t, ok, "%s is missing in this test", pattern)

		for _, query := range []string{"?dry_run=true", "?DryRun=1"} {
			status, _, answer := env.ask(method, op.path+query, "ada", nil, strings.NewReader(event))
			assert.Equal(t, op.status, status, "status of %s%s; body: %s", op.path, query, answer)
		}
	}

	_, _, list := env.ask("GET", "/v2/imports/acme", "ada", nil, nil)
	assert.Contains(t, list, `"event_imports":[]`, "imports")
	assert.Equal(t, "0", env.query("SELECT count(*)::VARCHAR FROM events"), "stored events")
}

func TestAFormWithAFieldForADryRunIsRefused(t *testing.T) {
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	require.NoError(t, w.WriteField("log", logLine(0, "1", 302)))
	require.NoError(t, w.WriteField("dry_run", "true"))
	require.NoError(t, w.Close())

	env := newTestEnv(t)
	status, _, answer := env.ask("POST", "/v2/acme/import", "ada", map[string]string{"Content-Type": w.FormDataContentType()}, &body)
	assert.Equal(t, http.StatusUnprocessableEntity, status, "status")
	assert.Contains(t, answer, "put it into the query", "response")
	env.expectDownloads("")
}

func TestAnEventMayHaveAVariableNamedDryRun(t *testing.T) {
	env := newTestEnv(t)
	env.importBody("/v2/packages/acme/rocket/import", `{"$time":"`+yesterday()+`","dry_run":"true"}`, nil)
	assert.Equal(t, "true", env.query("SELECT variables['dry_run'] FROM events"), "the variable")
}
