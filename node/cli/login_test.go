package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/api"
)

// newAccount gives a test its own settings and working directory.
func newAccount(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range settingsVariables {
		t.Setenv(name, dir)
	}
	t.Chdir(t.TempDir())
}

// gatewayAt starts a server with the public API below a path, and returns its host.
func gatewayAt(t *testing.T, prefix string) (host string) {
	t.Helper()
	_, node := publicAPI(t)
	target, err := url.Parse(node)
	require.NoError(t, err)

	mux := http.NewServeMux()
	mux.Handle(prefix+"/", http.StripPrefix(prefix, httputil.NewSingleHostReverseProxy(target)))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// expect runs a command with the token "t" as its input, and checks its exit code and a part of its output.
func expect(t *testing.T, args string, code int, want string) {
	t.Helper()
	got, stdout, stderr := runWithInput(t, "t\r\n", strings.Fields(args)...)
	output := strings.Join(strings.Fields(stdout+stderr), " ")
	assert.Equal(t, code, got, "%s: exit code; output: %s", args, output)
	assert.Contains(t, output, want, args)
}

func TestLoginToSeveralGateways(t *testing.T) {
	newAccount(t)
	a, b := gatewayAt(t, "/admin"), gatewayAt(t, "/tools/gate")
	urlA, urlB := "http://"+a+"/admin", "http://"+b+"/tools/gate"

	expect(t, "whoami", exitRefused, "tallygate login DOMAIN")
	expect(t, "login "+a, exitUsage, "--with-token")
	expect(t, "login --with-token "+a, exitDone, "Logged in to "+urlA+" as root")
	expect(t, "create organization name=acme", exitDone, "acme")
	expect(t, "whoami", exitDone, "gateway "+urlA+` user root (operator) organizations acme (owner) token "t" from your login`)

	expect(t, "login --with-token "+b, exitRefused, "found no Tallygate API at http://"+b+"/admin")
	expect(t, "login --with-token "+urlB+"/packages/acme?period=7d", exitDone, urlB+" as root")
	expect(t, "whoami", exitDone, "other logins "+urlA)
	expect(t, "get organization acme", exitRefused, "not found")
	expect(t, "get organization acme --addr "+a, exitDone, "acme")

	expect(t, "notifications list", exitRefused, "/v1/users/root/notifications") // which this API lacks
	expect(t, "login "+a, exitDone, urlA)                                        // switches without a token
	expect(t, "logout", exitDone, "Logged out of "+urlA)
	expect(t, "whoami", exitRefused, "no gateway is selected")
	expect(t, "logout "+a, exitRefused, "you are logged in to "+urlB)
	expect(t, "logout "+b, exitDone, urlB)
}

func TestLoginIsPrivateAndChecked(t *testing.T) {
	newAccount(t)
	host := gatewayAt(t, "/admin")
	stored, err := readLogins()
	require.NoError(t, err)

	code, _, stderr := runWithInput(t, "wrong", "login", host, "--with-token")
	assert.Equal(t, exitRefused, code, "wrong token: exit code; stderr: %s", stderr)
	assert.NoFileExists(t, stored.file, "a wrong token must not be stored")

	expect(t, "login --with-token "+host, exitDone, stored.file)
	for _, name := range []string{stored.file, filepath.Dir(stored.file)} {
		info, err := os.Stat(name)
		require.NoError(t, err)
		if runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %s", name, info.Mode())
		}
	}

	stored.use(login{URL: "http://" + host + "/admin", User: "root", Token: "revoked"})
	require.NoError(t, stored.save())
	expect(t, "whoami", exitRefused, "run `tallygate login http://"+host+"/admin`")

	require.NoError(t, os.WriteFile(stored.file, []byte("{"), 0o600))
	expect(t, "whoami", exitRefused, "is damaged")
	expect(t, "whoami --token t --addr "+host, exitDone, "root")
}

func TestWhatComesBeforeALogin(t *testing.T) {
	newAccount(t)
	expect(t, "login --with-token "+gatewayAt(t, "/admin"), exitDone, "Logged in")
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another gateway got a request with %q", r.Header.Get("Authorization"))
	}))
	defer other.Close()

	expect(t, "whoami --addr "+other.URL, exitUsage, "requires --token")
	expect(t, "whoami --token wrong", exitRefused, "rejected the API token")
	expect(t, "whoami --data-dir ./data", exitRefused, "admin.sock")
	for name, tt := range map[string]struct {
		value, want string
		code        int
	}{
		"TALLYGATE_ADDR":     {other.URL, "requires --token", exitUsage},
		"TALLYGATE_TOKEN":    {"wrong", "rejected the API token", exitRefused},
		"TALLYGATE_DATA_DIR": {"elsewhere", "admin.sock", exitRefused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, tt.value)
			expect(t, "whoami", tt.code, tt.want)
		})
	}

	require.NoError(t, os.Mkdir("data", 0o700)) // many projects have one
	expect(t, "whoami", exitDone, "root")
	require.NoError(t, os.WriteFile("data/node.id", nil, 0o600)) // a stopped node
	expect(t, "whoami", exitRefused, "admin.sock")
}

func TestUnrelatedDataFolderDoesNotHideThePackagedNode(t *testing.T) {
	t.Chdir(t.TempDir())
	previous := packagedData
	packagedData = "packaged"
	t.Cleanup(func() { packagedData = previous })

	require.NoError(t, os.Mkdir("data", 0o700))
	require.NoError(t, os.Mkdir("packaged", 0o700))
	require.NoError(t, os.WriteFile("packaged/node.id", nil, 0o600))
	expect(t, "whoami", exitRefused, "packaged/admin.sock")
	expect(t, "whoami --data-dir data", exitRefused, "data/admin.sock")

	require.NoError(t, os.WriteFile("data/node.id", nil, 0o600))
	expect(t, "whoami", exitRefused, "data/admin.sock")
}

func TestLoginBelongsToOneGateway(t *testing.T) {
	stored := logins{Gateways: []login{{URL: "https://xn--bcher-kva.test/admin"}, {URL: "https://tools.test/a"}, {URL: "https://tools.test/b"}}}
	for gateway, want := range map[string]string{
		"Bücher.test": "https://xn--bcher-kva.test/admin", "HTTPS://bücher.test.:443/admin/": "https://xn--bcher-kva.test/admin",
		"tools.test/b": "https://tools.test/b", "tools.test": "", "https://tools.test/c": "",
		"http://bücher.test/admin": "", "bücher.test:8443": "", "bücher.test.example": "", "https://bücher.test@other.test": "",
	} {
		if got := stored.named(gateway).URL; got != want {
			t.Errorf("%s: got %q, want %q", gateway, got, want)
		}
	}
}

func TestADomainIsOnlyAskedOverHTTPS(t *testing.T) {
	gateway, err := parseGateway("Get.Acme.test")
	require.NoError(t, err)
	if got, want := adminURLs(gateway), []string{"https://get.acme.test/admin", "https://get.acme.test"}; !slices.Equal(got, want) {
		t.Errorf("admin URLs to try for a bare domain: got %q, want %q", got, want)
	}
}

func TestWrongPathOfAddrNamesTheRightOne(t *testing.T) {
	host := gatewayAt(t, "/admin")
	for _, command := range []string{"get package acme", "apply -f -", "mcp"} {
		for _, path := range []string{"", "/", "/amdin"} {
			code, _, stderr := runWithInput(t, "{}", strings.Fields(command+" --token t --addr http://"+host+path)...)
			assert.NotEqual(t, exitDone, code, "%s at %q: exit code", command, path)
			assert.Contains(t, stderr, "but at http://"+host+"/admin;", "%s at %q", command, path)
		}
	}
}

func TestMembersGetExplanationsOfTheirOwnRoutes(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, ok := map[string]string{
			"/v1/whoami":              `{"user":"kim","organizations":[{"organization_name":"apex"},{"organization_name":"acme"}]}`,
			"/v1/owners/apex/explain": `{"summary":"no route of apex serves this URL"}`,
			"/v1/owners/acme/explain": `{"owner":"acme","summary":"redirects","candidates":[{"kind":"template","pattern":"/a","why":"matches"}]}`,
		}[r.URL.Path]
		if !ok {
			(&api.Error{Status: http.StatusForbidden, Title: "not an operator"}).ServeHTTP(w, r)
			return
		}
		_, _ = io.WriteString(w, answer)
	}))
	defer node.Close()
	expect(t, "explain a.test/a --token t --addr "+node.URL, exitDone, "redirects template /a: matches")
	expect(t, "health --token t --addr "+node.URL, exitUsage, "`tallygate health OWNER`: apex or acme")
}

func TestMissingGatewaysAreNamed(t *testing.T) {
	newAccount(t)
	err := new(remote).noNode(false)
	require.ErrorContains(t, err, "tallygate login")
	assert.NotContains(t, err.Error(), "tallygate run", "the client can't run a node")

	t.Setenv("TALLYGATE_TOKEN", "t")
	expect(t, "get package acme", exitRefused, "address is missing; set TALLYGATE_ADDR")
	expect(t, "get package acme --data-dir elsewhere", exitRefused, "admin.sock")
	t.Setenv("TALLYGATE_TOKEN", "")

	stopped := httptest.NewServer(http.NotFoundHandler())
	stopped.Close()
	stored, err := readLogins()
	require.NoError(t, err)
	stored.use(login{URL: stopped.URL + "/admin", User: "root", Token: "t"})
	require.NoError(t, stored.save())
	expect(t, "get package acme", exitRefused, "tallygate: can't reach the gateway at "+stopped.URL+"/admin: dial tcp")
}
