package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/scripts/sample"
)

var (
	releaseVersion = regexp.MustCompile(`^[0-9]{1,4}(\.[0-9]{1,4}){0,3}$`)
	releaseFile    = regexp.MustCompile(`^hello-(linux|macos|windows)\.tgz$`)
)

// serveRelease serves a tarball for any version and three platforms.
func serveRelease(w http.ResponseWriter, r *http.Request) {
	version, file := strings.TrimPrefix(r.PathValue("version"), "v"), releaseFile.FindStringSubmatch(r.PathValue("file"))
	if !releaseVersion.MatchString(version) || file == nil {
		http.NotFound(w, r)
		return
	}
	archive, err := releaseArchive(version, file[1])
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/gzip")
	w.Header().Set("Content-Length", strconv.Itoa(len(archive)))
	w.Write(archive) //nolint:errcheck // the client is gone
}

func releaseArchive(version, platform string) ([]byte, error) {
	archive, err := tarOf("hello-"+version+"/README", fmt.Appendf(nil,
		"Hello %s for %s.\n\nThis file came through a download gateway, and was counted.\n", version, platform))
	if err != nil {
		return nil, err
	}
	return compress(archive)
}

// registerReleases serves the list of releases for the made-up year, which ends at the given time.
func registerReleases(mux *http.ServeMux, end time.Time) {
	releases := sample.Releases(end)
	mux.Handle("GET /demo/hello/releases/latest", http.RedirectHandler("/demo/hello/releases/tag/v"+releases[0].Version, http.StatusFound))
	mux.HandleFunc("GET /api/v1/repos/demo/hello/releases", func(w http.ResponseWriter, _ *http.Request) {
		var list []map[string]any
		for i, r := range releases {
			var assets []map[string]any
			for j, platform := range []string{"linux", "macos", "windows"} {
				archive, err := releaseArchive(r.Version, platform)
				if err != nil {
					http.Error(w, err.Error(), http.StatusInternalServerError)
					return
				}
				assets = append(assets, map[string]any{
					"id": 1 + 3*i + j, "name": "hello-" + platform + ".tgz", "size": len(archive), "created_at": r.Published,
					"digest": fmt.Sprintf("sha256:%x", sha256.Sum256(archive)),
				})
			}
			list = append(list, map[string]any{"tag_name": "v" + r.Version, "published_at": r.Published, "assets": assets})
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(list) // fails if the client is gone
	})
}

// tarOf returns a tar archive with one file.
func tarOf(name string, content []byte) ([]byte, error) {
	var b bytes.Buffer
	t := tar.NewWriter(&b)
	if err := t.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content)), ModTime: released, Format: tar.FormatPAX}); err != nil {
		return nil, err
	}
	if _, err := t.Write(content); err != nil {
		return nil, err
	}
	err := t.Close()
	return b.Bytes(), err
}

func compress(data []byte) ([]byte, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(data); err != nil {
		return nil, err
	}
	err := z.Close()
	return b.Bytes(), err
}
