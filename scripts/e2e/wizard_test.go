package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestEachTypeCanBeCreatedServedAndCounted creates a package of each type as a maintainer does:
// paste the command from the README, check the origin, create the package and run the command on
// its page. The download must appear on the page.
func TestEachTypeCanBeCreatedServedAndCounted(t *testing.T) {
	t.Parallel()
	if !*long {
		t.Skip("runs in make e2e-operators: it creates six packages in a browser")
	}
	harness.Needs(t, "curl", "skopeo", "python3", "pip3")
	ctx := openTab(t)
	registry := startRegistry(t)
	registry.Push(t, "acme/rocket", "1.2", harness.NewIndex(t, harness.DockerFormat))
	index, empty := harness.StartPackageIndex(t, "rocket", "1.2"), harness.StartPackageIndex(t, "nothing")
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1.2.0/rocket-linux-amd64.tgz" {
			http.NotFound(w, r)
		}
	}))
	defer files.Close()
	n := harness.StartNode(t)
	n.Apply("organizations: [{name: acme}]\n")
	signIn(t, ctx, n)
	// run runs the command from the page, with changes for the test's environment.
	run := func(t *testing.T, command string) {
		t.Helper()
		cmd := exec.Command("sh", "-c", command)
		cmd.Dir = t.TempDir()
		cmd.Env = append(cmd.Environ(), "PIP_INDEX_URL="+empty.URL+"/simple/", "PIP_TARGET="+cmd.Dir, "PIP_NO_CACHE_DIR=1", "PIP_DISABLE_PIP_VERSION_CHECK=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	const plain = `document.querySelector("[name=plain]").closest("details").open = true; document.querySelector("[name=plain]").click()`
	for _, tt := range []struct {
		name   string
		paste  string
		script string // runs in the form before the origin is checked
		domain string
		origin string // expected result of the check; empty: no check
		run    func(command string) string
	}{
		{
			name: "an image", paste: "docker pull " + registry.Address + "/acme/rocket:1.2", script: plain, domain: "localhost", origin: "Image found.",
			run: func(command string) string {
				return "skopeo copy --all --src-tls-verify=false docker://" + strings.TrimPrefix(command, "docker pull ") + ":1.2 dir:image"
			},
		},
		{
			name: "a file", paste: "curl -fLO " + files.URL + "/v1.2.0/rocket-linux-amd64.tgz", origin: "File found.",
			run: func(command string) string {
				return strings.NewReplacer("VERSION", "1.2.0", "PLATFORM", "linux-amd64").Replace(command)
			},
		},
		{
			name: "a Python project", paste: "pip install --extra-index-url " + index.URL + "/simple/ rocket", script: plain, domain: "localhost", origin: "Project found.",
			run: func(command string) string { return command },
		},
		{
			name: "an npm package", paste: "npm install rocket",
			run: func(string) string {
				var p struct{ ID string }
				require.NoError(t, json.Unmarshal([]byte(n.Run("get", "package", "acme/npm/rocket", "-o", "json")), &p))

				return `curl -f -d '{"$version":"1.2"}' -H 'Content-Type: application/json' http://` + strings.Replace(n.Gateway, "127.0.0.1", "localhost", 1) + "/package-event/install/" + p.ID
			},
		},
		{name: "a Haskell package", paste: "cabal install rocket"},
		{name: "events", paste: "", run: func(command string) string { return command }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.paste == "" {
				steps(t, ctx, chromedp.Navigate("http://"+n.Admin+"/packages/new?type=event&owner=acme"), browser.Visible("#package-form"), browser.Type("#name", "telemetry"))
			} else {
				steps(t, ctx,
					chromedp.Navigate("http://"+n.Admin+"/packages/new?owner=acme"),
					browser.Type("#paste", tt.paste+"\n"),
					browser.Visible("#package-form"),
				)
			}
			if tt.script != "" {
				steps(t, ctx, chromedp.Evaluate[chromedp.Void](tt.script))
			}
			if tt.domain != "" {
				steps(t, ctx, browser.Type("#domain-new", tt.domain))
			}
			if tt.origin != "" {
				steps(t, ctx, browser.Press("#check"))
				awaitText(t, ctx, "#origin", tt.origin)
			}
			steps(t, ctx, browser.Press("#package-form .button-main"), browser.Visible(".notice-good"))
			if tt.run == nil {
				return
			}
			command := evaluate[string](t, ctx, `document.querySelector(".lesson pre")?.innerText ?? ""`)
			run(t, tt.run(strings.TrimSpace(command)))
			// The page reloads itself when the first event arrives.
			await(t, ctx, "the count on the page", `[...document.querySelectorAll(".card")].map((e) => e.querySelector(".card-label").innerText + " " + e.querySelector(".card-figure").innerText + ";").join(" ")`, func(cards string) bool {
				return strings.Contains(cards, "Downloads 1;") || strings.Contains(cards, "Events 1;")
			})
		})
	}
}

// TestFirstPackageFromAPastedURL pastes the URL of a release on an empty node. This creates an
// organization and a package, whose page has a working command.
func TestFirstPackageFromAPastedURL(t *testing.T) {
	harness.Long(t, "repeats the first steps in a browser")
	t.Parallel()
	harness.Needs(t, "curl")
	ctx := openTab(t)
	n, forge := harness.StartNode(t), harness.StartGitea(t, "127.0.0.1") // which doesn't list this project
	const file = "/umbrella/rocket/releases/download/v1.9.0/rocket-1.9.0-linux-amd64.tar.gz"
	forge.AddFile(file, []byte("rocket"))
	signIn(t, ctx, n)
	steps(t, ctx,
		browser.Type("#paste", forge.URL+file+"\r"),
		browser.Visible("#package-form"),
		browser.Press(`#package-form .button-main`),
		browser.Visible("#get-title"),
	)
	command := evaluate[string](t, ctx, `document.querySelector(".get pre").innerText`)
	assert.Contains(t, command, "//umbrella.gateway.")
	assert.Contains(t, command, "1.9.0")

	// Don't follow the redirect to other servers.
	command = strings.Replace(command, "-fLO", "-fsS -o /dev/null", 1) + " --resolve '*:" + strings.SplitN(n.Gateway, ":", 2)[1] + ":127.0.0.1'"
	if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	await(t, ctx, "the download on the page", `document.querySelector(".cards .card-figure")?.innerText ?? "nothing"`, func(figure string) bool { return figure == "1" })
}
