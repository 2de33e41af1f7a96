package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestDefaultsFollowTheCaller(t *testing.T) {
	const (
		kim  = `{"user":"kim","organizations":[{"organization_name":"acme"}],"token":{"scopes":["read","write"],"expires_at":"2100-01-01T00:00:00Z"}}`
		root = `{"user":"root","operator":true,"organizations":[{"organization_name":"acme"}]}`
	)
	for _, tt := range []struct{ caller, args, want string }{
		{kim, "token list", "GET /v1/owners/kim/tokens"},
		{kim, "token delete t1", "DELETE /v1/users/kim/tokens/t1"},
		{kim, "token create ci", `POST /v1/users/kim/tokens {"expires_at":"2100-01-01T00:00:00Z","name":"ci","scopes":["read","write"]}`},
		{kim, "token create ci --user kim --scopes read", `POST /v1/users/kim/tokens {"expires_at":"2100-01-01T00:00:00Z","name":"ci","scopes":["read"]}`},
		{kim, "notifications list", "GET /v1/users/kim/notifications"},
		{kim, "health", "GET /v1/owners/acme/health"},
		{kim, "sql q", `POST /v1/sql {"format":"table","owner":"acme","query":"q"}`},
		{`{"user":"lou"}`, "health", "GET /v1/owners/lou/health"},
		{root, "token list", "GET /v1/tokens"},
		{root, "notifications list", "GET /v1/users/operator/notifications"},
		{root, "health", "GET /v1/health"},
		{root, "sql q", `POST /v1/sql {"format":"table","query":"q"}`},
	} {
		var last string
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			last = strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Method, r.URL.Path, body))
			if r.Method == http.MethodDelete {
				w.WriteHeader(http.StatusNoContent)
			}
			if strings.HasSuffix(r.URL.Path, "/health") {
				fmt.Fprint(w, `{"needs_attention":[]}`)
				return
			}
			fmt.Fprint(w, tt.caller)
		}))
		expect(t, tt.args+" --token t --addr "+node.URL, exitDone, "")
		node.Close()

		if last != tt.want {
			t.Errorf("%s: got the request %s, want %s", tt.args, last, tt.want)
		}
	}
}
