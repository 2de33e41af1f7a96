package install

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheProgramIsFoundDespiteMisleadingNamesAndModes(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		for _, b := range []bundle{
			{"rkt": rocket, "rocket-init": "-" + otherProgram},
			{"app/rocket-cli": "-" + rocket, "updater": "-" + otherProgram},
			{"mac-lookup": rocket},
			{"rocket-aarch64-x86_64": rocket},
		} {
			f.offer("r.tar", b.tar(f.T, ""))
			out, status := f.run(f.script())

			got, _ := os.ReadFile(f.target)
			assert.Equal(f.T, 0, status, "%q: exit status; output:\n%s", b, out)
			assert.NotContains(f.T, string(got), otherProgram, "%q: the wrong file became the command; output:\n%s", b, out)
			require.NoError(f.T, os.RemoveAll(filepath.Dir(f.target)))
		}
	})
}

func TestUnzipMayWarnButNotFail(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		var archive bytes.Buffer
		zw := zip.NewWriter(&archive)
		w, err := zw.Create(`r-1\rocket`)
		require.NoError(f.T, err)
		_, err = io.WriteString(w, rocket)
		require.NoError(f.T, err)
		require.NoError(f.T, zw.Close())

		f.offer("r.zip", archive.Bytes())
		f.installs()

		f.offer("r.zip", archive.Bytes()[:50])
		f.fails("cannot unpack")
		f.fails("cannot unpack", f.pathWith("curl", "sha256sum", "unzip=exec "+need(f.T, "busybox")+` unzip "$@"`))
	})
}
