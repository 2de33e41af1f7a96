package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A node stays ready when the disk of its event store is full, so status must show it.
func TestStatusAndHealthShowTheProblems(t *testing.T) {
	const full = `{"ready":true,"recording":{"recorder":{"recorded":9,"waiting":30}},"checks":[{"name":"analytics","ok":true,"message":"no space left"}]`
	const listed = full + `,"needs_attention":[{"severity":"warning","title":"Events aren't stored","cause":"No space left.","effect":"Downloads continue.","action":{"text":"Free some."}}]}`
	for _, c := range []struct{ command, answer, want string }{
		{"status", listed, "spool\nproblem    Events aren't stored. No space left. Downloads continue. Free some.\n"},
		{"status", `{"recording":{"recorder":{"recorded":9,"waiting":30}},"checks":[{"name":"drain","message":"draining"}]}`, "spool\ncheck      drain: draining\n"},
		{"health", listed, "warning: Events aren't stored\n  cause   No space left.\n  effect  Downloads continue.\n  action  Free some.\n"},
		{"health", `{"needs_attention":[]}`, "All healthy.\n"},
		{"health", `{"needs_attention":[],"incomplete":true}`, "Try again in a moment.\n"},
		{"health --all", `{"needs_attention":[],"domains":[{"name":"a.test","state":"lost","owner":"acme","summary":"Gone."}]}`, "acme   Gone.\n"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, c.answer) }))
		code, out, problems := runCLI(t, append(strings.Fields(c.command), "--addr", server.URL, "--token", "t")...)
		server.Close()
		assert.Equal(t, exitDone, code, "%s with %s: exit code; stderr: %s", c.command, c.answer, problems)
		assert.Regexp(t, regexp.QuoteMeta(c.want)+"$", out, "%s with %s: end of the output", c.command, c.answer)

		if c.command == "status" && !strings.Contains(out, "9 recorded, 30 waiting in memory, 0 dropped") {
			t.Errorf("the output doesn't contain the events in memory: %s", out)
		}
	}
}

func TestHealthNamesAnAbsentNodeInsteadOfAllHealthy(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"needs_attention":[],"absent_nodes":["eu2"],"notes":["eu2 is stopped."]}`)
	}))
	defer server.Close()

	code, out, _ := runCLI(t, "health", "--addr", server.URL, "--token", "t")
	assert.Equal(t, exitDone, code, "exit code")
	assert.Equal(t, "note: eu2 is stopped.\n", out, "stdout")
}

func TestStatusReady(t *testing.T) {
	for answer, want := range map[string]struct {
		code   int
		output string
	}{
		`{"ready":true,"checks":[{"name":"analytics","ok":true,"message":"damaged"}]}`:                             {0, "ready\n"},
		`{"ready":false,"checks":[{"name":"catalog","ok":true},{"name":"drain","message":"the node is drained"}]}`: {1, "the node is not ready: the node is drained\n"},
	} {
		mux := http.NewServeMux()
		mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
			if want.code != 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_, _ = io.WriteString(w, answer)
		})
		server := httptest.NewServer(mux)
		defer server.Close()
		code, out, problems := runCLI(t, "status", "--ready", "--addr", server.URL, "--token", "t")
		assert.Equal(t, want.code, code, "%s: exit code", answer)
		assert.Regexp(t, regexp.QuoteMeta(want.output)+"$", out+problems, answer)
	}
}

func TestErrorsOfProxiesAreNamed(t *testing.T) {
	tests := map[string]struct {
		status     int
		kind, body string
		want       string
	}{
		"nginx refuses a large file":       {413, "text/html", "<html><h1>413 Request Entity Too Large</h1>", "client_max_body_size"},
		"Envoy does":                       {413, "text/plain", "Payload Too Large", "client_max_body_size"},
		"the node is off":                  {502, "text/html; charset=utf-8", "<html>", "can't reach the node"},
		"a load balancer has no node left": {503, "text/html", "<html>", "can't reach the node"},
		"the node needs too long":          {504, "text/html", "<html>", "proxy_read_timeout"},
		"plain HTTP is redirected":         {301, "text/html", "", "https://gate.acme.test/v1/status; use the final URL in --addr"},
		"a page asks to sign in":           {200, "text/html", "<html>", "let requests below /v1/ and /v2/ pass"},
		"the node refuses the request":     {413, "application/problem+json", `{"title":"the file is too large"}`, "tallygate: the file is too large"},
		"an issuer fails":                  {502, "application/problem+json", `{"title":"not renewed"}`, "tallygate: not renewed"},
		"a query needs too long":           {504, "application/json", `{"message":"too slow"}`, "tallygate: too slow"},
		"the node limits requests":         {429, "text/plain", "Too many", "429 Too Many Requests: Too many"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", tt.kind)
				if tt.status/100 == 3 {
					w.Header().Set("Location", "https://gate.acme.test/v1/status?secret=1")
				}
				w.WriteHeader(tt.status)
				_, _ = io.WriteString(w, tt.body)
			}))
			defer server.Close()
			code, _, problems := runCLI(t, "status", "--addr", server.URL, "--token", "t")
			assert.Equal(t, exitRefused, code, "exit code")
			assert.Contains(t, problems, tt.want)
			assert.NotContains(t, problems, "<html>")
		})
	}
}

func TestKeyShow(t *testing.T) {
	dir := t.TempDir()
	code, _, problems := runCLI(t, "key", "show", "--data-dir", dir)
	assert.Equal(t, 1, code, "without a key: exit code")
	assert.Contains(t, problems, "--data-dir", "without a key")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "cluster.key"), []byte("secret\n"), 0o600))
	code, key, problems := runCLI(t, "key", "show", "--data-dir", dir)
	assert.Equal(t, exitDone, code, "exit code; stderr: %s", problems)
	assert.Equal(t, "secret\n", key, "printed key")
}

func TestStatusShowsTheFirstSteps(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"first_steps":[{"name":"domain","title":"Domain","done":true,"detail":"get.acme.org points to this gateway."},
			{"name":"package","title":"First package","detail":"The catalog has no packages.","todo":"Create one."}]}`)
	}))
	defer server.Close()
	_, out, _ := runCLI(t, "status", "--addr", server.URL, "--token", "t")
	for _, want := range []string{"first step Domain (done): get.acme.org points to this gateway.\n", "first step First package (not done yet): The catalog has no packages. Create one.\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output doesn't contain %q: %s", want, out)
		}
	}
	if _, out, _ := runCLI(t, "status", "--addr", server.URL, "--token", "t", "--output", "json"); !strings.Contains(out, `"first_steps"`) {
		t.Errorf("the output as JSON lacks first_steps: %s", out)
	}
}

func TestMembersShowsStates(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"members":[
			{"name":"well","state":"alive","report":{"vitals":{"ready":true}}},
			{"name":"full","state":"alive","report":{"vitals":{"ready":false}}},
			{"name":"drained","state":"draining","report":{"vitals":{"ready":false}}},
			{"name":"gone","state":"dead"}]}`)
	}))
	defer server.Close()
	code, out, problems := runCLI(t, "members", "--addr", server.URL, "--token", "t")
	require.Equal(t, exitDone, code, "exit code; stderr: %s", problems)
	for name, state := range map[string]string{"well": "alive", "full": "not ready", "drained": "draining", "gone": "dead"} {
		if !regexp.MustCompile("(?m)^" + name + " +" + state + " ").MatchString(out) {
			t.Errorf("%s isn't shown as %s:\n%s", name, state, out)
		}
	}
}
