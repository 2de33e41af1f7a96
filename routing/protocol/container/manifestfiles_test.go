package container

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var keptIndex = `{"schemaVersion":2,"manifests":[{"digest":"` + digestOfText("child") + `","platform":{"os":"linux","architecture":"arm64"}}]}`

// servingIndex returns a registry that answers each request with a status and, for 200, with keptIndex.
func servingIndex(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", ociIndex)
		w.Header().Set("Docker-Content-Digest", digestOfText(keptIndex))
		w.WriteHeader(status)
		if status == http.StatusOK && r.Method == http.MethodGet {
			io.WriteString(w, keptIndex)
		}
	}
}

func withFolder(t *testing.T) Options {
	return Options{ManifestDir: filepath.Join(t.TempDir(), "manifests"), DiskHasRoom: func() bool { return true }}
}

// pullAndStop starts a handler, pulls the index through it, and stops it.
func pullAndStop(t *testing.T, opts Options) *simulated {
	t.Helper()
	s := simulate(opts, servingIndex(http.StatusOK))
	if got := s.request(http.MethodGet, "app/manifests/latest").Body.String(); got != keptIndex {
		t.Errorf("got %s, want the index", got)
	}

	stopped, stop := context.WithCancel(t.Context())
	stop()
	s.ManifestWriter().Serve(stopped)
	return s
}

func TestManifestFromTheDiskNeedsAConfirmation(t *testing.T) {
	for _, tt := range []struct {
		name, path       string
		registry, client int
		asked            string
	}{
		{name: "by tag", registry: 200, client: 200, asked: "HEAD"},
		{name: "by digest", path: "app/manifests/" + digestOfText(keptIndex), registry: 200, client: 200, asked: "HEAD"},
		{name: "in another repository", path: "tool/manifests/latest", registry: 200, client: 200, asked: "GET"},
		{name: "the image needs a login", registry: 401, client: 401, asked: "HEAD GET"},
		{name: "the image is forbidden", registry: 403, client: 403, asked: "HEAD GET"},
		{name: "the image is deleted", registry: 404, client: 404, asked: "HEAD GET"},
		{name: "the registry is down", path: "app/manifests/" + digestOfText(keptIndex), registry: 500, client: 502, asked: "HEAD GET"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			opts := withFolder(t)
			pullAndStop(t, opts)

			s := simulate(opts, servingIndex(tt.registry))
			w := s.request(http.MethodGet, cmp.Or(tt.path, "app/manifests/latest"))
			expectAnswer(t, w, tt.client)
			if served := w.Body.String() == keptIndex; served != (tt.client == 200) {
				t.Errorf("the body is %s", w.Body)
			}
			s.expectAsked(t, tt.asked)
		})
	}
}

func TestPullWorksIfTheRegistryRefusesOnlyHEAD(t *testing.T) {
	for _, status := range []int{400, 401, 403, 404, 405, 500, 502, 503} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			opts := withFolder(t)
			pullAndStop(t, opts)

			s := simulate(opts, func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodHead {
					w.WriteHeader(status)
					return
				}
				servingIndex(http.StatusOK)(w, r)
			})
			require.JSONEq(t, keptIndex, s.request(http.MethodGet, "app/manifests/latest").Body.String(), "the pulled index")
		})
	}
}

func TestIndexFromTheDiskTellsItsPlatforms(t *testing.T) {
	opts := withFolder(t)
	pullAndStop(t, opts)

	known := pullAndStop(t, opts).metadata.get(resolve("registry.test", "acme/app", false), digestOfText("child"))
	if known.arch != "arm64" {
		t.Errorf("the architecture is %q, want arm64", known.arch)
	}
}

func TestDamagedManifestFileIsReplaced(t *testing.T) {
	opts := withFolder(t)
	pullAndStop(t, opts)
	name := fileNameOf(resolve("registry.test", "acme/app", false), digestOfText(keptIndex))
	require.NoError(t, os.Truncate(filepath.Join(opts.ManifestDir, name), 20))

	pullAndStop(t, opts).expectAsked(t, "HEAD GET")
	pullAndStop(t, opts).expectAsked(t, "HEAD")
}

func TestPullsWorkIfManifestsCannotBeWritten(t *testing.T) {
	full, blocked := withFolder(t), withFolder(t)
	full.DiskHasRoom = func() bool { return false }
	require.NoError(t, os.WriteFile(blocked.ManifestDir, nil, 0o600))

	for name, opts := range map[string]Options{"the disk is nearly full": full, "the folder is a file": blocked} {
		t.Run(name, func(t *testing.T) {
			pullAndStop(t, opts)
			pullAndStop(t, opts).expectAsked(t, "GET")
		})
	}
}

func TestLeastRecentlyConfirmedManifestIsDeleted(t *testing.T) {
	opts, ep := withFolder(t), resolve("registry.test", "acme/app", false)
	open := func() *manifestFiles {
		f := openManifestFiles(opts.ManifestDir, opts.DiskHasRoom, slog.New(slog.DiscardHandler))
		f.limit = 2 * (diskBlock + fileOverhead)
		return f
	}

	synctest.Test(t, func(t *testing.T) {
		for _, body := range []string{"first", "second", "second", "first", "third"} {
			time.Sleep(time.Minute)
			open().write(manifestFile{fileNameOf(ep, digestOfText(body)), []byte(body)})
		}
	})

	for body, want := range map[string]bool{"first": true, "second": false, "third": true} {
		if got := open().read(ep, digestOfText(body)) != nil; got != want {
			t.Errorf("%s is kept: %v, want %v", body, got, want)
		}
	}
}
