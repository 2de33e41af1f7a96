package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/accesslog"
)

func lineOfDay(day string) string {
	return `198.51.100.4 - - [` + day + `/Nov/2026:10:00:00 +0000] "GET /dl/1.tgz HTTP/1.1" 200 1 "-" "curl/8"` + "\n"
}

// importAgainst runs an import against a node that sends one response. It returns the names of the uploaded logs.
func importAgainst(t *testing.T, status int, response string, args ...string) (code int, output, names string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if parts, err := r.MultipartReader(); err == nil {
			for part, err := parts.NextPart(); err == nil; part, err = parts.NextPart() {
				names += part.FileName() + " "
			}
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		io.WriteString(w, response)
	}))
	defer server.Close()

	var out bytes.Buffer
	args = append([]string{"import", "--owner", "acme", "--addr", server.URL, "--token", "t"}, args...)
	code = Main(t.Context(), args, strings.NewReader(""), &out, &out)
	return code, out.String(), names
}

func TestLogsOfAFolderAreSentOldestFirst(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "old"), 0o700))
	for name, text := range map[string]string{
		"access.log": "", "access.log.1": lineOfDay("20"), "access.log.10": lineOfDay("05"), "old/access.log.2": lineOfDay("19"),
		"error.log": "2026/11/02 10:30:00 [notice] signal process started\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	const response = `{"id":"i1","status":"done","events_total":9,"events_successfully_imported":4,"events_failed_to_import":1,"events_in_reports":true,
		"error_log_sample":[{"file":"access.log.1","line":7,"human_friendly_message":"the line is incomplete"}],"access_log":true,
		"summary":{"from":"2026-11-05T10:00:00Z","to":"2026-11-20T10:00:00Z","downloads":3,"downloads_by_package":{"rocket":3},
		"broken_off_by_package":{"rocket":2},"uncounted":{"range":1},"left_out":{"no-route":3,"status-404":1},"unmatched":[{"path":"/a\u001b","count":3}]}}`
	const want = `skipped, because they aren't access logs in a known format: error.log
import i1: done, 4 events imported, 1 failed
access.log.1, line 7: the line is incomplete
3 downloads, from 2026-11-05 to 2026-11-20
        3  rocket
counted, but the transfer looks broken off:
        2  rocket
recorded, but not counted:
        1  part of a download
left out:
        3  no route matches
        1  status 404
the most frequent paths without a route:
        3  /a\x1b
lines that were imported before are included above, and count once in reports
`
	code, output, names := importAgainst(t, http.StatusOK, response, dir)
	assert.Equal(t, exitDone, code, "exit code")
	assert.Equal(t, want, output, "output")
	assert.Equal(t, "access.log.10 access.log.2 access.log.1 ", names, "uploaded files")
}

func TestImportsOfLogsThatFail(t *testing.T) {
	dir := t.TempDir()
	log, zipped := filepath.Join(dir, "access.log"), filepath.Join(t.TempDir(), "access.log.gz")
	require.NoError(t, os.WriteFile(log, []byte(lineOfDay("20")), 0o600))
	require.NoError(t, os.WriteFile(zipped, []byte("\x1f\x8b"), 0o600))

	for _, tt := range []struct {
		args           []string
		status         int
		response, want string
	}{
		{
			args:     []string{log},
			status:   200,
			response: `{"id":"i","status":"done","access_log":true,"events_total":3,"events_failed_to_import":2}`,
			want:     "describe their format",
		},
		{
			args:     []string{log},
			status:   200,
			response: `{"id":"i","status":"done","access_log":true,"events_total":9,"error_log_sample":[{"type":"damaged-file"}]}`,
			want:     "gzip -t",
		},
		{args: []string{log, "--follow"}, status: 403, response: `{"code":"forbidden","message":"this requires the role admin"}`, want: "role admin"},
		{args: []string{zipped, "--follow"}, status: 200, want: "is compressed"},
		{args: []string{dir, "--follow"}, status: 200, want: "not a folder"},
		{args: []string{t.TempDir()}, status: 200, want: "without access logs"},
		{args: []string{log, "--log-format", "%h %t"}, status: 200, want: "no variables of nginx"},
	} {
		code, output, _ := importAgainst(t, tt.status, tt.response, tt.args...)
		assert.NotZero(t, code, "%s: exit code; output:\n%s", tt.args, output)
		assert.Contains(t, output, tt.want, "%s", tt.args)
	}
}

func TestTableThatEndsWithJSONIsNoAccessLog(t *testing.T) {
	name := filepath.Join(t.TempDir(), "events.tsv")
	require.NoError(t, os.WriteFile(name, []byte("id\ttime\tpackage\tvariables\n1\t2026-12-01\trocket\t{\"a\":\"x\"}\n"), 0o600))

	found, err := findImportFiles(new(environment), []string{name}, accesslog.Format{})

	require.NoError(t, err)
	assert.Equal(t, importFiles{others: []string{name}}, found)
}
