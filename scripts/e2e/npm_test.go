package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestNpmInstallWithScarfIsCounted runs npm with the real @scarf/scarf. Its install script reports
// to localhost if SCARF_LOCAL_PORT is set.
func TestNpmInstallWithScarfIsCounted(t *testing.T) {
	t.Parallel()
	harness.Long(t, "runs npm many times")
	harness.Needs(t, "npm", "node")
	n := harness.StartNode(t)
	n.Apply(`
organizations: [{name: acme}]
packages: [{owner: acme, name: rocket-skates, type: npm}]
`)
	dir := t.TempDir()
	write := func(path, text string) {
		t.Helper()
		full := filepath.Join(dir, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(full), 0o755))
		require.NoError(t, os.WriteFile(full, []byte(text), 0o600))
	}
	write("skates/package.json", `{"name":"rocket-skates","version":"2.0.1","dependencies":{"@scarf/scarf":"1.4.0"}}`)
	write("skates/index.js", "module.exports = 1\n")
	write("app/package.json", `{"name":"app","version":"1.0.0","private":true,
		"dependencies":{"rocket-skates":"file:../rocket-skates-2.0.1.tgz"},"allowScripts":{"@scarf/scarf":true}}`)
	_, port, _ := strings.Cut(n.Gateway, ":")
	npm := func(in string, args ...string) {
		t.Helper()
		cmd := exec.Command("npm", append(args, "--no-audit", "--no-fund", "--loglevel=error")...)
		cmd.Dir = filepath.Join(dir, in)
		// The script records its reports in the temporary directory and doesn't repeat recent ones.
		// Under CI, it needs SCARF_ANALYTICS.
		cmd.Env = append(os.Environ(), "SCARF_LOCAL_PORT="+port, "TMPDIR="+dir, "SCARF_ANALYTICS=true")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("npm %v: %v\n%s", args, err, out)
		}
	}
	npm("skates", "pack", "--pack-destination", dir)
	events := func() []map[string]any {
		n.AwaitEvents()
		return n.SQL(`select type, package, package_type, version, platform, counted, status from events`)
	}
	npm("app", "install", "--foreground-scripts")
	rows := events()
	for tries := 1; len(rows) == 0 && tries < 5; tries++ {
		// The script reports nothing if npm takes more than three seconds to list the packages.
		npm("app", "rebuild", "--foreground-scripts")
		rows = events()
	}
	if len(rows) != 1 {
		t.Fatalf("%d rows, want 1: %v", len(rows), rows)
	}
	checkRow(t, rows[0], map[string]any{
		"type": "package-install", "package": "rocket-skates", "package_type": "npm", "version": "2.0.1", "platform": "linux", "counted": true, "status": float64(200),
	})
}

// TestNpmInstallWithOurScriptIsCounted adds the install script from the package's page to a
// package.json. Only an install as a dependency counts, and not with DO_NOT_TRACK.
func TestNpmInstallWithOurScriptIsCounted(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "npm", "node")
	n := harness.StartNode(t)
	n.Apply(`
organizations: [{name: acme}]
packages: [{owner: acme, name: rocket-skates, type: npm, id: "it's 1 $HOME"}]
`)
	ctx := openTab(t)
	signIn(t, ctx, n)
	steps(t, ctx, chromedp.Navigate("http://"+n.Admin+"/packages/acme/npm/rocket-skates"))
	script := evaluate[string](t, ctx, `document.querySelector(".lesson pre").innerText`)
	dir := t.TempDir()
	for name, manifest := range map[string]string{
		"skates": `{"name":"rocket-skates","version":"2.0.1","scripts":{` + script + `}}`,
		"app":    `{"name":"app","version":"1.0.0","private":true,"allowScripts":{"rocket-skates":true}}`,
	} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name, "package.json"), []byte(manifest), 0o600))
	}
	npm := func(in, doNotTrack string, args ...string) {
		t.Helper()
		cmd := exec.Command("npm", append(args, "--foreground-scripts", "--no-audit", "--no-fund")...)
		cmd.Dir = filepath.Join(dir, in)
		cmd.Env = append(os.Environ(), "DO_NOT_TRACK="+doNotTrack)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("npm %v with %s: %v\n%s", args, script, err, out)
		}
	}
	npm("skates", "", "install")
	npm("skates", "", "pack", "--pack-destination", dir)
	archive := filepath.Join(dir, "rocket-skates-2.0.1.tgz")
	npm("app", "1", "install", archive)
	npm("app", "", "uninstall", "rocket-skates")
	npm("app", "", "install", archive)

	n.AwaitEvents()
	rows := n.SQL(`select package, version, platform, client, counted from events`)
	want := []map[string]any{{"package": "rocket-skates", "version": "2.0.1", "platform": "linux", "client": "node", "counted": true}}
	assert.Equal(t, want, rows, "events of one install")
}
