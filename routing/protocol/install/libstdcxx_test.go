package install

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var linuxShells = []string{"dash", "busybox ash", "bash", "zsh"}

// needingNewerLibstdcxx renames the versions that a C program needs, so that tests need no C++ compiler.
func needingNewerLibstdcxx(program string) string {
	return strings.ReplaceAll(program, "GLIBC_2.", "GLIBCXX_")
}

func TestOldLibstdcxxGetsTheBuildForMuslAndCountsOnce(t *testing.T) {
	inShells(t, linuxShells, func(f *fixture) {
		program := f.compile()

		// The first run is a first installation, and the second an upgrade.
		for _, tooNew := range []string{needingNewerLibstdcxx(program), strings.ReplaceAll(program, "GLIBC_2.", "CXXABI_9")} {
			f.offerBuilds(map[string]bundle{"-gnu": {"rocket": tooNew}, "-musl": {"musl/rocket": rocket}})
			if out := f.installs(); !strings.Contains(out, "libstdc++ is older") {
				f.Errorf("the output doesn't name libstdc++:\n%s", out)
			}
			f.wantRequests("/install version= dnt=", "/download version=cli/1.0 dnt=", "/install version=cli/1.0 dnt=1", "/download version=cli/1.0 dnt=1")
		}
	})
}

func TestOldLibstdcxxStopsOnlyAnUpgradeIfNoBuildStarts(t *testing.T) {
	inShells(t, linuxShells, func(f *fixture) {
		program := f.compile()
		tooNew, newGlibc := bundle{"rocket": needingNewerLibstdcxx(program)}, bundle{"rocket": needingNewerGlibc(program)}
		dynamic := bundle{"rocket": f.compile("-Wl,--dynamic-linker=/lib/ld-musl-absent.so.1")}

		for message, files := range map[string]map[string]bundle{
			"libstdc++ is older.\nThere is no such file.": {"-gnu": tooNew},
			"has no build for musl":                       {"": tooNew},
			"because it needs libstdc++ with GLIBCXX_":    {"-gnu": tooNew, "": tooNew},
			"because it needs GLIBC_7.":                   {"-gnu": tooNew, "": newGlibc},
			"because it needs /lib/ld-musl-absent.so.1":   {"-gnu": tooNew, "-musl": dynamic},
			"cannot tell which file":                      {"-gnu": tooNew, "-musl": {"README.md": "text"}},
			"glibc is older":                              {"-gnu": newGlibc, "": tooNew},
		} {
			f.offerBuilds(files)
			f.fails(message)

			require.NoError(f.T, os.Remove(f.target))
			out, status := f.run(f.script())
			assert.Equal(f.T, 0, status, "exit status of a first installation; output:\n%s", out)
			assert.Contains(f.T, out, "may not start until you install", "a first installation must warn")
			assert.NotContains(f.T, out, "Nothing was installed", "a first installation reports a failure")
			f.holds(tooNew["rocket"])
		}
	})
}

func TestAnArchiveWithItsOwnLibstdcxxNeedsNoOtherBuild(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		gnu := bundle{"rocket": needingNewerLibstdcxx(f.compile()), "lib/libstdc++.so.6": "library"}
		f.offerBuilds(map[string]bundle{"-gnu": gnu, "-musl": {"rocket": rocket}})

		if out, status := f.run(f.script()); status != 0 {
			f.Fatalf("status %d:\n%s", status, out)
		}
		f.wantRequests("/install version= dnt=", "/download version=cli/1.0 dnt=")
	})
}
