package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/scripts/sample"
)

// wheelOf builds the wheel (PEP 427) of a version of the Python project.
func wheelOf(version string) ([]byte, error) {
	info := "demo_hello-" + version + ".dist-info/"
	files := []struct{ name, content string }{
		{"demo_hello/__init__.py", "\"\"\"Says hello.\"\"\"\n\n__version__ = \"" + version + "\"\n\n\ndef hello():\n    return \"hello\"\n"},
		{info + "METADATA", "Metadata-Version: 2.1\nName: demo-hello\nVersion: " + version + "\nSummary: Says hello\nRequires-Python: >=3.7\n"},
		{info + "WHEEL", "Wheel-Version: 1.0\nGenerator: tallygate-demo\nRoot-Is-Purelib: true\nTag: py3-none-any\n"},
	}
	var record strings.Builder
	for _, f := range files {
		sum := sha256.Sum256([]byte(f.content))
		fmt.Fprintf(&record, "%s,sha256=%s,%d\n", f.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(f.content))
	}
	record.WriteString(info + "RECORD,,\n")
	files = append(files, struct{ name, content string }{info + "RECORD", record.String()})

	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for _, f := range files {
		w, err := z.CreateHeader(&zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: released})
		if err != nil {
			return nil, err
		}
		if _, err := w.Write([]byte(f.content)); err != nil {
			return nil, err
		}
	}
	err := z.Close()
	return b.Bytes(), err
}

// registerPython serves a simple index (PEP 503 and 691) with the releases of the made-up year, which ends at the given time.
func registerPython(mux *http.ServeMux, end time.Time) error {
	var links strings.Builder
	var files []map[string]any
	for _, r := range sample.Releases(end) {
		wheel, err := wheelOf(r.Version)
		if err != nil {
			return err
		}
		name, sum := "demo_hello-"+r.Version+"-py3-none-any.whl", fmt.Sprintf("%x", sha256.Sum256(wheel))
		fmt.Fprintf(&links, `<a href="../../packages/%s#sha256=%s" data-requires-python="&gt;=3.7">%[1]s</a>`, name, sum)
		files = append(files, map[string]any{
			"filename": name, "url": "../../packages/" + name, "hashes": map[string]string{"sha256": sum},
			"requires-python": ">=3.7", "size": len(wheel), "upload-time": r.Published,
		})
		mux.HandleFunc("GET /packages/"+name, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/octet-stream")
			http.ServeContent(w, r, name, released, bytes.NewReader(wheel))
		})
	}
	page := func(w http.ResponseWriter, body string) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		fmt.Fprintf(w, "<!DOCTYPE html>\n<html><head><title>Simple index</title></head><body>\n%s\n</body></html>\n", body)
	}
	mux.HandleFunc("GET /simple/{$}", func(w http.ResponseWriter, _ *http.Request) { page(w, `<a href="demo-hello/">demo-hello</a>`) })
	mux.HandleFunc("GET /simple/demo-hello/{$}", func(w http.ResponseWriter, r *http.Request) {
		const asJSON = "application/vnd.pypi.simple.v1+json" // only this form has dates and sizes
		if !strings.Contains(r.Header.Get("Accept"), asJSON) {
			page(w, links.String())
			return
		}
		w.Header().Set("Content-Type", asJSON)
		_ = json.NewEncoder(w).Encode(map[string]any{"meta": map[string]string{"api-version": "1.0"}, "name": "demo-hello", "files": files}) // fails if the client is gone
	})
	return nil
}
