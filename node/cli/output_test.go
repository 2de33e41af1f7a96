package cli

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/api/wire"
)

func TestCompletion(t *testing.T) {
	for line, want := range map[string]string{
		"tallygate ap":             "apply",
		"tallygate apply --dr":     "--dry-run",
		"tallygate get col":        "collection",
		"tallygate token list -o ": "yaml",
	} {
		t.Setenv("COMP_LINE", line)
		code, stdout, _ := runCLI(t)
		assert.Equal(t, exitDone, code, "%q: exit code", line)
		assert.Contains(t, strings.Fields(stdout), want, "%q", line)
	}
	t.Setenv("COMP_LINE", "")
	for _, shell := range []string{"bash", "zsh", "fish"} {
		code, stdout, stderr := runCLI(t, "completion", shell, "-c")
		assert.Equal(t, exitDone, code, "%s: exit code; stderr: %s", shell, stderr)
		assert.Contains(t, stdout, "complete", "script for %s", shell)
	}
}

func TestOutputFormats(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"tokens":[{"id":"t1","name":"yes","user":"kim","scopes":["read"],"last_used_at":"2026-11-24T12:00:00Z"}]}`)
	}))
	defer node.Close()
	for format, want := range map[string]string{
		"table": "ID", "json": `"last_used_at": "2026-11-24T12:00:00Z"`, "yaml": "- id: t1\n  name: \"yes\"\n  user: kim\n  scopes:\n    - read\n",
	} {
		code, stdout, stderr := runCLI(t, "token", "list", "--addr", node.URL, "--token", "t", "--output", format)
		assert.Equal(t, exitDone, code, "%s: exit code; stderr: %s", format, stderr)
		assert.Contains(t, stdout, want, "output as %s", format)
	}
}

func TestProgressResponsesAreNotTheResult(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for i := range 20 { // more than clients accept by default
			w.Header().Set(wire.ProgressHeader, fmt.Sprintf("%d/20", i))
			w.WriteHeader(http.StatusProcessing)
		}
		fmt.Fprintln(w, "20 to create")
	}))
	defer node.Close()
	var errs bytes.Buffer
	ctx, done := watching(t.Context(), &environment{stderr: &errs}, "applying")
	defer done()
	c := remote{Addr: node.URL, Token: "t"}
	resp, err := c.send(ctx, "POST", "/v1/apply", nil, nil)
	require.NoError(t, err)
	defer resp.Body.Close()
	assert.Equal(t, http.StatusOK, resp.StatusCode, "status")
	assert.Empty(t, errs.String(), "progress without a terminal")
}

func TestFilesAreNotWrittenToATerminal(t *testing.T) {
	for device, refused := range map[string]bool{"/dev/ptmx": true, os.DevNull: false} {
		f, err := os.OpenFile(device, os.O_WRONLY, 0)
		if err != nil {
			t.Skip(err)
		}
		defer f.Close()
		if _, err := createOutput(&environment{stdout: f}, "-", os.O_EXCL); (err != nil) != refused {
			t.Errorf("%s: got error %v, want one: %v", device, err, refused)
		}
	}
}
