package cli

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/api/wire"
)

func TestRefusalOnTheSocketIsNoBrokenPipe(t *testing.T) {
	dir, err := os.MkdirTemp("", "socket") //nolint:usetesting // the path of a socket must be short
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	c := &remote{DataDir: dir}
	listener, err := net.Listen("unix", c.socket())
	require.NoError(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the limit", http.StatusRequestEntityTooLarge)
	})}
	go server.Serve(listener)
	defer server.Close()

	body := make([]byte, 4<<20)
	for range 50 { // the failed write and the response are in a race
		err := c.show(t.Context(), io.Discard, http.MethodPost, "/v1/sql", nil, bytes.NewReader(body))
		require.ErrorContains(t, err, "the limit")
	}
}

func TestApplyNamesTheCallersLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "catalog.yaml")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, os.Truncate(path, wire.MaxApplyBytes+1))

	for caller, want := range map[string]string{
		`{"user":"kim"}`:                 "the limit is 8 MiB; split it",
		`{"user":"ada","operator":true}`: "for operators up to 512 MiB; split it",
		`no answer`:                      "the limit is 8 MiB, or for operators up to 512 MiB",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, caller) }))
		defer server.Close()

		var problems bytes.Buffer
		Main(t.Context(), []string{"apply", "-f", path, "--addr", server.URL, "--token", "t"}, strings.NewReader(""), io.Discard, &problems)
		assert.Contains(t, problems.String(), want, "caller %s", caller)
	}
}
