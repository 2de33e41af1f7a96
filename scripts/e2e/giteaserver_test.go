package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// giteaServer is a real Gitea with the public repository acme/rocket. It runs below a path, behind a proxy.
type giteaServer struct {
	URL string // with the path

	t     *testing.T
	clone string // directory of a clone
}

const (
	giteaPath     = "/code"
	giteaPassword = "only-for-this-test"
	giteaReleases = "/repos/acme/rocket/releases"
)

const giteaSettings = `RUN_USER = %s
WORK_PATH = %s
[server]
HTTP_ADDR = %s
HTTP_PORT = %s
ROOT_URL = %s/
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[oauth2]
ENABLED = false
[cron.update_checker]
ENABLED = false
[log]
LEVEL = Warn
`

func startGiteaServer(t *testing.T) *giteaServer {
	t.Helper()
	address := harness.FreeAddress(t)
	proxy := httptest.NewServer(http.StripPrefix(giteaPath, httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})))
	t.Cleanup(proxy.Close)
	g := &giteaServer{URL: proxy.URL + giteaPath, t: t, clone: t.TempDir()}

	command := installGitea(t, address, g.URL)
	for _, args := range []string{"migrate", "admin user create --username acme --email acme@acme.test --must-change-password=false --password " + giteaPassword} {
		if out, err := command(strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("gitea %s: %v\n%s", args, err, out)
		}
	}
	process := harness.StartProcess(t, "gitea", command("web"))
	harness.WaitFor(t, "Gitea", func() error {
		process.Alive()
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		}
		return err
	})

	g.call("POST", "/user/repos", "application/json", strings.NewReader(`{"name": "rocket"}`))
	g.git(time.Now(), "init", "--initial-branch=main")
	return g
}

// installGitea prepares a directory, and returns a function for commands that use it. Gitea must not run as root, and
// other users may be unable to read the checkout. So the directory has a copy of the program.
func installGitea(t *testing.T, address, rootURL string) func(args ...string) *exec.Cmd {
	t.Helper()
	dir, err := os.MkdirTemp("", "gitea") // only its owner can enter the parent of t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	account, err := user.Current()
	require.NoError(t, err)
	var credential *syscall.Credential
	if os.Getuid() == 0 {
		account, err = user.Lookup("nobody")
		require.NoError(t, err)
		uid, _ := strconv.ParseUint(account.Uid, 10, 32)
		gid, _ := strconv.ParseUint(account.Gid, 10, 32)
		credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}

	installed, err := harness.LookPath("gitea")
	require.NoError(t, err)
	program, settings := filepath.Join(dir, "gitea"), filepath.Join(dir, "app.ini")
	harness.Command(t, "cp", installed, program)
	host, port, _ := net.SplitHostPort(address)
	require.NoError(t, os.WriteFile(settings, fmt.Appendf(nil, giteaSettings, account.Username, dir, host, port, rootURL), 0o600))
	harness.Command(t, "chown", "-R", account.Uid, dir)

	return func(args ...string) *exec.Cmd {
		cmd := exec.Command(program, append([]string{"--config", settings}, args...)...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "USER=" + account.Username}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credential}
		return cmd
	}
}

// git runs a command in the clone, as if at a time.
func (g *giteaServer) git(at time.Time, args ...string) {
	g.t.Helper()
	cmd := exec.Command("git", append([]string{"-c", "user.name=Acme", "-c", "user.email=acme@acme.test"}, args...)...)
	date := at.Format(time.RFC3339)
	cmd.Dir, cmd.Env = g.clone, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + g.clone, "GIT_AUTHOR_DATE=" + date, "GIT_COMMITTER_DATE=" + date}
	if out, err := cmd.CombinedOutput(); err != nil {
		g.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
}

// call sends a request to the API, and returns the path of the object in the response.
func (g *giteaServer) call(method, path, contentType string, body io.Reader) string {
	g.t.Helper()
	req, err := http.NewRequest(method, g.URL+"/api/v1"+path, body)
	require.NoError(g.t, err)
	req.SetBasicAuth("acme", giteaPassword)
	req.Header.Set("Content-Type", contentType)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(g.t, err)
	defer resp.Body.Close()

	data, _ := io.ReadAll(resp.Body)
	require.Less(g.t, resp.StatusCode, 300, "status of %s %s, with the body %s", method, path, data)

	var object struct{ ID int }
	json.Unmarshal(data, &object) // a deletion has none
	return fmt.Sprint(path, "/", object.ID)
}

// release pushes a plain tag on a commit of a date, and publishes it without files. It returns the release's path.
func (g *giteaServer) release(tag string, committed time.Time) string {
	g.t.Helper()
	g.git(committed, "commit", "--allow-empty", "--message", tag)
	g.git(committed, "tag", tag)
	g.git(committed, "push", strings.Replace(g.URL, "://", "://acme:"+giteaPassword+"@", 1)+"/acme/rocket.git", "main", tag)

	// Gitea handles pushes in the background, and would date a release that comes before by the clock.
	harness.AwaitText(g.t, g.URL+"/acme/rocket/releases/tag/"+tag, "")
	return g.call("POST", giteaReleases, "application/json", strings.NewReader(fmt.Sprintf(`{"tag_name": %q, "name": %[1]q}`, tag)))
}

// upload adds a file to a release, and returns its path.
func (g *giteaServer) upload(release, name, content string) string {
	g.t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, _ := form.CreateFormFile("attachment", name) // writes to memory
	io.WriteString(part, content)
	form.Close()
	return g.call("POST", release+"/assets", form.FormDataContentType(), &body)
}

func (g *giteaServer) remove(path string) {
	g.t.Helper()
	g.call("DELETE", path, "", nil)
}
