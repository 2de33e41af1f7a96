package install

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// compile returns a program that is linked with this system's glibc.
func (f *fixture) compile(flags ...string) string {
	file := filepath.Join(f.TempDir(), "program")
	cc := exec.CommandContext(f.Context(), need(f.T, "cc"), append(flags, "-xc", "-", "-o", file)...)
	cc.Stdin = strings.NewReader("int main(void) { return 0; }")
	require.NoError(f.T, cc.Run())

	program, err := os.ReadFile(file)
	require.NoError(f.T, err)
	if !strings.Contains(string(program), "GLIBC_2.") {
		f.Skip("glibc is not installed")
	}
	return string(program)
}

// offerBuilds replaces the gateway with one that chooses among the files of the release cli/1.0.
func (f *fixture) offerBuilds(files map[string]bundle) {
	var names []string
	archives := map[string][]byte{}
	for libc, b := range files {
		name := "rocket-linux-amd64" + libc + ".tar"
		names, archives[name] = append(names, name), b.tar(f.T, "VERSION")
	}

	f.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.requests = append(f.requests, fmt.Sprintf("%s version=%s dnt=%s", r.URL.Path, r.FormValue("version"), r.Header.Get("DNT")))
		if r.URL.Path == "/download" {
			_, _ = w.Write(archives[r.FormValue("file")])
			return
		}

		answer := Answer{Error: "There is no such file."}
		if name, ok := ReadNames("rocket", names).Choose(System{"linux", "amd64", filepath.Base(r.FormValue("system"))}); ok {
			url := "http://" + r.Host + "/download?file=" + name + "&version=cli%2F1.0"
			answer = Answer{Version: "1.0", File: name, URL: url, SHA256: fmt.Sprintf("%x", sha256.Sum256(archives[name]))}
		}
		_, _ = w.Write(answer.Text())
	}))
	f.Cleanup(f.server.Close)
}

func needingNewerGlibc(program string) string {
	return strings.ReplaceAll(program, "GLIBC_2.", "GLIBC_7.")
}

func TestOldGlibcGetsTheBuildForMuslAndCountsOnce(t *testing.T) {
	inShells(t, linuxShells, func(f *fixture) {
		tooNew := needingNewerGlibc(f.compile())
		f.programs = []string{"rocketx"}
		for _, gnu := range []bundle{
			{"rocket": tooNew},
			{"rocket": otherProgram, "rocketx": tooNew},
			{"rocket": "#!/bin/sh\nexec \"${0%/*}/libexec/engine\"", "libexec/engine": tooNew},
		} {
			f.offerBuilds(map[string]bundle{"-gnu": gnu, "-musl": {"rocket": rocket}})
			f.installs()
			f.wantRequests("/install version= dnt=", "/download version=cli/1.0 dnt=", "/install version=cli/1.0 dnt=1", "/download version=cli/1.0 dnt=1")
		}
	})
}

func TestOldGlibcKeepsTheProgramIfNoBuildStarts(t *testing.T) {
	inShells(t, linuxShells, func(f *fixture) {
		tooNew := bundle{"rocket": needingNewerGlibc(f.compile())}
		dynamic := bundle{"rocket": f.compile("-Wl,--dynamic-linker=/lib/ld-musl-absent.so.1")}
		for message, files := range map[string]map[string]bundle{
			"glibc is older.\nThere is no such file.":   {"-gnu": tooNew},
			"Install musl and try again":                {"-musl": dynamic},
			"has no build for musl":                     {"": tooNew},
			"because it needs GLIBC_7.":                 {"-gnu": tooNew, "": tooNew},
			"because it needs /lib/ld-musl-absent.so.1": {"-gnu": tooNew, "-musl": dynamic},
		} {
			f.offerBuilds(files)
			f.fails(message)
		}
	})
}

func TestOtherMissingLibrariesStopNothing(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		program := f.compile("-Wl,--no-as-needed", "-lm")
		for warning, b := range map[string]bundle{
			"install libQ.so.6.":                          {"rocket": strings.ReplaceAll(program, "libm.so", "libQ.so")},
			"install libc.so.6 with the version OPENSSL_": {"rocket": strings.ReplaceAll(program, "GLIBC_2.", "OPENSSL_")},
			"": {"rocket": program, "left-out": needingNewerGlibc(program)},
		} {
			f.offerBuilds(map[string]bundle{"-gnu": b, "-musl": {"rocket": rocket}})
			out, _ := f.run(f.script())
			if warning == "" {
				assert.NotContains(f.T, out, "Warning", "output when the program lacks no library")
			} else {
				assert.Contains(f.T, out, "Warning", "output when a library is missing")
				assert.Contains(f.T, out, warning, "output when a library is missing")
			}
			f.holds(b["rocket"])
		}
	})
}
