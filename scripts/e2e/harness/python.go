package harness

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// wheel returns a wheel (PEP 427) with one module.
func wheel(t *testing.T, name, version string) (fileName string, data []byte) {
	t.Helper()
	info := name + "-" + version + ".dist-info/"
	files := []struct{ name, text string }{
		{name + ".py", "LAUNCHED = True\n" + strings.Repeat("# A rocket needs fuel.\n", 200)},
		{info + "METADATA", "Metadata-Version: 2.1\nName: " + name + "\nVersion: " + version + "\n"},
		{info + "WHEEL", "Wheel-Version: 1.0\nGenerator: e2e\nRoot-Is-Purelib: true\nTag: py3-none-any\n"},
	}
	var record strings.Builder
	var buf bytes.Buffer
	z := zip.NewWriter(&buf)
	add := func(name, text string) {
		w, err := z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store})
		require.NoError(t, err)
		_, err = w.Write([]byte(text))
		require.NoError(t, err)
	}
	for _, f := range files {
		sum := sha256.Sum256([]byte(f.text))
		fmt.Fprintf(&record, "%s,sha256=%s,%d\n", f.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(f.text))
		add(f.name, f.text)
	}
	fmt.Fprintf(&record, "%sRECORD,,\n", info)
	add(info+"RECORD", record.String())
	require.NoError(t, z.Close())
	return name + "-" + version + "-py3-none-any.whl", buf.Bytes()
}

// StartPackageIndex serves a package index (PEP 503) with relative links and a small wheel for each
// version.
func StartPackageIndex(t *testing.T, name string, versions ...string) *httptest.Server {
	t.Helper()
	mux := http.NewServeMux()
	var page strings.Builder
	page.WriteString("<!DOCTYPE html><html><body>\n")
	for _, version := range versions {
		file, data := wheel(t, name, version)
		sum := sha256.Sum256(data)
		fmt.Fprintf(&page, "<a href=\"../../files/%s#sha256=%s\" data-requires-python=\"&gt;=3.7\">%s</a><br>\n", file, hex.EncodeToString(sum[:]), file)
		mux.HandleFunc("GET /files/"+file, func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, file, time.Time{}, bytes.NewReader(data)) // supports range requests, like PyPI
		})
	}
	page.WriteString("</body></html>\n")
	mux.HandleFunc("GET /simple/"+name+"/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		w.Write([]byte(page.String())) //nolint:errcheck // the client sees the error
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s
}
