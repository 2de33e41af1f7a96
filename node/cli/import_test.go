package cli

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/imports"
)

func key(text string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))) }

// An import sends the key of the decompressed content, and the keys of its beginnings with the sizes of
// earlier imports. Earlier releases used the key of the compressed file.
func TestImportKeysOfFiles(t *testing.T) {
	zip := func(texts ...string) string {
		var b bytes.Buffer
		for _, text := range texts {
			z := gzip.NewWriter(&b)
			_, _ = io.WriteString(z, text)
			_ = z.Close()
		}
		return b.String()
	}
	const text = "{}\n{}\n"
	grown := []string{key("{}\n"), key("{}\n{") + ";cut"}
	for name, tt := range map[string]struct {
		file, key string
		continues []string
	}{
		"plain":                           {text, key(text), grown},
		"compressed":                      {zip(text), key(text), append(grown, key(zip(text)))},
		"compressed line by line":         {zip("{}\n", "{}\n"), key(text), append(grown, key(zip("{}\n", "{}\n")))},
		"damaged":                         {zip(text)[:24], key(zip(text)[:24]), nil},
		"imported without its line break": {"{ }\n{}", key("{ }\n{}"), []string{key("{ }"), key("{ }\n")}},
		"the same with CR LF":             {"{ }\r\n{}", key("{ }\r\n{}"), []string{key("{ }")}},
	} {
		t.Run(name, func(t *testing.T) {
			var got http.Header
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					_, _ = io.WriteString(w, `{"event_imports":[{"id":"1","size":3},{"id":"2","size":4},{"id":"3","size":3},{"id":"4","size":6},{"id":"5"}]}`)
					return
				}
				_, _ = io.Copy(io.Discard, r.Body)
				got = r.Header
				_, _ = io.WriteString(w, `{"id":"i1","status":"done"}`)
			}))
			defer server.Close()
			path := filepath.Join(t.TempDir(), "log.ndjson")
			require.NoError(t, os.WriteFile(path, []byte(tt.file), 0o600))
			var out, problems bytes.Buffer
			if code := Main(t.Context(), []string{"import", path, "--owner", "acme", "--addr", server.URL, "--token", "t"}, strings.NewReader(""), &out, &problems); code != 0 {
				t.Fatalf("got exit code %d, want 0\n%s%s", code, &out, &problems)
			}
			if got.Get("Idempotency-Key") != tt.key {
				t.Errorf("got key %s, want %s", got.Get("Idempotency-Key"), tt.key)
			}
			continues := strings.Split(got.Get("Tallygate-Continues"), ",")
			for _, want := range tt.continues {
				if !slices.Contains(continues, want) {
					t.Errorf("got keys %s of earlier versions, want %s among them", continues, want)
				}
			}
		})
	}
}

func TestImportRequest(t *testing.T) {
	var got struct{ path, key, body string }
	answer := `{"id":"i1","status":"done","events_total":2,"events_successfully_imported":1,"events_failed_to_import":1,"error_log_sample":[{"line":2,"human_friendly_message":"$time is missing"}]}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		data, _ := io.ReadAll(r.Body)
		got.path, got.key, got.body = r.URL.EscapedPath(), r.Header.Get("Idempotency-Key"), string(data)
		_, _ = io.WriteString(w, answer)
	}))
	defer server.Close()
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = io.WriteString(z, "{}\n")
	_ = z.Close()
	tests := map[string]struct {
		args        []string
		stdin, path string
		key         string // "none" if no key is sent; empty for any hash of the file
		body        string
	}{
		"lines": {
			args: []string{file("a.ndjson", "{}\n"), "--package", "a/b"},
			path: "/v2/packages/acme/a%2Fb/import",
			key:  "sha256:ca3d163bab055381827226140568f3bef7eaac187cebd76878e0b63e9e442356",
			body: "{}\n",
		},
		"compressed, for a pixel": {args: []string{file("a.gz", zipped.String()), "--pixel", "x"}, path: "/v2/tracking-pixels/acme/x/import", body: zipped.String()},
		"standard input":          {args: []string{"-"}, stdin: "{}", path: "/v2/acme/import", key: "none", body: "{}"},
		"own key":                 {args: []string{"-", "--key", "k"}, stdin: "{}", path: "/v2/acme/import", key: "k", body: "{}"},
		"own key for a file":      {args: []string{file("c", "{}"), "--key", "k"}, path: "/v2/acme/import", key: "k", body: "{}"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			var out, problems bytes.Buffer
			args := append([]string{"import"}, tt.args...)
			code := Main(t.Context(), append(args, "--owner", "acme", "--addr", server.URL, "--token", "t"), strings.NewReader(tt.stdin), &out, &problems)
			assert.Equal(t, exitRefused, code, "exit code")
			assert.Contains(t, out.String(), "done, 1 event imported, 1 failed", "stdout")
			assert.Contains(t, problems.String(), "line 2: $time is missing", "stderr")

			assert.Equal(t, tt.path, got.path, "path of the request")
			assert.Equal(t, tt.body, got.body, "body of the request")
			switch tt.key {
			case "none":
				assert.Empty(t, got.key, "key of the request")
			case "":
				assert.Regexp(t, "^sha256:", got.key, "key of the request")
			default:
				assert.Equal(t, tt.key, got.key, "key of the request")
			}
		})
	}

	answer = `{"id":"i1","status":"aborted"}`
	var out, problems bytes.Buffer
	code := Main(t.Context(), []string{"import", "-", "--owner", "acme", "--addr", server.URL, "--token", "t"}, strings.NewReader("{}"), &out, &problems)
	assert.Equal(t, exitRefused, code, "aborted import: exit code; stdout: %s", &out)
	assert.Contains(t, problems.String(), "no event is counted twice", "aborted import")

	gone := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer gone.Close()
	problems.Reset()
	code = Main(t.Context(), []string{"import", "-", "--owner", "acme", "--addr", gone.URL, "--token", "t"}, strings.NewReader("{}"), &out, &problems)
	assert.Equal(t, exitRefused, code, "broken connection: exit code; stdout: %s", &out)
	assert.Contains(t, problems.String(), "run the same command again", "broken connection")

	answer = `{"code":"too-many-active-imports","message":"too many active imports"}`
	problems.Reset()
	code = Main(t.Context(), []string{"import", "-", "--owner", "acme", "--addr", server.URL, "--token", "t"}, strings.NewReader("{}"), &out, &problems)
	assert.Equal(t, exitRefused, code, "refused import: exit code; stdout: %s", &out)
	assert.Contains(t, problems.String(), "too many active imports", "refused import")
}

func TestLogsThatChangeDuringAnImport(t *testing.T) {
	path := filepath.Join(t.TempDir(), "live.ndjson")
	write := func(text string) {
		assert.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	var key, body string
	later := make(chan string, 1) // content of the file after the command has opened it
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet { // the list of earlier imports
			write(<-later)
		} else if data, err := io.ReadAll(r.Body); err == nil {
			key, body = r.Header.Get("Idempotency-Key"), string(data)
		}
		_, _ = io.WriteString(w, `{"id":"i1","status":"done"}`)
	}))
	defer server.Close()
	write("{}\n")
	later <- "{}\n{}\n"
	code := Main(t.Context(), []string{"import", path, "--owner", "acme", "--addr", server.URL, "--token", "t"}, nil, io.Discard, io.Discard)
	want, _, _ := imports.ContentKeys(strings.NewReader("{}\n"), nil)
	assert.Equal(t, exitDone, code, "grown log: exit code")
	assert.Equal(t, "{}\n", body, "grown log: only the first line must be sent")
	assert.Equal(t, want, key, "grown log: key of the first line")

	later <- ""
	var problems bytes.Buffer
	code = Main(t.Context(), []string{"import", path, "--owner", "acme", "--addr", server.URL, "--token", "t"}, nil, io.Discard, &problems)
	assert.NotZero(t, code, "emptied log: exit code")
	assert.Contains(t, problems.String(), "import the rotated copy", "emptied log: stderr")
}

// Without the list, a log that has grown would count twice.
func TestImportStopsWithoutTheListOfEarlierImports(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log.ndjson")
	require.NoError(t, os.WriteFile(path, []byte("{}\n"), 0o600))
	for status, want := range map[int]bool{http.StatusOK: false, http.StatusTooManyRequests: false, http.StatusServiceUnavailable: false, http.StatusForbidden: true} {
		sent := false
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				w.WriteHeader(status)
				_, _ = io.WriteString(w, `{"event_imports":[`)
				return
			}
			sent = true
			_, _ = io.WriteString(w, `{"id":"i1","status":"done"}`)
		}))
		var problems bytes.Buffer
		code := Main(t.Context(), []string{"import", path, "--owner", "acme", "--addr", server.URL, "--token", "t"}, nil, io.Discard, &problems)
		server.Close()
		assert.Equal(t, want, sent, "list with status %d: whether the file was sent", status)
		assert.Equal(t, want, code == 0, "list with status %d: whether the import succeeded; stderr: %s", status, &problems)
		assert.Equal(t, !want, strings.Contains(problems.String(), noList), "list with status %d: whether %q is in %q", status, noList, &problems)
	}
}

func TestInterruptedImport(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		interrupt()
		<-r.Context().Done()
	}))
	defer server.Close()
	var out, problems bytes.Buffer
	code := Main(ctx, []string{"import", "-", "--owner", "acme", "--addr", server.URL, "--token", "t"}, strings.NewReader("{}"), &out, &problems)
	assert.Equal(t, exitRefused, code, "exit code")
	assert.Contains(t, problems.String(), "run the same command again", "stderr")
}

func TestImportIntoReports(t *testing.T) {
	for answer, want := range map[string]string{
		`{"id":"i1","status":"done","events_total":2,"events_successfully_imported":2}`:                          "reports will include them",
		`{"id":"i1","status":"done","events_total":2,"events_successfully_imported":2,"events_in_reports":true}`: "",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.URL.Query().Get("progress") == "true" {
				for i := range 20 { // more than clients accept by default
					w.Header().Set("X-Progress", fmt.Sprintf("%d/20", i))
					w.WriteHeader(http.StatusProcessing)
				}
			}
			_, _ = io.WriteString(w, answer)
		}))
		var out, problems bytes.Buffer
		code := Main(t.Context(), []string{"import", "-", "--owner", "acme", "--addr", server.URL, "--token", "t"}, strings.NewReader("{}\n{}\n"), &out, &problems)
		assert.Equal(t, exitDone, code, "exit code; output:\n%s%s", &out, &problems)
		if want == "" {
			assert.Empty(t, problems.String(), "stderr after %s", answer)
		} else {
			assert.Contains(t, problems.String(), want, "stderr after %s", answer)
		}

		server.Close()
	}
}

// An owner may have more imports than fit on a page of the list, or in a header.
func TestGrownFileIsFoundAmongManyImports(t *testing.T) {
	text := strings.Repeat("{}\n", 400)
	first := key(text[:3])
	list := make([]string, 250) // the newest first
	for i := range list {
		list[i] = fmt.Sprintf(`{"id":"%d","owner":"acme","target":"package other","size":%d}`, i, 3*(len(list)-i))
	}
	list[len(list)-1] = fmt.Sprintf(`{"id":%q,"owner":"acme","target":"package p","size":3}`, imports.IDOf("acme", "package p", first))
	var continues []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			from := 0
			if after := r.URL.Query().Get("after"); after != "" {
				from, _ = strconv.Atoi(after)
				from++
			}
			fmt.Fprintf(w, `{"event_imports":[%s]}`, strings.Join(list[from:min(from+100, len(list))], ","))
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		continues = strings.Split(r.Header.Get("Tallygate-Continues"), ",")
		_, _ = io.WriteString(w, `{"id":"i1","status":"done"}`)
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "log.ndjson")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	var out bytes.Buffer
	if code := Main(t.Context(), []string{"import", path, "--owner", "acme", "--addr", server.URL, "--token", "t"}, strings.NewReader(""), &out, &out); code != 0 {
		t.Fatalf("got exit code %d, want 0\n%s", code, &out)
	}
	assert.Contains(t, continues, first, "the request must have the key of the part that was imported before")
	assert.LessOrEqual(t, len(continues), 100, "keys in the request")
}

func TestImportPrintsWhatIsMissing(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"id":"i1","status":"done","missing":{"packages":["skates","a\u001b"],"tracking_pixels":["docs"]}}`)
	}))
	defer server.Close()

	var problems bytes.Buffer
	Main(t.Context(), []string{"import", "-", "--owner", "acme", "--addr", server.URL, "--token", "t"}, strings.NewReader("{}\n"), io.Discard, &problems)
	assert.Contains(t, problems.String(), `missing packages: "skates", "a\x1b"`+"\n"+`missing pixels: "docs"`)
}
