package version

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// history makes a repository whose second commit is release 0.9.9, and whose fourth is checked out.
const history = `
git init --quiet
commit() { git add . && git commit --quiet --allow-empty --message "$1"; }
commit first
commit release
printf '# comment\nabc123 0.1.0\n%s 0.9.9\nabc456 between 0.9.9 and 1.0.0\n' "$(git rev-parse --short HEAD)" >scripts/releases.txt
commit third
commit fourth
`

func TestBuildsAreNamedAfterTheLastRelease(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}

	const untagged = "v0.9.10-0.20260301020000-COMMIT"
	for _, tt := range []struct{ name, change, want string }{
		{"without tags", "", untagged},
		{"with changed files", "touch new", untagged + "+dirty"},
		{"with a tag before the last release", "git tag v0.1.0 HEAD~3", untagged},
		{"with a tag that is no version", "git tag very-good && git tag v0.6.1_test", untagged},
		{"in a shallow clone", "git clone --quiet --depth 1 file://$PWD shallow && cd ./shallow", untagged},
		{"a tag of the commit wins", "git tag v2.0.0-rc.1 && git tag v2.0.0", "v2.0.0"},
		{"a tag after the last release wins", "git tag v1.0.0 HEAD~1", ""},
		{"without a repository", "rm -rf .git", ""},
		{"inside of another repository", "mkdir vendor && cp -R scripts vendor && cd ./vendor", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(filepath.Join(dir, "scripts", "version"), os.DirFS(".")))

			shell := exec.CommandContext(t.Context(), "sh", "-ec", history+"commit=$(git rev-parse HEAD)\n"+tt.change+`
				scripts/version/version.sh | sed "s/$(echo $commit | cut -c 1-12)/COMMIT/"`)
			shell.Dir = dir
			shell.Env = []string{
				"PATH=" + os.Getenv("PATH"), "CDPATH=.", "TZ=Asia/Tokyo", "GIT_CONFIG_NOSYSTEM=1", "GIT_COMMITTER_DATE=2026-02-28T21:00:00-05:00",
				"GIT_AUTHOR_NAME=Kim", "GIT_COMMITTER_NAME=Kim", "EMAIL=kim@example.org",
			}
			out, err := shell.CombinedOutput()

			require.NoError(t, err, "output: %s", out)
			assert.Equal(t, tt.want, strings.TrimSpace(string(out)), "version")
		})
	}
}
