package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/config"
)

// runCLI runs a command and returns its exit code and output.
func runCLI(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	return runWithInput(t, "", args...)
}

func runWithInput(t *testing.T, stdin string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	code = Main(t.Context(), args, strings.NewReader(stdin), &out, &errs)
	return code, out.String(), errs.String()
}

// tempFile returns the path of a new file.
func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestInvalidArguments(t *testing.T) {
	text := "regoin: eu\nlog-level: loud\nnonsense: 1\nname: {a: b}\nlog-level: info\nregion: “eu”\n"
	file := tempFile(t, "node.yaml", text)
	tests := map[string]struct {
		args []string
		want []string
	}{
		"unknown flag": {
			[]string{"run", "--regoin", "eu"}, []string{`unknown flag --regoin (did you mean "region"?)`, "run --help"},
		},
		"an archive without a place": {
			[]string{"views", "trino", "archive"}, []string{"must be an absolute path, s3://"},
		},
		"several unknown flags and invalid values": {
			[]string{"run", "--regoin", "eu", "--frobnicate", "--log-level", "loud", "--gateway-listen", "x"},
			[]string{"--regoin", "--frobnicate", "--log-level", "--gateway-listen"},
		},
		"unknown keys and invalid values in the file": {
			[]string{"run", "--config", file},
			[]string{`node.yaml:2: log-level "loud": must be debug`, `node.yaml:1: unknown key "regoin" (did you mean "region"?)`, `node.yaml:3: unknown key "nonsense"`, "node.yaml:4: name must be", "node.yaml:5: log-level is set twice", "node.yaml:6: region: the typographic"},
		},
		"unknown command":            {[]string{"aply"}, []string{"aply"}},
		"flag of another command":    {[]string{"sql", "--prune", "select 1"}, []string{"--prune"}},
		"missing URL":                {[]string{"explain"}, []string{"missing URL", "--compare"}},
		"old server without a file":  {[]string{"explain", "x.test/a", "--with", "http://127.0.0.1:1"}, []string{"need --compare"}},
		"old server with a password": {[]string{"explain", "--compare", "-", "--with", "http://a:b@127.0.0.1:1"}, []string{"no credentials"}},
		"comparison by POST":         {[]string{"explain", "--compare", "-", "--method", "POST"}, []string{"GET or HEAD"}},
		"missing query":              {[]string{"sql"}, []string{"missing query"}},
		"unknown format":             {[]string{"sql", "--format", "xls", "select 1"}, []string{"xls"}},
		"address without a token":    {[]string{"status", "--addr", "http://127.0.0.1:1"}, []string{"--token"}},
		"address that isn't a URL":   {[]string{"status", "--addr", "gate:8090", "--token", "t"}, []string{"must be a URL"}},
		"apply without a file":       {[]string{"apply"}, []string{"--file"}},
		"query without a value":      {[]string{"get", "audit", "--query", "owner"}, []string{"NAME=VALUE"}},
		"too many arguments":         {[]string{"get", "package", "a", "b", "c"}, []string{"takes OWNER [PACKAGE], but got 3 arguments"}},
		"object that is read-only":   {[]string{"create", "audit"}, []string{"read-only"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			code, _, stderr := runCLI(t, tt.args...)
			if code != exitUsage {
				t.Errorf("got exit code %d, want %d", code, exitUsage)
			}
			for _, want := range tt.want {
				if !strings.Contains(stderr, want) {
					t.Errorf("the message doesn't contain %q", want)
				}
			}
			if t.Failed() {
				t.Logf("message:\n%s", stderr)
			}
		})
	}
}

func TestNoRunningNode(t *testing.T) {
	code, _, stderr := runCLI(t, "status", "--data-dir", t.TempDir())
	assert.Equal(t, exitRefused, code, "exit code")
	assert.Contains(t, stderr, "tallygate run")
}

func TestSpaceAroundTokenIsIgnored(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer server.Close()
	if code, _, stderr := runCLI(t, "status", "--addr", server.URL, "--token", " secret\r\n"); code != exitDone {
		t.Errorf("token with space around it: got exit code %d, want 0: %s", code, stderr)
	}
	code, _, stderr := runCLI(t, "status", "--addr", server.URL, "--token", "secrte")
	assert.Equal(t, exitRefused, code, "wrong token: exit code")
	assert.Contains(t, stderr, "tallygate token create", "wrong token")
}

func TestVersionAndHelp(t *testing.T) {
	for _, args := range [][]string{{"version"}, {"--help"}, {"run", "--help"}} {
		code, stdout, stderr := runCLI(t, args...)
		assert.Equal(t, exitDone, code, "%v: exit code", args)
		assert.NotEmpty(t, stdout, "%v: stdout", args)
		assert.Empty(t, stderr, "%v: stderr", args)
	}
}

func TestHelpContainsDefaults(t *testing.T) {
	_, stdout, _ := runCLI(t, "run", "--help")
	text := strings.Join(strings.Fields(stdout), " ")
	for _, want := range []string{"Default: :8080.", "Default: 127.0.0.1:8090.", "Default: auto.", "($TALLYGATE_REGION)"} {
		if !strings.Contains(text, want) {
			t.Errorf("the help doesn't contain %q", want)
		}
	}
}

// Pages refer to this help if no country is known.
func TestHelpOfGeoUpdateHasDatabaseURLs(t *testing.T) {
	_, stdout, _ := runCLI(t, "geo", "update", "--help")
	assert.Contains(t, stdout, "--geo-country-url 'https://")
}

func TestPrecedenceOfSettings(t *testing.T) {
	file := tempFile(t, "node.yaml", "log-level: from-file\nlog-format: from-file\nregion: from file\n")
	t.Setenv("TALLYGATE_LOG_FORMAT", "from-environment")
	t.Setenv("TALLYGATE_REGION", "from environment")
	// The values are invalid, so that the message shows which of them was used.
	_, _, stderr := runCLI(t, "run", "--config", file, "--region", "from flag", "--gateway-listen", "x")
	for _, want := range []string{`node.yaml:1: log-level "from-file"`, `--log-format "from-environment"`, `--region "from flag"`} {
		if !strings.Contains(stderr, want) {
			t.Errorf("the message doesn't contain %q:\n%s", want, stderr)
		}
	}
}

// What each flag does is tested in package node.
func TestEverySettingCanBeAVariableOrAKey(t *testing.T) {
	parse := func(args ...string) config.Config {
		var g grammar
		parser, err := newParser(t.Context(), &g, new(config.File), &environment{stdout: io.Discard, stderr: io.Discard}, func(int) {})
		require.NoError(t, err)
		_, err = parser.Parse(append([]string{"run"}, args...))
		require.NoError(t, err)
		return g.Run.Config
	}
	var flags []string
	var keys strings.Builder
	variables := map[string]string{}
	for field := range reflect.TypeFor[config.Config]().Fields() {
		name := field.Tag.Get("name")
		value := map[reflect.Kind]string{
			reflect.String: name, reflect.Slice: name + ",other", reflect.Bool: fmt.Sprint(field.Tag.Get("default") == ""),
			reflect.Int: fmt.Sprint(7000 + field.Index[0]), reflect.Int64: fmt.Sprint(7000+field.Index[0], "s"),
		}[field.Type.Kind()]
		flags = append(flags, "--"+name+"="+value)
		fmt.Fprintf(&keys, "%s: %s\n", name, value)
		variables["TALLYGATE_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = value
	}
	want := parse(flags...)
	assert.Equal(t, want, parse("--config", tempFile(t, "node.yaml", keys.String())), "from the file")
	for name, value := range variables {
		t.Setenv(name, value)
	}
	assert.Equal(t, want, parse(), "from the environment")
}

func TestEncodingsOfConfigurationFile(t *testing.T) {
	const text = "# Köln\nlog-level: from-file\n"
	utf16 := []byte("\xFF\xFE")
	for _, r := range text {
		utf16 = append(utf16, byte(r), 0)
	}
	for name, tt := range map[string]struct{ text, want string }{
		"byte order mark":       {"\uFEFF" + text, `node.yaml:2: log-level "from-file"`},
		"UTF-16":                {string(utf16), `node.yaml:2: log-level "from-file"`},
		"UTF-16 without a mark": {string(utf16[2:]), "line 1, column 2: this character can't be decoded; save the file as UTF-8"},
		"CR line endings":       {strings.ReplaceAll(text, "\n", "\r"), `node.yaml:2: log-level "from-file"`},
		"Latin-1":               {"# K\xF6ln\n", "line 1, column 4: this character can't be decoded; save the file as UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			file := tempFile(t, "node.yaml", tt.text)
			if _, _, stderr := runCLI(t, "run", "--config", file, "--gateway-listen", "x"); !strings.Contains(stderr, tt.want) {
				t.Errorf("the message doesn't contain %q:\n%s", tt.want, stderr)
			}
		})
	}
}

func TestPassphraseOfEarlierRelease(t *testing.T) {
	const secret = "correct horse battery staple"
	sealer := keys.NewSealer(keystest.New(t).Ring(t, "first", true))
	for name, used := range map[string]string{"this release": secret, "an earlier release": "\uFEFF" + secret} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			var data bytes.Buffer
			_, err := backup.Write(&data, catalog.NewStore().View(), sealer, backup.Options{Passphrase: used, Now: time.Now()})
			require.NoError(t, err)
			file, passphrase := tempFile(t, "backup", data.String()), tempFile(t, "passphrase.txt", "\uFEFF"+secret+"\r\n")
			code, _, stderr := runCLI(t, "restore", file, "--passphrase-file", passphrase, "--data-dir", filepath.Join(dir, "data"))
			assert.Equal(t, exitDone, code, "right passphrase: exit code; stderr: %s", stderr)

			code, _, stderr = runCLI(t, "restore", file, "--passphrase-file", tempFile(t, "wrong", `"`+secret+`"`), "--data-dir", t.TempDir())
			assert.Equal(t, exitRefused, code, "wrong passphrase: exit code")
			assert.Contains(t, stderr, "is in quotes", "wrong passphrase")

			if code, _, stderr := runCLI(t, "export", "--file", file, "--passphrase-file", passphrase); code != 0 && used == secret {
				t.Errorf("the export failed with the right passphrase: %s", stderr)
			}
		})
	}
}

func TestBackupsOpenWithThePassphraseFileThat090Read(t *testing.T) {
	const secret = "correct horse"
	spread := strings.Join(strings.Split(secret+"\r\n", ""), "\x00")
	sealer := keys.NewSealer(keystest.New(t).Ring(t, "first", true))

	for name, tt := range map[string]struct{ file, used string }{
		"UTF-16":                   {"\xFF\xFE" + spread + "\x00", secret},
		"UTF-16 LE without a mark": {spread + "\x00", secret},
		"UTF-16 BE without a mark": {"\x00" + spread, secret},
		"Windows-1252":             {"gr\xFC\xDFe aus Bonn\r\n", "gr\uFFFD\uFFFDe aus Bonn"},
		"random bytes":             {"a\x00\x3D\xD8 random \x80", "a\x00\x3D\xD8 random \x80"},
	} {
		t.Run(name, func(t *testing.T) {
			var data bytes.Buffer
			_, err := backup.Write(&data, catalog.NewStore().View(), sealer, backup.Options{Passphrase: tt.used, Now: time.Now()})
			require.NoError(t, err)

			file, passphrase := tempFile(t, "backup", data.String()), tempFile(t, "passphrase", tt.file)
			code, _, stderr := runCLI(t, "restore", file, "--passphrase-file", passphrase, "--dry-run", "--data-dir", t.TempDir())
			assert.Equal(t, exitDone, code, "exit code; stderr: %s", stderr)
		})
	}
}

func TestBackupSendsTheRawBytesOfItsPassphrase(t *testing.T) {
	const secret = "gr\xFC\xDFe aus Bonn"
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in wire.BackupRequest
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&in), "body for %s", r.URL.Path)
		_, _ = w.Write(in.RawPassphrase)
	}))
	defer node.Close()

	_, stdout, stderr := runCLI(t, "backup", "-", "--passphrase-file", tempFile(t, "passphrase", secret), "--addr", node.URL, "--token", "t")
	assert.Equal(t, secret, stdout, "passphrase that the node got; stderr: %s", stderr)
}

func TestSecretsInUTF16NeedTheirMark(t *testing.T) {
	const content = "p\x00a\x00s\x00s\x00w\x00o\x00r\x00d\x00"
	file := tempFile(t, "secret", content)

	for _, args := range [][]string{
		{"backup", "-", "--passphrase-file", file},
		{"run", "--gateway-listen", "x", "--archive-url", t.TempDir(), "--archive-passphrase-file", file},
		{"run", "--gateway-listen", "x", "--github-token-file", file},
	} {
		_, _, stderr := runCLI(t, append(args, "--data-dir", t.TempDir())...)
		assert.Contains(t, stderr, "save the file as UTF-8", "message of %q", args)
	}

	_, err := readSecret(strings.NewReader(content), "password", "--password-stdin")
	assert.ErrorContains(t, err, "save the file as UTF-8", "secret on standard input")
}

// Images have neither a shell nor tar, so files are copied through standard output.
func TestOutputFilesCanBeStandardOutput(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.URL.Path)
	}))
	defer node.Close()
	t.Chdir(t.TempDir())
	for want, args := range map[string][]string{
		"/v1/cluster/backup": {"backup", "-", "--no-passphrase", "--catalog-only"},
		"/debug/pprof/heap":  {"profile", "heap", "--file", "-"},
	} {
		code, stdout, stderr := runCLI(t, append(args, "--addr", node.URL, "--token", "t")...)
		assert.Equal(t, exitDone, code, "%s: exit code", args)
		assert.Equal(t, want, stdout, "%s: stdout", args)
		assert.Contains(t, stderr, "standard output", "%s: stderr", args)
	}

	files, err := os.ReadDir(".")
	require.NoError(t, err)
	assert.Empty(t, files, "files created in the working directory")
}

func TestTruncatedResultFails(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", wire.TruncatedTrailer)
		io.WriteString(w, "1\n")
		w.Header().Set(wire.TruncatedTrailer, "1000000")
	}))
	defer node.Close()
	code, stdout, stderr := runCLI(t, "sql", "--addr", node.URL, "--token", "t", "--format", "csv", "from events")
	assert.Equal(t, exitRefused, code, "exit code")
	assert.Equal(t, "1\n", stdout, "stdout")
	assert.Contains(t, stderr, "truncated after 1000000 rows")
}

func TestBackupFiles(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", wire.BackupFailed)
		body, _ := io.ReadAll(r.Body)
		if _, _ = w.Write(body); bytes.Contains(body, []byte(`"no_passphrase":true`)) {
			w.Header().Set(wire.BackupFailed, "ZGlzaw==")
		}
	}))
	defer node.Close()
	run, file := runner(t, node.URL), filepath.Join(t.TempDir(), "backup")
	assert.Contains(t, run(exitRefused, "backup", file, "--no-passphrase"), "the backup failed: disk", "incomplete backup")

	// The incomplete file is gone, but a complete one is never replaced.
	run(exitDone, "backup", file, "--catalog-only", "--passphrase-file", tempFile(t, "passphrase", "hush\r\nmore"))
	run(exitRefused, "backup", file, "--no-passphrase")
	info, err := os.Stat(file)
	require.NoError(t, err)
	text, _ := os.ReadFile(file)
	assert.Contains(t, string(text), `"passphrase":"hush",`, "content of the backup")
	assert.Equal(t, "-rw-------", info.Mode().Perm().String(), "permissions of the backup")
}

func TestANodeOfAnotherVersionGetsOneMessage(t *testing.T) {
	t.Setenv("TALLYGATE_PASSPHRASE", "correct horse battery")
	for name, c := range map[string]struct {
		args     string
		status   int
		response string
	}{
		"unknown operation":     {"whoami", 404, `{"title":"operation not found","message":"GET /v1/whoami is not part of this API"}`},
		"unknown field":         {"backup - --no-salt", 400, `{"message":"json: unknown field \"no_salt\""}`},
		"unknown parameter":     {"stats acme --period 7d", 422, `{"message":"\"period\" is not a parameter of this report"}`},
		"unknown media type":    {"import - --owner acme --dry-run", 415, `{"code":"unsupported-media-type","message":"Content-Type"}`},
		"no list of problems":   {"health", 200, `{"domains":[]}`},
		"the format is ignored": {"export --format nginx", 200, "packages: []"},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			media := "application/json"
			if !strings.HasPrefix(c.response, "{") {
				media = "application/yaml"
			}
			w.Header().Set("Content-Type", media)
			w.Header().Set("X-Request-Id", "1")
			w.WriteHeader(c.status)
			io.WriteString(w, c.response)
		}))
		code, out, problems := runCLI(t, append(strings.Fields(c.args), "--addr", node.URL, "--token", "t")...)
		node.Close()

		assert.Equal(t, exitRefused, code, "%s: exit code", name)
		assert.Empty(t, out, "%s: stdout", name)
		assert.Contains(t, problems, "use the same version of tallygate as the node", "%s: stderr", name)
	}
}

// The file is the only copy of the spare key.
func TestAptKeysNeverReplaceAFile(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if !bytes.Contains(body, []byte(`"force":true`)) {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
		fmt.Fprintf(w, "%q", body)
	}))
	defer node.Close()
	run, file := runner(t, node.URL), filepath.Join(t.TempDir(), "spare")
	run(exitRefused, "apt-keys", "acme", "--new-spare", file)
	run(exitRefused, "apt-keys", "acme", "--new-spare", file, "--force", "--sign-with", file+".missing")
	run(exitDone, "apt-keys", "acme", "--new-spare", file, "--force", "--sign-with", tempFile(t, "key", "mine"))
	run(exitRefused, "apt-keys", "other", "--new-spare", file, "--force")
	info, err := os.Stat(file)
	require.NoError(t, err)
	text, _ := os.ReadFile(file)
	assert.Equal(t, `{"owner":"acme","key":"mine","force":true}`+"\n", string(text), "content of the spare key's file")
	assert.Equal(t, "-rw-------", info.Mode().Perm().String(), "permissions of the spare key's file")
}

// Deployments often have the version of the image in this variable.
func TestVersionVariableIsNoFlag(t *testing.T) {
	t.Setenv("TALLYGATE_VERSION", "1.2")
	expect(t, "status --data-dir "+t.TempDir(), exitRefused, "admin.sock")
}
