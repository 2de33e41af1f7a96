package deploy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// The archives are small stand-ins, whose program has the name of its architecture.
func TestInstallersOfARelease(t *testing.T) {
	harness.Needs(t, "curl")
	release, bin := t.TempDir(), t.TempDir()
	server := httptest.NewServer(http.FileServer(http.Dir(release)))
	defer server.Close()
	pack := func(arch, content string) string {
		dir, archive := t.TempDir(), filepath.Join(release, "tallygate-v1.2.0-linux-"+arch+".tar.gz")
		if err := os.WriteFile(dir+"/tallygate", []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		harness.Command(t, "tar", "-czf", archive, "-C", dir, "tallygate")
		return fmt.Sprintf("url %q\n    sha256 %q", server.URL+"/"+filepath.Base(archive), harness.Command(t, "sha256sum", archive)[:64])
	}
	wanted := []string{pack("amd64", "amd64"), pack("arm64", "arm64"), `version "1.2.0"`}
	t.Setenv("RELEASE_URL", server.URL)
	t.Setenv("BIN_DIR", bin)
	harness.Command(t, packages+"/installers.sh", release, "v1.2.0")

	formula := harness.Command(t, "cat", release+"/tallygate.rb")
	for _, want := range wanted {
		if !strings.Contains(formula, want) {
			t.Errorf("the formula lacks %s:\n%s", want, formula)
		}
	}

	install := func(pipe, want string, fails bool) {
		t.Helper()
		out, err := exec.Command("sh", "-c", "curl -fsS "+server.URL+"/install.sh | "+pipe).CombinedOutput()
		if !strings.Contains(string(out), want) || (err != nil) != fails {
			t.Errorf("got %v, %s, want %q", err, out, want)
		}
		if got := harness.Command(t, "sh", "-c", `cd "$BIN_DIR" && ls -A && test -x tallygate && cat tallygate`); got != "tallygate\n"+runtime.GOARCH {
			t.Errorf("after %q, the directory has %q", want, got)
		}
	}
	install("sh", "Installed Tallygate v1.2.0", false)
	pack(runtime.GOARCH, "replaced")
	install("sh", "Nothing was installed", true)
	install("head -n -3 | sh", "yntax error", true)
}
