package python

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
)

func read(t *testing.T, resp *http.Response) string {
	t.Helper()
	data, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(data)
}

func TestSimpleAPI(t *testing.T) {
	h := newHandler(t, Options{Transport: origins{"index.example": func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/simple/rocket-skates/" {
			http.NotFound(w, r)
			return
		}
		serveText(jsonType, skates)(w, r)
	}}})
	host := hostWith(skatesProject(), &catalog.PythonProject{Project: "gone", RepositoryURL: "https://index.example/simple/"})
	for _, tt := range []struct {
		name, method, path string
		headers            []string
		status             int
		location           string
		events             string // types, joined
	}{
		{name: "project list", path: "/simple/", status: 200},
		{name: "project list without a slash", path: "/simple", status: 301, location: "/simple/"},
		{name: "project", path: "/simple/rocket-skates/", status: 200, events: "index-fetch"},
		{name: "project by HEAD", method: "HEAD", path: "/simple/rocket-skates/", status: 200, events: "index-fetch"},
		{name: "project without a slash", path: "/simple/rocket-skates", status: 301, location: "/simple/rocket-skates/"},
		{name: "other spelling of a project", path: "/simple/Rocket__Skates/", status: 301, location: "/simple/rocket-skates/"},
		{name: "escaped other spelling without a slash", path: "/simple/Rocket%5FSkates?x=1", status: 301, location: "/simple/rocket-skates/?x=1"},
		{name: "unknown project", path: "/simple/unknown/", status: 404},
		{name: "unknown project without a slash", path: "/simple/unknown", status: 404},
		{name: "project missing at the origin", path: "/simple/gone/", status: 404},
		{name: "file of a project missing at the origin", path: "/simple/gone/gone-1.0.tar.gz", status: 404},
		{name: "name with an escaped slash", path: "/simple/..%2f/", status: 404},
		{name: "name that begins with a dash", path: "/simple/-x-/", status: 404},
		{name: "sdist", path: "/simple/rocket-skates/rocket_skates-1.0.tar.gz", status: 302, location: "https://index.example/files/rocket_skates-1.0.tar.gz", events: "binary-download"},
		{name: "wheel by HEAD, origin unreachable", method: "HEAD", path: "/simple/rocket-skates/" + wheelName, status: 302, location: "https://files.example/a/" + wheelName + "?sig=a%2Fb", events: "binary-download"},
		{name: "file of another spelling", path: "/simple/Rocket.Skates/rocket_skates-1.0.tar.gz", status: 302, location: "https://index.example/files/rocket_skates-1.0.tar.gz", events: "binary-download"},
		{name: "wheel", path: "/simple/rocket-skates/" + wheelName, status: 302, location: "https://files.example/a/" + wheelName + "?sig=a%2Fb", events: "binary-download"},
		{name: "metadata of a wheel", path: "/simple/rocket-skates/" + wheelName + ".metadata", status: 302, location: "https://files.example/a/" + wheelName + ".metadata?sig=a%2Fb", events: "index-fetch"},
		{name: "metadata missing at the origin", path: "/simple/rocket-skates/rocket_skates-1.0.tar.gz.metadata", status: 404},
		{name: "signature", path: "/simple/rocket-skates/rocket_skates-1.0.tar.gz.asc", status: 302, location: "https://index.example/files/rocket_skates-1.0.tar.gz.asc", events: "index-fetch"},
		{name: "signature that the origin doesn't mention", path: "/simple/rocket-skates/" + wheelName + ".asc", status: 302, location: "https://files.example/a/" + wheelName + ".asc?sig=a%2Fb", events: "index-fetch"},
		{name: "project list in an unknown format", path: "/simple/?format=xml", status: 406},
		{name: "path next to the index", path: "/simpler/", status: 404},
		{name: "unknown file", path: "/simple/rocket-skates/rocket_skates-9.tar.gz", status: 404},
		{name: "path below a file", path: "/simple/rocket-skates/a/b", status: 404},
		{name: "file with an escaped slash", path: "/simple/rocket-skates/a%2Fb", status: 404},
		{name: "unsupported method", method: "POST", path: "/simple/rocket-skates/", status: 405},
		{name: "unsupported media type", path: "/simple/rocket-skates/", headers: []string{"Accept: application/json"}, status: 406},
		{name: "format parameter", path: "/simple/rocket-skates/?format=application/vnd.pypi.simple.latest%2Bjson", status: 200, events: "index-fetch"},
		{name: "format parameter with an unescaped plus", path: "/simple/rocket-skates/?format=application/vnd.pypi.simple.v1+json", status: 200, events: "index-fetch"},
		{name: "unknown format parameter", path: "/simple/rocket-skates/?format=xml", status: 406},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var n recorder
			if tt.method == "" {
				tt.method = "GET"
			}
			resp := do(h, host, &n, tt.method, tt.path, tt.headers...)
			assert.Equal(t, tt.status, resp.StatusCode, "status")
			assert.Equal(t, tt.location, resp.Header.Get("Location"), "Location")

			if tt.status >= 400 && !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain") {
				t.Errorf("got an error with Content-Type %q, want text/plain", resp.Header.Get("Content-Type"))
			}
			var types []string
			for _, e := range n.all() {
				types = append(types, e.Type)
				if e.Status != tt.status {
					t.Errorf("got event with status %d, want %d", e.Status, tt.status)
				}
				if want := e.Type == event.BinaryDownload && tt.method == "GET"; e.Countable != want {
					t.Errorf("got countable %v, want %v", e.Countable, want)
				}
			}
			if got := strings.Join(types, ","); got != tt.events {
				t.Errorf("got events %q, want %q", got, tt.events)
			}
			if body := read(t, resp); tt.method == "HEAD" && body != "" {
				t.Errorf("got body %q for HEAD, want none", body)
			}
		})
	}
}

func TestWheelEvent(t *testing.T) {
	h := skatesHandler(t)
	var n recorder
	do(h, hostWith(skatesProject()), &n, "GET", "/simple/rocket-skates/"+wheelName)
	want := &event.Event{
		Type: event.BinaryDownload, Package: "rocket-skates", Version: "1.1", Digest: "sha256:" + sum2,
		Platform: "linux", Arch: "amd64", OriginHost: "files.example", Status: 302, Countable: true,
		Variables: []event.Variable{
			{Name: "abi_tag", Value: "cp312"},
			{Name: "distribution", Value: "wheel"},
			{Name: "filename", Value: wheelName},
			{Name: "platform_tag", Value: "manylinux_2_17_x86_64.manylinux2014_x86_64"},
			{Name: "python_tag", Value: "cp312"},
		},
	}
	events := n.all()
	require.Len(t, events, 1, "events")
	assert.Equal(t, want, events[0], "event of the download")
}

func TestHTMLPage(t *testing.T) {
	h := skatesHandler(t)
	resp := doGet(h, hostWith(skatesProject()), "/simple/rocket-skates/")
	want := `<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="pypi:repository-version" content="1.4">
<meta name="pypi:project-status" content="archived">
<meta name="pypi:project-status-reason" content="too fast">
<title>Links for rocket-skates</title>
</head>
<body>
<h1>Links for rocket-skates</h1>
<a href="/simple/rocket-skates/rocket_skates-1.0.tar.gz#sha256=` + sum + `" data-requires-python="&gt;=3.8" data-yanked="brakes &lt;fail&gt;" data-gpg-sig="true" data-size="1024" data-upload-time="2026-01-02T03:04:05.000006Z">rocket_skates-1.0.tar.gz</a><br>
<a href="/simple/rocket-skates/` + wheelName + `#sha256=` + sum2 + `" data-core-metadata="sha256=` + sum + `" data-dist-info-metadata="sha256=` + sum + `" data-size="2048" data-provenance="https://index.example/integrity/1">` + wheelName + `</a><br>
</body>
</html>
`
	assert.Equal(t, want, read(t, resp))
	if got := resp.Header.Get("Content-Type"); got != "text/html; charset=utf-8" {
		t.Errorf("got Content-Type %q", got)
	}
}

func TestJSONPage(t *testing.T) {
	h := skatesHandler(t)
	resp := doGet(h, hostWith(skatesProject()), "/simple/rocket-skates/", "Accept: "+jsonType)
	if got := resp.Header.Get("Content-Type"); got != jsonType {
		t.Errorf("got Content-Type %q", got)
	}
	want := `{
 "meta": {"api-version": "1.4"},
 "name": "rocket-skates",
 "project-status": {"status": "archived", "reason": "too fast"},
 "versions": ["1.0", "1.1"],
 "files": [
  {"filename": "rocket_skates-1.0.tar.gz", "url": "/simple/rocket-skates/rocket_skates-1.0.tar.gz#sha256=` + sum + `", "hashes": {"sha256": "` + sum + `"},
   "requires-python": ">=3.8", "yanked": "brakes <fail>", "gpg-sig": true, "size": 1024, "upload-time": "2026-01-02T03:04:05.000006Z"},
  {"filename": "` + wheelName + `", "url": "/simple/rocket-skates/` + wheelName + `#sha256=` + sum2 + `",
   "hashes": {"md5": "0123456789abcdef0123456789abcdef", "sha256": "` + sum2 + `"},
   "core-metadata": {"sha256": "` + sum + `"},
   "size": 2048, "provenance": "https://index.example/integrity/1"}
 ]
}`
	assert.JSONEq(t, want, read(t, resp))
}

func TestProjectList(t *testing.T) {
	h := newHandler(t, Options{})
	host := hostWith(&catalog.PythonProject{Project: "b"}, &catalog.PythonProject{Project: "a"})
	assert.Contains(t, read(t, doGet(h, host, "/simple/")), "<a href=\"/simple/a/\">a</a><br>\n<a href=\"/simple/b/\">b</a><br>\n")

	got := read(t, doGet(h, host, "/simple/", "Accept: "+jsonType))
	assert.JSONEq(t, `{"meta":{"api-version":"1.0"},"projects":[{"name":"a"},{"name":"b"}]}`, got)

	got = read(t, doGet(h, hostWith(), "/simple/", "Accept: "+jsonType))
	assert.JSONEq(t, `{"meta":{"api-version":"1.0"},"projects":[]}`, got)
}

func TestPageNotModified(t *testing.T) {
	h := skatesHandler(t)
	host := hostWith(skatesProject())
	const path = "/simple/rocket-skates/"
	html := doGet(h, host, path)
	tag := html.Header.Get("Etag")
	require.NotEmpty(t, tag, "ETag")
	require.NotRegexp(t, `^W/`, tag, "the ETag must be strong")

	for name, headers := range map[string][]string{
		"ETag":               {"If-None-Match: " + tag},
		"weak ETag":          {"If-None-Match: W/" + tag},
		"one of several":     {`If-None-Match: "x", ` + tag},
		"second header":      {`If-None-Match: "x"`, "If-None-Match: " + tag},
		"any":                {"If-None-Match: *"},
		"with other headers": {"If-None-Match: " + tag, "If-Modified-Since: Mon, 02 Jan 2006 15:04:05 GMT"},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			t.Run(name+", "+method, func(t *testing.T) {
				var n recorder
				resp := do(h, host, &n, method, path, headers...)
				assert.Equal(t, 304, resp.StatusCode, "status")
				assert.Equal(t, tag, resp.Header.Get("Etag"), "Etag")
				assert.Empty(t, read(t, resp), "body")
				assert.NotEmpty(t, resp.Header.Get("Vary"), "Vary")
				assert.NotEmpty(t, resp.Header.Get("Cache-Control"), "Cache-Control")

				events := n.all()
				require.Len(t, events, 1, "events")
				assert.Equal(t, 304, events[0].Status, "status in the event")
				assert.False(t, events[0].Countable, "a 304 must not count")
			})
		}
	}
	asJSON := doGet(h, host, path, "Accept: "+jsonType, "If-None-Match: "+tag)
	assert.Equal(t, 200, asJSON.StatusCode, "JSON page with the ETag of the HTML page: status")
	assert.NotEqual(t, tag, asJSON.Header.Get("Etag"), "JSON page with the ETag of the HTML page: Etag")

	if resp := doGet(h, host, path, `If-None-Match: "other"`); resp.StatusCode != 200 {
		t.Errorf("other ETag: got status %d, want 200", resp.StatusCode)
	}
}

func TestHeadReturnsHeadersOfGet(t *testing.T) {
	h := skatesHandler(t)
	host := hostWith(skatesProject())
	for _, path := range []string{"/simple/", "/simple/rocket-skates/", "/simple/none/", "/simple/rocket-skates"} {
		for _, accept := range []string{"text/html", jsonType} {
			get := doGet(h, host, path, "Accept: "+accept)
			head := do(h, host, new(recorder), "HEAD", path, "Accept: "+accept)
			assert.Equal(t, get.StatusCode, head.StatusCode, "%s as %s: status of HEAD", path, accept)
			assert.Equal(t, get.Header, head.Header, "%s as %s: header of HEAD", path, accept)
			assert.NotEmpty(t, head.Header.Get("Content-Length"), "%s as %s: Content-Length of HEAD", path, accept)
		}
	}
}

func TestHeadOfFileAsksTheOrigin(t *testing.T) {
	h := newHandler(t, Options{Transport: origins{
		"index.example": serveText(jsonType, skates),
		"files.example": func(w http.ResponseWriter, r *http.Request) {
			assert.Equal(t, http.MethodHead, r.Method, "method that the origin got")
			assert.Equal(t, "identity", r.Header.Get("Accept-Encoding"), "Accept-Encoding that the origin got")

			switch {
			case strings.HasSuffix(r.URL.Path, ".metadata"):
				http.NotFound(w, r)
			case strings.HasPrefix(r.URL.Path, "/a/"):
				http.Redirect(w, r, "/cdn", http.StatusFound)
			default:
				w.Header().Set("Accept-Ranges", "bytes")
				w.Header().Set("Content-Length", "2048")
				w.Header().Set("Set-Cookie", "a=b")
			}
		},
	}})
	host := hostWith(skatesProject())
	var n recorder
	resp := do(h, host, &n, "HEAD", "/simple/rocket-skates/"+wheelName)
	want := http.Header{"Accept-Ranges": {"bytes"}, "Content-Length": {"2048"}, "Cache-Control": {"no-store"}}
	assert.Equal(t, http.StatusOK, resp.StatusCode, "status")
	assert.Equal(t, want, resp.Header, "Header")

	events := n.all()
	require.Len(t, events, 1, "events")
	assert.Equal(t, http.StatusOK, events[0].Status, "Status of the event")
	assert.Equal(t, event.Head, events[0].Uncounted, "Uncounted of the event")
	assert.Equal(t, "1.1", events[0].Version, "Version of the event")

	n = recorder{}
	resp = do(h, host, &n, "HEAD", "/simple/rocket-skates/"+wheelName+".metadata")
	assert.Equal(t, http.StatusNotFound, resp.StatusCode, "metadata missing at the origin: status")
	assert.Empty(t, n.all(), "metadata missing at the origin: events")
}

func TestLargePagesAreCompressed(t *testing.T) {
	h := newHandler(t, Options{Transport: origins{"index.example": serveText("text/html", manyLinks(100))}})
	host := hostWith(skatesProject())
	plain := doGet(h, host, "/simple/rocket-skates/", "Accept-Encoding: gzip;q=0, br")
	zipped := doGet(h, host, "/simple/rocket-skates/", "Accept-Encoding: br, gzip")
	require.Empty(t, plain.Header.Get("Content-Encoding"), "Content-Encoding for a client that refuses gzip")
	require.Equal(t, "gzip", zipped.Header.Get("Content-Encoding"), "Content-Encoding for a client that accepts gzip")

	zr, err := gzip.NewReader(zipped.Body)
	require.NoError(t, err)
	unzipped, err := io.ReadAll(zr)
	require.NoError(t, err)
	assert.Equal(t, read(t, plain), string(unzipped), "decompressed page")

	if plain.Header.Get("Etag") == zipped.Header.Get("Etag") {
		t.Error("both encodings have the same strong ETag")
	}
	if again := doGet(h, host, "/simple/rocket-skates/", "Accept-Encoding: gzip", "If-None-Match: "+zipped.Header.Get("Etag")); again.StatusCode != 304 {
		t.Errorf("compressed page with its ETag: got status %d, want 304", again.StatusCode)
	}
}

func TestCatalogFiles(t *testing.T) {
	newFile := func(name, version, url, domain string) catalog.PythonFile {
		return catalog.PythonFile{FileName: name, Version: version, URL: url, Domain: domain, HashType: "sha256", Hash: sum2, RequiresPython: ">=3.9", GPGSig: new(false), UploadTime: "2026-11-02T03:04:05Z"}
	}
	t.Run("without an index", func(t *testing.T) {
		h := newHandler(t, Options{Transport: origins{}})
		host := hostWith(&catalog.PythonProject{Project: "skates", Files: []catalog.PythonFile{
			newFile("skates-2.0-py3-none-any.whl", "2.0", "https://files.acme.example/w/skates-2.0-py3-none-any.whl", ""),
			newFile("skates-other.whl", "3.0", "https://files.acme.example/other", "other.example"),
		}})
		got := read(t, doGet(h, host, "/simple/skates/", "Accept: "+jsonType))
		assert.JSONEq(t, `{"meta":{"api-version":"1.0"},"name":"skates","files":[{"filename":"skates-2.0-py3-none-any.whl","url":"/simple/skates/skates-2.0-py3-none-any.whl#sha256=`+sum2+`","hashes":{"sha256":"`+sum2+`"},"requires-python":">=3.9","gpg-sig":false,"upload-time":"2026-11-02T03:04:05Z"}]}`, got)

		var n recorder
		resp := do(h, host, &n, "GET", "/simple/skates/skates-2.0-py3-none-any.whl")
		assert.Equal(t, "https://files.acme.example/w/skates-2.0-py3-none-any.whl", resp.Header.Get("Location"), "Location")

		events := n.all()
		require.Len(t, events, 1, "events")
		assert.Equal(t, "2.0", events[0].Version, "Version of the event")
		assert.Equal(t, "files.acme.example", events[0].OriginHost, "OriginHost of the event")
		assert.Empty(t, events[0].Platform, "Platform of the event")

		for _, path := range []string{"skates-other.whl", "skates-2.0-py3-none-any.whl.asc"} {
			if resp := doGet(h, host, "/simple/skates/"+path); resp.StatusCode != 404 {
				t.Errorf("%s: got status %d, want 404", path, resp.StatusCode)
			}
		}
	})
	t.Run("added to those of the index, and replacing them", func(t *testing.T) {
		h := skatesHandler(t)
		p := skatesProject()
		p.Files = []catalog.PythonFile{
			newFile("rocket_skates-1.0.tar.gz", "1.0", "https://own.example/1.0", "py.acme.example"),
			newFile("rocket_skates-1.0.tar.gz", "1.0", "https://general.example/1.0", ""),
			newFile("rocket_skates-2.0.tar.gz", "2.0", "https://own.example/2.0", ""),
		}
		host := hostWith(p)
		var page page
		require.NoError(t, json.Unmarshal([]byte(read(t, doGet(h, host, "/simple/rocket-skates/", "Accept: "+jsonType))), &page))
		var names []string
		for _, f := range page.Files {
			names = append(names, f.Name)
		}
		if want := []string{"rocket_skates-1.0.tar.gz", wheelName, "rocket_skates-2.0.tar.gz"}; !reflect.DeepEqual(names, want) {
			t.Errorf("got files %q, want %q", names, want)
		}
		assert.Equal(t, []string{"1.0", "1.1", "2.0"}, page.Versions, "Versions")
		assert.Equal(t, "1.0", page.Meta.APIVersion, "API version")

		for file, want := range map[string]string{"rocket_skates-1.0.tar.gz": "https://own.example/1.0", "rocket_skates-2.0.tar.gz": "https://own.example/2.0"} {
			if got := doGet(h, host, "/simple/rocket-skates/"+file).Header.Get("Location"); got != want {
				t.Errorf("%s: got location %q, want %q", file, got, want)
			}
		}
		host.name = "elsewhere.example"
		if got := doGet(h, host, "/simple/rocket-skates/rocket_skates-1.0.tar.gz").Header.Get("Location"); got != "https://general.example/1.0" {
			t.Errorf("on another host: got location %q", got)
		}
	})
	t.Run("project missing at the origin", func(t *testing.T) {
		h := newHandler(t, Options{Transport: origins{"index.example": http.NotFound}})
		p := skatesProject()
		p.Files = []catalog.PythonFile{newFile("rocket_skates-2.0.tar.gz", "2.0", "https://own.example/2.0", "")}
		if resp := doGet(h, hostWith(p), "/simple/rocket-skates/"); resp.StatusCode != 200 {
			t.Errorf("got status %d, want 200", resp.StatusCode)
		}
	})
	t.Run("after a change of the package", func(t *testing.T) {
		h := skatesHandler(t)
		for _, url := range []string{"https://own.example/a", "https://own.example/b"} {
			p := skatesProject()
			p.Files = []catalog.PythonFile{newFile("rocket_skates-2.0.tar.gz", "2.0", url, "")}
			if got := doGet(h, hostWith(p), "/simple/rocket-skates/rocket_skates-2.0.tar.gz").Header.Get("Location"); got != url {
				t.Errorf("got location %q, want %q", got, url)
			}
		}
	})
}

func TestLoopsAreDetected(t *testing.T) {
	var h *Handler
	host := hostWith(skatesProject())
	h = newHandler(t, Options{Transport: origins{"index.example": func(w http.ResponseWriter, r *http.Request) {
		h.serve(w, r, host, new(recorder).recordOf(nil))
	}}})
	if resp := doGet(h, host, "/simple/rocket-skates/"); resp.StatusCode != 508 {
		t.Errorf("index that is the gateway itself: got status %d, want 508", resp.StatusCode)
	}
	if resp := doGet(h, host, "/simple/rocket-skates/", "Via: 1.1 other", "Via: "+strings.Repeat("1.1 tallygate, ", origin.MaxGateways)+"1.1 third"); resp.StatusCode != 508 {
		t.Errorf("request that passed too many gateways: got status %d, want 508", resp.StatusCode)
	}
}

func TestViaOfOneClientDoesNotAffectOthers(t *testing.T) {
	project := hostWith(skatesProject())
	upstream := skatesHandler(t)
	h := newHandler(t, Options{Transport: origins{"index.example": func(w http.ResponseWriter, r *http.Request) {
		upstream.serve(w, r, project, new(recorder).recordOf(nil))
	}}})
	forged := "Via: " + strings.Repeat("1.1 tallygate-x, ", origin.MaxGateways-1) + "1.1 other"
	if resp := doGet(h, project, "/simple/rocket-skates/", forged); resp.StatusCode != 508 {
		t.Errorf("forged Via: got status %d, want 508", resp.StatusCode)
	}
	if resp := doGet(h, project, "/simple/rocket-skates/"); resp.StatusCode != 200 {
		t.Errorf("other client: got status %d, want 200", resp.StatusCode)
	}
}

// uv reads the metadata of a wheel in parts, and doesn't follow redirects there.
func TestSmallPartsOfFilesAreTransferred(t *testing.T) {
	content := strings.Repeat("0123456789", 500_000)
	h := newHandler(t, Options{Transport: origins{
		"index.example": serveText(jsonType, skates),
		"files.example": func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(w, r, "x.bin", time.Time{}, strings.NewReader(content))
		},
	}})
	for ranges, want := range map[string]string{
		"bytes=-5": "56789", "bytes=3-6": "3456", "bytes=100-": "", "bytes=0-2000000": "", "bytes=1-2,5-6": "", "bytes=6000000-6000001": "",
		"bytes=10-1048585": content[:maxPart], "bytes=10-1048586": "",
	} {
		var n recorder
		resp := do(h, hostWith(skatesProject()), &n, "GET", "/simple/rocket-skates/"+wheelName, "Range: "+ranges)
		if want == "" {
			if resp.StatusCode != http.StatusFound {
				t.Errorf("%s: got status %d, want a redirect", ranges, resp.StatusCode)
			}
			continue
		}
		got := read(t, resp)
		assert.Equal(t, http.StatusPartialContent, resp.StatusCode, "%s: status", ranges)
		assert.Equal(t, want, got, "%s: body", ranges)
		assert.NotEmpty(t, resp.Header.Get("Content-Range"), "%s: Content-Range", ranges)

		events := n.all()
		require.Len(t, events, 1, "%s: events", ranges)
		assert.False(t, events[0].Countable, "%s: a small part must not count", ranges)
	}
}

func yankNothing(string) string { return "" }

func bracket(link string) string { return "[" + link + "]" }

func TestChangeLinks(t *testing.T) {
	const page = `<!doctype html><!-- a --><A HREF="rocket-1.0.whl#sha256=1" data-requires-python="&gt;=3.9">rocket &amp; co</A><a href=../x.whl>x</a><a name="b">b</a>`
	want := `<!doctype html><!-- a --><a href="[https://origin.example/whl/cu118/rocket/rocket-1.0.whl#sha256=1]" data-requires-python="&gt;=3.9">rocket &amp; co</A><a href="[https://origin.example/whl/cu118/x.whl]">x</a><a name="b">b</a>`
	h := newHandler(t, Options{Transport: origins{
		"origin.example": serveText("text/html", page),
		"based.example":  serveText("text/html", `<base href="/b/"><link href=s><a href="%zz"><a href=" x.whl"/>`),
		"file.example":   serveText("application/zip", page),
		"missing.example": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.WriteHeader(http.StatusNotFound)
		},
	}})
	for host, want := range map[string]string{
		"origin": want, "file": "", "missing": "", "down": "",
		"based": `<base href="https://based.example/b/"><link href=s><a href="%zz"><a href="[https://based.example/b/x.whl]"/>`,
	} {
		got, err := h.Links(httptest.NewRequest("GET", "/", nil), "https://"+host+".example/whl/cu118/rocket/", LinkRules{Change: bracket, Yank: yankNothing})
		assert.Equal(t, want, string(got), "%s: page with changed links", host)
		if want == "" {
			assert.Error(t, err, host)
		} else {
			assert.NoError(t, err, host)
		}
	}
}

func TestChangedLinksAnnounceOnlyMetadataThatIsBesideThem(t *testing.T) {
	const page = `<a href="/all/r.whl#sha256=1" data-core-metadata="true"><a href="/one/r.whl" data-core-metadata="true">`
	change := func(link string) string {
		if link == "/one/r.whl" {
			return "/wheel/r.whl"
		}
		return strings.Replace(link, "/all/", "/dl/", 1)
	}

	const want = `<a href="/dl/r.whl#sha256=1" data-core-metadata="true"><a href="/wheel/r.whl">`
	if got := string(changeLinks([]byte(page), url.URL{}, change, yankNothing)); got != want {
		t.Errorf("page with changed links: got %s, want %s", got, want)
	}
}

func TestPagesAreSentInTheRequestedFormatAndMayBeCached(t *testing.T) {
	h, host := skatesHandler(t), hostWith(skatesProject())
	const htmlType = "application/vnd.pypi.simple.v1+html"
	for accept, want := range map[string]string{
		htmlType: htmlType, "*": "text/html", "application/*, text/html": "text/html", "*/*, " + jsonType: jsonType,
		jsonType + ";q=0.1, text/html;q=0.5, application/vnd.pypi.simple.latest+json": jsonType,
	} {
		for _, path := range []string{"/simple/", "/simple/rocket-skates/"} {
			got := doGet(h, host, path, "Accept: "+accept).Header
			assert.Regexp(t, "^"+regexp.QuoteMeta(want), got.Get("Content-Type"), "%s as %s: Content-Type", path, accept)
			assert.Equal(t, "public, max-age=60", got.Get("Cache-Control"), "%s as %s: Cache-Control", path, accept)
			assert.Contains(t, got.Get("Vary"), "Accept", "%s as %s: Vary", path, accept)
		}
	}
	var n recorder
	do(h, host, &n, "GET", "/simple/rocket-skates/")
	assert.Equal(t, "index.example", n.all()[0].OriginHost, "OriginHost of the event")
}

func TestFindLinksOfUVLacksYankedFiles(t *testing.T) {
	h := newHandler(t, Options{Transport: origins{"files.example": func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, `<a href="good.whl"></a><a href="bad.whl"></a>`)
	}}})
	r := httptest.NewRequest(http.MethodGet, "/wheels/", nil)
	r.Header = http.Header{"User-Agent": {"uv/0.9.0"}, "Accept": {"text/html"}}
	require.True(t, WantsLinks(r))

	reasons := map[string]string{"/bad.whl": "Broken"}
	toGateway := func(link string) string { return strings.TrimPrefix(link, "https://files.example") }
	page, err := h.Links(r, "https://files.example/", LinkRules{Change: toGateway, Yank: func(link string) string { return reasons[link] }})
	require.NoError(t, err)
	assert.Equal(t, `<a href="/good.whl"></a></a>`, string(page))
}

func TestOnlyGETsOfInstallersWantLinks(t *testing.T) {
	for request, want := range map[[2]string]bool{{"GET", jsonType}: true, {"HEAD", jsonType}: false, {"GET", "text/html"}: false} {
		got := WantsLinks(&http.Request{Method: request[0], Header: http.Header{"Accept": {"a/b", request[1]}}})
		assert.Equal(t, want, got, "whether a %s that accepts %s wants links", request[0], request[1])
	}
}

func TestEachProjectAndHostHasItsOwnPage(t *testing.T) {
	h := newHandler(t, Options{Transport: origins{"index.example": func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/gone/" {
			w.WriteHeader(http.StatusGone)
		}
		serveText("text/html", `<a href="`+strings.Trim(r.URL.Path, "/")+`-1.zip">x</a>`)(w, r)
	}}})
	own := []catalog.PythonFile{{FileName: "own-2.zip", Version: "2", URL: "https://files.example/2", Domain: "own.example"}}
	host := hostWith(&catalog.PythonProject{Project: "a", Files: own}, &catalog.PythonProject{Project: "b"}, &catalog.PythonProject{Project: "gone"})
	for _, rule := range host.rules {
		rule.Package.Index.RepositoryURL = "https://index.example/"
	}
	for _, tt := range []struct{ host, project, want string }{
		{host: "own.example", project: "a", want: "own-2.zip"},
		{host: "other.example", project: "a", want: "a-1.zip"},
		{host: "own.example", project: "b", want: "b-1.zip"},
		{host: "own.example", project: "gone", want: "no project"},
	} {
		host.name = tt.host
		got := read(t, doGet(h, host, "/simple/"+tt.project+"/"))
		assert.Contains(t, got, tt.want, "page of %s on %s", tt.project, tt.host)
		if tt.want != "own-2.zip" {
			assert.NotContains(t, got, "own-2", "page of %s on %s", tt.project, tt.host)
		}
	}
}
